#include "registry/meters/link_meter.h"

#include <algorithm>
#include <optional>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kUsualRoundTripWindow = raft::Millis(30 * 60'000L);

}  // namespace

void LinkMeter::OnSecond(raft::Time now) {
  for (const raft::Peer& peer : raft_.peers()) {
    RoundTrips& link = links_[peer.id.slot];
    const std::optional<raft::Duration> sample = raft_.RoundTripTo(peer);
    if (!sample.has_value()) {
      link.samples = 0;
      continue;
    }
    if (link.samples == 0) link.recent.fill(sample->value());
    link.recent[link.samples++ % link.recent.size()] = sample->value();
    link.usual[0] = std::min(link.usual[0], sample->value());
  }
  for (auto& [slot, link] : links_) {
    if (now < link.usual_until) continue;
    link.usual = {INT64_MAX, link.usual[0]};
    link.usual_until = now + kUsualRoundTripWindow;
  }
}

// A former leader still knows what is usual, which its successor may not.
void LinkMeter::AddTo(top::NodeReport* out) const {
  for (const auto& [slot, link] : links_) {
    const int64_t usual = std::ranges::min(link.usual);
    if (usual == INT64_MAX) continue;
    top::PeerLink* added = out->add_peers();
    added->set_node(slot);
    added->set_usual_micros(usual);
    // The first response after a reconnection may have waited long.
    if (link.samples < 2) continue;
    for (const raft::Peer& peer : raft_.peers()) {
      if (peer.id.slot == slot && raft_.RoundTripTo(peer)) {
        added->set_round_trip_micros(std::ranges::min(link.recent));
      }
    }
  }
}

}  // namespace raregistry::registry
