#include "registry/client/leader_check.h"

#include <algorithm>

namespace raregistry::registry {
namespace {

// The pause between two requests is this share of the silence so far.
constexpr int64_t kLeaderChecksPerSilence = 16;
// A leader with a slow disk is silent again and again.
constexpr raft::Duration kLeaderCheckLingers = raft::Millis(5'000);

}  // namespace

// Only a check in progress continues on a detour, which may lead to a frozen
// leader. The same holds for a new link, whose member has just sent a hello and
// may be busy with thousands of other reconnecting clients.
raft::Time LeaderCheck::SilentSince(const Leader& leader) const {
  const bool usual = leader.responded && !leader.detour.has_value();
  return usual || link_ != LinkId() ? leader.waiting_since
                                    : raft::Time::Never();
}

raft::Duration LeaderCheck::Silence(const Leader& leader) const {
  return leader.now - std::min(leader.now, SilentSince(leader));
}

raft::Time LeaderCheck::NextDeadline(const Leader& leader) const {
  if (after_ <= raft::Duration()) return raft::Time::Never();
  const raft::Time since = SilentSince(leader);
  if (since == raft::Time::Never()) return close_at_;
  // A distant leader is silent for a round trip after every request.
  const raft::Duration usual(
      std::clamp(2 * leader.round_trip.value(),
                 after_.value() / (leader.detour.has_value() ? 4 : 1),
                 4 * after_.value()));
  return std::min(close_at_, std::max(since + usual, next_));
}

bool LeaderCheck::Owns(LinkId link) const {
  return link == link_ || std::ranges::count(earlier_, link) > 0;
}

// The member that is asked may be frozen too, so the next one is asked soon.
// Once all have been asked, each further dial gets twice the time.
raft::Duration LeaderCheck::Patience(const Leader& leader) const {
  if (earlier_.size() + 2 >= leader.route.addresses().size()) {
    return std::max(after_, Silence(leader));
  }
  return raft::Duration(
      std::max(after_.value() / 4, 2 * leader.round_trip.value()));
}

void LeaderCheck::OnTick(const Leader& leader, LinkId* last_link,
                         uint64_t* last_request, ClientEffects* effects) {
  if (leader.now < NextDeadline(leader)) return;
  if (close_at_ <= leader.now) return Close(effects);
  if (idle_) return Ask(leader, link_, ++*last_request, effects);
  std::vector<std::string> others = leader.route.addresses();
  std::erase(others, leader.route.address());
  if (link_ != LinkId()) earlier_.push_back(std::exchange(link_, LinkId()));
  while (!earlier_.empty() && earlier_.size() >= others.size()) {
    effects->push_back(CloseLink{earlier_.front()});
    earlier_.erase(earlier_.begin());
  }
  // The patience depends on the silence, which on a detour needs a link.
  if (!others.empty()) link_ = ++*last_link;
  next_ = leader.now + Patience(leader);
  if (others.empty()) return;
  close_at_ = leader.now + kLeaderCheckLingers;
  effects->push_back(
      OpenLink{link_, others[next_member_++ % others.size()], /*probe=*/true});
}

void LeaderCheck::Ask(const Leader& leader, LinkId link, uint64_t request,
                      ClientEffects* effects) {
  idle_ = false;
  next_ = leader.now + Patience(leader);
  close_at_ = leader.now + kLeaderCheckLingers;
  effects->push_back(SendRequest{link, {request, StatusRequest{}}});
}

void LeaderCheck::OnClosed(const Leader& leader, LinkId link,
                           ClientEffects* effects) {
  if (std::erase(earlier_, link) > 0 || link != link_) return;
  link_ = LinkId();
  if (!earlier_.empty()) {
    link_ = earlier_.back();
    earlier_.pop_back();
    return;
  }
  next_ = leader.now + pause_ + raft::Duration(Silence(leader).value() / 4);
  Close(effects);
}

LeaderCheck::Verdict LeaderCheck::OnStatus(const Leader& leader, LinkId link,
                                           const StatusReply& status,
                                           ClientEffects* effects) {
  const raft::Time since = SilentSince(leader);
  earlier_.push_back(std::exchange(link_, link));
  for (const LinkId slower : std::exchange(earlier_, {})) {
    if (slower != link) effects->push_back(CloseLink{slower});
  }
  idle_ = true;
  if (since >= leader.now) return {};
  next_ = leader.now +
          raft::Duration(Silence(leader).value() / kLeaderChecksPerSilence + 1);
  const auto& members = status.members;
  const std::optional<Detour>& detour = leader.detour;
  if (detour.has_value()) followed_ = std::max(followed_, detour->term);
  const auto linked = std::ranges::find(
      members, detour.has_value() ? detour->leader : leader.route.address(),
      &MemberStatus::client_address);
  // Behind an alias, only a later term shows that the leader is another node.
  if (first_named_.first != since) {
    first_named_ = {since, status.leader};
    if (linked == members.end()) followed_ = std::max(followed_, status.term);
  }
  const raft::NodeId suspect =
      linked != members.end() ? linked->node : first_named_.second;
  if (status.leader == suspect && suspect.valid()) {
    followed_ = std::max(followed_, status.term);
    return {.still_leads = true};
  }
  const auto named =
      std::ranges::find(members, status.leader, &MemberStatus::node);
  if (named == members.end() || status.term <= followed_) return {};
  return {.successor = named->client_address};
}

void LeaderCheck::Close(ClientEffects* effects) {
  if (link_ != LinkId()) effects->push_back(CloseLink{link_});
  for (const LinkId link : std::exchange(earlier_, {})) {
    effects->push_back(CloseLink{link});
  }
  link_ = LinkId();
  idle_ = false;
  close_at_ = raft::Time::Never();
}

}  // namespace raregistry::registry
