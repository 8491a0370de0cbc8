// LookupExchange: GET /v1/names/REGISTRY/KEY.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_LOOKUP_H_
#define RAREGISTRY_REGISTRY_HTTP_API_LOOKUP_H_

#include <optional>
#include <string>

#include "raft/base/types.h"
#include "registry/client/holder_pages.h"
#include "registry/http_api/read_exchange.h"

namespace raregistry::registry {

// With `wait`, it alternates between a lookup and waiting for a change of the
// key, until the name has a holder or, with `gone`, until it has none.
class LookupExchange final : public ReadExchange {
 public:
  // `query` has a key.
  LookupExchange(ReadQuery query, std::optional<raft::Duration> wait, bool gone,
                 raft::Time now);

  bool waited() const override { return waits_; }

 private:
  std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                      raft::Time now) override;
  std::optional<HttpResponse> OnHolders(const ReadReply& reply, raft::Time now);
  void OnChanges(const ReadReply& reply, raft::Time now);

  const std::string key_;
  const bool waits_;
  const bool gone_;
  raft::Time until_;
  std::optional<AllHolders> pages_;  // while the holders are being read
  bool watching_ = false;            // the running call waits for a change
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_LOOKUP_H_
