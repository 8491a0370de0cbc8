// A leader that hangs or loses power closes no connection. While it is silent,
// the client therefore asks another member who leads, on a link of its own. The
// requests stay where they are until a successor is known, so a leader that is
// only slow sees none of them twice.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "registry/client/client.h"

namespace raregistry::registry {
namespace {

// The pause between two requests is this share of the silence so far.
constexpr int64_t kLeaderChecksPerSilence = 16;
// A leader with a slow disk is silent again and again.
constexpr raft::Duration kLeaderCheckLingers = raft::Millis(5'000);

constexpr auto kAwaitsRenewal = [](raft::Time now, const auto& session) {
  return session.keep_alive_outstanding &&
         now < session.lease_start + session.ttl;
};

}  // namespace

raft::Time Client::LeaderSilentSince() const {
  const LaneState& lane = lanes_[0];
  // Only a check in progress continues on a detour, which may lead to a frozen
  // leader. The same holds for a new link, whose member has just sent a hello
  // and may be busy with thousands of other reconnecting clients.
  const bool usual = lane.known && !lane.detour.has_value();
  if (lane.outstanding.empty() || (!usual && check_.link == LinkId())) {
    return raft::Time::Never();
  }
  const Outstanding& oldest = lane.outstanding.begin()->second;
  return std::max(lane.last_answer, lane.awaited.empty()
                                        ? oldest.sent + oldest.waits
                                        : lane.awaited.begin()->first);
}

raft::Time Client::LeaderCheckDue() const {
  const raft::Duration after = options_.leader_check.value_or(raft::Duration());
  if (after <= raft::Duration()) return raft::Time::Never();
  const raft::Time since = LeaderSilentSince();
  if (since == raft::Time::Never()) return check_.close_at;
  // A distant leader is silent for a round trip after every request.
  const raft::Duration usual(
      std::clamp(2 * round_trip_.estimate().value(),
                 after.value() / (lanes_[0].detour.has_value() ? 4 : 1),
                 4 * after.value()));
  return std::min(check_.close_at, std::max(since + usual, check_.next));
}

bool Client::IsOfLeaderCheck(LinkId link) const {
  return link == check_.link || std::ranges::count(check_.earlier, link) > 0;
}

// The member that is asked may be frozen too, so the next one is asked soon.
// Once all have been asked, each further dial gets twice the time.
raft::Duration Client::LeaderCheckPatience() const {
  const raft::Duration after = options_.leader_check.value_or(raft::Duration());
  if (check_.earlier.size() + 2 >= lanes_[0].route.addresses().size()) {
    return std::max(after, now_ - std::min(now_, LeaderSilentSince()));
  }
  return raft::Duration(
      std::max(after.value() / 4, 2 * round_trip_.estimate().value()));
}

void Client::CheckLeader(ClientEffects* effects) {
  if (check_.close_at <= now_) return CloseLeaderCheck(effects);
  if (check_.idle) return AskWhoLeads(check_.link, effects);
  std::vector<std::string> others = command_lane().route.addresses();
  std::erase(others, command_lane().route.address());
  std::vector<LinkId>& earlier = check_.earlier;
  if (check_.link != LinkId()) {
    earlier.push_back(std::exchange(check_.link, LinkId()));
  }
  while (!earlier.empty() && earlier.size() >= others.size()) {
    effects->push_back(CloseLink{earlier.front()});
    earlier.erase(earlier.begin());
  }
  // The patience depends on the silence, which on a detour needs a link.
  if (!others.empty()) check_.link = ++last_link_;
  check_.next = now_ + LeaderCheckPatience();
  if (others.empty()) return;
  check_.close_at = now_ + kLeaderCheckLingers;
  effects->push_back(OpenLink{
      check_.link, others[(options_.seed + check_.dials++) % others.size()],
      /*probe=*/true});
}

void Client::AskWhoLeads(LinkId link, ClientEffects* effects) {
  check_.idle = false;
  check_.next = now_ + LeaderCheckPatience();
  check_.close_at = now_ + kLeaderCheckLingers;
  effects->push_back(
      SendRequest{link, {.id = ++last_request_, .body = StatusRequest{}}});
}

void Client::OnLeaderCheckClosed(LinkId link, ClientEffects* effects) {
  if (std::erase(check_.earlier, link) > 0) return;
  check_.link = LinkId();
  if (!check_.earlier.empty()) {
    check_.link = check_.earlier.back();
    check_.earlier.pop_back();
    return;
  }
  // The pause grows with the leader's silence.
  const raft::Duration silence = now_ - std::min(now_, LeaderSilentSince());
  check_.next =
      now_ + options_.backoff_min + raft::Duration(silence.value() / 4);
  CloseLeaderCheck(effects);
}

void Client::OnLeaderNamed(const ResponseReceived& event,
                           ClientEffects* effects) {
  const auto* status = std::get_if<StatusReply>(&event.response.body);
  const raft::Time since = LeaderSilentSince();
  if (status == nullptr) return;  // The next step tries another member.
  check_.earlier.push_back(std::exchange(check_.link, event.link));
  for (const LinkId slower : std::exchange(check_.earlier, {})) {
    if (slower != event.link) effects->push_back(CloseLink{slower});
  }
  check_.idle = true;
  if (since >= now_) return;
  check_.next =
      now_ +
      raft::Duration((now_ - since).value() / kLeaderChecksPerSilence + 1);
  const auto& members = status->members;
  const auto leader =
      std::ranges::find(members, status->leader, &MemberStatus::node);
  const std::string silent = command_lane().route.address();
  const std::optional<Detour>& detour = command_lane().detour;
  if (detour.has_value()) {
    check_.followed = std::max(check_.followed, detour->term);
  }
  const auto linked =
      std::ranges::find(members, detour.has_value() ? detour->leader : silent,
                        &MemberStatus::client_address);
  // Behind an alias, only a later term shows that the leader is another node.
  if (check_.first_named.first != since) {
    check_.first_named = {since, status->leader};
    if (linked == members.end()) {
      check_.followed = std::max(check_.followed, status->term);
    }
  }
  const raft::NodeId suspect =
      linked != members.end() ? linked->node : check_.first_named.second;
  if (status->leader == suspect && suspect.valid()) {
    check_.followed = std::max(check_.followed, status->term);
    // Slow links to its followers may delay the leader's confirmations. Its
    // status needs none, and shows whether this client's own link works.
    const raft::Time late =
        since + raft::Duration(options_.attempt_timeout.value() / 3);
    const Outstanding& last = command_lane().outstanding.rbegin()->second;
    const auto* probe = std::get_if<KeepAliveAttempt>(&last.asker);
    const bool asked =
        probe != nullptr && probe->session == SessionId() && last.sent >= late;
    if (!detour.has_value() && now_ >= late && !asked &&
        std::ranges::any_of(sessions_, std::bind_front(kAwaitsRenewal, now_))) {
      Emit(&command_lane(), KeepAliveAttempt{}, StatusRequest{}, effects);
    }
  }
  // Such a request cannot be repeated, and may itself have changed the leader.
  const auto is_about_cluster = [](const auto& call) {
    return call.second.maybe_done && IsAboutCluster(call.second.body);
  };
  if (leader == members.end() || leader->client_address.empty() ||
      status->term <= check_.followed ||
      std::ranges::any_of(calls_, is_about_cluster)) {
    return;
  }
  check_.followed = status->term;
  CloseLeaderCheck(effects);
  trouble_ = silent + " does not answer";
  for (LaneState& lane : lanes_) {
    if (lane.route.link() != LinkId() && lane.route.address() == silent &&
        !IsGraceLane(lane)) {
      DropLink(&lane, leader->client_address, effects);
    }
  }
}

void Client::CloseLeaderCheck(ClientEffects* effects) {
  if (check_.link != LinkId()) effects->push_back(CloseLink{check_.link});
  for (const LinkId link : std::exchange(check_.earlier, {})) {
    effects->push_back(CloseLink{link});
  }
  check_.link = LinkId();
  check_.idle = false;
  check_.close_at = raft::Time::Never();
}

}  // namespace raregistry::registry
