// LongPollExchange: GET /v1/changes/REGISTRY?after=REVISION, as one response.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_LONG_POLL_H_
#define RAREGISTRY_REGISTRY_HTTP_API_LONG_POLL_H_

#include <optional>
#include <vector>

#include "raft/base/types.h"
#include "registry/http_api/change_cursor.h"
#include "registry/http_api/read_exchange.h"

namespace raregistry::registry {

// The response has all changes up to its `revision`, and none beyond it, even
// if the cluster sends a large revision in parts.
class LongPollExchange final : public ReadExchange {
 public:
  LongPollExchange(ReadQuery query, ChangeCursor cursor, raft::Duration wait);

  bool waited() const override { return true; }

 private:
  std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                      raft::Time now) override;
  std::optional<HttpResponse> OnProbe(const ReadReply& reply);
  std::optional<HttpResponse> OnChanges(const ReadReply& reply);

  ChangeCursor cursor_;
  const raft::Duration wait_;
  bool probing_ = true;
  // If the cursor is inside a revision: a node that has applied this revision
  // has the rest of it.
  Revision rest_known_at_;
  std::vector<RegistrationChange> changes_;
  SessionIdentities identities_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_LONG_POLL_H_
