#include "sim/checkers/early_denials.h"

#include <optional>
#include <variant>

#include "registry/protocol/rules.h"
#include "registry/wire/command_codec.h"
#include "sim/checkers/superseded_reads.h"

namespace raregistry::sim {
namespace {

CommandVerdict::Need NeedOfCommand(const registry::StateMachine& state,
                                   const registry::Command& command,
                                   registry::AccountId id) {
  using Need = CommandVerdict::Need;
  using Kind = registry::Permission::Kind;
  const registry::Account& account = state.accounts().at(id);
  const registry::Permission permission =
      registry::RulesOf(command.operation).permission;
  if (command.session != registry::SessionId() &&
      !account.sessions.contains(command.session)) {
    return Need::kUnknown;
  }
  if (permission.kind() == Kind::kSession) {
    const auto* act = std::get_if<registry::ActFor>(&command.operation);
    return act == nullptr || state.HasNonce(act->nonce) ? Need::kMet
                                                        : Need::kUnknown;
  }
  if (Allows(account.grants, permission.need())) {
    const auto* save = std::get_if<registry::SaveRecord>(&command.operation);
    const bool sends = save != nullptr && !save->messages.outgoing.empty();
    return sends ? Need::kUnknown : Need::kMet;
  }
  const auto* end = std::get_if<registry::EndSession>(&command.operation);
  if (end == nullptr) return Need::kMissing;
  return account.sessions.contains(end->target) ? Need::kMet : Need::kUnknown;
}

}  // namespace

std::string WhyWrongVerdict(const CommandVerdict& verdict) {
  using Need = CommandVerdict::Need;
  if (!verdict.denied) {
    const bool hopeless = verdict.need == Need::kMissing &&
                          !verdict.has_reply && !verdict.change_pending;
    return hopeless ? "logs a command that its account may not send" : "";
  }
  if (verdict.has_reply) return "denies the retry of an applied command";
  if (verdict.change_pending) return "denies during a change of accounts";
  return verdict.need == Need::kMet ? "denies a permitted command" : "";
}

std::string EarlyDenials::OnStep(uint32_t node, const registry::Node& stepped,
                                 const registry::Event& event,
                                 const registry::Effects& effects,
                                 const LoggedEntries& logged,
                                 Violations* violations) {
  if (std::holds_alternative<raft::Flush>(event)) changing_.erase(node);
  const registry::StateMachine& state = stepped.state();
  const auto* received = std::get_if<registry::ClientReceived>(&event);
  if (received == nullptr || state.accounts().size() == 1 ||
      !stepped.behavior().denies_accounts_early()) {
    return "";
  }
  const auto* request =
      std::get_if<registry::CommandRequest>(&received->request.body);
  if (request == nullptr) return "";
  CommandVerdict verdict;
  for (const registry::Effect& effect : effects) {
    const auto* reply = std::get_if<registry::Reply>(&effect);
    if (reply == nullptr) continue;
    const auto* failure = std::get_if<registry::Failure>(&reply->response.body);
    verdict.denied = failure != nullptr &&
                     failure->error == registry::Error::kPermissionDenied;
    if (!verdict.denied) return "";
  }
  const registry::AccountId id =
      state.accounts()
          .FindNamed(stepped.AccountOf(received->connection))
          .value_or(registry::AccountId());
  const std::optional<registry::Command> command =
      registry::DecodeEntry(request->command.view(), state.version());
  if (id == registry::AccountId() || !command.has_value()) return "";
  verdict.need = NeedOfCommand(state, *command, id);
  verdict.has_reply = state.HasReply(command->session, command->sequence);
  if (verdict.denied || verdict.need == CommandVerdict::Need::kMissing) {
    violations->Judged("early_denial");
    verdict.change_pending =
        changing_.contains(node) ||
        FirstAccountChange(stepped.raft(), logged, state.applied()).has_value();
  }
  if (!verdict.denied &&
      std::holds_alternative<registry::ChangeAccount>(command->operation)) {
    changing_.insert(node);
  }
  const std::string why = WhyWrongVerdict(verdict);
  return why.empty() ? why : why + ": " + raft::Describe(*command);
}

}  // namespace raregistry::sim
