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
#include "registry/checker/model_rules.h"

namespace raregistry::registry::checker {
namespace {

using MessageKind = ActorMessage::Kind;
using MessagesById = std::map<ActorMessageId, ActorMessage>;
using MessageList = std::vector<ActorMessage>;

// The documented numbers, written down a second time on purpose.
constexpr uint64_t kIdsPerRevision = 1024;
constexpr size_t kBatchMessages = 64;
constexpr size_t kBatchBytes = size_t{256} * 1024;
constexpr size_t kBytesPerMessage = 380;
constexpr size_t kExaminedPerPage = 10'000;
constexpr int kParkedAt = 3;
constexpr int64_t kLongestPauseMs = 300'000;
constexpr int64_t kCautionUs = 60'000'000;

bool HasQueue(const ActorMessage& one) {
  return one.kind == MessageKind::kFromActor ||
         one.kind == MessageKind::kFromSession;
}
bool InOneQueue(const ActorMessage& a, const ActorMessage& b) {
  return HasQueue(a) && a.kind == b.kind && a.source == b.source;
}
bool HasFailed(const ActorMessage& one) {
  return one.failures != 0 || one.interruptions != 0;
}
bool IsTaken(const ActorMessage& one) { return one.token != Revision(); }
bool IsImmediate(const ActorMessage& one) { return one.due.micros() == 0; }

bool IsDueAt(ClusterTime now, const ActorMessage& one) {
  const int64_t ahead_us = one.due.micros() - now.micros();
  return one.interruptions < kParkedAt &&
         (ahead_us <= 0 ||
          (HasFailed(one) && ahead_us > kLongestPauseMs * 1000));
}

bool WaitsLonger(const ActorMessage& a, const ActorMessage& b) {
  return std::pair(IsImmediate(a) ? a.sent : a.due, a.id) <
         std::pair(IsImmediate(b) ? b.sent : b.due, b.id);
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

MessageList BatchOf(const MessagesById& mailbox, ClusterTime now) {
  std::vector<const ActorMessage*> ready;
  size_t immediate = 0;
  for (const ActorMessage* one : FrontsOf(mailbox)) {
    if (IsDueAt(now, *one) &&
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
    if (next != mailbox.end() && IsDueAt(now, next->second)) {
      ready.push_back(&next->second);
    }
  }
  return batch;
}

// A delayed message runs before the first other one that was sent at or after
// its due time.
MessageList InExecutionOrder(const MessageList& by_id) {
  MessageList delayed;
  MessageList others;
  for (const ActorMessage& one : by_id) {
    (HasQueue(one) || IsImmediate(one) ? others : delayed).push_back(one);
  }
  std::ranges::sort(delayed, WaitsLonger);
  MessageList all;
  auto next = delayed.begin();
  for (const ActorMessage& one : others) {
    while (next != delayed.end() && next->due <= one.sent) {
      all.push_back(*next++);
    }
    all.push_back(one);
  }
  all.insert(all.end(), next, delayed.end());
  return all;
}

size_t AccountedBytes(const std::string& key, const ActorMessage& one) {
  return kBytesPerMessage + key.size() + one.source.size() + one.method.size() +
         one.request.size() + one.error.size();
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

bool IsWithinCaution(ClusterTime a, ClusterTime b) {
  return std::max(a, b).micros() - std::min(a, b).micros() < kCautionUs;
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
    ActorMessage message = NewMessage(applied_, i, out, stamp_);
    message.origin = origins[i];
    if (out.kind == OutgoingMessage::Kind::kSend) {
      if (out.delay.value() == 0) {
        message.kind = MessageKind::kFromActor;
        message.source = op.registry + "/" + op.key;
      }
      Store(&registries_.at(out.registry), out.key, std::move(message));
      continue;
    }
    for (const auto& [id, old] : MailboxOf(*type, op.key)) {
      if (old.kind != MessageKind::kTimer || old.source != out.timer) continue;
      Erase(type, op.key, id);
      break;
    }
    if (out.kind == OutgoingMessage::Kind::kCancelTimer) continue;
    message.kind = MessageKind::kTimer;
    message.source = out.timer;
    Store(type, op.key, std::move(message));
  }
}

void Model::Settle(RegistryModel* type, const SaveRecord& op) {
  const Mailbox& mailbox = MailboxOf(*type, op.key);
  for (const FailedMessage& failed : op.messages.failed) {
    ActorMessage one = mailbox.at(failed.id);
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

bool Model::CloseIfInterrupted(RegistryModel* type, const std::string& key,
                               Revision token) {
  bool open = false;
  std::optional<SessionId> interrupted;
  for (const auto& [id, stored] : MailboxOf(*type, key)) {
    if (!IsTaken(stored)) continue;
    open = true;
    if (stored.token == token) continue;
    interrupted = stored.taker;
    ActorMessage one = stored;
    ++one.interruptions;
    Store(type, key, Postponed(std::move(one), stamp_));
  }
  if (!interrupted.has_value()) return open;
  const std::optional<LastInterruption>& last = type->interruption;
  const bool cautious = last && IsWithinCaution(last->time, stamp_) &&
                        (last->cautious || last->session != *interrupted);
  type->interruption = {*interrupted, stamp_, cautious};
  return true;
}

bool Model::MustWaitForOthers(const RegistryModel& type,
                              SessionId session) const {
  const std::optional<LastInterruption>& last = type.interruption;
  if (!last || !last->cautious || !IsWithinCaution(last->time, stamp_)) {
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
                 const TakeMessages::Actor& actor) {
  RegistryModel& type = registries_.at(name);
  if (!type.mailboxes.contains(actor.key)) return false;
  const Holders holders = type.keys[actor.key].Latest();
  Revision token = holders.empty() ? Revision() : holders.front().revision;
  if (CloseIfInterrupted(&type, actor.key, token)) return false;
  const MessageList batch = BatchOf(MailboxOf(type, actor.key), stamp_);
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
    if (!Take(session, op.registry, op.actors[i])) {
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
    } else {
      one.due = ClusterTime();
      one.served = stamp_;
      one.interruptions = 0;
      Store(&found->second, key, std::move(one));
    }
    ++reply.removed;
  }
  return reply;
}

void Model::ForEachMessage(const std::string& type, const KeyRange& range,
                           raft::Index at, const SeeMessage& f) const {
  const RegistryModel* found = FindAt(type, at);
  if (found == nullptr) return;
  for (auto it = found->messages.lower_bound({range.from, {}});
       it != found->messages.end() && range.Has(it->first.key); ++it) {
    if (const auto& one = it->second.At(at)) f(it->first.key, *one);
  }
}

MessageTotals Model::TotalsAt(const std::string& type, raft::Index at) const {
  MessageTotals totals;
  ForEachMessage(type, {}, at, [&](const auto& key, const ActorMessage& one) {
    ++totals.pending;
    totals.bytes += AccountedBytes(key, one);
    if (one.interruptions >= kParkedAt) {
      ++totals.parked;
    } else if (HasFailed(one)) {
      ++totals.failing;
    }
  });
  return totals;
}

ReadReply Model::DeliveryAt(const ListMessages& op, raft::Index at) const {
  bool holds = false;
  ForEachIn(op.registry, op.range, at, [&](const auto&, const auto& holder) {
    holds = holds || holder.revision == op.token;
  });
  if (!holds) return {.error = Error::kNotOwner};
  MessageList taken;
  ForEachMessage(op.registry, op.range, at, [&](const auto&, const auto& one) {
    if (one.token == op.token) taken.push_back(one);
  });
  ReadReply reply;
  reply.keys.assign(taken.size(), op.range.from);
  reply.messages.emplace().messages = InExecutionOrder(taken);
  return reply;
}

ReadReply Model::Answer(const ListMessages& op, raft::Index at) const {
  if (FindAt(op.registry, at) == nullptr) {
    return {.error = Error::kNotFound, .detail = "registry"};
  }
  if (op.token != Revision()) return DeliveryAt(op, at);
  const size_t limit =
      op.limit == 0 ? kPage : std::min<size_t>(op.limit, kPage);
  ReadReply reply;
  MessagePage& page = reply.messages.emplace();
  size_t examined = 0;
  size_t bytes = 0;
  const auto add = [&](const std::string& key, const ActorMessage& one) {
    const MessagePlace place{key, one.id};
    if (reply.more || (op.after && place <= *op.after)) return;
    const bool shown = !op.failing || HasFailed(one);
    if (shown) bytes += AccountedBytes(key, one);
    reply.more = reply.keys.size() == limit || bytes > kAnswerBytes ||
                 examined++ == kExaminedPerPage;
    if (reply.more) return;
    page.next = place;
    if (!shown) return;
    reply.keys.push_back(key);
    page.messages.push_back(one);
  };
  ForEachMessage(op.registry, op.range, at, add);
  if (!reply.more) page.next.reset();
  return reply;
}

}  // namespace raregistry::registry::checker
