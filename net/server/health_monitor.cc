#include "net/server/health_monitor.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "registry/protocol/counters.h"

namespace raregistry::net {
namespace {

// A longer silence is neither an election nor a pause between two messages.
raft::Duration LongestNormalSilence(const raft::Config& config) {
  return std::max(raft::Millis(3'000),
                  raft::Duration(3 * config.election.value()));
}

bool AwaitsPromotion(const raft::Raft& raft) {
  return std::ranges::any_of(
      raft.members().members, [&raft](const raft::Member& member) {
        const bool becomes_voter = member.after == raft::Standing::kVoter &&
                                   member.before != raft::Standing::kVoter;
        return member.node == raft.config().self &&
               (member.promote || becomes_voter);
      });
}

// A leader sends heartbeats to all peers, and a voter without a leader keeps
// asking the other voters for their votes.
bool ExpectsMessages(const raft::Raft& raft, const raft::Peer& peer) {
  if (raft.role() == raft::Role::kLeader) return true;
  if (raft.leader().valid()) return peer.id == raft.leader();
  return raft.config().founded && raft.may_campaign() &&
         peer.after == raft::Standing::kVoter;
}

}  // namespace

bool MajorityHasStalled(const raft::Raft& raft) {
  const raft::Membership& members = raft.members();
  const size_t stalled =
      std::ranges::count_if(raft.StalledMembers(), [&](raft::NodeId node) {
        const raft::Member* member = members.Find(node);
        return member != nullptr && member->after == raft::Standing::kVoter;
      });
  return stalled > 0 && 2 * stalled >= members.Count(raft::Half::kAfter,
                                                     raft::Standing::kVoter);
}

HealthMonitor::HealthMonitor(const registry::Node* node)
    : node_(node),
      catch_up_(LongestNormalSilence(node->raft().config())),
      silence_(LongestNormalSilence(node->raft().config())),
      recent_(std::max(raft::Millis(1'000), node->raft().config().election),
              /*tolerates_lag=*/false) {}

void HealthMonitor::OnEvent(const registry::Event& event, raft::Time now) {
  const auto* received = std::get_if<raft::Receive>(&event);
  if (received == nullptr) return;
  const raft::Raft& raft = node_->raft();
  const bool from_leader = received->from == raft.leader() &&
                           raft::TermOf(received->message) == raft.term();
  if (from_leader) {
    catch_up_.OnLeaderMessage(received->message, now);
    recent_.OnLeaderMessage(received->message, now);
  }
  // Other requests do not count: their sender may be unable to receive.
  if (from_leader || raft::IsAnswer(received->message)) {
    silence_.OnResponse(received->from, now);
  }
}

void HealthMonitor::OnTurnEnd(raft::Time now) {
  const raft::Raft& raft = node_->raft();
  const raft::Index applied = node_->state().applied();
  const CatchUpTracker::NodeState state{
      .leads = raft.role() == raft::Role::kLeader,
      .applied = applied,
      .applied_in_term =
          raft.KnowsTermAt(applied) && raft.TermAt(applied) == raft.term()};
  NoteApplied();
  was_catching_up_ = !recent_.caught_up();
  catch_up_.OnTurnEnd(state, now);
  recent_.OnTurnEnd(state, now);
}

void HealthMonitor::NoteApplied() {
  const raft::Index applied = node_->state().applied();
  if (applied == times_.applied()) return;
  const int64_t unix_ms = std::chrono::system_clock::now().time_since_epoch() /
                          std::chrono::milliseconds(1);
  const registry::History& history = node_->history();
  times_.OnApplied(applied, recent_.caught_up() ? unix_ms : 0,
                   {history.begin(), history.through(), history.newest()});
}

void HealthMonitor::AddTimes(registry::ReadReply* reply) {
  NoteApplied();  // The page may have changes of this turn.
  registry::HistoryPage& page = *reply->history;
  const raft::Index oldest = node_->history().oldest();
  if (oldest > raft::Index()) {
    page.begin_unix_ms = times_.TimeOf(std::max(oldest, page.begin + 1));
  }
  for (size_t i = 0; i < page.notes.size(); ++i) {
    page.notes[i].unix_ms = times_.TimeOf(reply->changes[i].revision);
  }
}

bool HealthMonitor::UpToDate(raft::Time now) const {
  return !was_catching_up_ && recent_.caught_up() && recent_.InContact(now) &&
         node_->raft().stall() == raft::Stall::kNone;
}

bool HealthMonitor::Behind() const {
  return !catch_up_.caught_up() || AwaitsPromotion(node_->raft()) ||
         node_->raft().stall() == raft::Stall::kBehind;
}

void HealthMonitor::AddTo(registry::StatusReply* status) const {
  AddCounter(status, counters::kBehind, Behind());
  AddCounter(status, counters::kMajorityStalled,
             MajorityHasStalled(node_->raft()));
}

std::vector<raft::NodeId> HealthMonitor::CheckSilentPeers(raft::Time now) {
  std::vector<raft::NodeId> expected;
  for (const raft::Peer& peer : node_->raft().peers()) {
    if (ExpectsMessages(node_->raft(), peer)) expected.push_back(peer.id);
  }
  return silence_.Check(expected, now);
}

}  // namespace raregistry::net
