#include "tools/debugger/action_finder.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/library/print.h"
#include "registry/protocol/live_recording.h"
#include "registry/protocol/rules.h"
#include "registry/wire/command_codec.h"
#include "tools/common/overloaded.h"
#include "tools/debugger/message_text.h"

namespace raregistry::tools {
namespace {

using internal::Escaped;

constexpr std::pair<std::string_view, std::string_view> kActionVerbs[] = {
    {"account-allow", "sets the permissions of the account"},
    {"account-create", "creates the account"},
    {"account-remove", "removes the account"},
    {"account-secret", "replaces the secret of the account"},
    {"backup", "takes a backup"},
    {"drop", "drops the registry"},
    {"dump", "saves a flight recording"},
    {"end-session", "evicts session"},
    {"fetch", "downloads the recording"},
    {"member", "changes the members"},
    {"message-discard", "discards messages of"},
    {"message-import", "imports messages into"},
    {"message-reschedule", "reschedules messages of"},
    {"message-retry", "retries messages of"},
    {"metadata", "sets the metadata"},
    {"past-apply", "restores the record"},
    {"record-delete", "deletes the record"},
    {"record-import", "imports the record"},
    {"record-put", "writes the record"},
    {"transfer", "transfers the leadership to"},
    {"unregister", "forces the release of"},
};

// An audit line contains no stored values, so there is nothing to redact.
Action DescribeAction(const std::string& who, const registry::Audited& what,
                      const std::string& result) {
  std::string verb(what.action);
  for (const auto& [action, words] : kActionVerbs) {
    if (action == what.action) verb = words;
  }
  const bool fetches = what.action == "fetch";
  const bool captures = fetches && what.subject == registry::kLiveRecording;
  if (captures) verb = "asks for a flight recording";
  if (fetches && what.subject.empty()) verb = "lists the flight recordings";
  std::string text = who + " " + verb;
  if (!what.registry.empty()) text += " " + Escaped(what.registry);
  if (!what.key.empty()) text += "/" + Escaped(what.key);
  if (!what.subject.empty() && !captures) {
    text += (what.key.empty() ? " " : ", ID ") + Escaped(what.subject);
  }
  if (!what.detail.empty()) text += " (" + Escaped(what.detail) + ")";
  return {.group = absl::StrCat(who, verb, result, "/", what.registry),
          .text = text + result,
          .evicts = what.action == "end-session"};
}

std::string AuthorWords(const registry::Command& command,
                        const registry::StateMachine& state) {
  if (std::holds_alternative<registry::TakeAdminSecret>(command.operation)) {
    return "the leader's configuration";
  }
  const auto* identity = state.FindIdentity(command.session);
  std::string who = "a client";
  if (command.session != registry::SessionId()) {
    who = SessionWords(command.session, identity != nullptr
                                            ? *identity
                                            : registry::ProgramIdentity());
  }
  const auto account = state.accounts().OwnerOf(command.by);
  if (command.by == registry::Revision() || !account.has_value()) return who;
  return who + " of the account " + Escaped(state.accounts().at(*account).name);
}

std::string ResultWords(registry::Error error) {
  if (error == registry::Error::kOk) return "";
  return ", which fails: " + std::string(ToString(error));
}

}  // namespace

void ActionFinder::OnRequest(const registry::ClientReceived& received,
                             const registry::StateMachine& state) {
  Request request;
  std::visit(
      Overloaded{
          [&](const registry::CommandRequest& body) {
            const auto command = registry::DecodeCommand(body.command.view());
            if (!command.has_value()) return;
            if (auto what = registry::AccessControl::ToAudit(state, *command)) {
              request = {*std::move(what), command->session, command->sequence};
            } else if (const auto* save = std::get_if<registry::SaveRecord>(
                           &command->operation);
                       save != nullptr && save->calls.empty()) {
              // Whether it is audited depends on a signature that it lacks yet.
              request = {{.action = "save", .key = save->key},
                         command->session,
                         command->sequence};
            }
          },
          [&](const registry::ReadRequest& body) {
            const auto* backup = std::get_if<registry::Backup>(&body.operation);
            if (backup != nullptr && backup->snapshot == raft::EntryId()) {
              request.what.action = RulesOf(*backup).audit.action;
            }
          },
          [](const registry::KeepAliveRequest&) {},
          [&](const auto& body) {
            const registry::AuditRule rule = RulesOf(body).audit;
            request.what = {.action = rule.action, .subject = rule.subject};
          }},
      received.request.body);
  if (request.what.action.empty()) return;
  unanswered_[{received.connection, received.request.id}] = std::move(request);
}

std::vector<ActionFinder::Request> ActionFinder::OnResponses(
    const registry::Effects& effects, std::vector<Action>* actions) {
  std::vector<Request> commands;
  for (const registry::Effect& effect : effects) {
    const auto* reply = std::get_if<registry::Reply>(&effect);
    if (reply == nullptr) continue;
    auto found = unanswered_.extract({reply->connection, reply->response.id});
    if (found.empty()) continue;
    Request& request = found.mapped();
    const auto& body = reply->response.body;
    if (const auto* decided = std::get_if<registry::CommandReply>(&body)) {
      request.what.error = decided->error;
      commands.push_back(std::move(request));
    } else if (!std::holds_alternative<registry::Failure>(body)) {
      const auto* read = std::get_if<registry::ReadReply>(&body);
      actions->push_back(
          DescribeAction("a client", request.what,
                         read == nullptr ? "" : ResultWords(read->error)));
    }
  }
  return commands;
}

void ActionFinder::OnStep(const registry::Event& event,
                          const registry::Effects& effects,
                          const registry::Node& node,
                          std::vector<Action>* actions) {
  if (const auto* received = std::get_if<registry::ClientReceived>(&event)) {
    OnRequest(*received, node.state());
  }
  std::vector<Request> answered = OnResponses(effects, actions);
  const raft::Index applied = node.state().applied();
  const raft::Index after =
      std::max(applied_.value_or(applied), node.raft().base().index);
  applied_ = applied;
  for (raft::Index index = after + 1; index <= applied; ++index) {
    const raft::Entry* entry = node.raft().FindEntry(index);
    if (entry == nullptr || entry->kind != raft::EntryKind::kCommand) continue;
    const auto command = registry::DecodeCommand(entry->payload.view());
    if (!command.has_value()) continue;
    // This misses a save of `past apply` whose name this step also released.
    const auto what = registry::AccessControl::ToAudit(node.state(), *command);
    if (!what.has_value()) continue;
    const auto request = std::ranges::find_if(answered, [&](const auto& one) {
      return one.session == command->session &&
             one.sequence == command->sequence && !one.what.action.empty() &&
             one.what.key == what->key;
    });
    std::string result = " (result not recorded)";
    if (request != answered.end()) {
      result = ResultWords(request->what.error);
      request->what.action = {};  // Each response belongs to one entry.
    }
    actions->push_back(
        DescribeAction(AuthorWords(*command, node.state()), *what, result));
    actions->back().entry = index;
  }
}

}  // namespace raregistry::tools
