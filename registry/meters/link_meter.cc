#include "registry/meters/link_meter.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace raregistry::registry {
namespace {

constexpr raft::Duration kUsualRoundTripWindow = raft::Millis(30 * 60'000L);

// One outage, or a few pauses of a busy machine, are no loss of packets.
constexpr int64_t kLossySecondsMin = 7;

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
    if (late || !peer.follower.answered) {
      link.heard = {};
    } else if (heard > link.heard && (now - heard).value() < beat / 2) {
      const raft::Time before = std::exchange(link.heard, heard);
      if (before == raft::Time()) continue;
      link.missed[second_] += std::max<int64_t>(
          ((heard - before).value() + beat / 4) / beat - 1, 0);
    }
  }
}

void LinkMeter::OnSecond(raft::Time now) {
  second_ = (second_ + 1) % RoundTrips().missed.size();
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
    link.missed[second_] = 0;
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
    int64_t seconds = 0;
    int64_t silent_us = 0;
    for (const int64_t missed : link.missed) {
      seconds += missed > 0 ? 1 : 0;
      silent_us += std::min<int64_t>(missed * raft_.config().heartbeat.value(),
                                     1'000'000);
    }
    if (seconds >= kLossySecondsMin) {
      added->set_missed_percent(silent_us / (std::ssize(link.missed) * 10'000));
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
