#include "sim/workloads/http/http_rules.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/base/digest.h"
#include "sim/workloads/http/response_fields.h"

namespace raregistry::sim {
namespace {

// A sweep reports each of these that never happens.
constexpr std::string_view kOutcomes[] = {
    "ok",          "already_registered", "kind_mismatch", "conflict",
    "unavailable", "outcome_unknown",    "not_found",     "session_expired"};

std::string ParameterOf(const std::map<std::string, std::string>& parameters,
                        const std::string& name) {
  const auto found = parameters.find(name);
  return found == parameters.end() ? "" : found->second;
}

}  // namespace

void HttpRules::Violate(std::string_view checker, std::string text) {
  context_->violations->Add(Violation::Kind::kSafety, checker, std::move(text));
}

void HttpRules::OnApply(registry::Revision revision,
                        const std::optional<registry::Command>& command,
                        const registry::CommandReply& reply) {
  const registry::StateMachine& state = context_->state();
  for (const registry::Registration& one : history_.Record(state, revision)) {
    OnWritten(one);
  }
  if (!command.has_value()) return;
  if (records_.has_value()) {
    records_->OnApply(revision, *command, reply, state, history_);
  }
  const auto* act = std::get_if<registry::ActFor>(&command->operation);
  if (act != nullptr && state.HasSession(reply.session)) {
    open_sessions_[act->nonce] = reply.session;
    const auto* claim = std::get_if<registry::Claim>(&act->what);
    if (claim != nullptr && reply.error == registry::Error::kOk) {
      claimed_values_.insert(std::get<int64_t>(claim->value));
    }
  }
  NoteEndedSessions(
      std::holds_alternative<registry::ExpireSessions>(command->operation));
}

// A recovery can undo a release, but it ends the session of that name.
void HttpRules::OnRecovery() {
  const registry::StateMachine& state = context_->state();
  history_.Record(state, state.applied());
  if (records_.has_value()) records_->OnRecovery(state);
  NoteEndedSessions(/*expired=*/true);
}

void HttpRules::NoteEndedSessions(bool expired) {
  const registry::StateMachine& state = context_->state();
  std::erase_if(open_sessions_, [&](const auto& named) {
    if (state.HasSession(named.second)) return false;
    ended_sessions_[named.second] = {context_->scheduler->now(), expired};
    return true;
  });
}

void HttpRules::OnWritten(const registry::Registration& registration) {
  if (released_.contains(registration.pid)) {
    Violate("released_stays_released",
            "a released process has " + raft::Describe(registration));
  }
  const auto* value = std::get_if<int64_t>(&registration.value);
  if (value == nullptr) return;
  written_values_.insert(*value);
  const auto forbidden = forbidden_values_.find(*value);
  if (forbidden == forbidden_values_.end()) return;
  Violate(forbidden->second.checker, forbidden->second.text +
                                         ", and later the state has " +
                                         raft::Describe(registration));
}

std::optional<HttpRules::SessionEnd> HttpRules::EndOf(
    registry::SessionId session) const {
  const auto found = ended_sessions_.find(session);
  if (found == ended_sessions_.end()) return std::nullopt;
  return found->second;
}

void HttpRules::OnRequest(HttpConnection connection,
                          const registry::HttpRequest& request,
                          const registry::HttpTarget& target) {
  if (records_.has_value() && target.path[1] == "records") {
    return records_->OnRequest(connection, request, target);
  }
  const bool of_name = target.path[1] == "names";
  Request known{.text = request.method + " " + request.target,
                .method = request.method,
                .registry = of_name ? target.path[2] : "",
                .key = of_name ? target.path[3] : "",
                .parameters = target.parameters,
                .committed = history_.revision()};
  if (!request.body.empty()) {
    const auto value = static_cast<int64_t>(LeadingNumber(request.body));
    // A client may repeat a value that another workload has written.
    if (sent_values_.insert(value).second && !written_values_.contains(value)) {
      known.value = value;
    }
  }
  const auto session = open_sessions_.find(
      of_name ? ParameterOf(known.parameters, "session") : target.path[2]);
  if (session != open_sessions_.end()) known.pid.session = session->second;
  if (known.parameters.contains("process")) {
    known.pid.local = LeadingNumber(known.parameters.at("process"));
  }
  if (request.method == "DELETE" && of_name) {
    for (const auto& [id, other] : requests_) {
      if (other.pid == known.pid && other.registry == known.registry &&
          other.key == known.key && other.value.has_value() &&
          claimed_values_.contains(*other.value)) {
        known.cancels.insert(*other.value);
      }
    }
  }
  requests_.emplace(connection, std::move(known));
}

void HttpRules::OnResponse(HttpConnection connection,
                           const registry::HttpResponse& response) {
  if (records_.has_value() && records_->OnResponse(connection, response)) {
    return;
  }
  const auto node = requests_.extract(connection);
  const Request& request = node.mapped();
  const bool ok = response.status == 200;
  ++outcomes_[ok ? "ok" : TextField(response.body, "error")];
  if (request.method == "GET") {
    if (!request.key.empty()) CheckLookup(request, response);
  } else if (request.method == "DELETE") {
    if (ok) OnRemoval(request);
  } else {
    if (!ok && response.status != 504) OnRefusal(request, response);
    if (request.parameters.contains("create")) CheckKind(request, response);
  }
}

void HttpRules::OnRefusal(const Request& request,
                          const registry::HttpResponse& response) {
  const std::string error = TextField(response.body, "error");
  // The documented exceptions: the end of a session, and a wait, during which
  // the name may have come and gone or which keeps its queue position.
  const bool waited = request.parameters.contains("wait") &&
                      (error == "already_registered" || error == "conflict");
  if (!request.value.has_value() || waited || error == "session_expired") {
    return;
  }
  context_->violations->Judged("refusal_changes_nothing");
  const Finding finding{"refusal_changes_nothing",
                        request.text + " was refused as " + error};
  if (written_values_.contains(*request.value)) {
    Violate(finding.checker, finding.text + ", but it wrote its value");
  }
  forbidden_values_.emplace(*request.value, finding);
}

void HttpRules::OnRemoval(const Request& request) {
  if (request.pid.session == registry::SessionId()) return;
  for (const int64_t value : request.cancels) {
    forbidden_values_.emplace(
        value, Finding{"released_stays_released",
                       request.text + " cancelled a waiting PUT"});
  }
  if (request.pid.local == 0) return;
  released_.insert(request.pid);
  context_->violations->Judged("released_stays_released");
  if (request.registry.empty()) return;
  for (const auto& [place, one] : history_.Now(request.registry).contents) {
    if (one.pid != request.pid) continue;
    Violate("released_stays_released",
            request.text + " succeeded and left " + raft::Describe(one));
  }
}

void HttpRules::CheckKind(const Request& request,
                          const registry::HttpResponse& response) {
  const registry::RegistryKind wanted =
      request.parameters.at("create") == "unique"
          ? registry::RegistryKind::kUnique
          : registry::RegistryKind::kDuplicate;
  if (response.status == 200) {
    const registry::Revision token = RegistrationIn(response.body).revision;
    context_->violations->Judged("kind_is_true");
    if (history_.At(request.registry, token).kind != wanted) {
      Violate("kind_is_true", request.text + " succeeded in the other kind");
    }
  } else if (TextField(response.body, "error") == "kind_mismatch" &&
             !history_.WasEver(request.registry, request.committed,
                               [&](const auto& version) {
                                 return version.kind.value_or(wanted) != wanted;
                               })) {
    Violate("kind_is_true", request.text + " was refused by the right kind");
  }
}

void HttpRules::CheckLookup(const Request& request,
                            const registry::HttpResponse& response) {
  bool is_true = true;
  if (response.status == 404) {
    is_true = history_.WasEver(
        request.registry, request.committed, [&](const auto& version) {
          return TokensOf(version.contents, request.key).empty();
        });
  } else if (response.status == 200) {
    const registry::Revision revision(NumberField(response.body, "revision"));
    std::vector<registry::Revision> tokens;
    for (const auto& one : RegistrationsIn(response.body)) {
      tokens.push_back(one.revision);
    }
    is_true =
        revision >= request.committed &&
        tokens == TokensOf(history_.At(request.registry, revision).contents,
                           request.key);
  } else {
    return;
  }
  context_->violations->Judged("lookup_is_true");
  if (!is_true) Violate("lookup_is_true", request.text + ": " + response.body);
}

void HttpRules::Count(Counters* counters) const {
  for (const std::string_view outcome : kOutcomes) {
    const auto found = outcomes_.find(std::string(outcome));
    AddCounter("http_" + std::string(outcome),
               found == outcomes_.end() ? 0 : found->second, counters);
  }
  AddCounter("http_processes_released", released_.size(), counters);
  if (records_.has_value()) {
    AddCounters("http_record_", records_->counts(), counters);
  }
}

}  // namespace raregistry::sim
