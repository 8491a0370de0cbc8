// Members that come and go (thesis 4): which configuration is in force, and
// what a leader does to bring a change to its end. What may follow what is in
// membership.h.
#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <utility>

#include "raft/base/check.h"
#include "raft/founding/enrollment.h"
#include "raft/raft.h"

namespace raregistry::raft {
namespace {

// Records a departing incarnation that an operator chose as an assignment to no
// disk. Otherwise:
//   n2 is cut off; n3.2 is removed and wiped, and the number is added again
//   the leader assigns n3.2, and n2 counts the new disk as its old voter
Membership WithDepartures(const Membership& previous, Membership next) {
  for (const Member& member : previous.members) {
    const NodeId node = member.node;
    const Assignment* assigned = next.FindAssignment(node.slot);
    const bool remembered =
        node.incarnation == 1 ||
        (assigned != nullptr && assigned->node >= node) ||
        std::ranges::any_of(next.members, [node](const Member& other) {
          return other.node.slot == node.slot && other.node >= node &&
                 other.after != Standing::kNone;
        });
    if (!remembered) next.Assign({.node = node});
  }
  return next;
}

}  // namespace

// ------------------------------------------------------ what is in force

// A node begins with this configuration, or gets it with a snapshot.
void Raft::ConfigureAt(Index index, const std::optional<Membership>& members) {
  configured_.assign(1, {index, members.value_or(config_.members)});
}

// It counts from here on, committed or not (thesis 4.1): a leader appends a
// change only when the one before it is committed. So the log has at most two
// configurations that matter, and only the last can be taken back.
void Raft::Configure(const Entry& entry) {
  if (entry.kind != EntryKind::kConfig) return;
  std::optional<Membership> members = DecodeMembership(entry.payload.view());
  CHECK(members.has_value());
  if (configured_.size() > 1) configured_.erase(configured_.begin());
  configured_.push_back({entry.index, *std::move(members)});
  RebuildPeers();
}

// Another leader's entries take the place of the change.
void Raft::Unconfigure(Index from) {
  if (members_index() < from) return;
  CHECK_GT(configured_.size(), size_t{1});
  configured_.pop_back();
  RebuildPeers();
}

// Who leaves stays a peer until the change is committed: so it gets the entry
// that says so. And so long it may stand, for it may be the only one to have
// that entry:
//   n1 leads {n1} -> {n2}, which both have; n1 appends the end of it, {n2},
//   dies and is back: n2 needs n1's vote, and does not get it, its log is
//   shorter
void Raft::RebuildPeers() {
  may_campaign_ = false;
  std::map<NodeId, Peer> peers;
  for (const Configured& configured : configured_) {
    for (const Member& member : configured.members.members) {
      if (member.node == config_.self) {
        may_campaign_ |= member.before == Standing::kVoter ||
                         member.after == Standing::kVoter;
        continue;
      }
      const Peer* known = FindPeer(member.node);
      Peer& peer = peers[member.node];
      if (known != nullptr) {
        peer = *known;
      } else {
        peer = {.id = member.node, .follower = NewFollower()};
      }
      peer.before = peer.after = Standing::kNone;
      peer.contact = member.contact;
    }
  }
  may_campaign_ &= config_.founded;
  joint_ = members().joint();
  votes_before_ = votes_after_ = promotable_ = false;
  for (const Member& member : members().members) {
    promotable_ |= member.promote;
    if (member.node == config_.self) {
      votes_before_ = member.before == Standing::kVoter;
      votes_after_ = member.after == Standing::kVoter;
    } else {
      Peer& peer = peers.at(member.node);
      peer.before = member.before;
      peer.after = member.after;
    }
  }
  const bool news = !std::equal(
      peers.begin(), peers.end(), peers_.begin(), peers_.end(),
      [](const auto& now, const Peer& before) {
        return now.first == before.id && now.second.contact == before.contact;
      });
  peers_.clear();
  for (auto& [id, peer] : peers) peers_.push_back(std::move(peer));
  if (role_ != Role::kLeader && role_ != Role::kFollower && !may_campaign_) {
    BecomeFollower(term_, kNobody);
  }
  if (transferring()) {
    const Peer* target = FindPeer(leadership_.transfer.to);
    if (target == nullptr || target->after != Standing::kVoter) EndTransfer();
  }
  if (news && outputs_ != nullptr) Emit(MembersChanged{});
}

// The host lets no message of another founder through before.
void Raft::On(const Founded& founded) {
  config_.founded = founded.founded;
  if (!founded.voters.empty() && members_index() == Index(0)) {
    std::erase_if(config_.members.members, [&founded](const Member& member) {
      return std::ranges::find(founded.voters, member.node) ==
             founded.voters.end();
    });
    ConfigureAt(Index(0), std::nullopt);
  }
  RebuildPeers();
  ResetElectionTimer();
  if (may_campaign_ && SoleVoter()) election_deadline_ = now_;
}

// ------------------------------------------------------ whose majority

// What a majority of the voters has reached, `own` being this node's value; in
// a joint phase a majority of each half (thesis 4.3), so the smaller value. A
// node that does not vote does not count itself (4.2.2).
template <typename T, typename Of>
T Raft::ReachedByQuorum(T own, Of of) const {
  const auto reached_by = [&](Half half, bool votes) {
    std::array<T, kVotersMax> values;
    size_t count = 0;
    if (votes) values[count++] = own;
    for (const Peer& peer : peers_) {
      if (peer.in(half) != Standing::kVoter) continue;
      values[count++] = of(peer.follower);
    }
    return ReachedByMajority(std::span<const T>(values.data(), count));
  };
  const T after = reached_by(Half::kAfter, votes_after_);
  if (!joint_) return after;
  return std::min(after, reached_by(Half::kBefore, votes_before_));
}

Index Raft::MatchOfQuorum() const {
  // The leader's own copy counts when it is durable, no sooner.
  return ReachedByQuorum(log_.stable(), [](const Follower& follower) {
    return follower.progress.match();
  });
}

Round Raft::RoundOfQuorum() const {
  return ReachedByQuorum(
      leadership_.newest_round,
      [](const Follower& follower) { return follower.confirmed_round; });
}

Round Raft::RoundAskedOfQuorum() const {
  return ReachedByQuorum(
      leadership_.newest_round,
      [](const Follower& follower) { return follower.rounds.asked(); });
}

// Whether this node and `peer` are a quorum without any other member.
bool Raft::IsQuorumWith(const Peer& peer) const {
  return ReachedByQuorum(true, [&peer](const Follower& follower) {
    return &follower == &peer.follower;
  });
}

// Since when a majority (the leader included) has been heard.
Time Raft::QuorumHeardAt() const {
  return ReachedByQuorum(
      now_, [](const Follower& follower) { return follower.heard_at; });
}

bool Raft::QuorumIsUnder(Pressure pressures) const {
  if (role_ != Role::kLeader) return false;
  const bool own = (use_.pressure & pressures) != 0;
  const auto suffers = [&](const Peer& peer) {
    return (peer.follower.pressure & pressures) != 0 &&
           peer.after == Standing::kVoter && Answers(peer.follower);
  };
  return (own || std::ranges::any_of(peers_, suffers)) &&
         !ReachedByQuorum(!own, [&](const Follower& follower) {
           return Answers(follower) && (follower.pressure & pressures) == 0;
         });
}

bool Raft::SoleVoter() const {
  return votes_after_ && !joint_ &&
         members().Count(Half::kAfter, Standing::kVoter) == 1;
}

// ------------------------------------------------------ a leader's changes

void Raft::On(const ChangeMembers& change) {
  const auto refuse = [this](RefusalReason reason) {
    Emit(ChangeRefused{reason});
  };
  if (role_ != Role::kLeader) return refuse(RefusalReason::kNotLeader);
  if (transferring()) return refuse(RefusalReason::kTransferring);
  // One at a time, also if an earlier leader began it; and not before this
  // leader knows what is committed.
  if (changing() || !CommittedInTerm()) return refuse(RefusalReason::kChanging);
  Changed next = ApplyChanges(members(), change.changes);
  if (next.refused) return refuse(*next.refused);
  if (change.assignment.node.valid()) next.membership.Assign(change.assignment);
  if (next.membership == members()) return Emit(ChangeBegun{members_index()});
  if (const auto reason = ReasonAgainst(next.membership)) {
    return refuse(*reason);
  }
  Emit(ChangeBegun{log_.last_index() + 1});
  AppendMembers(next.membership);
}

// A change that would stop the cluster is refused while that can be seen:
// afterwards there is no majority left to take it back.
std::optional<RefusalReason> Raft::ReasonAgainst(const Membership& next) const {
  size_t voters = 0;
  size_t answer = 0;
  for (const Member& member : next.members) {
    if (member.after != Standing::kVoter) continue;
    ++voters;
    const auto peer = std::find_if(
        peers_.begin(), peers_.end(),
        [&member](const Peer& one) { return one.id == member.node; });
    const bool self = member.node == config_.self;
    // A voter begins as a learner, which a node that was added by this very
    // change cannot have been: nothing is known to be on its disk.
    if (!self && peer == peers_.end()) return RefusalReason::kNotCaughtUp;
    // Who answers, but whose disk hangs, would hold up every write for ever: a
    // change is not taken back (StandsStillTest).
    answer += self ? !StandsStill(log_.stable())
                   : Answers(peer->follower) &&
                         !StandsStill(peer->follower.progress.match());
    if (!self && member.before != Standing::kVoter &&
        !KeepsUp(peer->follower)) {
      return RefusalReason::kNotCaughtUp;
    }
  }
  if (next.joint() && answer < MajorityOf(voters)) {
    return RefusalReason::kNoQuorum;
  }
  return std::nullopt;
}

void Raft::AppendMembers(const Membership& next) {
  const bool records = !joint_ && needs() >= kEnrollmentVersion;
  AppendOwn(EntryKind::kConfig,
            Bytes(EncodeMembership(records ? WithDepartures(members(), next)
                                           : next)));
  // A smaller majority may have agreed already, to entries and to reads.
  AdvanceCommit();
  ConfirmReads();
}

// At the end of each turn: what follows from what is committed now.
void Raft::SettleMembers() {
  if (members_index() > commit_) return;
  if (configured_.size() > 1) {
    // The last word to who leaves: that it is out, and need not stand any more.
    for (Peer& peer : peers_) {
      const bool leaves =
          peer.before == Standing::kNone && peer.after == Standing::kNone;
      if (!leaves || role_ != Role::kLeader) continue;
      // A heartbeat names only what the peer is known to have.
      peer.follower.needs_snapshot()
          ? SendHeartbeat(&peer)
          : SendAppend(&peer, /*with_entries=*/false);
    }
    configured_.erase(configured_.begin());
    RebuildPeers();
  }
  if (role_ != Role::kLeader || !CommittedInTerm()) return;
  // What is appended now would be missing in the log of who was asked to lead:
  //   n1, whose disk is slow, asks n2 to take over; n2 has all that n1 has
  //   n1's disk is done: the joint phase is committed; n1 appends its end
  //   n3 has that before n2 asks for its vote, and refuses: nobody leads
  // Who leads next brings it to its end.
  if (joint_ && transferring()) return;
  if (joint_) return AppendMembers(EndJoint(members()));
  if (!votes_after_) return LeaveCluster();
  if (promotable_ && !transferring()) PromoteLearners();
}

// This leader is no voter any more, and a majority of the others knows it
// (thesis 4.2.2). It hands over first, so that nobody has to wait for a
// timeout.
void Raft::LeaveCluster() {
  if (!leadership_.leaving) {
    leadership_.leaving = true;
    BeginTransfer(BestTarget());
  }
  if (!transferring()) BecomeFollower(term_, kNobody);
}

void Raft::PromoteLearners() {
  for (const Member& member : members().members) {
    const Peer* peer = FindPeer(member.node);
    if (!member.promote || peer == nullptr || !KeepsUp(peer->follower))
      continue;
    std::vector<MemberChange> changes = {
        {.node = member.node, .to = Standing::kVoter}};
    if (member.replaces.valid()) changes.push_back({.node = member.replaces});
    const Changed next = ApplyChanges(members(), changes);
    if (next.refused || ReasonAgainst(next.membership)) {
      continue;  // as things are; they may get better
    }
    return AppendMembers(next.membership);
  }
}

// As a voter it would not hold up commits. How it once caught up counts only
// until the round after is overdue: since then it may have been away for hours.
bool Raft::KeepsUp(const Follower& learner) const {
  const Progress& progress = learner.progress;
  return Answers(learner) && progress.state() == Progress::State::kReplicate &&
         (progress.match() >= GoalOfLearners() ||
          (learner.catch_up.done &&
           now_ < learner.catch_up.since + config_.election + TimeOfSyncs(4)));
}

}  // namespace raregistry::raft
