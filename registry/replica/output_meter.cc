#include "registry/replica/output_meter.h"

#include <algorithm>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr uint64_t kClientBytesMax = 1 << 20;
constexpr uint64_t kNotedBytes = 4 << 10;
// The pause between polls grows while no client reads.
constexpr raft::Duration kPollPauseMin = raft::Millis(1);
constexpr raft::Duration kPollPauseMax = raft::Millis(50);
constexpr raft::Duration kOwnPause = raft::Millis(200);
// Up to this many queues are polled in every turn.
constexpr size_t kFewQueues = 32;
// All clients together may delay large reads and watches for this long.
constexpr raft::Duration kFullMax = raft::Millis(500);
// A proxy in front of a slow link reads in bursts. It may pause for this many
// frame timeouts, which is as long as the node's kernel waits for it.
constexpr int64_t kTimeoutsPerPause = 6;

}  // namespace

// Both limits leave room for the responses of a whole turn, below those at
// which a client is closed.
OutputMeter::OutputMeter(const ReplicaOptions& options)
    : one_max_(std::min(options.client_queue_bytes_max / 4, kClientBytesMax)),
      all_max_(options.all_client_queues_bytes_max == 0
                   ? UINT64_MAX
                   : options.all_client_queues_bytes_max / 2),
      noted_(options.behavior.budgets_turns()
                 ? std::min({kNotedBytes, one_max_, all_max_ / 4})
                 : UINT64_MAX),
      few_queues_(options.limits.Batch(kFewQueues)),
      patience_(options.frame_timeout),
      own_patience_(options.behavior.waits_for_slow_readers()
                        ? raft::Duration(kTimeoutsPerPause * patience_.value())
                        : patience_),
      has_reserve_(options.behavior.reserves_output() &&
                   options.limits.reserved_response_bytes > 0 &&
                   options.limits.reserved_response_bytes <= all_max_ / 2) {}

void OutputMeter::OnQueued(ConnectionId connection, uint64_t bytes,
                           raft::Time now) {
  if (bytes <= noted_ && !queues_.contains(connection)) return;
  Queue& queue =
      queues_.try_emplace(connection, Queue{.moved_at = now}).first->second;
  if (bytes < queue.bytes) moved_at_ = queue.moved_at = now;
  total_ += bytes - std::exchange(queue.bytes, bytes);
}

void OutputMeter::OnClosed(ConnectionId connection) {
  const auto found = queues_.find(connection);
  if (found == queues_.end()) return;
  total_ -= found->second.bytes;
  paused_ -= found->second.paused ? 1 : 0;
  queues_.erase(found);
}

std::vector<ConnectionId> OutputMeter::TakeToPoll(raft::Time now) {
  std::vector<ConnectionId> connections;
  if (queues_.size() > few_queues_ && now < polled_at_ + kPollPauseMin) {
    return connections;
  }
  // No client could read while this node was paused.
  if (now - std::exchange(polled_at_, now) >= kOwnPause) {
    for (auto& [id, queue] : queues_) queue.moved_at = now;
    if (full_since_ != raft::Time::Never()) full_since_ = now;
  }
  for (const auto& [id, queue] : queues_) connections.push_back(id);
  return connections;
}

std::vector<ConnectionId> OutputMeter::FindStuck(raft::Time now) const {
  std::vector<ConnectionId> stuck;
  if (polled_at_ != now) return stuck;
  const bool full_for_long =
      full_since_ != raft::Time::Never() && now - full_since_ >= kFullMax;
  std::vector<std::pair<raft::Time, ConnectionId>> others;
  uint64_t total = total_;
  for (const auto& [id, queue] : queues_) {
    if (queue.paused && now - queue.moved_at >= own_patience_) {
      stuck.push_back(id);
      total -= queue.bytes;
    } else if (full_for_long) {
      others.emplace_back(queue.moved_at, id);
    }
  }
  // Those that have not read for the longest time go first.
  std::ranges::sort(others);
  for (const auto& [moved_at, id] : others) {
    if (total <= all_max_) break;
    if (now - moved_at < kFullMax && now - full_since_ < patience_) break;
    stuck.push_back(id);
    total -= queues_.at(id).bytes;
  }
  return stuck;
}

// When all clients together have too much, slow readers must stay out of the
// reserve. Without a reserve, only those above their share pause.
uint64_t OutputMeter::PauseThreshold() const {
  if (total_ <= all_max_) return one_max_;
  const uint64_t least = std::min(noted_, one_max_);
  return has_reserve_ ? least
                      : std::clamp(all_max_ / queues_.size(), least, one_max_);
}

std::vector<OutputFull> OutputMeter::TakeChanges(raft::Time now) {
  std::vector<OutputFull> changes;
  const uint64_t most = PauseThreshold();
  // Otherwise a total near the limit would pause and resume all slow readers in
  // every other turn.
  const bool stay_paused = has_reserve_ && total_ > all_max_ - all_max_ / 4;
  for (auto next = queues_.begin();
       next != queues_.end() && polled_at_ == now;) {
    auto& [id, queue] = *next++;
    const bool full = queue.bytes > most ||
                      (stay_paused && queue.paused && queue.bytes > noted_);
    if (full != queue.paused) {
      queue.paused = full;
      paused_ += full ? 1 : -1;
      changes.push_back({id, full});
    }
    if (queue.bytes <= noted_) OnClosed(id);
  }
  if (const bool full = total_ > all_max_;
      full != (full_since_ != raft::Time::Never())) {
    full_since_ = full ? now : raft::Time::Never();
    changes.push_back({ConnectionId(), full});
  }
  if (!changes.empty()) moved_at_ = now;
  return changes;
}

std::optional<OutputReserve> OutputMeter::TakeReserveChange() {
  const bool open =
      has_reserve_ && total_ > all_max_ && total_ - all_max_ <= all_max_ / 2;
  if (std::exchange(reserve_open_, open) == open) return std::nullopt;
  return OutputReserve{open};
}

raft::Time OutputMeter::NextDeadline() const {
  if (paused_ == 0 && full_since_ == raft::Time::Never()) {
    return raft::Time::Never();
  }
  return polled_at_ +
         std::clamp(polled_at_ - moved_at_, kPollPauseMin, kPollPauseMax);
}

}  // namespace raregistry::registry
