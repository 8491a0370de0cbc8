// CallSessions decides whether a node relays an actor call under the session of
// an HTTP client. The session's receipts then let the client repeat the call
// through any node. A host believes the session number in a call, so the node
// must check it. This class performs no I/O.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_CALL_SESSIONS_H_
#define RAREGISTRY_REGISTRY_HTTP_API_CALL_SESSIONS_H_

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "registry/calls/calls.h"
#include "registry/http_api/parameters.h"

namespace raregistry::registry {

// Begins the detail of a failure after which another node may succeed. The
// Python package matches it.
inline constexpr std::string_view kNotRelayed =
    "this node did not relay the call: ";

// What a request claims about its call.
struct CallIdentity {
  std::string secret;
  std::string session_name;
  RelayedCall call;
};

// Returns nullopt if the request has none of the parameters, or is refused.
std::optional<CallIdentity> ReadCallIdentity(const std::string& secret,
                                             Parameters* parameters);

// The error to report if a call fails after an attempt that may have committed.
Error ErrorOfRepeat(Error error);

class CallSessions {
 public:
  // Relay the call, refuse it, or send a request to the cluster with the
  // caller's secret and pass its result to Continue.
  using Step = std::variant<RelayedCall, Failure, CallBody>;

  Step Begin(const CallIdentity& identity, raft::Time now) const;
  Step Continue(const CallIdentity& identity, const CallResult& result,
                raft::Time now);
  // The session may have ended, so its next call is checked again.
  void Forget(SessionId session) { checked_.erase(session); }
  // Keeps the newest sessions.
  void Trim(size_t count) {
    while (checked_.size() > count) checked_.erase(checked_.begin());
  }
  size_t size() const { return checked_.size(); }

 private:
  // An entry may outlive its session, whose writes the cluster then refuses.
  struct Checked {
    std::string secret;
    std::string name;
    raft::Time until;
  };
  std::map<SessionId, Checked> checked_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_CALL_SESSIONS_H_
