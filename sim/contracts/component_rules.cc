#include "sim/contracts/component_rules.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/client/client_link.h"
#include "registry/program/program_link.h"
#include "sim/contracts/host_audit.h"
#include "sim/contracts/own_streams.h"

namespace raregistry::sim {

class ComponentRules::ProgramRules : public registry::ProgramWitness {
 public:
  ProgramRules(ComponentRules* all, Process process, raft::Time now,
               const registry::ProgramOptions& options,
               const registry::ProgramLink* link)
      : all_(all),
        process_(process),
        options_(options),
        link_(link),
        client_(process, now, &all->calm_, all->violations_),
        now_(now) {}

  bool ended() const { return link_->program().ended(); }

  void OnClientStep(const registry::Client& client,
                    const registry::ClientEvent& event,
                    const registry::ClientEffects& effects) override {
    client_.OnClientStep(client, event, effects);
    FollowSetHost(event, effects);
  }

  void OnProgramStep(const registry::ProgramEvent& event,
                     const registry::ProgramEffects& effects) override {
    std::erase_if(held_back_,
                  [this](const auto& one) { return !IsCongested(one.first); });
    OnEvent(event);
    if (all_->hosts_.OnStep(process_, options_.actors, now_, event, effects)) {
      all_->calls_.Examine();
    }
    for (const registry::ProgramEffect& effect : effects) {
      if (const auto* done = std::get_if<registry::MessageDone>(&effect)) {
        OnDone(*done);
      } else if (const auto* answer =
                     std::get_if<registry::AnswerMessage>(&effect)) {
        OnAnswer(*answer);
      }
    }
  }

  void OnSent(registry::ConnectionId connection,
              std::string_view bytes) override {
    if (listens_) {
      streams_.OnSent(connection, bytes);
    }
  }

  void OnReceived(registry::ConnectionId connection, std::string_view bytes,
                  bool from_socket) override {
    if (!listens_) {
      return;
    }
    if (from_socket) {
      streams_.OnSocketBytes(connection, bytes);
    } else {
      Judge("exact_bytes", streams_.OnMemoryBytes(connection, bytes));
    }
  }

  void OnTurnEnd() override {
    if (!link_->program().actors().has_value()) {
      return;
    }
    for (const auto& [id, host] : all_->hosts_.hosts()) {
      if (id.first == process_ && host.accepts &&
          all_->hosts_.SetActive(
              process_, id.second,
              hosting().activations().keys(id.second).size())) {
        all_->calls_.Examine();
      }
    }
    // An audit visits all actors, so a large host gets fewer audits.
    if (hosting().entries() == 0 ||
        ++turns_since_audit_ < 8 + hosting().entries() / 2) {
      return;
    }
    turns_since_audit_ = 0;
    const registry::HostAudit audit(hosting(), options_.actors);
    if (Judge("host_bookkeeping", audit.WhyInconsistent())) {
      Judge("program_bounds", audit.WhyOverBounds());
      Judge("hosts_begin_work", audit.WhyWorkWaits());
    }
  }

 private:
  const registry::ActorHosting& hosting() const {
    return link_->program().actors()->hosted_actors();
  }
  bool IsCongested(registry::ConnectionId caller) const {
    return link_->receiver().UnsentTo(caller) > options_.calls.congested_bytes;
  }

  void OnEvent(const registry::ProgramEvent& event) {
    if (const auto* tick = std::get_if<raft::Tick>(&event)) {
      now_ = tick->now;
    } else if (const auto* call = std::get_if<registry::StartMessage>(&event)) {
      if (!exits_) {
        all_->calls_.OnStart(process_, *call, now_, options_.actors.slots);
      }
      if (own_servers_.contains({call->registry, call->key})) {
        own_calls_.insert(call->message);
      }
    } else if (const auto* hold = std::get_if<registry::HoldName>(&event)) {
      if (hold->serves) {
        own_servers_.emplace(hold->registry, hold->key);
      }
    } else if (const auto* message =
                   std::get_if<registry::MessageReceived>(&event)) {
      OnRequest(message->ticket);
    } else if (const auto* got =
                   std::get_if<registry::ActorRequestReceived>(&event)) {
      if (got->request.actor->activate.empty() && !got->request.actor->poll) {
        OnRequest(got->ticket);
      }
    } else if (std::holds_alternative<registry::Listening>(event)) {
      listens_ = true;
    } else if (std::holds_alternative<registry::EndWaits>(event) ||
               std::holds_alternative<registry::EndProgram>(event)) {
      // Two exiting programs may each wait for the other's name.
      if (std::ranges::any_of(all_->programs_, [this](const auto& other) {
            return other.first != process_ && other.second->exits_;
          })) {
        all_->calm_.Disturb();
      }
      exits_ = true;
      all_->calls_.OnExit(process_);
    }
  }

  // Release 1.0 cannot decode SetHost, and calls it invalid. Later releases
  // name the missing cluster version, which ClientContract treats as a limit.
  void FollowSetHost(const registry::ClientEvent& event,
                     const registry::ClientEffects& effects) {
    if (const auto* link = std::get_if<registry::LinkOpened>(&event)) {
      met_first_release_ |= link->version == raft::kFirstVersion;
    } else if (const auto* start = std::get_if<registry::StartCall>(&event)) {
      const auto* operation = std::get_if<registry::Operation>(&start->body);
      if (operation != nullptr &&
          std::holds_alternative<registry::SetHost>(*operation)) {
        set_host_ = start->call;
      }
    }
    for (const registry::ClientEffect& effect : effects) {
      const auto* done = std::get_if<registry::CallDone>(&effect);
      if (done != nullptr && done->call == set_host_) {
        servers_unsupported_ =
            met_first_release_ &&
            registry::ErrorOf(done->result) == registry::Error::kInvalid;
      }
    }
  }

  // A lookup waits for the program's earlier operations on the same name, and
  // a server's name cannot be registered before cluster version 2.
  void OnDone(const registry::MessageDone& done) {
    if (own_calls_.erase(done.message) > 0 && servers_unsupported_ &&
        done.error == registry::Error::kUnavailable) {
      all_->calm_.Disturb();
    }
    all_->calls_.OnDone(process_, done);
  }

  void OnRequest(const registry::CallTicket& ticket) {
    if (IsCongested(ticket.connection)) {
      all_->violations_->Judged("program_bounds");
      held_back_[ticket.connection].insert(ticket.id);
    }
  }

  void OnAnswer(const registry::AnswerMessage& answer) {
    const auto& [caller, id] = answer.ticket;
    if (answer.outcome == registry::CallOutcome::kReplied &&
        held_back_.contains(caller) && held_back_.at(caller).contains(id)) {
      Judge("program_bounds",
            absl::StrCat("has run request ", id, " while ",
                         link_->receiver().UnsentTo(caller),
                         " bytes of replies waited for its caller"));
    }
    if (answer.outcome == registry::CallOutcome::kFull &&
        all_->calm_.Covers(all_->calm_.now(), 0) &&
        link_->program().actors().has_value() &&
        registry::HostAudit(hosting(), options_.actors).HasFullQueue()) {
      all_->calm_.Disturb();
    }
  }

  // Returns whether the rule holds.
  bool Judge(const char* rule, const std::string& why) {
    all_->violations_->Judged(rule);
    if (!why.empty()) {
      all_->violations_->Add(Violation::Kind::kSafety, rule,
                             absl::StrCat("client ", process_, " ", why));
    }
    return why.empty();
  }

  ComponentRules* const all_;
  const Process process_;
  const registry::ProgramOptions options_;
  const registry::ProgramLink* const link_;
  ClientContract client_;
  OwnStreams streams_;
  raft::Time now_;
  bool listens_ = false;  // Otherwise it has no connection to itself.
  bool exits_ = false;
  bool met_first_release_ = false;
  bool servers_unsupported_ = false;
  std::optional<registry::CallId> set_host_;  // the newest such call
  // The names under which it has started a server, and its open calls to them.
  std::set<std::pair<std::string, std::string>> own_servers_;
  std::set<registry::MessageId> own_calls_;
  size_t turns_since_audit_ = 0;
  // The requests that have arrived since their connection became congested.
  std::map<registry::ConnectionId, std::set<uint64_t>> held_back_;
};

ComponentRules::ComponentRules(const Calm& calm, Violations* violations)
    : calm_(calm), violations_(violations) {}
ComponentRules::~ComponentRules() = default;

void ComponentRules::OnConnect(Process process, raft::Time now,
                               const registry::ClientOptions& /*options*/,
                               registry::ClientLink* link) {
  auto& contract = clients_[process];
  contract =
      std::make_unique<ClientContract>(process, now, &calm_, violations_);
  link->SetWitness(contract.get());
}

void ComponentRules::OnConnect(Process process, raft::Time now,
                               const registry::ProgramOptions& options,
                               registry::ProgramLink* link) {
  auto& rules = programs_[process];
  rules = std::make_unique<ProgramRules>(this, process, now, options, link);
  link->SetWitness(rules.get());
}

void ComponentRules::OnDisconnect(Process process) {
  const auto program = programs_.extract(process);
  if (program.empty()) {
    return;
  }
  if (!program.mapped()->ended()) {
    calm_.Disturb();
  }
  hosts_.OnExit(process);
  calls_.OnExit(process);
  calls_.Examine();
}

void ComponentRules::Examine(const registry::StateMachine& state,
                             registry::ClusterTime time) {
  calls_.Examine();
  messages_.Examine(state, time);
}

}  // namespace raregistry::sim
