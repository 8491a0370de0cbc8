// Members that run but are unhealthy: how a node judges itself, and how
// heartbeats spread that judgment. None of this affects safety.
#include <algorithm>
#include <vector>

#include "raft/raft.h"

namespace raregistry::raft {
namespace {

// A nearly full disk gains and loses space with every snapshot. It counts as
// short for this long afterward, so that leadership does not follow each
// change.
constexpr Duration kSpaceSettles = Millis(10'000);

// A measurement takes up to two heartbeats.
Duration LagLimit(const Config& config) {
  return std::max(kLagMax, Duration(3 * config.heartbeat.value()));
}

}  // namespace

Duration Raft::TimeOfSyncs(int64_t count) const {
  if (!tracks_health()) return Duration(0);
  return Duration(count * std::min(health_.sync.usual, kSlowestSync).value());
}

Time Raft::SyncOverdueAt() const {
  return persisted_ < issued_ && tracks_health() ? health_.sync.overdue_at()
                                                 : Time::Never();
}

Stall Raft::stall() const {
  if (health_.full) return Stall::kDiskFull;
  if (now_ >= SyncOverdueAt()) return Stall::kSyncOverdue;
  return health_.lag.behind ? Stall::kBehind : Stall::kNone;
}

std::vector<NodeId> Raft::StalledMembers() const {
  std::vector<NodeId> stalled;
  if (!tracks_health()) return stalled;
  if (role_ == Role::kLeader) {
    for (const Peer& peer : peers_) {
      if (peer.follower.stalled ||
          now_ >= peer.follower.heard_at + LagLimit(config_)) {
        stalled.push_back(peer.id);
      }
    }
  } else if (leader_.valid()) {
    stalled = health_.reported;
    std::erase(stalled, config_.self);
  }
  if (stall() != Stall::kNone) stalled.push_back(config_.self);
  return stalled;
}

void Raft::On(const DiskSpace& space) {
  if (!tracks_health()) return;
  health_.full = space.full;
  if (space.low == IsLowOnSpace()) return;
  health_.low_until = space.low ? Time::Never() : now_ + kSpaceSettles;
  // If all disks fill up together, the followers need time to report it.
  if (space.low) {
    disk_.hand_over_at = std::max(disk_.hand_over_at, now_ + config_.election);
  }
}

Heartbeat Raft::WithHealth(const Peer& to, Heartbeat heartbeat) const {
  if (!tracks_health()) return heartbeat;
  if (commit_ > heartbeat.commit) heartbeat.leader_commit = commit_;
  heartbeat.unheard = !Answers(to.follower);
  heartbeat.stalled = StalledMembers();
  return heartbeat;
}

// `heartbeat.commit` is limited to what the leader knows to be durable here. It
// therefore stops with this node's disk, and when its responses are lost.
HeartbeatReply Raft::ReplyTo(const Heartbeat& heartbeat) {
  if (tracks_health()) {
    // A node that has paused applying still helps to commit.
    const Index reached = (use_.pressure & kPaused) ? committable_ : commit_;
    const bool reached_goal =
        !heartbeat.unheard &&
        std::min(heartbeat.commit, reached) >= health_.lag.goal;
    health_.lag.OnHeartbeat(
        term_, std::max(heartbeat.commit, heartbeat.leader_commit),
        reached_goal, now_, LagLimit(config_) + TimeOfSyncs(4).value());
    health_.reported = heartbeat.stalled;
  }
  return HealthReport(heartbeat.round);
}

HeartbeatReply Raft::HealthReport(Round round) const {
  return {.term = term_,
          .round = round,
          .low_on_space = health_.low_until && now_ < *health_.low_until,
          .stalled = stall() != Stall::kNone,
          .pressure = use_.pressure};
}

// By the next heartbeat, large writes could have used up the room that is left.
// A reply without a round confirms no read.
void Raft::NoteUse(const LogUse& use) {
  const bool became_short = (use.pressure & ~use_.pressure & kShortOfRoom) != 0;
  use_ = use;
  if (became_short && role_ == Role::kFollower && leader_.valid()) {
    QueueSend(leader_, HealthReport(Round(0)));
  }
}

// Earlier releases do not report their health, so they never qualify.
bool Raft::IsHealthy(const Peer& peer) const {
  const Follower& follower = peer.follower;
  return tracks_health() && follower.versions.understands >= kHealthVersion &&
         follower.has_space && !follower.stalled && Answers(follower) &&
         !follower.needs_snapshot();
}

bool Raft::HandsOverForSpace() const {
  if (role_ != Role::kLeader || !IsLowOnSpace()) return false;
  const size_t healthy =
      std::ranges::count_if(peers_, [this](const Peer& peer) {
        return peer.after == Standing::kVoter && IsHealthy(peer);
      });
  return healthy >= MajorityOf(members().Count(Half::kAfter, Standing::kVoter));
}

}  // namespace raregistry::raft
