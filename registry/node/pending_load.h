// PendingLoad keeps running sums over the commands that a leader has accepted
// and not yet applied, so that judging one more command visits none of them.
#ifndef RAREGISTRY_REGISTRY_NODE_PENDING_LOAD_H_
#define RAREGISTRY_REGISTRY_NODE_PENDING_LOAD_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "registry/protocol/command.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// Larger commands may be slowed down, so that the others keep moving.
inline constexpr size_t kLargeCommandBytes = 4 << 10;

struct Recipient {
  std::string_view type;
  std::string_view key;
};

// Visits the recipient, the envelope and the size of each new message.
template <typename F>
void ForEachSent(const Command& command, F visit) {
  if (const SendToActor* send = SendIn(command.operation)) {
    const SessionId sender =
        send->session == SessionId() ? command.session : send->session;
    visit(Recipient{send->registry, send->key}, EnvelopeOf(*send, sender),
          MessageStore::BytesOf(send->request.size()));
  } else if (const auto* save = std::get_if<SaveRecord>(&command.operation)) {
    for (const OutgoingMessage& out : save->messages.outgoing) {
      if (out.cancels()) continue;
      visit(out.kind == OutgoingMessage::Kind::kSend
                ? Recipient{out.registry, out.key}
                : Recipient{save->registry, save->key},
            EnvelopeOf(out, *save), MessageStore::BytesOf(out.request.size()));
    }
  }
}

// The work of checking a command before the Raft log.
uint64_t WorkOfChecking(const Command& command, size_t payload_bytes);

class PendingLoad {
 public:
  // The messages of one queue, by hashes. Two recipients or queues with the
  // same hash would only share their limit.
  struct Sent {
    uint64_t recipient = 0;
    uint64_t queue = 0;
    uint64_t bytes = 0;
  };
  // One command's part of the sums.
  struct Share {
    uint64_t record_growth = 0;
    uint64_t payload_bytes = 0;
    uint64_t work = 0;  // an estimate, for storing and applying it
    std::vector<Sent> sent = {};
  };

  // Returns what Remove needs.
  Share Add(const StateMachine& state, const Command& command,
            size_t payload_bytes, uint64_t record_growth);
  void Remove(const Share& share);

  // Whether one more command would keep the wait of all later ones short, and
  // leave room in the Raft log for small commands. `apply_work` is what a turn
  // may apply. While the clients' queues are full, there is room only for few
  // commands, because their replies cannot wait. Without the reserve of those
  // queues, the commands must also be short.
  bool HasRoom(size_t payload_bytes, uint64_t apply_work, bool output_full,
               bool reserve_open, uint64_t uncommitted_bytes_max) const;
  // An estimate of the old values that the commands copy for a snapshot.
  uint64_t CopiedBytes() const;
  // The payloads of the commands that are not large.
  uint64_t small_bytes() const { return small_bytes_; }
  uint64_t record_growth() const { return record_growth_; }
  uint64_t BytesFor(Recipient to) const;
  uint64_t BytesInQueueOf(Recipient to, const ActorMessage& like) const;

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(record_growth_, payload_bytes_, work_, message_bytes_);
    if (f.layout() >= 3) f(small_bytes_);
  }

 private:
  uint64_t BytesAt(uint64_t hash) const;

  uint64_t record_growth_ = 0;
  uint64_t payload_bytes_ = 0;
  uint64_t small_bytes_ = 0;
  uint64_t work_ = 0;
  // By recipient and by queue. Nothing depends on its order.
  absl::flat_hash_map<uint64_t, uint64_t> message_bytes_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_PENDING_LOAD_H_
