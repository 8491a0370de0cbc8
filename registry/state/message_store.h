// MessageStore holds the durable messages of all actors, and indexes them by
// queue and by time. It decides nothing. Every order that it shows depends only
// on the stored messages, so all members and all replays see the same order.
//
// A type is identified by the revision that created its registry.
#ifndef RAREGISTRY_REGISTRY_STATE_MESSAGE_STORE_H_
#define RAREGISTRY_REGISTRY_STATE_MESSAGE_STORE_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "registry/protocol/messages.h"

namespace raregistry::registry {

class MessageStore {
 public:
  // The first message of each queue is in one of these lines, unless it is
  // parked. Every message of a delivery is in kTaken.
  enum Line : uint8_t {
    kImmediate,
    kTimed,
    kRetries,  // after a failure; each crash adds one to this line
    kInterruptedOnce,
    kInterruptedTwice,
    kLastRuns,
    kTaken
  };
  static constexpr size_t kLines = kTaken + 1;
  // The `crashes` of the messages in a line before kTaken.
  static int CrashesIn(Line line) { return std::max(line - kRetries, 0); }
  // How many messages a session has taken, by their `crashes`.
  using TakenCounts = std::array<uint32_t, kInterruptionsMax + 1>;
  // The position of an actor in a line: a time, and its first message there.
  using Position = std::pair<ClusterTime, ActorMessageId>;
  struct Waiting {
    const std::string* key;
    const ActorMessage* first;
  };
  // An actor that has a delivery is only in kTaken. Other actors are in each
  // line in which they have a message, ordered by due time or, in kImmediate,
  // by how long they have waited.
  using Actors = absl::btree_map<Position, Waiting>;
  using Messages = std::vector<const ActorMessage*>;
  using Visitor =
      std::function<bool(const std::string& key, const ActorMessage&)>;

  MessageStore();
  MessageStore(const MessageStore& other);
  MessageStore(MessageStore&&) noexcept;
  MessageStore& operator=(const MessageStore& other);
  MessageStore& operator=(MessageStore&&) noexcept;
  ~MessageStore();

  // The memory of a message whose recipient's key and texts have so many bytes.
  static uint64_t BytesOf(size_t text_bytes);
  static uint64_t BytesOf(std::string_view key, const ActorMessage& message);

  // Requires a new ID, and a new name for a timer.
  void Add(Revision type, std::string_view key, ActorMessage message);
  // Requires that the message exists.
  ActorMessage Remove(Revision type, std::string_view key, ActorMessageId id);

  // A pointer is valid until its message is removed. nullptr: there is none.
  const ActorMessage* Find(Revision type, std::string_view key,
                           ActorMessageId id) const;
  const ActorMessage* FindTimer(Revision type, std::string_view key,
                                std::string_view name) const;
  const ActorMessage* First(Revision type, std::string_view key,
                            Line line) const;
  // The actor's first `limit` timers, by name.
  Messages Timers(Revision type, std::string_view key, size_t limit) const;
  // The messages of the actor's delivery, in the order of execution.
  Messages Taken(Revision type, std::string_view key) const;
  // The messages that a delivery would get now.
  Messages NextDelivery(Revision type, std::string_view key, ClusterTime now,
                        Allowance allowance) const;
  // Visits by key and ID, until `visit` returns false. Returns whether it
  // reached the end.
  bool ForEachAfter(Revision type, const MessagePlace& after,
                    const Visitor& visit) const;

  // Returns 0 after the last type that has messages.
  Revision TypeAfter(Revision type) const;
  bool Has(Revision type) const { return types_.contains(type); }
  // These three require Has(type).
  const Actors& ActorsIn(Revision type, Line line) const;
  // The sessions that have deliveries.
  const std::map<SessionId, TakenCounts>& TakersOf(Revision type) const;
  // Of the actors that have waited longest, the one with the most bytes.
  const std::string& FullestActor(Revision type) const;

  MessageTotals TotalsOf(Revision type, ClusterTime now) const;
  uint64_t BytesFor(Revision type, std::string_view key) const;
  uint64_t BytesInQueueOf(Revision type, std::string_view key,
                          const ActorMessage& like) const;
  uint64_t BytesFrom(Revision origin) const;
  // The type at which most of those bytes wait, or 0.
  Revision LargestBacklogFrom(Revision origin) const;
  uint64_t bytes() const { return bytes_; }
  size_t type_count() const { return types_.size(); }
  bool empty() const { return types_.empty(); }

 private:
  class Type;

  const Type* FindType(Revision type) const;

  std::map<Revision, std::unique_ptr<Type>> types_;  // that have messages
  std::map<Revision, uint64_t> origin_bytes_;
  std::map<std::pair<Revision, Revision>, uint64_t> bytes_by_origin_and_type_;
  uint64_t bytes_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_MESSAGE_STORE_H_
