// Which cluster a client is with, and where its members are.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "registry/client/client.h"

namespace raregistry::registry {
namespace {

// Instead of the lease, for a client without one.
constexpr raft::Duration kClusterStays = raft::Millis(10'000);
// A client that ends sooner asks for no members.
constexpr raft::Duration kMembersFirst = raft::Millis(1'000);
constexpr raft::Duration kMembersAgain = raft::Millis(300'000);

// A program with one endpoint could otherwise not leave a failed leader.
bool NeedsMembersAtOnce(const ClientOptions& options) {
  return options.is_program && options.endpoints.size() == 1 &&
         options.leader_check > raft::Duration();
}

}  // namespace

// A cluster that is created again with the same token restarts its session IDs
// and revisions:
//   1. A has session 7. The cluster is wiped and created again.
//   2. B gets session 7 in the new cluster.
//   3. A reconnects, and renews B's session as its own.
// The founding ID distinguishes the two clusters. A response from another
// cluster may also mean that an address leads to the wrong machine. The client
// therefore leaves its own cluster only if that cluster has not responded for a
// whole lease, so that its sessions have expired anyway, or if another cluster
// responds at every known address. Only the latter applies to a cluster that
// has lost the vote. The client never switches clusters at an address that it
// learned from a member, because on another machine that address may belong to
// another cluster.
bool Client::BelongsToCluster(LaneState* lane, raft::FoundingId founding,
                              ClientEffects* effects) {
  constexpr raft::FoundingId kNone;
  lane->blank = founding == kNone && founding_ != kNone;
  const bool foreign =
      founding != kNone && founding_ != kNone && founding != founding_;
  const bool replaced = foreign && AllAreForeign(lane);
  if (lane->route.learned() && founding != founding_) return false;
  if (founding == kNone) return true;
  if (!foreign) {
    // OnMembers has postponed the request while the node was blank.
    if (founding_ == kNone && NeedsMembersAtOnce(options_)) {
      members_due_ = std::min(members_due_, now_);
    }
    founding_ = founding;
    cluster_heard_ = now_;
    return true;
  }
  const raft::Duration stays =
      Leased(sessions_[0]) ? options_.session_ttl : kClusterStays;
  const bool gone = now_ - cluster_heard_ >= stays && !vote_.HasLost(founding);
  if ((!replaced && !gone) || vote_.open() ||
      !std::ranges::contains(options_.endpoints, lane->route.address())) {
    return false;
  }
  founding_ = founding;
  cluster_heard_ = now_;
  for (LaneState& other : lanes_) {
    if (&other != lane && other.route.link() != LinkId()) {
      DropLink(&other, {}, effects);
    }
  }
  for (const SessionState& session : sessions_) {
    if (session.id != SessionId()) OnSessionExpired(session.id, effects);
  }
  effects->push_back(ClusterReplaced{});
  return true;
}

// The lanes have dialed during the vote, so that it costs no further round
// trip.
void Client::AdvanceVote(bool wanted, ClientEffects* effects) {
  if (!vote_.Advance(now_, wanted, &last_link_, effects)) return;
  const ClusterIds& chosen = *vote_.choice();
  for (LaneState& lane : lanes_) {
    if (lane.route.link() != LinkId() && lane.ids != ClusterIds() &&
        lane.ids != chosen) {
      lane.leave = Leave{now_, vote_.address()};
    }
  }
  const raft::FoundingId before = std::exchange(founding_, chosen.founding);
  cluster_heard_ = now_;
  if (before == founding_ || before == raft::FoundingId()) return;
  for (LaneState& lane : lanes_) lane.route.Learn({});
  members_due_ = raft::Time();
  // Stale reads may have gone to the other cluster while none had a leader.
  if (last_request_ > 0) effects->push_back(ClusterReplaced{});
}

// A new cluster waits for one back-off before it gives out names
// (ReplicaOptions::founding_wait), so the other addresses are tried at once.
bool Client::AllAreForeign(LaneState* lane) {
  std::erase_if(foreign_, [this](const auto& one) {
    return one.second <= cluster_heard_;
  });
  const auto is_foreign = [this](const std::string& address) {
    return std::ranges::any_of(
        foreign_, [&](const auto& one) { return one.first == address; });
  };
  if (!is_foreign(lane->route.address())) {
    foreign_.emplace_back(lane->route.address(), now_);
    lane->route.OnAnswered();
  }
  return std::ranges::all_of(lane->route.addresses(), is_foreign);
}

// A host's watch of its peers keeps this lane dialing, also without a leader.
LinkId Client::report_link() const {
  const LaneState& lane = LaneAs(Lane::kRead);
  return lane.route.Ready(now_) && !lane.leave.has_value() && !lane.stale
             ? lane.route.link()
             : LinkId();
}

void Client::SendReport(std::string report, ClientEffects* effects) {
  effects->push_back(SendRequest{
      report_link(),
      {++last_request_, StatusRequest{.host_report = std::move(report)}}});
}

raft::Time Client::MembersDue() const {
  if (!options_.learn_members || members_asked_ || vote_.holds_requests()) {
    return raft::Time::Never();
  }
  const bool open = std::ranges::any_of(lanes_, [this](const LaneState& lane) {
    return lane.route.Ready(now_) && !lane.leave.has_value() &&
           !IsGraceLane(lane);
  });
  return open ? members_due_ : raft::Time::Never();
}

// The request avoids the link of a program's sessions if possible: see Lane.
void Client::AskForMembers(ClientEffects* effects) {
  if (members_due_ == raft::Time()) {
    members_due_ = NeedsMembersAtOnce(options_) ? now_ : now_ + kMembersFirst;
  }
  if (MembersDue() > now_) return;
  for (LaneState* lane :
       {&LaneAs(Lane::kRead), &command_lane(), &LaneAs(Lane::kWatch)}) {
    if (!lane->route.Ready(now_) || lane->leave.has_value()) continue;
    members_asked_ = true;
    members_due_ = now_ + kMembersAgain;
    Emit(lane, MembersAttempt{}, StatusRequest{}, effects);
    return;
  }
}

void Client::OnMembers(const ClientResponse& response) {
  members_asked_ = false;
  const auto* reply = std::get_if<StatusReply>(&response.body);
  if (reply == nullptr || reply->members.empty()) return;
  // A blank node has no founding ID with which to check the other addresses.
  if (founding_ == raft::FoundingId() && reply->last_index == raft::Index(0)) {
    members_due_ = now_ + kMembersFirst;
    return;
  }
  std::vector<std::string> addresses;
  for (const MemberStatus& member : reply->members) {
    addresses.push_back(member.client_address);
  }
  for (LaneState& lane : lanes_) lane.route.Learn(addresses);
  if (vote_.open()) vote_.Learn(addresses, founding_);
}

// Commands go to the leader wherever it is, so only reads can be displaced.
void Client::SurveyAfterOpening(LaneState* lane) {
  lane->displaced = std::exchange(lane->failed, false) &&
                    (lane->role == Lane::kRead || lane->role == Lane::kWatch) &&
                    options_.leader_check > raft::Duration() &&
                    lane->route.dial_took() > NodeSurvey::kNear &&
                    lane->route.addresses().size() > 1;
  if (lane->displaced) survey_.OnMoved(now_);
}

void Client::ContinueSurvey(ClientEffects* effects) {
  const bool begins = !survey_.in_round();
  survey_.EndRound(effects);
  std::vector<std::string> addresses;
  for (LaneState& lane : lanes_) {
    lane.displaced &= lane.route.link() != LinkId();
    if (!lane.displaced) continue;
    if (begins) {
      if (addresses.empty()) addresses = lane.route.addresses();
      addresses.push_back(lane.route.address());
      continue;
    }
    const NodeSurvey::Advice advice = survey_.Advise(lane.route.address());
    lane.displaced = advice.keep_looking;
    // A read is simply repeated, but a large response would start over.
    const auto stays = [&](const auto& call) {
      return call.second.lane == lane.role && IsAboutCluster(call.second.body);
    };
    if (!advice.nearer.empty() && lane.route.Ready(now_) && !lane.leave &&
        !lane.receiving_since && std::ranges::none_of(calls_, stays)) {
      lane.leave = Leave{now_, advice.nearer};
      lane.displaced = false;
      survey_.OnReturned(now_);
    }
    if (lane.displaced) survey_.ScheduleRound(now_);
  }
  if (!addresses.empty()) {
    survey_.Measure(now_, addresses, &last_link_, effects);
  }
}

LeaderCheck::Leader Client::LeaderLink() const {
  const LaneState& lane = command_lane();
  const raft::Time since = lane.outstanding.empty()
                               ? raft::Time::Never()
                               : std::max(lane.last_answer, FirstDue(lane));
  return {now_,       since,      lane.known, round_trip_.estimate(),
          lane.route, lane.detour};
}

void Client::OnLeaderNamed(const ResponseReceived& event,
                           ClientEffects* effects) {
  const auto* status = std::get_if<StatusReply>(&event.response.body);
  if (status == nullptr) return;  // The next step tries another member.
  const LeaderCheck::Leader leader = LeaderLink();
  const auto verdict = check_.OnStatus(leader, event.link, *status, effects);
  if (verdict.still_leads && !leader.detour.has_value()) {
    // Slow links to its followers may delay the leader's confirmations. Its
    // status needs none, and shows whether this client's own link works.
    const raft::Time late =
        leader.waiting_since +
        raft::Duration(options_.attempt_timeout.value() / 3);
    const Outstanding& last = command_lane().outstanding.rbegin()->second;
    const auto* probe = std::get_if<KeepAliveAttempt>(&last.asker);
    const bool asked =
        probe != nullptr && probe->session == SessionId() && last.sent >= late;
    const auto renews = [this](const SessionState& one) {
      return one.keep_alive_outstanding && now_ < one.lease_start + one.ttl;
    };
    if (now_ >= late && !asked && std::ranges::any_of(sessions_, renews)) {
      Emit(&command_lane(), KeepAliveAttempt{}, StatusRequest{}, effects);
    }
  }
  // Such a request cannot be repeated, and may itself have changed the leader.
  const auto stays = [](const auto& call) {
    return call.second.maybe_done && IsAboutCluster(call.second.body);
  };
  if (verdict.successor.empty() || std::ranges::any_of(calls_, stays)) return;
  check_.OnFollowed(status->term);
  check_.Close(effects);
  const std::string silent = leader.route.address();
  trouble_ = silent + " does not answer";
  for (LaneState& lane : lanes_) {
    if (lane.route.link() != LinkId() && lane.route.address() == silent &&
        !IsGraceLane(lane)) {
      DropLink(&lane, verdict.successor, effects);
    }
  }
}

}  // namespace raregistry::registry
