// Durable messages and timers, as docs/internals/operations.md specifies them.
// There is no index: every decision walks the actor's mailbox.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/digest.h"
#include "registry/checker/model.h"
#include "registry/checker/model_message_terms.h"
#include "registry/checker/model_rules.h"

namespace raregistry::registry::checker {
namespace {

// The documented numbers, written down a second time on purpose.
constexpr uint64_t kIdsPerRevision = 1024;
constexpr size_t kBatchMessages = 64;
constexpr size_t kBatchBytes = size_t{256} * 1024;
constexpr int64_t kLongestPauseMs = 300'000;
constexpr int64_t kLongestDelayUs = int64_t{3653} * 86'400'000'000;
constexpr int64_t kSentStepUs = 10'000'000;
constexpr std::ptrdiff_t kCancelledAtOnce = 4096;

bool IsDueAt(ClusterTime now, const ActorMessage& one) {
  const int64_t ahead_us = one.due.micros() - now.micros();
  return one.interruptions < kParkedAt &&
         (ahead_us <= 0 ||
          (HasFailed(one) && ahead_us > kLongestPauseMs * 1000));
}

ActorMessage Returned(ActorMessage one) {
  one.token = Revision();
  one.taker = SessionId();
  return one;
}

// After a failure or an interruption, which `one` already counts.
ActorMessage Postponed(ActorMessage one, ClusterTime now) {
  const uint64_t hash =
      raft::Mix(one.id.value(), one.failures, one.interruptions);
  uint64_t ms = 1000;
  if (one.interruptions == 0) {
    for (uint32_t n = 1; n < one.failures && ms < kLongestPauseMs; ++n) ms *= 2;
    ms = std::min<uint64_t>(ms, kLongestPauseMs);
    ms -= hash % (ms / 4);
  } else {
    ms = one.interruptions == 1 ? 5'000 : 60'000;
    ms += hash % ms;
  }
  one.due = now + raft::Millis(static_cast<int64_t>(ms));
  return Returned(std::move(one));
}

// The first message of each queue, by ID.
std::vector<const ActorMessage*> FrontsOf(const MessagesById& mailbox) {
  std::set<std::pair<MessageKind, std::string>> seen;
  std::vector<const ActorMessage*> fronts;
  for (const auto& [id, one] : mailbox) {
    if (!HasQueue(one) || seen.emplace(one.kind, one.source).second) {
      fronts.push_back(&one);
    }
  }
  return fronts;
}

bool IsAllowed(const ActorMessage& one, Allowance allowance) {
  switch (allowance) {
    case Allowance::kNothing:
      return false;
    case Allowance::kUnstamped:
    case Allowance::kUntried:
      return one.interruptions == 0;
    case Allowance::kInterruptedOnce:
      return one.interruptions <= 1;
    case Allowance::kInterruptedTwice:
      return !one.last_run;
    case Allowance::kLastRun:
      return one.last_run;
  }
  return false;
}

MessageList BatchOf(const MessagesById& mailbox, ClusterTime now,
                    Allowance allowance) {
  std::vector<const ActorMessage*> ready;
  size_t immediate = 0;
  for (const ActorMessage* one : FrontsOf(mailbox)) {
    if (IsDueAt(now, *one) && IsAllowed(*one, allowance) &&
        (!IsImmediate(*one) || ++immediate <= kBatchMessages)) {
      ready.push_back(one);
    }
  }
  MessageList batch;
  size_t bytes = 0;
  while (!ready.empty() && batch.size() < kBatchMessages) {
    const ActorMessage* oldest = *std::ranges::min_element(
        ready, [](auto* a, auto* b) { return WaitsLonger(*a, *b); });
    std::erase(ready, oldest);
    bytes += oldest->request.size();
    if (oldest->interruptions > 0 || bytes > kBatchBytes) {
      if (batch.empty()) batch.push_back(*oldest);
      break;
    }
    batch.push_back(*oldest);
    if (!HasQueue(*oldest)) continue;
    const auto next = std::find_if(
        mailbox.upper_bound(oldest->id), mailbox.end(),
        [&](const auto& one) { return InOneQueue(*oldest, one.second); });
    if (next != mailbox.end() && IsDueAt(now, next->second) &&
        IsAllowed(next->second, allowance)) {
      ready.push_back(&next->second);
    }
  }
  return batch;
}

template <typename T>
ActorMessage NewMessage(raft::Index index, size_t position, const T& from,
                        ClusterTime now) {
  return {.id = ActorMessageId(index.value() * kIdsPerRevision + position),
          .method = from.method,
          .request = from.request,
          .sent = now,
          .due = from.delay.value() == 0 ? ClusterTime() : now + from.delay};
}

bool IsWithin(int64_t seconds, ClusterTime a, ClusterTime b) {
  return std::max(a, b).micros() - std::min(a, b).micros() <
         seconds * 1'000'000;
}

bool IsTimer(const MessagesById::value_type& one) {
  return one.second.kind == MessageKind::kTimer;
}

}  // namespace

void Model::Store(RegistryModel* type, const std::string& key,
                  ActorMessage message) const {
  message.modified = applied_;
  type->messages[{key, message.id}].Set(applied_, message);
  type->mailboxes[key][message.id] = std::move(message);
}

void Model::Erase(RegistryModel* type, const std::string& key,
                  ActorMessageId id) const {
  type->messages[{key, id}].Set(applied_, std::nullopt);
  type->mailboxes[key].erase(id);
  if (type->mailboxes[key].empty()) type->mailboxes.erase(key);
}

const Model::Mailbox& Model::MailboxOf(const RegistryModel& type,
                                       const std::string& key) {
  static const Mailbox kEmpty;
  const auto found = type.mailboxes.find(key);
  return found == type.mailboxes.end() ? kEmpty : found->second;
}

bool Model::WasHosted(const std::string& type) const {
  const RegistryModel* actors = FindAt(type, applied_);
  const RegistryModel* hosts = FindAt(type + ".hosts", applied_);
  return actors != nullptr && actors->kind == RegistryKind::kUnique &&
         hosts != nullptr && hosts->kind == RegistryKind::kDuplicate;
}

CommandReply Model::Do(raft::Index index, SessionId session,
                       const SendToActor& op) {
  if (!WasHosted(op.registry)) return Refuse(Error::kNotFound, "type");
  RegistryModel& type = registries_.at(op.registry);
  ActorMessage message = NewMessage(index, 0, op, stamp_);
  message.origin = type.created;
  if (!op.unordered && op.delay.value() == 0) {
    message.kind = MessageKind::kFromSession;
    message.source = std::to_string(session.value());
  }
  Store(&type, op.key, std::move(message));
  return {};
}

std::optional<CommandReply> Model::RefusedByMessages(
    const SaveRecord& op) const {
  const Mailbox& mailbox = MailboxOf(registries_.at(op.registry), op.key);
  std::vector<ActorMessageId> listed = op.messages.done;
  for (const FailedMessage& one : op.messages.failed) listed.push_back(one.id);
  for (const ActorMessageId id : listed) {
    if (!mailbox.contains(id) || mailbox.at(id).token != op.token ||
        std::ranges::count(listed, id) > 1) {
      return Refuse(Error::kConflict, "message");
    }
  }
  for (const OutgoingMessage& out : op.messages.outgoing) {
    if (out.kind == OutgoingMessage::Kind::kCancelTimers &&
        std::ranges::count_if(mailbox, IsTimer) > kCancelledAtOnce) {
      return Refuse(Error::kTooLarge, "timers");
    }
  }
  for (const OutgoingMessage& out : op.messages.outgoing) {
    if (out.kind != OutgoingMessage::Kind::kSend) continue;
    const Need need{Right::kCall, out.registry, KeyRange::OfKey(out.key)};
    if (std::string why = Denied(by_, need, applied_); !why.empty()) {
      return Refuse(Error::kPermissionDenied, std::move(why));
    }
    if (!WasHosted(out.registry)) {
      return Refuse(Error::kNotFound, "type " + out.registry);
    }
  }
  return std::nullopt;
}

void Model::EraseTimers(RegistryModel* type, const std::string& key,
                        std::optional<std::string> name) const {
  std::vector<ActorMessageId> ids;
  for (const auto& one : MailboxOf(*type, key)) {
    if (IsTimer(one) && (!name || one.second.source == *name)) {
      ids.push_back(one.first);
    }
  }
  for (const ActorMessageId id : ids) Erase(type, key, id);
}

ActorMessage Model::WithFirstDue(ActorMessage one) const {
  if (version6_ && one.first_due.micros() == 0) {
    one.first_due = IsImmediate(one) ? one.sent : one.due;
  }
  return one;
}

void Model::SaveMessages(RegistryModel* type, const SaveRecord& op) {
  std::vector<Revision> origins;
  for (const OutgoingMessage& out : op.messages.outgoing) {
    const Mailbox& mailbox = MailboxOf(*type, op.key);
    origins.push_back(mailbox.contains(out.cause) ? mailbox.at(out.cause).origin
                                                  : type->created);
  }
  for (const ActorMessageId id : op.messages.done) Erase(type, op.key, id);
  if (op.messages.of_delivery()) Settle(type, op);
  for (size_t i = 0; i < op.messages.outgoing.size(); ++i) {
    const OutgoingMessage& out = op.messages.outgoing[i];
    if (out.kind == OutgoingMessage::Kind::kCancelTimers) {
      EraseTimers(type, op.key, std::nullopt);
      continue;
    }
    const bool at_time = out.kind == OutgoingMessage::Kind::kSetTimerAt;
    ActorMessage message =
        NewMessage(applied_, i, out, at_time ? ClusterTime() : stamp_);
    if (at_time) {
      if (message.due < stamp_) {
        message.first_due = std::exchange(message.due, stamp_);
      }
      message.due =
          std::min(message.due, stamp_ + raft::Duration(kLongestDelayUs));
      message.sent = stamp_;
    }
    message.origin = origins[i];
    if (out.kind == OutgoingMessage::Kind::kSend) {
      if (out.delay.value() == 0) {
        message.kind = MessageKind::kFromActor;
        message.source = op.registry + "/" + op.key;
      }
      Store(&registries_.at(out.registry), out.key, std::move(message));
      continue;
    }
    EraseTimers(type, op.key, out.timer);
    if (out.kind == OutgoingMessage::Kind::kCancelTimer) continue;
    message.kind = MessageKind::kTimer;
    message.source = out.timer;
    Store(type, op.key, std::move(message));
  }
}

void Model::Settle(RegistryModel* type, const SaveRecord& op) {
  const Mailbox& mailbox = MailboxOf(*type, op.key);
  for (const FailedMessage& failed : op.messages.failed) {
    ActorMessage one = WithFirstDue(mailbox.at(failed.id));
    one.last_run = false;
    if (one.failures != UINT32_MAX) ++one.failures;
    one.interruptions = 0;
    one.error = failed.error;
    Store(type, op.key, Postponed(std::move(one), stamp_));
  }
  for (const auto& entry : mailbox) {
    const ActorMessage& one = entry.second;
    if (one.token != op.token) continue;
    const bool blocked =
        std::ranges::any_of(op.messages.failed, [&](const auto& failed) {
          return InOneQueue(mailbox.at(failed.id), one);
        });
    if (blocked || op.messages.finish) Store(type, op.key, Returned(one));
  }
  if (op.messages.done.empty() && op.messages.failed.empty()) return;
  // The next immediate, delayed and retried message each note the time.
  std::map<int, ActorMessage> next;
  for (const ActorMessage* one : FrontsOf(mailbox)) {
    if (IsTaken(*one) || one->interruptions >= kParkedAt) continue;
    const int line = IsImmediate(*one) ? 0 : HasFailed(*one) ? 1 : 2;
    if (!next.contains(line) || one->due < next[line].due) next[line] = *one;
  }
  for (auto& [line, one] : next) {
    one.served = stamp_;
    if (IsDueAt(stamp_, one)) Store(type, op.key, one);
  }
}

ActorMessage Model::Interrupted(ActorMessage one) const {
  if (!version6_) {
    ++one.interruptions;
    return Postponed(std::move(one), stamp_);
  }
  one = WithFirstDue(std::move(one));
  if (one.interruptions < 2 || std::exchange(one.last_run, true)) {
    ++one.interruptions;
  }
  one.due = stamp_;
  return Returned(std::move(one));
}

void Model::NoteInterruption(RegistryModel* type, SessionId session) const {
  const std::optional<LastInterruption> last = type->interruption;
  bool cautious = last && last->cautious &&
                  IsWithin(version6_ ? 30 : 60, last->time, stamp_);
  if (last && IsWithin(version6_ ? 5 : 60, last->time, stamp_)) {
    if (version6_ && last->session == session) return;
    bool explained = last->session == session;
    for (const auto& [key, mailbox] : type->mailboxes) {
      for (const auto& [id, one] : mailbox) {
        explained |= version6_ && one.taker == session &&
                     one.interruptions > 0 &&
                     (one.last_run || one.due >= last->time);
      }
    }
    cautious |= !explained;
  }
  type->interruption = {session, stamp_, cautious};
}

bool Model::CloseIfInterrupted(RegistryModel* type, const std::string& key,
                               Revision token) {
  bool open = false;
  MessageList interrupted;
  for (const auto& [id, stored] : MailboxOf(*type, key)) {
    open |= IsTaken(stored);
    if (IsTaken(stored) && stored.token != token) interrupted.push_back(stored);
  }
  if (!interrupted.empty()) NoteInterruption(type, interrupted.back().taker);
  for (const ActorMessage& one : interrupted) {
    Store(type, key, Interrupted(one));
  }
  return open;
}

bool Model::MustWaitForOthers(const RegistryModel& type,
                              SessionId session) const {
  const std::optional<LastInterruption>& last = type.interruption;
  if (version6_ || !last || !last->cautious ||
      !IsWithin(60, last->time, stamp_)) {
    return false;
  }
  for (const auto& [key, mailbox] : type.mailboxes) {
    for (const auto& [id, one] : mailbox) {
      if (IsTaken(one) && one.taker != session) return true;
    }
  }
  return false;
}

bool Model::IsReplaceable(const std::string& type, const std::string& key,
                          const Registration& holder) {
  if (!WasHosted(type) || holder.value != Value(std::string("actor")) ||
      !registries_.at(type).queues[key].Latest().empty()) {
    return false;
  }
  bool hosts = false;
  ForEachIn(type + ".hosts", {}, applied_, [&](const auto&, const auto& host) {
    hosts = hosts || host.pid.session == holder.pid.session;
  });
  return hosts;
}

bool Model::Take(SessionId session, const std::string& name,
                 const TakeMessages::Actor& actor, Allowance allowance) {
  RegistryModel& type = registries_.at(name);
  if (!type.mailboxes.contains(actor.key)) return false;
  const Holders holders = type.keys[actor.key].Latest();
  Revision token = holders.empty() ? Revision() : holders.front().revision;
  if (CloseIfInterrupted(&type, actor.key, token)) return false;
  const MessageList batch =
      BatchOf(MailboxOf(type, actor.key), stamp_, allowance);
  if (batch.empty() || actor.process == 0 || actor.token != token ||
      MustWaitForOthers(type, session)) {
    return false;
  }
  const Pid pid{session, actor.process};
  if (holders.empty() || holders.front().pid != pid) {
    if (!holders.empty() && !IsReplaceable(name, actor.key, holders.front())) {
      return false;
    }
    token = applied_;
    sessions_.at(session).places[pid.local].emplace(name, actor.key);
    SetHolders(applied_, &type, name, actor.key,
               {{pid, std::string("actor"), token, token}}, Reason::kTakenAway);
  }
  for (ActorMessage one : batch) {
    one.token = token;
    one.taker = session;
    Store(&type, actor.key, std::move(one));
  }
  return true;
}

CommandReply Model::Do(raft::Index, SessionId session, const TakeMessages& op) {
  if (!registries_.contains(op.registry)) {
    return Refuse(Error::kNotFound, "registry");
  }
  CommandReply reply{.session = session};
  for (uint32_t i = 0; i < op.actors.size(); ++i) {
    Allowance allowance =
        version6_ ? op.allowance : Allowance::kInterruptedTwice;
    if (allowance == Allowance::kLastRun && reply.conflicts.size() < i) {
      allowance = Allowance::kNothing;
    }
    if (!Take(session, op.registry, op.actors[i], allowance)) {
      reply.conflicts.push_back({i, CallConflict::Kind::kNotTaken});
    }
  }
  return reply;
}

CommandReply Model::Do(raft::Index, SessionId, const ResolveMessages& op) {
  const auto found = registries_.find(op.registry);
  if (found == registries_.end()) return Refuse(Error::kNotFound, "registry");
  CommandReply reply;
  for (const auto& [key, id] : op.messages) {
    const Mailbox& mailbox = MailboxOf(found->second, key);
    if (!mailbox.contains(id)) continue;
    ActorMessage one = mailbox.at(id);
    if (op.discard) {
      Erase(&found->second, key, id);
    } else if (IsTaken(one)) {
      continue;
    } else if (op.reschedule) {
      if (HasFailed(one) || IsImmediate(one) ||
          one.sent.micros() / kSentStepUs < stamp_.micros() / kSentStepUs + 2) {
        continue;
      }
      const int64_t delay_us = one.due.micros() - one.sent.micros();
      one.due = stamp_ + raft::Duration(
                             std::clamp<int64_t>(delay_us, 0, kLongestDelayUs));
      one.sent = stamp_;
      one.served = one.first_due = ClusterTime();
      Store(&found->second, key, std::move(one));
    } else {
      one = WithFirstDue(std::move(one));
      one.last_run = false;
      one.due = ClusterTime();
      one.served = stamp_;
      one.interruptions = 0;
      Store(&found->second, key, std::move(one));
    }
    ++reply.removed;
  }
  return reply;
}

CommandReply Model::Do(raft::Index index, SessionId session,
                       const ImportMessages& op) {
  const auto found = registries_.find(op.registry);
  if (found == registries_.end()) return Refuse(Error::kNotFound, "registry");
  RegistryModel& type = found->second;
  if (type.kind != RegistryKind::kUnique) {
    return Refuse(Error::kKindMismatch, "duplicate");
  }
  if (WasHosted(op.registry) &&
      !registries_.at(op.registry + ".hosts").keys["host"].Latest().empty()) {
    return Refuse(Error::kConflict, "hosts");
  }
  Described metadata = type.metadata.Latest();
  const Value progress = metadata.contains(op.progress)
                             ? metadata[op.progress].value
                             : Value(int64_t{0});
  const auto* stored = std::get_if<int64_t>(&progress);
  if (stored == nullptr || op.first > *stored) {
    return Refuse(Error::kConflict, "first");
  }
  int64_t position = op.first;
  const int64_t end = position + std::ssize(op.messages);
  if (end <= *stored) return {};
  CommandReply reply =
      Do(index, session, SetMetadata{op.registry, op.progress, Value(end)});
  if (reply.error != Error::kOk) return reply;
  reply = {};
  for (const ImportedMessage& from : op.messages) {
    if (position++ < *stored) continue;
    ActorMessage one{
        .id = ActorMessageId(index.value() * kIdsPerRevision + reply.removed++),
        .kind = from.kind,
        .source = from.source,
        .method = from.method,
        .request = from.request,
        .sent = from.sent,
        .origin = type.created};
    if (from.parked) one.interruptions = kParkedAt;
    if (!HasQueue(one)) one.due = from.due;
    if (one.kind == MessageKind::kTimer) {
      EraseTimers(&type, from.key, one.source);
    }
    Store(&type, from.key, std::move(one));
  }
  return reply;
}

}  // namespace raregistry::registry::checker
