#include "registry/node/pending_load.h"

#include <algorithm>
#include <type_traits>

#include "raft/base/digest.h"
#include "registry/protocol/rules.h"
#include "registry/scheduling/turn_budget.h"

namespace raregistry::registry {
namespace {

// A command waits for at most so many turns of applying.
constexpr uint64_t kPendingTurnsMax = 32;
// Smaller commands are limited by their work alone.
constexpr size_t kSmallCommandBytes = 256;
// A byte is copied into the log, to the followers, the state and the reply.
constexpr uint64_t kCopiesOfAByte = 4;

uint64_t RecipientHash(Recipient to) {
  raft::Digest digest;
  digest.AddText(to.type);
  digest.AddText(to.key);
  return digest.value();
}

uint64_t QueueHash(uint64_t recipient, const ActorMessage& like) {
  raft::Digest digest;
  digest.Add(recipient);
  digest.Add(like.kind);
  digest.AddText(like.source);
  return digest.value();
}

// Visiting here lets the compiler discard the other rules.
uint64_t PartsOf(const Operation& operation) {
  return std::visit([](const auto& op) { return RulesOf(op).parts.count; },
                    operation);
}

// The stored bytes that a short command can copy: a holder's value into its
// reply, or a record into a snapshot.
template <typename Kind>
uint64_t StoredBytesFor(const StateMachine& state, const Kind& operation) {
  constexpr size_t kLargeRecordBytes = 2 << 10;
  // The replies of all pending commands must fit into the clients' queues.
  constexpr size_t kReplyWeight = 4;
  if constexpr (std::is_same_v<Kind, ActFor>) {
    return std::visit(
        [&](const auto& what) { return StoredBytesFor(state, what); },
        operation.what);
  } else if constexpr (requires { operation.key; }) {
    uint64_t bytes = 0;
    const Registry* const registry = state.FindRegistry(operation.registry);
    if (registry != nullptr && registry->largest() > kLargeRecordBytes) {
      const Record* const holder = registry->FindFirst(operation.key);
      const size_t size = holder == nullptr ? 0 : holder->size();
      bytes += size > kLargeRecordBytes ? kReplyWeight * size : 0;
    }
    if constexpr (std::is_same_v<Kind, SaveRecord>) {
      if (operation.value.has_value() &&
          (operation.base != Revision() || state.snapshotting())) {
        const StoredRecord* const old =
            state.FindRecord(operation.registry, operation.key);
        bytes += old == nullptr ? 0 : old->value.size();
      }
    }
    return bytes;
  } else {
    return 0;
  }
}

}  // namespace

uint64_t WorkOfChecking(const Command& command, size_t payload_bytes) {
  return WorkOf(1 + 4 * PartsOf(command.operation), 2 * payload_bytes);
}

PendingLoad::Share PendingLoad::Add(const StateMachine& state,
                                    const Command& command,
                                    size_t payload_bytes,
                                    uint64_t record_growth) {
  const uint64_t stored =
      std::visit([&](const auto& kind) { return StoredBytesFor(state, kind); },
                 command.operation);
  Share share{.record_growth = record_growth,
              .payload_bytes = payload_bytes,
              .work = WorkOf(3 + 6 * PartsOf(command.operation),
                             kCopiesOfAByte * (payload_bytes + stored))};
  ForEachSent(command,
              [&](Recipient to, const ActorMessage& like, uint64_t bytes) {
                const uint64_t recipient = RecipientHash(to);
                const uint64_t queue = QueueHash(recipient, like);
                share.sent.push_back({recipient, queue, bytes});
                message_bytes_[recipient] += bytes;
                message_bytes_[queue] += bytes;
              });
  record_growth_ += share.record_growth;
  payload_bytes_ += share.payload_bytes;
  if (payload_bytes <= kLargeCommandBytes) small_bytes_ += payload_bytes;
  work_ += share.work;
  return share;
}

void PendingLoad::Remove(const Share& share) {
  record_growth_ -= share.record_growth;
  payload_bytes_ -= share.payload_bytes;
  if (share.payload_bytes <= kLargeCommandBytes) {
    small_bytes_ -= share.payload_bytes;
  }
  work_ -= share.work;
  for (const Sent& sent : share.sent) {
    for (const uint64_t hash : {sent.recipient, sent.queue}) {
      const auto sum = message_bytes_.find(hash);
      sum->second -= sent.bytes;
      if (sum->second == 0) message_bytes_.erase(sum);
    }
  }
}

bool PendingLoad::HasRoom(size_t payload_bytes, uint64_t apply_work,
                          bool output_full, bool reserve_open,
                          uint64_t uncommitted_bytes_max) const {
  // A reply may repeat the command's value, and the previous value too.
  if (output_full && !reserve_open && payload_bytes > kLargeCommandBytes) {
    return false;
  }
  if (work_ == 0) return true;
  if (output_full && work_ >= apply_work / (reserve_open ? 1 : 4)) return false;
  return work_ / kPendingTurnsMax < std::max(apply_work, kItemWork) &&
         (payload_bytes <= kSmallCommandBytes ||
          payload_bytes_ + payload_bytes <= uncommitted_bytes_max / 2);
}

uint64_t PendingLoad::CopiedBytes() const {
  return work_ / WorkOf(0, kCopiesOfAByte);
}

uint64_t PendingLoad::BytesAt(uint64_t hash) const {
  const auto found = message_bytes_.find(hash);
  return found == message_bytes_.end() ? 0 : found->second;
}

uint64_t PendingLoad::BytesFor(Recipient to) const {
  return BytesAt(RecipientHash(to));
}

uint64_t PendingLoad::BytesInQueueOf(Recipient to,
                                     const ActorMessage& like) const {
  return like.ordered() ? BytesAt(QueueHash(RecipientHash(to), like)) : 0;
}

}  // namespace raregistry::registry
