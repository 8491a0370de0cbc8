// The commands and reads of durable messages and timers.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/state/reply.h"
#include "registry/state/state_entries.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {
namespace {

// A page of failing messages ends after examining so many.
constexpr size_t kExaminedMessagesMax = 10'000;

ClusterTime DueAfter(raft::Duration delay, ClusterTime now) {
  return delay == raft::Duration(0) ? ClusterTime() : now + delay;
}

void EndTaking(ActorMessage* message) {
  message->token = Revision();
  message->taker = SessionId();
}

}  // namespace

ActorMessage EnvelopeOf(const SendToActor& send, SessionId session) {
  if (send.unordered || send.delay != raft::Duration(0)) return {};
  return {.kind = ActorMessage::Kind::kFromSession,
          .source = std::to_string(session.value())};
}

ActorMessage EnvelopeOf(const OutgoingMessage& out, const SaveRecord& save) {
  if (out.kind != OutgoingMessage::Kind::kSend) {
    return {.kind = ActorMessage::Kind::kTimer, .source = out.timer};
  }
  if (out.delay != raft::Duration(0)) return {};
  return {.kind = ActorMessage::Kind::kFromActor,
          .source = save.registry + "/" + save.key};
}

// ------------------------------------------------------------------ mutators

void StateMachine::PutMessage(Revision type, std::string_view key,
                              ActorMessage message) {
  work_ += WorkOf(3, MessageStore::BytesOf(key, message));
  message.modified = applied_;
  digest_ += DigestOf(type, key, message);
  messages_.Add(type, key, std::move(message));
}

ActorMessage StateMachine::RemoveMessage(Revision type, std::string_view key,
                                         ActorMessageId id) {
  ActorMessage message = messages_.Remove(type, key, id);
  if (cut_) CutMessage(type, key, message);
  digest_ -= DigestOf(type, key, message);
  work_ += WorkOf(3, MessageStore::BytesOf(key, message));
  return message;
}

template <typename F>
void StateMachine::ChangeMessage(Revision type, std::string_view key,
                                 ActorMessageId id, F change) {
  ActorMessage message = RemoveMessage(type, key, id);
  change(&message);
  PutMessage(type, key, std::move(message));
}

void StateMachine::SetInterruption(Revision type,
                                   std::optional<Interruption> last) {
  if (const auto old = interruptions_.extract(type)) {
    digest_ -= DigestOf(type, old.mapped());
  }
  if (!last.has_value()) return;
  digest_ += DigestOf(type, *last);
  interruptions_.emplace(type, *last);
}

// ------------------------------------------------------------------- sending

const Registry* StateMachine::FindHosts(std::string_view type) const {
  const Registry* const actors = FindRegistry(type);
  const Registry* const hosts =
      FindRegistry(std::string(type).append(kActorHostsSuffix));
  return actors != nullptr && actors->kind() == RegistryKind::kUnique &&
                 hosts != nullptr && hosts->kind() == RegistryKind::kDuplicate
             ? hosts
             : nullptr;
}

CommandReply StateMachine::Decide(const Context& at, SendToActor&& operation) {
  if (FindHosts(operation.registry) == nullptr) {
    return Reply(at.index, Error::kNotFound, kTypeNotHosted);
  }
  const Revision type = FindRegistry(operation.registry)->created();
  ActorMessage message = EnvelopeOf(operation, at.session);
  message.id = MessageIdAt(at.index, 0);
  message.method = std::move(operation.method);
  message.request = std::move(operation.request);
  message.sent = stamp_;
  message.due = DueAfter(operation.delay, stamp_);
  message.origin = type;
  PutMessage(type, operation.key, std::move(message));
  return Reply(at.index);
}

// Without the first check, a discarded message could still take effect.
std::optional<CommandReply> StateMachine::CheckMessages(
    const Context& at, Revision type, const SaveRecord& save) const {
  std::set<ActorMessageId> listed;
  const auto is_taken = [&](ActorMessageId id) {
    const ActorMessage* message = messages_.Find(type, save.key, id);
    return message != nullptr && message->token == save.token &&
           listed.insert(id).second;
  };
  if (!std::ranges::all_of(save.messages.done, is_taken) ||
      !std::ranges::all_of(save.messages.failed, is_taken,
                           &FailedMessage::id)) {
    return Reply(at.index, Error::kConflict, kMessageGone);
  }
  const bool checks = at.by != Revision() || !accounts_.anonymous_may_all();
  for (const OutgoingMessage& out : save.messages.outgoing) {
    if (out.kind != OutgoingMessage::Kind::kSend) continue;
    const std::string denied =
        checks ? WhyDenied(at.by, Need{Right::kCall, out.registry,
                                       KeyRange::OfKey(out.key)})
               : "";
    if (!denied.empty()) {
      return Reply(at.index, Error::kPermissionDenied, denied);
    }
    if (FindHosts(out.registry) == nullptr) {
      return Reply(at.index, Error::kNotFound,
                   std::string(kTypeNotHosted) + " " + out.registry);
    }
  }
  return std::nullopt;
}

Revision StateMachine::OriginOf(const OutgoingMessage& out, Revision type,
                                const SaveRecord& save) const {
  const ActorMessage* cause = messages_.Find(type, save.key, out.cause);
  return cause == nullptr ? type : cause->origin;
}

int64_t StateMachine::MessageGrowth(const SaveRecord& save) const {
  const Revision type = CreatedOf(save.registry).value_or(Revision());
  std::set<ActorMessageId> removed;
  int64_t growth = 0;
  const auto remove = [&](const ActorMessage* message) {
    if (message == nullptr || !removed.insert(message->id).second) return;
    growth -= static_cast<int64_t>(MessageStore::BytesOf(save.key, *message));
  };
  for (const ActorMessageId id : save.messages.done) {
    remove(messages_.Find(type, save.key, id));
  }
  for (const OutgoingMessage& out : save.messages.outgoing) {
    const bool sends = out.kind == OutgoingMessage::Kind::kSend;
    if (!sends) remove(messages_.FindTimer(type, save.key, out.timer));
    if (out.kind == OutgoingMessage::Kind::kCancelTimer) continue;
    growth +=
        static_cast<int64_t>(MessageStore::BytesOf(sends ? out.key : save.key,
                                                   EnvelopeOf(out, save)) +
                             out.method.size() + out.request.size());
  }
  return growth;
}

// A fired timer is removed by its ID, and before the outgoing changes, because
// its handler may have set another timer with the same name.
void StateMachine::SaveMessages(Revision type, SaveRecord* save) {
  std::vector<OutgoingMessage>& outgoing = save->messages.outgoing;
  std::vector<Revision> origins;
  origins.reserve(outgoing.size());
  for (const OutgoingMessage& out : outgoing) {
    origins.push_back(OriginOf(out, type, *save));
  }
  for (const ActorMessageId id : save->messages.done) {
    RemoveMessage(type, save->key, id);
  }
  if (save->messages.of_delivery()) SettleDelivery(type, *save);
  for (size_t i = 0; i < outgoing.size(); ++i) {
    OutgoingMessage& out = outgoing[i];
    const bool sends = out.kind == OutgoingMessage::Kind::kSend;
    const ActorMessage* timer =
        sends ? nullptr : messages_.FindTimer(type, save->key, out.timer);
    if (timer != nullptr) RemoveMessage(type, save->key, timer->id);
    if (out.kind == OutgoingMessage::Kind::kCancelTimer) continue;
    ActorMessage message = EnvelopeOf(out, *save);
    message.id = MessageIdAt(applied_, i);
    message.method = std::move(out.method);
    message.request = std::move(out.request);
    message.sent = stamp_;
    message.due = DueAfter(out.delay, stamp_);
    message.origin = origins[i];
    PutMessage(sends ? FindRegistry(out.registry)->created() : type,
               sends ? out.key : save->key, std::move(message));
  }
}

// ---------------------------------------------------------------- deliveries

// Postpones the failed messages, and returns their successors to the queues.
// An actor that has run a message goes to the back of the line. Otherwise it
// keeps waiting, so that another host can relieve an overloaded one.
void StateMachine::SettleDelivery(Revision type, const SaveRecord& save) {
  const std::string& key = save.key;
  std::vector<ActorMessage> stopped;
  for (const FailedMessage& failed : save.messages.failed) {
    ChangeMessage(type, key, failed.id, [&](ActorMessage* message) {
      EndTaking(message);
      message->failures += message->failures < UINT32_MAX ? 1 : 0;
      message->interruptions = 0;
      message->error = std::string(failed.error);
      message->due = stamp_ + RetryDelayOf(*message);
      stopped.push_back({.kind = message->kind, .source = message->source});
    });
  }
  for (const ActorMessage* taken : messages_.Taken(type, key)) {
    const auto blocks = [taken](const ActorMessage& failed) {
      return failed.SharesQueueWith(*taken);
    };
    if (taken->token == save.token &&
        (save.messages.finish || std::ranges::any_of(stopped, blocks))) {
      ChangeMessage(type, key, taken->id, EndTaking);
    }
  }
  if (save.messages.done.empty() && save.messages.failed.empty()) return;
  for (const auto line : {MessageStore::kImmediate, MessageStore::kTimed,
                          MessageStore::kRetries}) {
    const ActorMessage* next = messages_.First(type, key, line);
    if (next == nullptr || !next->IsDue(stamp_)) continue;
    ChangeMessage(type, key, next->id,
                  [this](ActorMessage* message) { message->served = stamp_; });
  }
}

const Interruption* StateMachine::CautionOf(Revision type,
                                            ClusterTime now) const {
  const auto last = interruptions_.find(type);
  return last != interruptions_.end() && last->second.cautious &&
                 last->second.IsRecent(now)
             ? &last->second
             : nullptr;
}

void StateMachine::CloseInterrupted(Revision type, const std::string& key) {
  Interruption now{.time = stamp_};
  for (const ActorMessage* taken : messages_.Taken(type, key)) {
    now.session = taken->taker;
    ChangeMessage(type, key, taken->id, [this](ActorMessage* message) {
      EndTaking(message);
      ++message->interruptions;
      message->due = stamp_ + RetryDelayOf(*message);
    });
  }
  const auto last = interruptions_.find(type);
  now.cautious = last != interruptions_.end() &&
                 last->second.IsRecent(stamp_) &&
                 (last->second.cautious || last->second.session != now.session);
  SetInterruption(type, now);
}

const Record* StateMachine::HolderOf(Revision type,
                                     std::string_view key) const {
  return FindHolder(registries_.at(type), key);
}

// Locks, volatile actors and names that others wait for are never replaced.
bool StateMachine::MayReplace(const Record& holder) const {
  const Registry& actors = registries_.at(holder.registry());
  const Registry* const hosts = FindHosts(actors.name());
  if (hosts == nullptr || holder.value() != ValueView(kActorValue) ||
      actors.FindQueue(holder.key()) != nullptr) {
    return false;
  }
  return sessions_.at(holder.pid().session).counts().contains(hosts->created());
}

bool StateMachine::TakeActor(const Context& at, Registry* registry,
                             const TakeMessages::Actor& actor) {
  const Revision type = registry->created();
  Record* const holder = FindHolder(*registry, actor.key);
  Revision token = holder == nullptr ? Revision() : holder->revision();
  if (const ActorMessage* taken =
          messages_.First(type, actor.key, MessageStore::kTaken)) {
    if (taken->token != token) CloseInterrupted(type, actor.key);
    return false;
  }
  const MessageStore::Messages batch =
      messages_.NextDelivery(type, actor.key, stamp_);
  work_ += WorkOf(1, 0) + 4 * kStepWork * batch.size();
  if (batch.empty() || actor.process == 0 || actor.token != token) return false;
  const auto& takers = messages_.TakersOf(type);
  if (CautionOf(type, stamp_) != nullptr &&
      takers.size() > takers.count(at.session)) {
    return false;
  }
  const Pid self{at.session, actor.process};
  if (holder == nullptr || holder->pid() != self) {
    if (holder != nullptr && !MayReplace(*holder)) return false;
    if (holder != nullptr) {
      RemoveRegistration(registry, holder, Reason::kTakenAway, /*early=*/true);
    }
    MakeRoom(registry, actor.key);
    token = at.index;
    AddRegistration(registry, actor.key,
                    {self, std::string(kActorValue), token, token},
                    /*passed_on=*/true);
  }
  for (const ActorMessage* next : batch) {
    ChangeMessage(type, actor.key, next->id, [&](ActorMessage* message) {
      message->token = token;
      message->taker = at.session;
    });
  }
  return true;
}

CommandReply StateMachine::Decide(const Context& at, TakeMessages&& operation) {
  Registry* const registry = FindRegistry(operation.registry);
  if (registry == nullptr) return Reply(at.index, Error::kNotFound, "registry");
  CommandReply reply = Reply(at.index);
  reply.session = at.session;
  for (uint32_t i = 0; i < operation.actors.size(); ++i) {
    if (TakeActor(at, registry, operation.actors[i])) continue;
    reply.conflicts.push_back({i, CallConflict::Kind::kNotTaken});
  }
  return reply;
}

CommandReply StateMachine::Decide(const Context& at,
                                  ResolveMessages&& operation) {
  const std::optional<Revision> type = CreatedOf(operation.registry);
  if (!type.has_value()) return Reply(at.index, Error::kNotFound, "registry");
  CommandReply reply = Reply(at.index);
  for (const auto& [key, id] : operation.messages) {
    const ActorMessage* found = messages_.Find(*type, key, id);
    if (found == nullptr || (found->taken() && !operation.discard)) continue;
    ++reply.removed;
    ActorMessage message = RemoveMessage(*type, key, id);
    if (operation.discard) continue;
    message.due = ClusterTime();
    message.served = stamp_;
    message.interruptions = 0;
    PutMessage(*type, key, std::move(message));
  }
  return reply;
}

// --------------------------------------------------------------------- reads

ReadReply StateMachine::Answer(const DueActors& /*operation*/) const {
  return {.error = Error::kInvalid, .detail = "operation"};
}

ReadReply StateMachine::Answer(const ListMessages& operation) const {
  const std::optional<Revision> type = CreatedOf(operation.registry);
  if (!type) return {.error = Error::kNotFound, .detail = "registry"};
  ReadReply reply;
  MessagePage& page = reply.messages.emplace();
  const KeyRange& range = operation.range;
  if (operation.token != Revision()) {
    const Record* const holder = HolderOf(*type, range.from);
    if (holder == nullptr || holder->revision() != operation.token) {
      return {.error = Error::kNotOwner};
    }
    for (const ActorMessage* message : messages_.Taken(*type, range.from)) {
      if (message->token != operation.token) continue;
      reply.keys.push_back(range.from);
      page.messages.push_back(*message);
    }
    return reply;
  }
  const size_t limit = operation.limit == 0
                           ? kKeysPageMax
                           : std::min<size_t>(operation.limit, kKeysPageMax);
  MessagePlace last = std::max(operation.after.value_or(MessagePlace()),
                               MessagePlace{range.from, {}});
  size_t examined = 0;
  size_t bytes = 0;
  const auto add = [&](const std::string& key, const ActorMessage& message) {
    if (!range.Has(key)) return false;
    const bool wanted = !operation.failing || message.retried();
    if (wanted) bytes += MessageStore::BytesOf(key, message);
    reply.more = page.messages.size() == limit || bytes > kLookupBytesMax ||
                 ++examined > kExaminedMessagesMax;
    if (reply.more) return false;
    last = {key, message.id};
    if (!wanted) return true;
    reply.keys.push_back(key);
    page.messages.push_back(message);
    return true;
  };
  messages_.ForEachAfter(*type, MessagePlace(last), add);
  if (reply.more) page.next = std::move(last);
  return reply;
}

std::map<std::string, MessageTotals> StateMachine::MessageTotalsByType(
    ClusterTime now) const {
  std::map<std::string, MessageTotals> totals;
  for (Revision type = messages_.TypeAfter(Revision()); type != Revision();
       type = messages_.TypeAfter(type)) {
    totals[registries_.at(type).name()] = messages_.TotalsOf(type, now);
  }
  return totals;
}

StateDigest StateMachine::RecomputeMessageDigest() const {
  StateDigest sum;
  for (const auto& [type, last] : interruptions_) sum += DigestOf(type, last);
  for (Revision type = messages_.TypeAfter(Revision()); type != Revision();
       type = messages_.TypeAfter(type)) {
    messages_.ForEachAfter(type, {}, [&](const auto& key, const auto& message) {
      sum += DigestOf(type, key, message);
      return true;
    });
  }
  return sum;
}

}  // namespace raregistry::registry
