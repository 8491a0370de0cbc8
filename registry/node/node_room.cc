// When the disk has no room for the log, or the memory of a member none for the
// state: what still enters the log, and what is done about it.
//
// The measure of the disk is the spare segment (raft/storage/storage.h,
// short_of_room): without it the rest of the segment in use is all there is,
// and it is kept for what makes room and for what ends by itself.
//
// A leader that is short of room hands over if a majority has room
// (Raft::HandsOverForSpace), and otherwise refuses what grows. A follower that
// is short of room goes on as long as its log takes anything; then it falls
// silent, as one whose disk has stopped, without harm to what it had
// acknowledged, and the others get on.
#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "registry/node/node.h"
#include "registry/protocol/rules.h"

namespace raregistry::registry {
namespace {

// Tries for room between two snapshots that find none, at most. Each writes as
// much as fits, so it must not be tried each time.
constexpr uint32_t kEarlyWaitMax = 64;
// Of what is applied between two snapshots with enough room.
constexpr uint64_t kEarlyPart = 64;
// Bytes of snapshots that are written for each of log.
constexpr uint64_t kEarlyWritesMax = 8;
// Records stop growing at this share of the memory limit. The rest lets an
// actor in a full cluster be activated, be read and delete its state.
constexpr uint64_t kRecordsPercentMax = 90;

// `buffer` holds the write of a ForceRelease.
const SaveRecord* SaveIn(const Command& command,
                         std::optional<SaveRecord>* buffer) {
  if (const auto* force = std::get_if<ForceRelease>(&command.operation)) {
    return &buffer->emplace(force->save());
  }
  const auto* act = std::get_if<ActFor>(&command.operation);
  return act != nullptr ? std::get_if<SaveRecord>(&act->what)
                        : std::get_if<SaveRecord>(&command.operation);
}

bool SavesWithoutGrowth(const StateMachine& state, const Command& command) {
  std::optional<SaveRecord> buffer;
  const SaveRecord* const save = SaveIn(command, &buffer);
  if (save == nullptr) return false;
  const int64_t growth = state.RecordGrowth(*save);
  return growth <= 0 && growth + state.ReceiptGrowth(*save) <= 0;
}

// After an election, a follower on a slow disk reports its space only when it
// has stored the new term.
bool MayHandOver(const raft::Raft& raft, raft::Time now) {
  if (raft.config().versions.understands < raft::kHealthVersion) return false;
  return raft.HandsOverForSpace() || raft.transfer_to().valid() ||
         std::ranges::any_of(raft.peers(), [now](const raft::Peer& peer) {
           return !peer.gone && !peer.follower.answered &&
                  now < peer.follower.heard_at + raft::kSlowestSync +
                            raft::kSlowestSync;
         });
}

}  // namespace

// Before the log, so it is certain that nothing of the command happens. One
// whose answer is kept has happened already, and gets it:
//   Register: applied; the answer is lost with the link; the disk is full
//   Register again: "no_space" would be a lie
Failure Node::RefusalForRoom(const Command& command) const {
  if (room_ == Room::kNone) {
    // Another member may have room, and is asked to lead.
    return {.error = Error::kUnavailable,
            .detail = "the log waits for room on the disk"};
  }
  // Only memory is short, and this command needs none.
  if (room_ == Room::kEnough && SavesWithoutGrowth(state_, command)) {
    return {.error = Error::kOk};
  }
  if (RulesOf(command.operation).on_full_disk == OnFullDisk::kRefuse &&
      !state_.HasReply(command.session, command.sequence)) {
    if (room_ == Room::kShort && !ShortOfMemory() && MayHandOver(raft_, now_)) {
      return {.error = Error::kUnavailable,
              .detail = "the leader's disk is full, and it is handing over"};
    }
    return {.error = Error::kNoSpace, .detail = std::string(kDiskFull)};
  }
  return {.error = Error::kOk};
}

void Node::OnMemberMemory(const MemberMemory& told) {
  memory_.erase(told.node);
  if (told.bytes > 0) memory_[told.node] = told.bytes;
  least_memory_ = UINT64_MAX;
  for (const auto& [node, bytes] : memory_) {
    least_memory_ = std::min(least_memory_, bytes);
  }
}

// All members have the same state, so the leader stops its growth before the
// smallest voter is full; nobody looks at memory when an entry is applied:
//   the kernel kills n2 for want of memory; n2 starts, reads the same state,
//   and the next entry kills it again; then n3
// There must be room for a second copy, which a member has beside its own while
// it loads that of another one.
bool Node::ShortOfMemory() const {
  return VoterHasLessThan(2 * state_.memory());
}

uint64_t Node::UnusedMemory() const {
  return config_.memory / 2 - std::min(config_.memory / 2, state_.memory());
}

bool Node::RecordsAreFull() const {
  return ExceedsShare(state_.memory(), kRecordsPercentMax);
}

// Saves that are not applied yet count, or a burst would use up the reserve.
bool Node::ExceedsShare(uint64_t bytes, uint64_t percent) const {
  return VoterHasLessThan(2 * (bytes + load_.record_growth()) * 100 / percent);
}

uint64_t Node::RecordGrowthOf(const Command& command) const {
  if (memory_.empty() && !ChangesMessages(command.operation)) return 0;
  std::optional<SaveRecord> buffer;
  const SaveRecord* const save = SaveIn(command, &buffer);
  return std::max<int64_t>(
      0,
      (save == nullptr ? 0 : state_.RecordGrowth(*save)) +
          (ChangesMessages(command.operation) ? MessageGrowthOf(command) : 0));
}

bool Node::VoterHasLessThan(uint64_t needed) const {
  if (needed <= least_memory_) return false;
  return std::ranges::any_of(
      raft_.members().members, [&](const raft::Member& member) {
        const auto found = memory_.find(member.node);
        const bool votes = member.before == raft::Standing::kVoter ||
                           member.after == raft::Standing::kVoter;
        return votes && found != memory_.end() && needed > found->second;
      });
}

// The history occupies memory that is reserved for the second copy. A node that
// receives a snapshot needs that memory, and the snapshot would end its history
// anyway. The received state can have half of the limit.
void Node::FreeMemoryForSnapshot() {
  const auto limit = memory_.find(config_.raft.self);
  if (limit == memory_.end() || history_.bytes() == 0) return;
  if (state_.memory() + history_.bytes() > limit->second / 2) FollowState();
}

void Node::OnRoomTried(const RoomTried& tried, Effects* effects) {
  const Room before = std::exchange(room_, tried.room);
  StepRaft(raft::DiskSpace{.low = room_ != Room::kEnough,
                           .full = room_ == Room::kNone},
           effects);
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
