// When the disk has no room for the log, or the memory of a member none for the
// state: what still enters the log, and what is done about it.
//
// The measure of the disk is the spare segment (raft/storage/storage.h,
// short_of_room): without it the rest of the segment in use is all there is,
// and it is kept for what makes room and for what ends by itself.
//
// A leader that is short of room hands over if a majority has room
// (Raft::HandsOverForSpace), and otherwise refuses what grows. So does a leader
// whose followers leave no majority with room. A follower that is short of room
// goes on as long as its log takes anything; then it falls silent, as one whose
// disk has stopped, without harm to what it had acknowledged.
#include <algorithm>
#include <utility>

#include "registry/node/node.h"

namespace raregistry::registry {
namespace {

// Tries for room between two snapshots that find none, at most. Each writes as
// much as fits, so it must not be tried each time.
constexpr uint32_t kEarlyWaitMax = 64;
// Of what is applied between two snapshots with enough room.
constexpr uint64_t kEarlyPart = 64;
// Bytes of snapshots that are written for each of log.
constexpr uint64_t kEarlyWritesMax = 8;

}  // namespace

uint64_t Node::UnusedMemory() const {
  return config_.memory / 2 - std::min(config_.memory / 2, state_.memory());
}

// The history occupies memory that is reserved for the second copy. A node that
// receives a snapshot needs that memory, and the snapshot would end its history
// anyway. The received state can have half of the limit.
void Node::FreeMemoryForSnapshot() {
  const uint64_t limit = memory_.LimitOf(config_.raft.self);
  if (limit == 0 || history().bytes() == 0) return;
  if (state_.memory() + history().bytes() > limit / 2) FollowState();
}

Room Node::RoomOfQuorum() const {
  if (room_ != Room::kEnough) return room_;
  return CannotFreeLog() || raft_.QuorumIsUnder(raft::kShortOfRoom)
             ? Room::kShort
             : Room::kEnough;
}

void Node::ReportRoom(Effects* effects) {
  StepRaft(raft::DiskSpace{.low = room_ != Room::kEnough || CannotFreeLog(),
                           .full = room_ == Room::kNone},
           effects);
}

void Node::OnRoomTried(const RoomTried& tried, Effects* effects) {
  const Room before = std::exchange(room_, tried.room);
  ReportRoom(effects);
  if (room_ == Room::kEnough) {
    early_ = {};
    if (before != room_) {
      effects->emplace_back(raft::Probe{raft::ProbeId::kRoomAgain});
    }
    return;
  }
  if (before == Room::kEnough) {
    early_ = {};
    // What the newest one covers goes at once.
    ReleaseLogTo(raft_.snapshot().index, effects);
  }
  if (early_.wait > 0) {
    --early_.wait;
  } else {
    early_.due = true;
  }
  if (room_ == Room::kNone) {
    if (before != room_) {
      effects->emplace_back(raft::Probe{raft::ProbeId::kLogWaitedForRoom});
    }
    // Whoever has room can take writes; the log that waits here need not.
    if (is_leader() && !raft_.transfer_to().valid()) {
      RequestTransfer({.connection = kSelf}, effects);
    }
  }
}

// With enough room, the log behind the snapshot before the newest stays on the
// disk: if the newest is found damaged at a boot, the two give the same state.
// On a full disk that caution is given up; the log in memory stays as it is.
void Node::ReleaseLogTo(raft::Index newest, Effects* effects) {
  // A snapshot from the leader can cover entries that are still to be applied.
  if (behavior().reads_log_back()) newest = std::min(newest, state_.applied());
  if (newest > raft::Index(0)) effects->emplace_back(ReleaseLog{newest});
}

// The first comes at once, and so does one that the log waits for.
bool Node::EarlySnapshotIsDue() const {
  return early_.due && snapshots_.Progress(limits()).bytes_applied >
                           (room_ == Room::kNone ? 0 : early_.beyond);
}

// Further ones while the disk stays full: seldom enough that the disk writes no
// more than a few times what the log does.
void Node::OnSnapshotTried(bool failed) {
  if (failed) {
    early_.wait = early_.patience;
    early_.patience = std::min(2 * early_.patience, kEarlyWaitMax);
  } else {
    early_.patience = 1;
    early_.beyond =
        std::max(config_.limits.snapshot_bytes / kEarlyPart,
                 snapshots_.Progress(limits()).bytes_taken / kEarlyWritesMax);
  }
}

}  // namespace raregistry::registry
