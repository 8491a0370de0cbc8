#include "registry/meters/link_meter.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kUsualRoundTripWindow = raft::Millis(30 * 60'000L);

}  // namespace

// TCP repeats a lost heartbeat, so a loss shows only as a silence. A leader
// that is late itself causes such a silence too.
void LinkMeter::OnTurnEnd(raft::Time now) {
  const int64_t beat = raft_.config().heartbeat.value();
  const bool late = (now - std::exchange(turn_, now)).value() > beat + beat / 4;
  if (raft_.role() != raft::Role::kLeader) return;
  for (const raft::Peer& peer : raft_.peers()) {
    RoundTrips& link = links_[peer.id.slot];
    const raft::Time heard = peer.follower.heard_at;
    const raft::Time before = std::exchange(link.heard, heard);
    link.timed &= !late && peer.follower.answered;
    if (heard == before) continue;
    const int64_t beats = ((heard - before).value() + beat / 4) / beat;
    if (link.timed && beats > 1) link.missed_us[second_] += (beats - 1) * beat;
    link.timed = !late;
  }
}

void LinkMeter::OnSecond(raft::Time now) {
  second_ = (second_ + 1) % RoundTrips().missed_us.size();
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
    link.missed_us[second_] = 0;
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
    // One outage, or a few pauses of a busy machine, are no loss of packets.
    if (std::ranges::count(link.missed_us, 0) <= 3) {
      int64_t sum = 0;
      for (const int64_t us : link.missed_us) sum += us;
      added->set_missed_percent(std::min<int64_t>(sum / 100'000, 100));
    }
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
