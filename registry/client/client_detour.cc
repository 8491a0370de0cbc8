// A detour: the client cannot reach the leader, so the follower on its link
// forwards its requests (registry/replica/replica_forwarding.cc).
//
// A detour begins only after the direct path has failed, and ends with its
// link. Meanwhile the client keeps dialing the leader on a probe link, and
// returns when the leader responds to a hello.
#include <algorithm>
#include <string>
#include <utility>

#include "registry/client/client.h"

namespace raregistry::registry {

// Handles a `not_leader` response. Returns false if the usual rules apply.
bool Client::ChangeDetour(LaneState* lane, const std::string& leader,
                          raft::Term offer) {
  if (lane->detour.has_value()) {
    if (offer == lane->detour->term) return false;
    // Forwarded requests may wait at a leader that will never respond. A new
    // link to the same member repeats them, and finds the new leader.
    lane->leave = Leave{now_ + options_.backoff_min, lane->route.address()};
    return true;
  }
  if (offer == raft::Term()) return false;
  if (!leader.empty() && !lane->route.IsUnreachable(leader)) {
    lane->route.OnOffer(leader);
    return false;
  }
  lane->detour = Detour{offer, leader, LinkId(), now_ + options_.backoff_max};
  if (lane->probes.first != offer) lane->probes = {offer, 0};
  if (options_.is_program) {
    lane->window = std::min(lane->window, WindowMax(*lane));
  }
  lane->route.OnDetour(now_);
  return true;
}

void Client::EndDetour(LaneState* lane, ClientEffects* effects) {
  if (!lane->detour.has_value()) return;
  if (lane->detour->probe != LinkId()) {
    effects->push_back(CloseLink{lane->detour->probe});
  }
  // If the follower has failed, the next one can forward at once.
  lane->route.NoteUnreachable(lane->detour->leader);
  lane->detour.reset();
}

void Client::ProbeIfDue(LaneState* lane, ClientEffects* effects) {
  Detour* detour = &*lane->detour;
  if (now_ < detour->probe_at) return;
  if (detour->probe != LinkId()) effects->push_back(CloseLink{detour->probe});
  detour->probe_at = now_ + options_.dial_timeout + options_.backoff_max;
  if (!detour->leader.empty()) {
    ++last_link_;
    detour->probe = last_link_;
    effects->push_back(OpenLink{detour->probe, detour->leader, /*probe=*/true});
  }
  // Behind NAT or a load balancer, the leader's own address never works, but an
  // endpoint may lead to it. Trying one interrupts the detour, so the client
  // does that often only at first.
  const auto& endpoints = options_.endpoints;
  const uint32_t count = ++lane->probes.second;
  const uint32_t period = count <= 16 ? 2 : 16;
  if (count % period == 0 &&
      std::ranges::count(endpoints, detour->leader) == 0) {
    LeaveDetour(lane, endpoints[count / period % endpoints.size()]);
  }
}

void Client::LeaveDetour(LaneState* lane, const std::string& address) const {
  // If slow disks caused the detour, leaving would restart the first request.
  const bool waits = !lane->answered && !lane->outstanding.empty();
  if (waits || lane->leave.has_value()) return;
  lane->route.OnOffer(address);
  lane->leave = Leave{now_ + options_.backoff_min, address};
}

Client::LaneState* Client::TakeProbe(LinkId link) {
  for (LaneState& lane : lanes_) {
    if (link != LinkId() && lane.detour && lane.detour->probe == link) {
      lane.detour->probe = LinkId();
      return &lane;
    }
  }
  return nullptr;
}

void Client::OnProbeOpened(const LinkOpened& event, ClientEffects* effects) {
  survey_.OnOpened(now_, event, founding_, &last_request_, effects);
  if (check_.Owns(event.link)) {
    if (event.founding != founding_) return check_.Close(effects);
    return check_.Ask(LeaderLink(), event.link, ++last_request_, effects);
  }
  LaneState* lane = TakeProbe(event.link);
  if (lane == nullptr) return;
  effects->push_back(CloseLink{event.link});
  if (event.founding == founding_) LeaveDetour(lane, lane->detour->leader);
}

}  // namespace raregistry::registry
