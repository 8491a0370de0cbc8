// HttpCalls: POST /v1/calls, which sends a message to a server or an actor.
#ifndef RAREGISTRY_NET_HTTP_CALLS_H_
#define RAREGISTRY_NET_HTTP_CALLS_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "net/http/clients.h"
#include "registry/http_api/call_sessions.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "registry/state/accounts.h"

namespace raregistry::net {

struct HttpCall {
  std::string secret;  // empty if the request has none
  CallTarget target;
  std::string message;
  raft::Duration timeout;
  std::optional<registry::CallIdentity> identity = std::nullopt;
};
// Returns the call, or the response that rejects the request.
std::variant<HttpCall, registry::HttpResponse> ParseCall(
    const registry::HttpRequest& request, const registry::HttpTarget& target);

class HttpCalls {
 public:
  // `clients` outlives this.
  explicit HttpCalls(HttpClients* clients) : clients_(clients) {}

  // The node's copy, which may lag. Null means that there are no accounts.
  void SetAccounts(std::shared_ptr<const registry::Accounts> accounts) {
    accounts_ = std::move(accounts);
  }

  // `respond` is called once, inside this turn or a later turn.
  using Respond = std::function<void(const registry::HttpResponse&)>;
  void Call(HttpCall call, Respond respond);

  // The node is stopping. The calls that have begun continue.
  void RefuseNewCalls() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  size_t unfinished() const { return unfinished_; }

 private:
  struct Running : HttpCall {
    Respond respond;
    raft::Time deadline;
  };
  using CallPtr = std::shared_ptr<Running>;

  std::string WhyDenied(const std::string& secret,
                        const registry::Lookup& name) const;
  // Sends the call if its account may call all of `names`.
  void Authorize(const CallPtr& call, std::vector<registry::Lookup> names);
  void CheckSession(const CallPtr& call, const registry::CallIdentity& identity,
                    registry::CallSessions::Step step);
  void Send(const CallPtr& call);
  void Finish(const Running& call, const registry::MessageDone& done);

  HttpClients* const clients_;
  std::shared_ptr<const registry::Accounts> accounts_;
  registry::CallSessions sessions_;
  size_t unfinished_ = 0;
  bool stopping_ = false;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CALLS_H_
