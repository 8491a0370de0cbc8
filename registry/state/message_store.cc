#include "registry/state/message_store.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "absl/container/btree_set.h"
#include "raft/base/check.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

// Measured: a message, its index entries, and its recipient's entry.
constexpr uint64_t kStoredMessageBytes = 380;
// The longest wait is the maximum over so many actors of each line.
constexpr size_t kWaitSample = 256;

// A million timers must stay small, so all actors of a type share the indexes,
// which hold only pointers.
struct StoredMessage : ActorMessage {
  uint64_t mailbox = 0;
};

MessageStore::Line LineOf(const ActorMessage& message) {
  if (message.taken()) return MessageStore::kTaken;
  if (message.due == ClusterTime() && message.crashes() == 0) {
    return MessageStore::kImmediate;
  }
  if (!message.retried()) return MessageStore::kTimed;
  return static_cast<MessageStore::Line>(
      MessageStore::kRetries +
      std::min<int>(message.crashes(), kInterruptionsMax));
}

// Each order also compares a message with a tuple, for searches.
template <auto kKeyOf>
struct OrderBy {
  using is_transparent = void;
  using Key = decltype(kKeyOf(nullptr));
  static Key Of(const StoredMessage* message) { return kKeyOf(message); }
  static const Key& Of(const Key& key) { return key; }
  template <typename A, typename B>
  bool operator()(const A& a, const B& b) const {
    return Of(a) < Of(b);
  }
};
using IdKey = std::pair<uint64_t, ActorMessageId>;
using QueueKey =
    std::tuple<uint64_t, ActorMessage::Kind, std::string_view, ActorMessageId>;
using LineKey =
    std::tuple<uint64_t, MessageStore::Line, ClusterTime, ActorMessageId>;
IdKey IdKeyOf(const StoredMessage* one) { return {one->mailbox, one->id}; }
QueueKey QueueKeyOf(const StoredMessage* one) {
  return {one->mailbox, one->kind, one->source, one->id};
}
LineKey LineKeyOf(const StoredMessage* one) {
  return {one->mailbox, LineOf(*one), one->taken() ? ClusterTime() : one->due,
          one->id};
}

// Two queues with one hash would only share their size limit.
uint64_t QueueHash(std::string_view key, const ActorMessage& message) {
  raft::Digest digest;
  digest.AddText(key);
  digest.Add(message.kind);
  digest.AddText(message.source);
  return digest.value();
}

// Absent keys count as 0.
template <typename Map>
void AddToCount(const typename Map::key_type& key, int64_t amount, Map* map) {
  const auto entry = map->try_emplace(key, 0).first;
  entry->second += amount;
  if (entry->second == 0) map->erase(entry);
}

bool IsYounger(const ActorMessage* a, const ActorMessage* b) {
  return std::pair(a->waits_since(), a->id) >
         std::pair(b->waits_since(), b->id);
}

}  // namespace

class MessageStore::Type {
 public:
  struct Mailbox {
    uint64_t number = 0;  // only groups the messages in the indexes
    uint64_t bytes = 0;
  };
  using Mailboxes = std::map<std::string, Mailbox, std::less<>>;

  Type() = default;
  Type(const Type&) = delete;
  Type& operator=(const Type&) = delete;
  ~Type() {
    for (const StoredMessage* message : by_id) delete message;
  }

  // A command searches for the same key many times, also after it has removed
  // the mailbox. So this tries the previous result first.
  Mailboxes::iterator LowerBound(std::string_view key) const {
    const int order =
        recent == mailboxes.end() ? 1 : recent->first.compare(key);
    const bool fits =
        order == 0 || (order > 0 && (recent == mailboxes.begin() ||
                                     std::prev(recent)->first < key));
    if (!fits) recent = mailboxes.lower_bound(key);
    return recent;
  }
  Mailboxes::iterator Find(std::string_view key) const {
    const auto box = LowerBound(key);
    return box != mailboxes.end() && box->first == key ? box : mailboxes.end();
  }

  // No message has the mailbox 0.
  uint64_t NumberOf(std::string_view key) const {
    const auto found = Find(key);
    return found == mailboxes.end() ? 0 : found->second.number;
  }

  const StoredMessage* First(uint64_t mailbox, Line line) const {
    if (mailbox == 0) return nullptr;
    const auto found = by_line.lower_bound(LineKey(mailbox, line, {}, {}));
    return found != by_line.end() && (*found)->mailbox == mailbox &&
                   LineOf(**found) == line
               ? *found
               : nullptr;
  }

  // Visits the first message of each line in which the mailbox has one.
  template <typename F>
  void ForEachFirst(uint64_t mailbox, const F& visit) const {
    auto next = by_line.lower_bound(LineKey(mailbox, kImmediate, {}, {}));
    while (next != by_line.end() && (*next)->mailbox == mailbox) {
      const Line line = LineOf(**next);
      visit(line, *next);
      if (line == kTaken) return;
      // Most mailboxes have one message, and need no second search.
      if (++next != by_line.end() && (*next)->mailbox == mailbox &&
          LineOf(**next) == line) {
        next = by_line.lower_bound(
            LineKey(mailbox, static_cast<Line>(line + 1), {}, {}));
      }
    }
  }

  // Appends the messages of a line that are due from `from` until `to`.
  void Collect(uint64_t mailbox, Line line, ClusterTime from, ClusterTime to,
               Messages* out) const {
    auto next = by_line.lower_bound(LineKey(mailbox, line, from, {}));
    const LineKey last(mailbox, line, to, ActorMessageId(UINT64_MAX));
    for (size_t n = 0; n < kDeliveryMessagesMax && next != by_line.end() &&
                       LineKeyOf(*next) <= last;
         ++n) {
      out->push_back(*next++);
    }
  }

  // The next (+1) or previous (-1) message in the queue, or nullptr.
  const StoredMessage* Neighbor(const StoredMessage* message, int step) const {
    if (!message->ordered()) return nullptr;
    auto at = by_queue.find(message);
    if (step < 0 ? at-- == by_queue.begin() : ++at == by_queue.end()) {
      return nullptr;
    }
    return (*at)->mailbox == message->mailbox && message->SharesQueueWith(**at)
               ? *at
               : nullptr;
  }

  // Enters a message into the totals and lines (+1), or takes it out (-1). It
  // is in `by_queue` at that time.
  void Count(Mailboxes::iterator box, const StoredMessage* message, int sign) {
    const auto bytes =
        sign * static_cast<int64_t>(BytesOf(box->first, *message));
    if (box->second.bytes != 0) List(box, /*listed=*/false);
    box->second.bytes += bytes;
    const bool is_first = Neighbor(message, -1) == nullptr;
    if (message->taken() || is_first) PutInLine(message, sign > 0);
    const StoredMessage* next = is_first ? Neighbor(message, 1) : nullptr;
    if (next != nullptr && !next->taken()) PutInLine(next, sign < 0);
    if (box->second.bytes != 0) List(box, /*listed=*/true);

    totals.bytes += bytes;
    totals.pending += sign;
    if (message->retried()) {
      (message->parked() ? totals.parked : totals.failing) += sign;
    }
    if (message->taken()) {
      const auto taker = takers.try_emplace(message->taker).first;
      taker->second[message->crashes()] += sign;
      if (taker->second == TakenCounts()) takers.erase(taker);
    } else if (LineOf(*message) == kTimed) {
      AddToCount(SentStepOf(message->sent), sign, &timed_by_sent_step);
    }
    if (message->ordered()) {
      AddToCount(QueueHash(box->first, *message), bytes, &queue_bytes);
    }
  }

  mutable Mailboxes mailboxes;
  mutable Mailboxes::iterator recent = mailboxes.end();
  uint64_t last_mailbox = 0;
  absl::btree_set<const StoredMessage*, OrderBy<IdKeyOf>> by_id;  // the owner
  absl::btree_set<const StoredMessage*, OrderBy<QueueKeyOf>> by_queue;
  absl::btree_set<const StoredMessage*, OrderBy<LineKeyOf>> by_line;
  std::array<Actors, kLines> actors;
  std::map<SessionId, TakenCounts> takers;
  absl::btree_map<int64_t, uint64_t> timed_by_sent_step;
  absl::btree_map<uint64_t, uint64_t> queue_bytes;  // by QueueHash
  MessageTotals totals;

 private:
  void PutInLine(const StoredMessage* message, bool present) {
    if (!present) {
      by_line.erase(message);
    } else if (!message->parked()) {
      by_line.insert(message);
    }
  }

  void List(Mailboxes::iterator box, bool listed) {
    std::array<const StoredMessage*, kLines> firsts = {};
    ForEachFirst(box->second.number, [&](Line line, const auto* first) {
      if (line == kTaken) firsts = {};
      firsts[line] = first;
    });
    for (size_t line = 0; line < kLines; ++line) {
      const StoredMessage* first = firsts[line];
      if (first == nullptr) continue;
      const Position position(line == kImmediate || line == kTaken
                                  ? std::max(first->sent, first->served)
                                  : first->due,
                              first->id);
      if (listed) {
        actors[line].emplace(position, Waiting{&box->first, first});
      } else {
        actors[line].erase(position);
      }
    }
  }
};

MessageStore::MessageStore() = default;
MessageStore::MessageStore(MessageStore&&) noexcept = default;
MessageStore& MessageStore::operator=(MessageStore&&) noexcept = default;
MessageStore::~MessageStore() = default;

MessageStore::MessageStore(const MessageStore& other) {
  for (const auto& entry : other.types_) {
    other.ForEachAfter(entry.first, {}, [&](const auto& key, const auto& one) {
      Add(entry.first, key, one);
      return true;
    });
  }
}

MessageStore& MessageStore::operator=(const MessageStore& other) {
  if (this != &other) *this = MessageStore(other);
  return *this;
}

uint64_t MessageStore::BytesOf(size_t text_bytes) {
  return kStoredMessageBytes + text_bytes;
}

uint64_t MessageStore::BytesOf(std::string_view key,
                               const ActorMessage& message) {
  return BytesOf(key.size() + message.source.size() + message.method.size() +
                 message.request.size() + message.error.size());
}

void MessageStore::Add(Revision type, std::string_view key,
                       ActorMessage message) {
  std::unique_ptr<Type>& in = types_[type];
  if (in == nullptr) in = std::make_unique<Type>();
  auto box = in->LowerBound(key);
  if (box == in->mailboxes.end() || box->first != key) {
    box = in->recent =
        in->mailboxes.emplace_hint(box, key, Type::Mailbox{++in->last_mailbox});
  }
  const auto bytes = static_cast<int64_t>(BytesOf(key, message));
  bytes_ += bytes;
  AddToCount(message.origin, bytes, &origin_bytes_);
  AddToCount({message.origin, type}, bytes, &bytes_by_origin_and_type_);
  const auto* stored =
      new StoredMessage{std::move(message), box->second.number};
  CHECK(in->by_id.insert(stored).second);
  if (stored->kind != ActorMessage::Kind::kSingle) in->by_queue.insert(stored);
  in->Count(box, stored, 1);
}

ActorMessage MessageStore::Remove(Revision type, std::string_view key,
                                  ActorMessageId id) {
  Type& in = *types_.at(type);
  const auto box = in.Find(key);
  CHECK(box != in.mailboxes.end());
  const auto found = in.by_id.find(IdKey(box->second.number, id));
  CHECK(found != in.by_id.end());
  const std::unique_ptr<StoredMessage> stored(
      const_cast<StoredMessage*>(*found));
  const auto bytes = static_cast<int64_t>(BytesOf(key, *stored));
  bytes_ -= bytes;
  AddToCount(stored->origin, -bytes, &origin_bytes_);
  AddToCount({stored->origin, type}, -bytes, &bytes_by_origin_and_type_);
  in.Count(box, stored.get(), -1);
  in.by_queue.erase(stored.get());
  in.by_id.erase(found);
  if (box->second.bytes == 0) in.recent = in.mailboxes.erase(box);
  if (in.mailboxes.empty()) types_.erase(type);
  return std::move(*stored);
}

const MessageStore::Type* MessageStore::FindType(Revision type) const {
  const auto found = types_.find(type);
  return found == types_.end() ? nullptr : found->second.get();
}

const ActorMessage* MessageStore::Find(Revision type, std::string_view key,
                                       ActorMessageId id) const {
  const Type* in = FindType(type);
  if (in == nullptr) return nullptr;
  const auto found = in->by_id.find(IdKey(in->NumberOf(key), id));
  return found == in->by_id.end() ? nullptr : *found;
}

const ActorMessage* MessageStore::FindTimer(Revision type, std::string_view key,
                                            std::string_view name) const {
  const Type* in = FindType(type);
  if (in == nullptr) return nullptr;
  QueueKey timer(in->NumberOf(key), ActorMessage::Kind::kTimer, name, {});
  const auto found = in->by_queue.lower_bound(timer);
  if (found == in->by_queue.end()) return nullptr;
  std::get<ActorMessageId>(timer) = (*found)->id;
  return QueueKeyOf(*found) == timer ? *found : nullptr;
}

const ActorMessage* MessageStore::First(Revision type, std::string_view key,
                                        Line line) const {
  const Type* in = FindType(type);
  return in == nullptr ? nullptr : in->First(in->NumberOf(key), line);
}

MessageStore::Messages MessageStore::Timers(Revision type, std::string_view key,
                                            size_t limit) const {
  const Type* in = FindType(type);
  if (in == nullptr) return {};
  const uint64_t mailbox = in->NumberOf(key);
  constexpr auto kTimer = ActorMessage::Kind::kTimer;
  Messages timers;
  for (auto next = in->by_queue.lower_bound(QueueKey(mailbox, kTimer, "", {}));
       timers.size() < limit && next != in->by_queue.end() &&
       (*next)->mailbox == mailbox && (*next)->kind == kTimer;
       ++next) {
    timers.push_back(*next);
  }
  return timers;
}

// The order of IDs keeps the queues in order, even if the clock went back.
// Delayed messages are merged in by their due times.
MessageStore::Messages MessageStore::Taken(Revision type,
                                           std::string_view key) const {
  const Type* in = FindType(type);
  if (in == nullptr) return {};
  Messages queued;
  in->Collect(in->NumberOf(key), kTaken, {}, {}, &queued);
  const auto is_delayed = [](const ActorMessage* one) {
    return !one->ordered() && one->due != ClusterTime();
  };
  Messages delayed;  // the oldest is last
  std::ranges::copy_if(queued, std::back_inserter(delayed), is_delayed);
  if (delayed.empty()) return queued;
  std::ranges::sort(delayed, IsYounger);
  Messages all;
  for (const ActorMessage* next : queued) {
    if (is_delayed(next)) continue;
    for (; !delayed.empty() && delayed.back()->due <= next->sent;
         delayed.pop_back()) {
      all.push_back(delayed.back());
    }
    all.push_back(next);
  }
  all.insert(all.end(), delayed.rbegin(), delayed.rend());
  return all;
}

MessageStore::Messages MessageStore::NextDelivery(Revision type,
                                                  std::string_view key,
                                                  ClusterTime now,
                                                  Allowance allowance) const {
  const Type* in = FindType(type);
  if (in == nullptr) return {};
  const uint64_t mailbox = in->NumberOf(key);
  Messages heap;
  in->ForEachFirst(mailbox, [&](Line line, const ActorMessage* /*first*/) {
    if (line == kTaken || !Admits(allowance, CrashesIn(line))) return;
    in->Collect(mailbox, line, {}, now, &heap);
    if (line < kRetries) return;
    in->Collect(mailbox, line, now + kRetryDelayMax + raft::Duration(1),
                ClusterTime::Never(), &heap);
  });
  std::ranges::make_heap(heap, IsYounger);
  Messages batch;
  size_t bytes = 0;
  while (!heap.empty() && batch.size() < kDeliveryMessagesMax) {
    std::ranges::pop_heap(heap, IsYounger);
    const ActorMessage* oldest = heap.back();
    heap.pop_back();
    // It may have crashed its host, and must not take others along again.
    const bool alone = oldest->interruptions > 0;
    bytes += oldest->request.size();
    if (!batch.empty() && (alone || bytes > kDeliveryBytesMax)) break;
    batch.push_back(oldest);
    if (alone) break;
    const ActorMessage* next =
        in->Neighbor(static_cast<const StoredMessage*>(oldest), 1);
    if (next == nullptr || !next->IsDue(now) ||
        !Admits(allowance, next->crashes())) {
      continue;
    }
    heap.push_back(next);
    std::ranges::push_heap(heap, IsYounger);
  }
  return batch;
}

bool MessageStore::ForEachAfter(Revision type, const MessagePlace& after,
                                const Visitor& visit) const {
  const Type* in = FindType(type);
  if (in == nullptr) return true;
  for (auto box = in->mailboxes.lower_bound(after.key);
       box != in->mailboxes.end(); ++box) {
    const auto& [key, mailbox] = *box;
    const ActorMessageId id = key == after.key ? after.id : ActorMessageId();
    for (auto next = in->by_id.upper_bound(IdKey(mailbox.number, id));
         next != in->by_id.end() && (*next)->mailbox == mailbox.number;
         ++next) {
      if (!visit(key, **next)) return false;
    }
  }
  return true;
}

Revision MessageStore::TypeAfter(Revision type) const {
  const auto next = types_.upper_bound(type);
  return next == types_.end() ? Revision() : next->first;
}

const MessageStore::Actors& MessageStore::ActorsIn(Revision type,
                                                   Line line) const {
  return types_.at(type)->actors[line];
}

const std::map<SessionId, MessageStore::TakenCounts>& MessageStore::TakersOf(
    Revision type) const {
  return types_.at(type)->takers;
}

const std::string& MessageStore::FullestActor(Revision type) const {
  constexpr size_t kSample = 4;  // of each line
  const Type& in = *types_.at(type);
  auto fullest = in.mailboxes.begin();
  for (const Actors& line : in.actors) {
    size_t seen = 0;
    for (auto next = line.begin(); next != line.end() && seen++ < kSample;
         ++next) {
      const auto box = in.mailboxes.find(*next->second.key);
      if (box->second.bytes > fullest->second.bytes) fullest = box;
    }
  }
  return fullest->first;
}

MessageTotals MessageStore::TotalsOf(Revision type, ClusterTime now) const {
  const Type* in = FindType(type);
  if (in == nullptr) return {};
  MessageTotals totals = in->totals;
  // A delivery counts, because its handler may hang.
  for (const Actors& line : in->actors) {
    size_t seen = 0;
    for (auto next = line.begin(); next != line.end() && seen++ < kWaitSample;
         ++next) {
      totals.longest_wait = std::max(totals.longest_wait,
                                     now - next->second.first->waits_since());
    }
  }
  for (auto step = in->timed_by_sent_step.upper_bound(SentStepOf(now) + 1);
       step != in->timed_by_sent_step.end(); ++step) {
    totals.sent_in_future += step->second;
  }
  return totals;
}

uint64_t MessageStore::BytesFor(Revision type, std::string_view key) const {
  const Type* in = FindType(type);
  if (in == nullptr) return 0;
  const auto found = in->Find(key);
  return found == in->mailboxes.end() ? 0 : found->second.bytes;
}

uint64_t MessageStore::BytesInQueueOf(Revision type, std::string_view key,
                                      const ActorMessage& like) const {
  const Type* in = FindType(type);
  if (in == nullptr || !like.ordered()) return 0;
  const auto found = in->queue_bytes.find(QueueHash(key, like));
  return found == in->queue_bytes.end() ? 0 : found->second;
}

uint64_t MessageStore::BytesFrom(Revision origin) const {
  const auto found = origin_bytes_.find(origin);
  return found == origin_bytes_.end() ? 0 : found->second;
}

Revision MessageStore::LargestBacklogFrom(Revision origin) const {
  const auto end = bytes_by_origin_and_type_.lower_bound({origin + 1, {}});
  const auto largest = std::max_element(
      bytes_by_origin_and_type_.lower_bound({origin, {}}), end,
      [](const auto& a, const auto& b) { return a.second < b.second; });
  return largest == end ? Revision() : largest->first.second;
}

}  // namespace raregistry::registry
