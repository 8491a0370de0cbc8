#include "tools/debugger/turn_builder.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/wire/command_codec.h"
#include "tools/common/overloaded.h"
#include "tools/debugger/message_text.h"

namespace raregistry::tools {
namespace {

constexpr size_t kChangesBytes = 1 << 20;  // asked for at a time

bool IsRoutine(const raft::Message& message) {
  return std::holds_alternative<raft::Heartbeat>(message) ||
         std::holds_alternative<raft::HeartbeatReply>(message);
}

registry::Error ErrorOf(const registry::ClientResponse& response) {
  return std::visit(
      [](const auto& body) {
        if constexpr (requires { body.error; }) return body.error;
        return registry::Error::kOk;
      },
      response.body);
}

// The names that a command is about, as REGISTRY/KEY.
std::vector<std::string> KeysOf(const registry::Operation& operation) {
  if (const auto* act = std::get_if<registry::ActFor>(&operation)) {
    return std::visit(
        [](const auto& what) -> std::vector<std::string> {
          if constexpr (requires { what.key; }) {
            return {absl::StrCat(what.registry, "/", what.key)};
          }
          return {};
        },
        act->what);
  }
  std::vector<std::string> keys = {NameOf(operation)};
  if (const auto* take = std::get_if<registry::TakeMessages>(&operation)) {
    for (const registry::TakeMessages::Actor& actor : take->actors) {
      keys.push_back(absl::StrCat(take->registry, "/", actor.key));
    }
  }
  return keys;
}

std::string WordsOf(const raft::Persist& persist, raft::FoundingId founding) {
  std::string text;
  const auto add = [&text](const std::string& more) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", more);
  };
  if (persist.base != raft::EntryId()) {
    add(absl::StrCat("the log begins after ", persist.base.index.value()));
  }
  if (persist.truncate_from != raft::Index(0)) {
    add(absl::StrCat("removes the log from ", persist.truncate_from.value()));
  }
  if (persist.entries.size() == 1) {
    add("entry " + Words(persist.entries.front(), founding));
  } else if (!persist.entries.empty()) {
    add(absl::StrCat("entries ", persist.entries.front().index.value(), "..",
                     persist.entries.back().index.value()));
  }
  if (text.empty()) {
    add(absl::StrCat(
        "term ", persist.term.value(),
        persist.vote.valid() ? ", vote for " + ToString(persist.vote) : ""));
  }
  return absl::StrCat(text, " (job ", persist.token.value(), ")");
}

}  // namespace

MemberView TurnBuilder::ViewOf(const registry::Node& node) const {
  const raft::Raft& raft = node.raft();
  MemberView view{.role = raft.role(),
                  .term = raft.term(),
                  .vote = raft.vote(),
                  .leader = raft.leader(),
                  .commit = raft.commit(),
                  .last = raft.last_index(),
                  .applied = node.state().applied(),
                  .sessions = node.state().session_count(),
                  .names = node.state().registration_count(),
                  .outside = raft.members().Find(member_) == nullptr};
  if (!writes_.empty()) {
    view.disk_job = writes_.begin()->first.value();
    view.disk_since = writes_.begin()->second;
  }
  return view;
}

void TurnBuilder::Add(std::vector<Item>* to, ItemKind kind, std::string text,
                      raft::NodeId peer, bool routine) {
  to->push_back({.kind = kind,
                 .peer = peer,
                 .text = std::move(text),
                 .routine = routine});
}

void TurnBuilder::OnStep(raft::Time at, const registry::Event& event,
                         const registry::Effects& effects,
                         const registry::Node& node) {
  ++counts_.steps;
  now_ = at;
  if (!turn_.has_value()) {
    turn_ = Turn{.place = {member_, counts_.steps}, .at = at, .before = view_};
    pause_ = {.idle = at - std::exchange(previous_turn_, at).value_or(at),
              .overdue = at > deadline_ ? at - deadline_ : raft::Duration()};
    first_sent_.clear();
  }
  ++turn_->steps;
  observer_.OnStep(event, effects, node);
  OnEvent(event);
  for (const registry::Effect& effect : effects) OnEffect(effect);
  if (options_.texts) actions_.OnStep(event, effects, node, &turn_->actions);
  view_ = ViewOf(node);
}

void TurnBuilder::OnReceive(const raft::Receive& receive) {
  Add(&turn_->in, ItemKind::kMessage,
      options_.texts ? Words(receive.message, founding_) : "", receive.from,
      IsRoutine(receive.message));
  Item& item = turn_->in.back();
  if (std::holds_alternative<raft::TimeoutNow>(receive.message)) {
    item.mark = Mark::kOrderToCampaign;
  } else if (std::holds_alternative<raft::VoteRequest>(receive.message) ||
             std::holds_alternative<raft::VoteReply>(receive.message)) {
    item.mark = Mark::kVote;
  }
  const size_t number = counts_.received++;
  if (matches_ == nullptr || number >= matches_->sent.size()) return;
  item.other = matches_->sent[number];
  if (!item.other.valid() || number >= matches_->waited.size()) return;
  pause_.waited = std::max(pause_.waited, matches_->waited[number]);
  pause_.backlog |=
      first_sent_.emplace(receive.from, item.other).first->second != item.other;
}

void TurnBuilder::OnEvent(const registry::Event& event) {
  std::vector<Item>* in = &turn_->in;
  std::visit(
      Overloaded{
          [](const raft::Tick&) {}, [](const raft::Flush&) {},
          [&](const raft::Receive& receive) { OnReceive(receive); },
          [&](const raft::PeerClosed& closed) {
            Add(in, ItemKind::kConnection, "the connection closes",
                closed.peer);
          },
          [&](const raft::PeerUnenrolled& found) {
            Add(in, ItemKind::kConnection, "waits to be enrolled", found.peer);
          },
          [&](const raft::PeerOpened& opened) {
            Add(in, ItemKind::kConnection, "connected", opened.peer, true);
            in->back().mark = Mark::kConnected;
          },
          [&](const raft::PersistDone& done) { OnPersistDone(done); },
          [&](const registry::ClientReceived& received) {
            OnRequest(received);
          },
          [&](const registry::ClientClosed& closed) {
            Add(in, ItemKind::kConnection,
                closed.ended ? "a client is gone" : "a client disconnects", {},
                !closed.ended);
          },
          [&](const registry::RoomTried& tried) {
            Add(in, ItemKind::kDisk,
                "room for the log: " + std::string(ToString(tried.room)));
          },
          [&](const raft::TransferLeadership&) {
            Add(in, ItemKind::kOther, "the host stops, and hands over");
            in->back().mark = Mark::kAskedToHandOver;
          },
          [&](const auto& other) {
            Add(in, ItemKind::kOther, std::string(other.kName), {}, true);
          }},
      event);
}

void TurnBuilder::OnRequest(const registry::ClientReceived& received) {
  const registry::ClientRequest& request = received.request;
  if (options_.requests) turn_->requests.push_back(received);
  const bool routine =
      std::holds_alternative<registry::KeepAliveRequest>(request.body) ||
      std::holds_alternative<registry::StatusRequest>(request.body);
  std::string text = Words(request, founding_);
  Add(&turn_->in, ItemKind::kRequest, text, {}, routine);
  if (std::holds_alternative<registry::TransferRequest>(request.body)) {
    turn_->in.back().mark = Mark::kAskedToHandOver;
  }
  OpenRequest& open = asked_[{received.connection, request.id}];
  open = {.call = {.begin = now_, .text = std::move(text)}};
  Span& call = open.call;
  if (const auto* keep =
          std::get_if<registry::KeepAliveRequest>(&request.body)) {
    call.session = keep->session;
  } else if (const auto* read =
                 std::get_if<registry::ReadRequest>(&request.body)) {
    call.keys = {NameOf(read->operation)};
  } else if (const auto* body =
                 std::get_if<registry::CommandRequest>(&request.body)) {
    const auto command = registry::DecodeCommand(body->command.view());
    if (!command.has_value()) return;
    call.session = command->session;
    call.keys = KeysOf(command->operation);
    if (const auto* save =
            std::get_if<registry::SaveRecord>(&command->operation)) {
      open.save = *save;
    }
  }
  if (call.session.has_value()) turn_->sessions.push_back(*call.session);
  turn_->keys.insert(turn_->keys.end(), call.keys.begin(), call.keys.end());
  turn_->new_calls.push_back(call);
}

void TurnBuilder::OnReply(const registry::Reply& reply) {
  const auto asked = asked_.extract({reply.connection, reply.response.id});
  const auto* failure = std::get_if<registry::Failure>(&reply.response.body);

  Span call = asked.empty() ? Span{.begin = now_} : asked.mapped().call;
  std::string text = absl::StrCat(call.text, ": ", Words(reply.response));
  call.error = ErrorOf(reply.response);
  turn_->keys.insert(turn_->keys.end(), call.keys.begin(), call.keys.end());
  if (!asked.empty() && asked.mapped().save.has_value()) {
    const registry::SaveRecord& save = *asked.mapped().save;
    const auto* decided =
        std::get_if<registry::CommandReply>(&reply.response.body);
    if (decided != nullptr && decided->error != registry::Error::kOk &&
        !save.calls.empty()) {
      const std::string why = RefusalWords(save, *decided, founding_);
      if (!decided->conflicts.empty()) absl::StrAppend(&text, "; ", why);
      turn_->refused_saves.push_back(absl::StrCat(
          "a save of ", Name(save.registry, save.key), " is refused: ", why));
    }
  }
  if (call.unanswered()) call.text = text;
  turn_->calls.push_back(std::move(call));
  Add(&turn_->out, ItemKind::kRequest, text, {}, failure == nullptr);
}

void TurnBuilder::OnPersist(const raft::Persist& persist) {
  writes_.emplace(persist.token, now_);
  if (view_.role == raft::Role::kLeader) {
    for (const raft::Entry& entry : persist.entries) NoteEnds(entry);
  }
  Add(&turn_->out, ItemKind::kDisk,
      options_.texts ? WordsOf(persist, founding_) : "");
}

void TurnBuilder::NoteEnds(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand) return;
  const auto command = registry::DecodeCommand(entry.payload.view());
  if (!command.has_value()) return;
  const auto note = [&](const std::vector<registry::SessionId>& sessions,
                        registry::Reason reason) {
    for (const registry::SessionId session : sessions) {
      turn_->ends.push_back({session, entry.index, reason});
    }
  };
  if (const auto* expire =
          std::get_if<registry::ExpireSessions>(&command->operation)) {
    note(expire->sessions, registry::Reason::kLeaseRanOut);
  } else if (const auto* close =
                 std::get_if<registry::CloseSessions>(&command->operation)) {
    note(close->sessions, registry::Reason::kConnectionClosed);
  }
}

void TurnBuilder::OnPersistDone(const raft::PersistDone& done) {
  raft::Duration longest;
  while (!writes_.empty() && writes_.begin()->first <= done.token) {
    longest = std::max(longest, now_ - writes_.begin()->second);
    turn_->writes.push_back({.begin = writes_.begin()->second});
    writes_.erase(writes_.begin());
  }
  turn_->disk_took = std::max(turn_->disk_took, longest);
  Add(&turn_->in, ItemKind::kDisk,
      options_.texts ? absl::StrCat("job ", done.token.value(),
                                    " is done, after ", Milliseconds(longest))
                     : "",
      {}, true);
}

void TurnBuilder::OnEffect(const registry::Effect& effect) {
  std::vector<Item>* out = &turn_->out;
  std::visit(
      Overloaded{
          [&](const raft::Send& send) {
            Add(out, ItemKind::kMessage,
                options_.texts ? Words(send.message, founding_) : "", send.to,
                IsRoutine(send.message));
            if (matches_ != nullptr &&
                counts_.sent < matches_->arrived.size()) {
              out->back().other = matches_->arrived[counts_.sent];
              out->back().lost = !out->back().other.valid();
            }
            ++counts_.sent;
          },
          [&](const raft::Persist& persist) { OnPersist(persist); },
          [&](const registry::Reply& reply) { OnReply(reply); },
          [](const raft::Probe&) {},
          [&](const raft::Halt& halt) {
            Add(out, ItemKind::kOther,
                absl::StrCat("halts: its disk lost entry ",
                             halt.index.value()));
            out->back().mark = Mark::kHalts;
          },
          [&](const registry::StateDiffers& differs) {
            Add(out, ItemKind::kOther,
                absl::StrCat("halts: its state at ", differs.index.value(),
                             " is not that of the others"));
            out->back().mark = Mark::kHalts;
          },
          [&](const registry::WriteSnapshot& write) {
            Add(out, ItemKind::kDisk,
                absl::StrCat("snapshot of ", write.snapshot.last.index.value(),
                             write.end ? ": the last slice" : ": a slice"),
                {}, !write.end);
          },
          [&](const auto& other) {
            Add(out, ItemKind::kOther, std::string(other.kName), {}, true);
          }},
      effect);
}

void TurnBuilder::NoteMembers(const raft::Membership& members) {
  for (const raft::Member& member : members.members) {
    absl::StrAppend(&turn_->members, turn_->members.empty() ? "" : ", ",
                    ToString(member.node));
    if (member.after == raft::Standing::kNone) turn_->members += " (leaves)";
    if (member.after == raft::Standing::kLearner) turn_->members += " (learns)";
  }
}

// From the member's own history, which is what watches are told.
void TurnBuilder::CollectNames(const registry::Node& node) {
  const registry::History& history = node.history();
  if (!told_.has_value() || *told_ < history.begin()) told_ = history.begin();
  if (history.through() <= *told_) return;
  if (node.state().registries_changed() != registries_ || name_of_.empty()) {
    registries_ = node.state().registries_changed();
    for (const registry::RegistryInfo& info :
         node.state().Read(registry::ListRegistries{}).registries) {
      name_of_[info.created] = info.name;
    }
  }
  for (const auto& [created, name] : name_of_) {
    registry::Changes asked{.registry = name, .after = *told_};
    while (turn_->names.size() < options_.names_max) {
      registry::ReadReply reply = history.Read(
          asked, created, kChangesBytes, [&](registry::SessionId session) {
            return node.state().FindIdentity(session);
          });
      if (reply.changes.empty()) break;
      for (registry::RegistrationChange& change : reply.changes) {
        const registry::SessionId session = change.registration.pid.session;
        turn_->names.push_back(
            {name, std::move(change), IdentityOf(reply.identities, session)});
      }
      if (reply.more) {
        asked.skip += reply.changes.size();
      } else {
        asked.after = reply.revision;
        asked.skip = 0;
      }
    }
  }
  told_ = history.through();
}

std::optional<Turn> TurnBuilder::Take(const registry::Node& node,
                                      raft::Duration ahead) {
  if (!turn_.has_value()) return std::nullopt;
  if (options_.names) CollectNames(node);
  turn_->after = view_;
  turn_->facts = observer_.facts();
  observer_.ForgetEvents();
  turn_->paused = known_pause_.value_or(EstimatePause(pause_));
  known_pause_.reset();
  turn_->founding = founding_;
  if (view_.role == raft::Role::kLeader) NoteMembers(node.raft().members());
  for (const raft::Member& member : node.raft().members().members) {
    if (member.after == raft::Standing::kVoter) {
      turn_->voters.push_back(member.node);
    }
  }
  turn_->campaign = node.raft().campaign();
  deadline_ = node.NextDeadline();
  if (deadline_ != raft::Time::Never()) {
    // A node that wants a turn at once may name any time that has passed.
    deadline_ = std::max(now_, deadline_ + raft::Duration(-ahead.value()));
  }
  return std::exchange(turn_, std::nullopt);
}

}  // namespace raregistry::tools
