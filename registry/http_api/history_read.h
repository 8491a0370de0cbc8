// HistoryExchange serves GET /v1/history/REGISTRY[/KEY].
#ifndef RAREGISTRY_REGISTRY_HTTP_API_HISTORY_READ_H_
#define RAREGISTRY_REGISTRY_HTTP_API_HISTORY_READ_H_

#include <cstdint>
#include <optional>

#include "registry/http_api/change_cursor.h"
#include "registry/http_api/read_exchange.h"

namespace raregistry::registry {

class HistoryExchange final : public ReadExchange {
 public:
  // `from` counts backward: the page starts at its revision, and omits that
  // revision's newest `skip` changes. A `limit` of 0 selects the default.
  HistoryExchange(ReadQuery query, ChangeCursor from, uint32_t limit);

 private:
  std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                      raft::Time now) override;

  Changes asked_;
  bool probing_ = true;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_HISTORY_READ_H_
