// HttpRules: judges every response at the moment when a node sends it, whether
// or not the client receives it. The rules, by the checker that a violation
// names:
//   refusal_changes_nothing  The value of a refused PUT or POST never appears
//                            in the state. Each request has a value of its own,
//                            unless it repeats one that was acknowledged.
//   released_stays_released  After a successful DELETE, a fenced process never
//                            has a name, and a PUT that was waiting in the
//                            queue never gets one.
//   kind_is_true             A name is registered only in a registry of the
//                            requested kind, and refused only by another kind.
//   lookup_is_true           A lookup shows a state that is not older than the
//                            request.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_RULES_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_RULES_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "registry/http_api/request.h"
#include "registry/http_api/response.h"
#include "sim/clients/simulated_client.h"
#include "sim/workloads/http/http_network.h"
#include "sim/workloads/http/name_history.h"
#include "sim/workloads/http/record_rules.h"

namespace raregistry::sim {

class HttpRules {
 public:
  explicit HttpRules(ClientContext* context) : context_(context) {}

  // Passes the requests for records to HttpRecordRules. Call it before the run.
  void EnableRecords() {
    history_.Track(kCheckpoints);
    records_.emplace(context_->violations);
  }
  bool records_enabled() const { return records_.has_value(); }

  NameHistory* mutable_history() { return &history_; }
  const NameHistory& history() const { return history_; }

  void OnApply(registry::Revision revision,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply);
  void OnRecovery();
  void OnRequest(HttpConnection connection,
                 const registry::HttpRequest& request,
                 const registry::HttpTarget& target);
  void OnResponse(HttpConnection connection,
                  const registry::HttpResponse& response);

  // When a session of an HTTP client ended, if it has.
  struct SessionEnd {
    Instant at;
    bool expired = false;  // Its lease ran out.
  };
  std::optional<SessionEnd> EndOf(registry::SessionId session) const;

  void Count(Counters* counters) const;

 private:
  struct Request {
    std::string text;
    std::string method;
    std::string registry;
    std::string key;
    std::map<std::string, std::string> parameters;
    std::optional<int64_t> value;  // Only if no other request has had it.
    registry::Pid pid;             // With the session that was open at first.
    registry::Revision committed;  // When the request arrived.
    std::set<int64_t> cancels;     // The values of waiting PUTs.
  };

  void NoteEndedSessions(bool expired);
  void OnWritten(const registry::Registration& registration);
  void OnRefusal(const Request& request,
                 const registry::HttpResponse& response);
  void OnRemoval(const Request& request);
  void CheckKind(const Request& request,
                 const registry::HttpResponse& response);
  void CheckLookup(const Request& request,
                   const registry::HttpResponse& response);
  void Violate(std::string_view checker, std::string text);

  ClientContext* const context_;
  NameHistory history_;
  std::optional<HttpRecordRules> records_;
  std::map<HttpConnection, Request> requests_;
  std::map<std::string, registry::SessionId> open_sessions_;  // By name.
  std::map<registry::SessionId, SessionEnd> ended_sessions_;
  std::set<int64_t> sent_values_;
  std::set<int64_t> written_values_;
  std::set<int64_t> claimed_values_;
  // Values that must never be written, with the checker and the reason.
  std::map<int64_t, Finding> forbidden_values_;
  std::set<registry::Pid> released_;
  std::map<std::string, uint64_t> outcomes_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_RULES_H_
