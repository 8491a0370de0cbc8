#include "registry/checker/apply_order_checker.h"

#include <algorithm>
#include <variant>

#include "raft/base/check.h"
#include "raft/base/digest.h"

namespace raregistry::registry::checker {
namespace {

std::string Number(raft::Index index) { return std::to_string(index.value()); }

Violation Differs(const std::string& what, const std::string& given,
                  const std::string& expected) {
  return what + " was answered " + given + ", the model says " + expected;
}

// Entries between the arrival of a command at its leader and its own, at most.
constexpr uint64_t kOnItsWay = 2000;

bool EndsOwnSession(const Command& command) {
  const auto* end = std::get_if<EndSession>(&command.operation);
  return end != nullptr &&
         (end->target == SessionId(0) || end->target == command.session);
}

// A node may attach the registry as it was at the command or at a later retry.
bool HasTrueOrigin(const Model& model, raft::Index applied,
                   const Command& command, const CommandReply& reply) {
  if (!reply.origin.has_value()) return true;
  const auto* operation = std::get_if<Register>(&command.operation);
  const RegistryOrigin origin = *reply.origin;
  const raft::Index at = std::max(reply.revision, origin.created);
  if (operation == nullptr || reply.error != Error::kOk || at > applied) {
    return false;
  }
  if (at < model.forgotten()) return true;
  return std::ranges::any_of(model.Read(ListRegistries{}, at).registries,
                             [&](const RegistryInfo& one) {
                               return one.name == operation->registry &&
                                      RegistryOrigin{one.kind, one.created} ==
                                          origin;
                             });
}

}  // namespace

Violation ApplyOrderChecker::Applied(raft::Index index, const Command* command,
                                     const CommandReply* reply) {
  if (index <= applied_) {
    return "entry " + Number(index) + " was applied after entry " +
           Number(applied_);
  }
  applied_ = index;
  if (command == nullptr) return std::nullopt;
  const CommandReply expected = model_.Apply(index, *command);
  if (reply != nullptr && *reply != expected) {
    return Differs(
        "entry " + Number(index) + ", " + raft::Describe(*command) + ",",
        raft::Describe(*reply), raft::Describe(expected));
  }
  NoteEnds(index, *command);
  if (const auto* open = std::get_if<OpenSession>(&command->operation);
      open != nullptr && expected.error == Error::kOk) {
    opened_.try_emplace(expected.session, OpenedSession{open->nonce, {}});
  }
  if (command->session == SessionId(0)) return std::nullopt;
  return Enter(index, *command, expected);
}

void ApplyOrderChecker::NoteEnds(raft::Index index, const Command& command) {
  const auto note = [&](SessionId session) {
    const auto found = opened_.find(session);
    if (found != opened_.end() && !found->second.ended.has_value() &&
        !model_.HasSession(session)) {
      found->second.ended = index;
    }
  };
  if (const auto* end = std::get_if<EndSession>(&command.operation)) {
    note(end->target == SessionId(0) ? command.session : end->target);
  } else if (const auto* ends =
                 std::get_if<ExpireSessions>(&command.operation)) {
    for (const SessionId session : ends->sessions) note(session);
  } else if (const auto* closed =
                 std::get_if<CloseSessions>(&command.operation)) {
    for (const SessionId session : closed->sessions) note(session);
  } else if (std::holds_alternative<ChangeAccount>(command.operation)) {
    for (const auto& [session, opened] : opened_) note(session);
  }
}

Violation ApplyOrderChecker::Enter(raft::Index index, const Command& command,
                                   const CommandReply& reply) {
  const CommandName name{command.session, command.sequence};
  Entries& entries = entries_[name];
  // Of what the session does not hear of, nothing is kept. Such a command may
  // be a stranger's, under any name.
  const bool not_heard =
      reply.error == Error::kSessionExpired ||
      reply.error == Error::kCompacted ||
      (reply.error == Error::kPermissionDenied &&
       (reply.detail == kWrongSecret || reply.detail == kOtherSession));
  // A retried Take may get a different allowance from the leader.
  const auto* take = std::get_if<TakeMessages>(&command.operation);
  const uint64_t digest =
      take == nullptr
          ? raft::DigestOf(command.operation)
          : raft::DigestOf(TakeMessages{take->registry, take->actors});
  if (!not_heard && entries.operation_digest.value_or(digest) != digest) {
    return "entry " + Number(index) + " gives the name of another command to " +
           raft::Describe(command);
  }
  if (!not_heard) entries.operation_digest = digest;
  entries.signatures.emplace(index, command.by);
  if (not_heard || RefusedByLimits(command).has_value()) {
    entries.replies.emplace(index, reply);
  } else if (entries.effective == raft::Index(0)) {
    entries.effective = index;
    entries.replies.emplace(index, reply);
    if (not_done_.contains(name)) {
      return "entry " + Number(index) + " did " + raft::Describe(command) +
             ", of which the client was told that it is not done";
    }
  }
  return std::nullopt;
}

void ApplyOrderChecker::Called(CallNumber call) {
  CHECK(floors_.try_emplace(call, acknowledged_).second);
}

void ApplyOrderChecker::Abandoned(CallNumber call) { FloorOf(call); }

raft::Index ApplyOrderChecker::FloorOf(CallNumber call) {
  const auto found = floors_.find(call);
  CHECK(found != floors_.end());
  const raft::Index floor = found->second;
  floors_.erase(found);
  return floor;
}

// A command must come after everything that was shown before it was called.
Violation ApplyOrderChecker::Acknowledge(raft::Index floor, raft::Index index,
                                         const std::string& what) {
  if (index <= floor) {
    return what + " took place at " + Number(index) +
           ", but was called after an answer had shown " + Number(floor);
  }
  acknowledged_ = std::max(acknowledged_, index);
  return std::nullopt;
}

Violation ApplyOrderChecker::CommandReturned(CallNumber call,
                                             const Command& command,
                                             const CommandReply& reply,
                                             const Caller& caller) {
  const raft::Index floor = FloorOf(call);
  ++judged_;
  if (Violation wrong = JudgeSignatures(command, caller)) return wrong;
  // Refused by the client or a member, before any log.
  if (reply.revision == Revision(0)) {
    const auto refused = RefusedByLimits(command);
    if (refused.has_value() && *refused == reply) return JudgeNotDone(command);
  }
  if (const auto* open = std::get_if<OpenSession>(&command.operation)) {
    return JudgeOpenSession(floor, *open, reply);
  }
  // The answer to the end of one's own session goes with the session: a retry
  // finds the session gone, which means the same.
  if (EndsOwnSession(command) && reply.error == Error::kSessionExpired) {
    return JudgeEndOfOwnSession(command);
  }
  if (reply.error == Error::kSessionExpired) {
    if (Violation violation = JudgeNotDone(command)) return violation;
  }
  const std::string what = raft::Describe(command);
  const auto found = entries_.find({command.session, command.sequence});
  if (found == entries_.end()) {
    return what + " was answered " + raft::Describe(reply) +
           ", but no entry of it was ever applied";
  }
  if (!HasTrueOrigin(model_, applied_, command, reply)) {
    return what + " was answered " + raft::Describe(reply) +
           ", but no such registry existed from then on";
  }
  CommandReply kept = reply;
  kept.origin.reset();
  for (const auto& [index, expected] : found->second.replies) {
    if (expected == kept) return Acknowledge(floor, index, what);
  }
  return Differs(what, raft::Describe(reply),
                 raft::Describe(found->second.replies.begin()->second));
}

// Each entry of a command speaks for whoever sent it, and for nobody else.
Violation ApplyOrderChecker::JudgeSignatures(const Command& command,
                                             const Caller& caller) const {
  const auto found = entries_.find({command.session, command.sequence});
  if (found == entries_.end()) return std::nullopt;
  for (const auto& [index, by] : found->second.signatures) {
    if (index < model_.forgotten()) continue;
    // As it was when the leader took the command, some entries before.
    const uint64_t first = index.value() - std::min(index.value(), kOnItsWay);
    bool known = false;
    for (uint64_t at = index.value();
         !known && at > first && at > model_.forgotten().value(); --at) {
      known = model_.SignatureAt(caller, raft::Index(at)) == by;
    }
    if (known || index.value() <= model_.forgotten().value()) continue;
    return "entry " + Number(index) + " of " + raft::Describe(command) +
           " does not speak for the account of its client";
  }
  return std::nullopt;
}

Violation ApplyOrderChecker::JudgeEndOfOwnSession(const Command& command) {
  const auto found = opened_.find(command.session);
  if (found == opened_.end() || !found->second.ended.has_value()) {
    return "the client was told that " + raft::Describe(command) +
           " finds its session expired, but nothing ended it";
  }
  acknowledged_ = std::max(acknowledged_, *found->second.ended);
  return std::nullopt;
}

Violation ApplyOrderChecker::JudgeOpenSession(raft::Index floor,
                                              const OpenSession& operation,
                                              const CommandReply& reply) {
  const std::string what = raft::Describe(operation);
  const auto found = opened_.find(reply.session);
  if (found == opened_.end() || found->second.nonce != operation.nonce) {
    return what + " was answered " + raft::Describe(reply) +
           ", but no entry opened this session for this nonce";
  }
  CommandReply expected;
  expected.session = reply.session;
  expected.revision = Revision(reply.session.value());
  if (reply != expected) {
    return Differs(what, raft::Describe(reply), raft::Describe(expected));
  }
  // An older session is an answer as long as it was open during the call.
  if (found->second.ended.has_value() && *found->second.ended <= floor) {
    return what + " was answered with a session that had ended at " +
           Number(*found->second.ended) +
           ", but was called after an answer had shown " + Number(floor);
  }
  acknowledged_ = std::max(acknowledged_, expected.revision);
  return std::nullopt;
}

Violation ApplyOrderChecker::ReadReturned(CallNumber call,
                                          const ReadOperation& operation,
                                          const ReadReply& reply,
                                          const Caller& caller) {
  const raft::Index floor = FloorOf(call);
  ++judged_;
  const std::string what = raft::Describe(operation);
  if (reply.revision == Revision(0)) {  // refused before any state was read
    const auto refused = RefusedByLimits(operation);
    if (refused.has_value() && *refused == reply) return std::nullopt;
  }
  // It is only a hint, which the leader gives without asking a majority.
  if (std::holds_alternative<DueActors>(operation)) return std::nullopt;
  if (reply.revision < floor) {
    return "stale: " + what + " was answered as of " + Number(reply.revision) +
           ", but was called after an answer had shown " + Number(floor);
  }
  return JudgeRead(operation, reply, caller);
}

Violation ApplyOrderChecker::OldReadReturned(const ReadOperation& operation,
                                             const Freshness& freshness,
                                             const ReadReply& reply,
                                             const Caller& caller) {
  ++judged_;
  const std::string what = raft::Describe(operation);
  if (freshness.at_least && reply.revision < *freshness.at_least) {
    return what + " was answered as of " + Number(reply.revision) +
           ", but at least " + Number(*freshness.at_least) + " was asked for";
  }
  if (reply.age && freshness.max_age && *reply.age > *freshness.max_age) {
    return what + " was answered with a state older than was allowed";
  }
  return JudgeRead(operation, reply, caller);
}

// Whose a session is does not change, once it is somebody's.
Violation ApplyOrderChecker::Renewed(SessionId session,
                                     raft::Index acknowledged,
                                     const Caller& caller) const {
  if (model_.MayRenewAt(caller, session, acknowledged)) return std::nullopt;
  return "session " + std::to_string(session.value()) +
         " was renewed for another account than its own";
}

// An answer has as many changes as fit, but a revision as a whole, if it does.
Violation ApplyOrderChecker::JudgeChanges(const Changes& asked,
                                          const ReadReply& reply) const {
  if (asked.after < model_.forgotten()) return std::nullopt;
  const std::vector<RegistrationChange> all =
      model_.ChangesSince(asked, reply.revision);
  const size_t shown = reply.changes.size();
  const bool right =
      shown <= all.size() &&
      std::equal(reply.changes.begin(), reply.changes.end(), all.begin());
  const bool whole = reply.more ? shown > 0 && shown < all.size() &&
                                      all.front().revision == reply.revision
                                : shown == all.size();
  if (right && whole) return std::nullopt;
  ReadReply expected = reply;
  expected.changes = all;
  return Differs(raft::Describe(asked), raft::Describe(reply),
                 raft::Describe(expected));
}

Violation ApplyOrderChecker::JudgeRead(const ReadOperation& operation,
                                       const ReadReply& reply,
                                       const Caller& caller) {
  const std::string what = raft::Describe(operation);
  if (reply.revision > applied_) {
    return what + " was answered as of " + Number(reply.revision) +
           ", but nothing beyond " + Number(applied_) + " was ever applied";
  }
  if (reply.revision < model_.forgotten()) {
    return what + " was answered as of " + Number(reply.revision) +
           ", which the checker was told to forget";
  }
  acknowledged_ = std::max(acknowledged_, reply.revision);
  const auto* changes = std::get_if<Changes>(&operation);
  if (changes != nullptr && reply.error == Error::kCompacted) {
    return std::nullopt;
  }
  ReadReply expected = model_.ReadAs(caller, operation, reply.revision);
  if (changes != nullptr && reply.error == Error::kOk) {
    // They may end before what the member has applied, by which it judges.
    for (raft::Index at = reply.revision;
         expected.error == Error::kPermissionDenied && at < applied_; ++at) {
      expected = model_.ReadAs(caller, operation, at + 1);
    }
    if (expected.error != Error::kPermissionDenied) {
      return JudgeChanges(*changes, reply);
    }
  }
  expected.age = reply.age;
  // Nodes before release 1.7 never set it.
  expected.call_denied =
      reply.call_denied && !model_.MayCall(caller, operation, reply.revision);
  if (expected.messages.has_value() && reply.messages.has_value()) {
    // The node adds these to the state's response.
    const auto& list = std::get<ListMessages>(operation);
    MessagePage& page = *expected.messages;
    page.now = reply.messages->now;
    if (list.token == Revision()) {
      page.totals = model_.TotalsAt(list.registry, reply.revision);
      page.totals.longest_wait = reply.messages->totals.longest_wait;
      page.totals.sent_in_future = reply.messages->totals.sent_in_future;
    }
  }
  if (reply != expected) {
    return Differs(what, raft::Describe(reply), raft::Describe(expected));
  }
  return std::nullopt;
}

Violation ApplyOrderChecker::NotDone(CallNumber call, const Command& command) {
  FloorOf(call);
  ++judged_;
  return JudgeNotDone(command);
}

Violation ApplyOrderChecker::JudgeNotDone(const Command& command) {
  // Never sent, or outside of sessions: nothing in the log could be named.
  if (command.session == SessionId(0)) return std::nullopt;
  const CommandName name{command.session, command.sequence};
  not_done_.insert(name);
  const auto found = entries_.find(name);
  if (found == entries_.end() || found->second.effective == raft::Index(0)) {
    return std::nullopt;
  }
  return "the client was told that " + raft::Describe(command) +
         " is not done, but entry " + Number(found->second.effective) +
         " did it";
}

}  // namespace raregistry::registry::checker
