// WriteExchange: the base of exchanges that send commands. It enforces one rule
// for all of them: a refusal means that no name or value has changed.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_WRITE_EXCHANGE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_WRITE_EXCHANGE_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

class WriteExchange : public HttpExchange {
 public:
  CallBody next() const final { return next_; }
  raft::Duration timeout() const final { return timeout_; }
  std::optional<HttpResponse> Take(const CallResult& result,
                                   raft::Time now) final;

 protected:
  // nullopt: a call was named with Call.
  using Outcome = std::optional<HttpResponse>;

  // `bare`: errors have no body (output=value).
  explicit WriteExchange(bool bare = false) : bare_(bare) {}

  // Takes the reply to the last call, which has the type that belongs to the
  // call. A call that failed goes to OnFailure instead.
  virtual Outcome OnReply(const CallResult& reply, raft::Time now) = 0;
  // Sees a failed call first. Returns true if it has named another call, so
  // that the exchange continues.
  virtual bool OnFailure(const Failure&, raft::Time) { return false; }

  Outcome Call(CallBody body, raft::Duration timeout = kCallTimeout) {
    next_ = std::move(body);
    timeout_ = timeout;
    return std::nullopt;
  }
  // A command of this request may have changed a name, a value or a queue.
  // From now on Fail says `outcome_unknown`, whatever the error.
  void MarkChanged() { changed_ = true; }
  HttpResponse Fail(Error error, std::string_view detail,
                    const std::optional<Registration>& holder = {},
                    const SessionIdentities& identities = {}) const;
  HttpResponse Fail(const CommandReply& reply) const;

  bool bare() const { return bare_; }

 private:
  const bool bare_;
  CallBody next_;
  raft::Duration timeout_ = kCallTimeout;
  uint32_t lost_sessions_ = 0;
  bool changed_ = false;
};

// Whether an ActFor was refused because the client's session is not open.
inline bool IsSessionMissing(const CommandReply& reply) {
  return reply.error == Error::kNotFound && reply.detail == "session";
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_WRITE_EXCHANGE_H_
