#include "registry/meters/restart_meter.h"

#include <algorithm>
#include <utility>

#include "registry/meters/recent_events.h"

namespace raregistry::registry {

// A leader that hands over before it stops votes for its successor.
RestartMeter::RestartMeter(const raft::Raft* raft,
                           std::vector<raft::Time> crashes, raft::Time now)
    : raft_(*raft),
      started_(now),
      crashes_(std::move(crashes)),
      stopped_as_leader_(raft->vote() == raft->config().self) {}

// A late hello of the previous process is no restart.
void RestartMeter::OnPeerHello(raft::NodeId peer, uint64_t boot,
                               std::string_view release, raft::Time now) {
  constexpr size_t kReleaseBytesMax = 32;
  Lives& lives = peers_[peer.slot];
  if (boot == 0 || boot == lives.boot || boot == lives.previous_boot) return;
  if (lives.boot != 0) KeepRecent(now, &lives.restarts);
  lives.previous_boot = std::exchange(lives.boot, boot);
  lives.stated = {peer, std::string(release.substr(0, kReleaseBytesMax))};
}

void RestartMeter::AddPeerReleases(StatusReply* status) const {
  for (const MemberStatus& member : status->members) {
    const auto found = peers_.find(member.node.slot);
    if (found != peers_.end() && found->second.stated.node == member.node) {
      status->peer_releases.push_back(found->second.stated);
    }
  }
}

void RestartMeter::OnVoteRequest(const raft::VoteRequest& request) {
  if (request.pre_vote) return;
  raft::Term& term = request.transfer ? transfer_term_ : contested_term_;
  term = std::max(term, request.term);
}

// A node that has missed an election cannot tell whether it was planned. The
// first leader of a process replaces nobody, unless the previous process led.
void RestartMeter::OnLeader(raft::Time now) {
  const raft::Term term = raft_.term();
  const bool first = std::exchange(led_term_, term) == raft::Term();
  const bool won = raft_.role() == raft::Role::kLeader;
  if (won ? raft_.campaign() == raft::Campaign::kOrdered
          : transfer_term_ == term) {
    KeepRecent(term, &transfers_);
  } else if (first ? stopped_as_leader_ : won || contested_term_ == term) {
    KeepRecent(Election{term, now}, &unplanned_);
  }
}

void RestartMeter::OnSecond(raft::Time now) {
  constexpr raft::Duration kAbsence = raft::Millis(3'000);
  if (raft_.role() != raft::Role::kLeader) return;
  for (const raft::Peer& peer : raft_.peers()) {
    Lives& lives = peers_[peer.id.slot];
    if (now - peer.follower.heard_at >= kAbsence) {
      if (!std::exchange(lives.absent, true)) KeepRecent(now, &lives.absences);
    } else if (peer.follower.answered) {
      lives.absent = false;
    }
  }
}

void RestartMeter::AddTo(raft::Time now, top::NodeReport* out) const {
  out->set_uptime_micros(std::max<int64_t>((now - started_).value(), 1));
  const auto is_recent = [now](raft::Time at) {
    return at > raft::Time() && at <= now && now - at <= kEventMemory;
  };
  for (const auto& [term, at] : unplanned_) {
    if (!is_recent(at)) continue;
    top::Election* election = out->add_elections();
    election->set_term(term.value());
    election->set_age_micros((now - at).value());
  }
  for (const raft::Term term : transfers_) {
    out->add_transfer_terms(term.value());
  }
  const auto add_ages = [&](const std::vector<raft::Time>& times, auto* ages) {
    for (const raft::Time at : times) {
      if (is_recent(at)) ages->Add((now - at).value());
    }
  };
  add_ages(crashes_, out->mutable_crash_age_micros());
  for (const auto& [slot, lives] : peers_) {
    if (lives.restarts.empty() && lives.absences.empty()) continue;
    top::Restarts* restarts = out->add_restarts();
    restarts->set_node(slot);
    add_ages(lives.restarts, restarts->mutable_age_micros());
    add_ages(lives.absences, restarts->mutable_absence_age_micros());
  }
}

}  // namespace raregistry::registry
