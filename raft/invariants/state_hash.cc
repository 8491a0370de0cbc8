#include "raft/invariants/state_hash.h"

#include <algorithm>
#include <variant>

namespace raregistry::raft {
namespace {

void AddReads(const std::vector<WaitingRead>& reads, Digest* digest) {
  digest->AddNumber(reads.size());
  for (const WaitingRead& read : reads) {
    digest->Add(read.from);
    digest->Add(read.id);
    digest->AddNumber(read.boot);
    digest->Add(read.round);
    digest->Add(read.index);
  }
}

}  // namespace

void StateHash::AddLog(const Log& log, Digest* digest) {
  digest->Add(log.last_index());
  digest->Add(log.base_);
  digest->Add(log.reset_);
  for (Index i = log.evicted() + 1; i <= log.last_index(); ++i)
    digest->Add(log.at(i));
  digest->Add(log.stable_);
  digest->Add(log.handed_);
  digest->Add(log.truncate_from_);
  digest->AddNumber(log.outstanding_.size());
  for (const Log::Outstanding& persist : log.outstanding_) {
    digest->Add(persist.stable_after);
  }
}

void StateHash::AddPeer(const Raft& raft, const Peer& peer, Digest* digest) {
  digest->Add(peer.id);
  digest->Add(peer.ballot);
  digest->Add(raft.election_open_ && peer.voted);
  if (raft.role_ != Role::kLeader) return;
  const Follower& follower = peer.follower;
  const Progress& progress = follower.progress;
  digest->Add(progress.state());
  digest->Add(progress.match());
  digest->Add(progress.next());
  digest->Add(progress.may_carry());
  digest->Add(progress.must_ask());
  digest->AddNumber(progress.window().count());
  digest->Add(follower.sending.snapshot());
  digest->Add(follower.sending.next());
  digest->Add(follower.sending.may_read(1));
  digest->Add(follower.confirmed_round >= follower.round_after_piece);
  digest->Add(follower.commit_told);
  digest->Add(follower.answered);
  digest->Add(follower.stalled);
  // A follower that has not responded yet keeps the cluster version down.
  digest->Add(follower.versions.allows > raft.needs());
  digest->Add(follower.catch_up.done);
  digest->Add(follower.catch_up.goal);
  digest->Add(follower.heard_at + raft.config_.election > raft.now_);
}

uint64_t StateHash::Of(const Raft& raft, bool reads) {
  Digest digest;
  digest.Add(raft.term_);
  digest.Add(raft.vote_);
  digest.Add(raft.role_);
  digest.Add(raft.leader_);
  digest.Add(raft.commit_);
  digest.Add(raft.committable_);
  AddLog(raft.log_, &digest);
  digest.Add(raft.snapshot_);
  digest.Add(raft.hard_state_dirty_);
  digest.Add(raft.vote_restored_);
  digest.AddNumber(raft.issued_ - raft.persisted_);
  digest.Add(raft.hard_state_token_ > raft.persisted_);
  digest.Add(raft.persisted_ < raft.issued_ && raft.disk_.due <= raft.now_);
  digest.AddNumber(raft.outbox_.size());
  for (const Outbox::Held& held : raft.outbox_.waiting_) {
    digest.AddNumber(held.needs - raft.persisted_);
    digest.Add(held.to);
    digest.AddNumber(Of(held.message, reads));
  }
  digest.Add(raft.now_ < raft.sticky_until_);
  digest.Add(raft.closed_hint_);
  digest.Add(!raft.leader_.valid() && raft.vote_.valid() &&
             raft.now_ < raft.undecided_until_);
  digest.Add(raft.election_open_);
  digest.Add(raft.election_resumed_);
  // A node yields to a rival only in its first campaign.
  if (raft.tracks_health()) digest.AddNumber(std::min(raft.campaigns_, 2U));
  digest.Add(raft.stall());
  digest.Add(raft.early_deadline_ < raft.election_deadline_);
  const Leadership& leadership = raft.leadership_;
  digest.Add(leadership.commit_notice_due != Time::Never());
  digest.Add(leadership.first_entry);
  if (raft.role_ == Role::kLeader) {
    digest.Add(leadership.long_committed.index_);
    digest.Add(leadership.long_committed.sample_);
    digest.Add(raft.disk_.log_end);
  }
  digest.Add(leadership.transfer.to);
  digest.Add(leadership.transfer.ordered);
  digest.Add(leadership.leaving);
  for (const Peer& peer : raft.peers_) AddPeer(raft, peer, &digest);
  digest.AddNumber(raft.configured_.size());
  for (const Raft::Configured& configured : raft.configured_) {
    digest.Add(configured.index);
    digest.Add(configured.members);
  }
  digest.Add(raft.needs());
  if (!reads) return digest.value();
  digest.AddNumber(raft.config_.boot);
  digest.Add(raft.last_read_);
  digest.Add(leadership.newest_round);
  for (const Peer& peer : raft.peers_) {
    digest.Add(peer.follower.confirmed_round);
    digest.Add(peer.follower.rounds.asked());
    digest.Add(raft.RoundTripTo(peer).has_value());
  }
  AddReads(raft.asked_, &digest);
  AddReads(leadership.confirming, &digest);
  for (const Raft::ForwardedRead& read : raft.forwarded_) digest.Add(read.id);
  return digest.value();
}

uint64_t StateHash::Of(const Message& message, bool reads) {
  if (reads) return DigestOf(message);
  return std::visit(
      [&message](const auto& m) {
        using Kind = std::decay_t<decltype(m)>;
        if constexpr (requires { m.round; }) {
          Kind without = m;
          without.round = Round(0);
          return DigestOf(Message(std::move(without)));
        } else {
          return DigestOf(message);
        }
      },
      message);
}

}  // namespace raregistry::raft
