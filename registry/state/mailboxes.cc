#include "registry/state/mailboxes.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "registry/scheduling/turn_budget.h"
#include "registry/state/state_entries.h"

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

void Mailboxes::Put(Revision type, std::string_view key, ActorMessage message,
                    const StateUpdate& update) {
  update.work += WorkOf(3, MessageStore::BytesOf(key, message));
  message.modified = update.revision;
  update.digest += DigestOf(type, key, message);
  messages_.Add(type, key, std::move(message));
}

ActorMessage Mailboxes::Remove(Revision type, std::string_view key,
                               ActorMessageId id, const StateUpdate& update) {
  ActorMessage message = messages_.Remove(type, key, id);
  if (update.cut != nullptr) update.cut->CopyMessage(type, key, message);
  update.digest -= DigestOf(type, key, message);
  update.work += WorkOf(3, MessageStore::BytesOf(key, message));
  return message;
}

template <typename F>
void Mailboxes::Change(Revision type, std::string_view key, ActorMessageId id,
                       const StateUpdate& update, F change) {
  ActorMessage message = Remove(type, key, id, update);
  change(&message);
  Put(type, key, std::move(message), update);
}

void Mailboxes::SetInterruption(Revision type, std::optional<Interruption> last,
                                const StateUpdate& update) {
  if (const auto old = interruptions_.extract(type)) {
    update.digest -= DigestOf(type, old.mapped());
  }
  if (!last.has_value()) return;
  update.digest += DigestOf(type, *last);
  interruptions_.emplace(type, *last);
}

// ------------------------------------------------------------------- sending

void Mailboxes::Send(Revision type, SessionId sender, SendToActor send,
                     const StateUpdate& update) {
  ActorMessage message = EnvelopeOf(send, sender);
  message.id = MessageIdAt(update.revision, 0);
  message.method = std::move(send.method);
  message.request = std::move(send.request);
  message.sent = update.stamp;
  message.due = DueAfter(send.delay, update.stamp);
  message.origin = type;
  Put(type, send.key, std::move(message), update);
}

// Without this check, a discarded message could still take effect.
bool Mailboxes::AreTaken(Revision type, const SaveRecord& save) const {
  std::set<ActorMessageId> listed;
  const auto is_taken = [&](ActorMessageId id) {
    const ActorMessage* message = messages_.Find(type, save.key, id);
    return message != nullptr && message->token == save.token &&
           listed.insert(id).second;
  };
  return std::ranges::all_of(save.messages.done, is_taken) &&
         std::ranges::all_of(save.messages.failed, is_taken,
                             &FailedMessage::id);
}

Revision Mailboxes::OriginOf(const OutgoingMessage& out, Revision type,
                             const SaveRecord& save) const {
  const ActorMessage* cause = messages_.Find(type, save.key, out.cause);
  return cause == nullptr ? type : cause->origin;
}

int64_t Mailboxes::Growth(Revision type, const SaveRecord& save) const {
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
void Mailboxes::Save(Revision type, SaveRecord* save,
                     const std::function<Revision(std::string_view)>& type_of,
                     const StateUpdate& update) {
  std::vector<OutgoingMessage>& outgoing = save->messages.outgoing;
  std::vector<Revision> origins;
  origins.reserve(outgoing.size());
  for (const OutgoingMessage& out : outgoing) {
    origins.push_back(OriginOf(out, type, *save));
  }
  for (const ActorMessageId id : save->messages.done) {
    Remove(type, save->key, id, update);
  }
  if (save->messages.of_delivery()) SettleDelivery(type, *save, update);
  for (size_t i = 0; i < outgoing.size(); ++i) {
    OutgoingMessage& out = outgoing[i];
    const bool sends = out.kind == OutgoingMessage::Kind::kSend;
    const ActorMessage* timer =
        sends ? nullptr : messages_.FindTimer(type, save->key, out.timer);
    if (timer != nullptr) Remove(type, save->key, timer->id, update);
    if (out.kind == OutgoingMessage::Kind::kCancelTimer) continue;
    ActorMessage message = EnvelopeOf(out, *save);
    message.id = MessageIdAt(update.revision, i);
    message.method = std::move(out.method);
    message.request = std::move(out.request);
    message.sent = update.stamp;
    message.due = DueAfter(out.delay, update.stamp);
    message.origin = origins[i];
    Put(sends ? type_of(out.registry) : type, sends ? out.key : save->key,
        std::move(message), update);
  }
}

// ---------------------------------------------------------------- deliveries

// Postpones the failed messages, and returns their successors to the queues.
// An actor that has run a message goes to the back of the line. Otherwise it
// keeps waiting, so that another host can relieve an overloaded one.
void Mailboxes::SettleDelivery(Revision type, const SaveRecord& save,
                               const StateUpdate& update) {
  const std::string& key = save.key;
  std::vector<ActorMessage> stopped;
  for (const FailedMessage& failed : save.messages.failed) {
    Change(type, key, failed.id, update, [&](ActorMessage* message) {
      EndTaking(message);
      message->failures += message->failures < UINT32_MAX ? 1 : 0;
      message->interruptions = 0;
      message->error = std::string(failed.error);
      message->due = update.stamp + RetryDelayOf(*message);
      stopped.push_back({.kind = message->kind, .source = message->source});
    });
  }
  for (const ActorMessage* taken : messages_.Taken(type, key)) {
    const auto blocks = [taken](const ActorMessage& failed) {
      return failed.SharesQueueWith(*taken);
    };
    if (taken->token == save.token &&
        (save.messages.finish || std::ranges::any_of(stopped, blocks))) {
      Change(type, key, taken->id, update, EndTaking);
    }
  }
  if (save.messages.done.empty() && save.messages.failed.empty()) return;
  for (const auto line : {MessageStore::kImmediate, MessageStore::kTimed,
                          MessageStore::kRetries}) {
    const ActorMessage* next = messages_.First(type, key, line);
    if (next == nullptr || !next->IsDue(update.stamp)) continue;
    Change(type, key, next->id, update,
           [&](ActorMessage* message) { message->served = update.stamp; });
  }
}

const Interruption* Mailboxes::CautionOf(Revision type, ClusterTime now) const {
  const auto last = interruptions_.find(type);
  return last != interruptions_.end() && last->second.cautious &&
                 last->second.IsRecent(now)
             ? &last->second
             : nullptr;
}

void Mailboxes::CloseInterrupted(Revision type, const std::string& key,
                                 const StateUpdate& update) {
  Interruption now{.time = update.stamp};
  for (const ActorMessage* taken : messages_.Taken(type, key)) {
    now.session = taken->taker;
    Change(type, key, taken->id, update, [&](ActorMessage* message) {
      EndTaking(message);
      ++message->interruptions;
      message->due = update.stamp + RetryDelayOf(*message);
    });
  }
  const auto last = interruptions_.find(type);
  now.cautious = last != interruptions_.end() &&
                 last->second.IsRecent(update.stamp) &&
                 (last->second.cautious || last->second.session != now.session);
  SetInterruption(type, now, update);
}

MessageStore::Messages Mailboxes::Offer(Revision type,
                                        const TakeMessages::Actor& actor,
                                        Revision token, SessionId taker,
                                        const StateUpdate& update) {
  if (const ActorMessage* taken =
          messages_.First(type, actor.key, MessageStore::kTaken)) {
    if (taken->token != token) CloseInterrupted(type, actor.key, update);
    return {};
  }
  MessageStore::Messages batch =
      messages_.NextDelivery(type, actor.key, update.stamp);
  update.work += WorkOf(1, 0) + 4 * kStepWork * batch.size();
  if (batch.empty() || actor.process == 0 || actor.token != token) return {};
  const auto& takers = messages_.TakersOf(type);
  if (CautionOf(type, update.stamp) != nullptr &&
      takers.size() > takers.count(taker)) {
    return {};
  }
  return batch;
}

void Mailboxes::Take(Revision type, std::string_view key,
                     const MessageStore::Messages& batch, Revision token,
                     SessionId taker, const StateUpdate& update) {
  for (const ActorMessage* next : batch) {
    Change(type, key, next->id, update, [&](ActorMessage* message) {
      message->token = token;
      message->taker = taker;
    });
  }
}

uint64_t Mailboxes::Resolve(Revision type, const ResolveMessages& resolve,
                            const StateUpdate& update) {
  uint64_t resolved = 0;
  for (const auto& [key, id] : resolve.messages) {
    const ActorMessage* found = messages_.Find(type, key, id);
    if (found == nullptr || (found->taken() && !resolve.discard)) continue;
    ++resolved;
    ActorMessage message = Remove(type, key, id, update);
    if (resolve.discard) continue;
    message.due = ClusterTime();
    message.served = update.stamp;
    message.interruptions = 0;
    Put(type, key, std::move(message), update);
  }
  return resolved;
}

// ---------------------------------------------------------- reads and loading

ReadReply Mailboxes::List(Revision type, const ListMessages& list) const {
  ReadReply reply;
  MessagePage& page = reply.messages.emplace();
  const KeyRange& range = list.range;
  if (list.token != Revision()) {
    for (const ActorMessage* message : messages_.Taken(type, range.from)) {
      if (message->token != list.token) continue;
      reply.keys.push_back(range.from);
      page.messages.push_back(*message);
    }
    return reply;
  }
  const size_t limit = list.limit == 0
                           ? kKeysPageMax
                           : std::min<size_t>(list.limit, kKeysPageMax);
  MessagePlace last = std::max(list.after.value_or(MessagePlace()),
                               MessagePlace{range.from, {}});
  size_t examined = 0;
  size_t bytes = 0;
  const auto add = [&](const std::string& key, const ActorMessage& message) {
    if (!range.Has(key)) return false;
    const bool wanted = !list.failing || message.retried();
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
  messages_.ForEachAfter(type, MessagePlace(last), add);
  if (reply.more) page.next = std::move(last);
  return reply;
}

bool Mailboxes::Load(Revision type, std::string_view key, ActorMessage message,
                     const StateUpdate& update) {
  if (messages_.Find(type, key, message.id) != nullptr ||
      (message.kind == ActorMessage::Kind::kTimer &&
       messages_.FindTimer(type, key, message.source) != nullptr)) {
    return false;
  }
  update.digest += DigestOf(type, key, message);
  messages_.Add(type, key, std::move(message));
  return true;
}

StateDigest Mailboxes::RecomputeDigest() const {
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
