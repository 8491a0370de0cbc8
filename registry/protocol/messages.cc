#include "registry/protocol/messages.h"

#include <algorithm>

#include "raft/base/digest.h"

namespace raregistry::registry {

// The jitter separates a harmless message from the one that crashed its host.
raft::Duration RetryDelayOf(const ActorMessage& message) {
  const uint64_t hash =
      raft::Mix(message.id.value(), message.failures, message.interruptions);
  if (message.interruptions > 0) {
    const int64_t least_ms = message.interruptions == 1 ? 5'000 : 60'000;
    return raft::Millis(least_ms + static_cast<int64_t>(hash % least_ms));
  }
  const int64_t most_ms =
      std::min(kRetryDelayMax.value() / 1'000,
               int64_t{500} << std::min<uint32_t>(message.failures, 10));
  return raft::Millis(most_ms - static_cast<int64_t>(hash % (most_ms / 4)));
}

raft::Version MessageChanges::since() const {
  const auto is_new = [](const OutgoingMessage& out) {
    return out.kind >= OutgoingMessage::Kind::kSetTimerAt;
  };
  return std::ranges::any_of(outgoing, is_new) ? kSchedulingSince
                                               : kMessagesSince;
}

bool Admits(Allowance allowance, int crashes) {
  if (allowance == Allowance::kLastRun) return crashes == kInterruptionsMax;
  if (allowance == Allowance::kUnstamped) return crashes == 0;
  return static_cast<int>(Allowance::kUntried) + crashes <=
         static_cast<int>(allowance);
}

}  // namespace raregistry::registry
