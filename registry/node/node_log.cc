// What a node does when its Raft log is long, or when it cannot apply it yet.
//
// A follower stores and acknowledges every entry, however far its state lags.
// It reports its raft::Pressure, and the leader slows large commands only if
// that pressure affects a majority.
#include <algorithm>
#include <variant>

#include "registry/node/node.h"

namespace raregistry::registry {

LogView Node::log_view() const {
  const uint64_t bytes =
      behavior().withholds_acknowledgments()
          ? withholding_.Bytes(raft_)
          : raft_.BytesBetween(raft_.snapshot().index, raft_.last_index());
  return {config_, raft_, state_, snapshots_, UnusedMemory(), bytes};
}

// For a shorter wait, it is not worthwhile to send readers elsewhere.
bool Node::IsBehind() const {
  return behind_since_ != raft::Time::Never() &&
         now_ >= behind_since_ + config_.raft.heartbeat;
}

bool Node::WaitsForMemory() const {
  if (behavior().withholds_acknowledgments()) {
    return Withholding::FollowerWaits(log_view());
  }
  return !is_leader() && IsBehind() && snapshots_.taking().has_value();
}

// Call this when the turn has applied all that it can.
raft::LogUse Node::EndTurnOfLog(Effects* effects) {
  if (!behavior().reads_log_back()) return {};
  if (state_.applied() >= raft_.committable()) {
    behind_since_ = raft::Time::Never();
  } else if (HasUnapplied() && ApplyingWaits()) {
    behind_since_ = std::min(behind_since_, now_);
  }
  // One group of reads is a bounded amount of work.
  if (!is_leader() && IsBehind() && !reads_put_off_ && reads_.AwaitsIndex()) {
    FailReads(reads_.TakeDue(), effects);
  }
  if (large_command_at_ > now_ && !SlowsLargeCommands()) {
    large_command_at_ = raft::Time();
  }
  raft::Pressure pressure = PressureOfLength(log_view());
  if (room_ != Room::kEnough || CannotFreeLog()) pressure |= raft::kShortOfRoom;
  if (WaitsForMemory()) pressure |= raft::kPaused;
  return {.applied = state_.applied(), .pressure = pressure};
}

bool Node::SlowsLargeCommands() const {
  return behavior().reads_log_back() && is_leader() &&
         (raft_.QuorumIsUnder(raft::kLongLog | raft::kLongBacklog) ||
          (snapshots_.taking().has_value() && LogIsFull()));
}

// With the default heartbeat, large commands then get 1.3 MB/s.
void Node::SpaceLargeCommand(size_t bytes) {
  constexpr int64_t kBytesPerHeartbeat = 64 << 10;
  if (bytes <= kLargeCommandBytes || !SlowsLargeCommands()) return;
  large_command_at_ =
      now_ + raft::Duration(config_.raft.heartbeat.value() *
                            static_cast<int64_t>(bytes) / kBytesPerHeartbeat);
}

// Beyond this amount, the small commands themselves are what fills the links.
// They then wait in the intake, where clients take turns.
bool Node::LetsSmallCommandPass() const {
  return behavior().paces_large_commands() &&
         load_.small_bytes() < limits().frame_progress_bytes;
}

bool Node::Withholds(const raft::Message& message) const {
  if (!behavior().withholds_acknowledgments()) return false;
  const auto* reply = std::get_if<raft::AppendReply>(&message);
  return reply != nullptr && reply->accepted &&
         Withholding::WithholdsAcknowledgments(log_view());
}

// A short wait for a snapshot is cheaper than a transfer of leadership.
raft::Time Node::NextHandOver() const {
  return now_ + raft::Duration(10 * config_.raft.election.value());
}

// As a follower, this node would slow nobody.
void Node::HandOverIfLogIsFull(Effects* effects) {
  if (!snapshots_.taking() || !is_leader() || now_ < hand_over_at_ ||
      raft_.transfer_to().valid() || !LogIsFull()) {
    return;
  }
  const bool somebody_keeps_up =
      std::ranges::any_of(raft_.peers(), [this](const raft::Peer& peer) {
        return peer.after == raft::Standing::kVoter && peer.follower.answered &&
               peer.follower.pressure == 0 &&
               peer.follower.progress.match() == raft_.last_index();
      });
  if (!somebody_keeps_up) return;
  hand_over_at_ = NextHandOver();
  RequestTransfer({.connection = kSelf}, effects);
}

}  // namespace raregistry::registry
