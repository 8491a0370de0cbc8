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
  bool subscribes = false;
  bool after_crash = false;  // as in registry::Subscribe
};
// Returns the call, or the response that rejects the request. `has_account`
// says that the request's secret is valid.
std::variant<HttpCall, registry::HttpResponse> ParseCall(
    const registry::HttpRequest& request, const registry::HttpTarget& target,
    bool has_account);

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

  // `then` is called once, with kOk if the call's account may make the call.
  using Verdict = std::function<void(const registry::MessageDone&)>;
  void Authorize(const HttpCall& call, Verdict then);

  // The node now belongs to another cluster, with other session IDs.
  void ForgetCluster() { sessions_ = {}; }
  // The cache of sessions only saves checks.
  size_t cached_sessions() const { return sessions_.size(); }
  void TrimSessions(size_t count) { sessions_.Trim(count); }

  // The node is stopping. The calls that have begun continue.
  void RefuseNewCalls() { stopping_ = true; }
  bool stopping() const { return stopping_; }
  static registry::MessageDone RefusalWhileStopping();
  size_t unfinished() const { return unfinished_; }

 private:
  struct Running : HttpCall {
    Respond respond;
    raft::Time deadline;
  };
  using CallPtr = std::shared_ptr<Running>;

  std::string WhyDenied(const std::string& secret,
                        const registry::Lookup& name) const;
  void AuthorizeNames(const std::string& secret, bool to_actor,
                      std::vector<registry::Lookup> names, Verdict then);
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
