#include "registry/names/atomic_update.h"

#include <algorithm>
#include <utility>

#include "raft/base/digest.h"
#include "registry/client/backoff.h"

namespace raregistry::registry {
namespace {

// A conflict carries the current value, so a loser retries without a read and
// is ahead of the winner, whose next update begins with one. Every refused
// write is a log entry, however, so a loser pauses after this many.
constexpr uint64_t kConflictsPerPause = 4;
// The bound of the first pause, which doubles. The last bound is low, because
// a caller that sleeps for long loses to every new one.
constexpr Backoff kConflictPause{raft::Millis(4), raft::Millis(64)};

}  // namespace

AtomicUpdate::Request AtomicUpdate::Ask(CallBody body,
                                        raft::Time not_before) const {
  return {{.registry = registry_,
           .kind = RegistryKind::kUnique,
           .key = key_,
           .body = std::move(body),
           .deadline = deadline_},
          not_before};
}

AtomicUpdate::Request AtomicUpdate::Read(raft::Time not_before) const {
  return Ask(ReadOperation(Lookup{registry_, key_}), not_before);
}

AtomicUpdate::Compute AtomicUpdate::ComputeFrom(const Registration& current) {
  modified_ = current.modified;
  return {current.value};
}

AtomicUpdate::Next AtomicUpdate::OnComputed(Value value, raft::Time now) {
  // A write that is still open at the deadline has an unknown outcome. To stop
  // before it gives the caller a definite one.
  if (conflicts_ > 0 && now + write_took_ >= deadline_) {
    return Done{Failure{Error::kUnavailable, std::string(kUpdateContended)}};
  }
  written_at_ = now;
  UpdateValue write{.registry = registry_,
                    .key = key_,
                    .change = SetValue{std::move(value)},
                    .any_owner = true};
  write.expected_modified = modified_;
  return Ask(Operation(std::move(write)), now);
}

AtomicUpdate::Next AtomicUpdate::OnResult(CallResult result, raft::Time now) {
  const Error error = ErrorOf(result);
  const auto* read = std::get_if<ReadReply>(&result);
  if (read != nullptr && error == Error::kOk) {
    if (read->registrations.empty()) {
      return Done{Failure{Error::kNotFound, "key"}};
    }
    return ComputeFrom(read->registrations.front());
  }
  const auto* written = std::get_if<CommandReply>(&result);
  if (written != nullptr && error == Error::kConflict &&
      written->current.has_value()) {
    return OnConflict(*written->current, now);
  }
  // The write was not applied and never will be. The client opens another
  // session.
  if (error == Error::kSessionExpired &&
      now + kConflictPause.first < deadline_) {
    return Read(now + kConflictPause.first);
  }
  return Done{std::move(result)};
}

AtomicUpdate::Next AtomicUpdate::OnConflict(const Registration& current,
                                            raft::Time now) {
  ++conflicts_;
  write_took_ = now - written_at_;
  if (conflicts_ % kConflictsPerPause != 0) return ComputeFrom(current);
  const auto bound = static_cast<uint64_t>(
      kConflictPause.Doubled(conflicts_ / kConflictsPerPause - 1).value());
  const raft::Time resume = now + raft::Duration(static_cast<int64_t>(
                                      raft::Mix(seed_, conflicts_) % bound));
  if (resume + write_took_ >= deadline_) return ComputeFrom(current);
  return Read(resume);
}

}  // namespace raregistry::registry
