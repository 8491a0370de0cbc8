#include "registry/replica/peer_output.h"

#include <algorithm>
#include <utility>

#include "raft/base/limits.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kRatePeriod = raft::Millis(50);
constexpr raft::Duration kCongestionLasts = raft::Millis(2'000);
constexpr raft::Duration kPeerPollMin = raft::Millis(1);
constexpr raft::Duration kRecentPeriod = raft::Millis(500);
// A link counts as narrow for a while if its queue has not drained for some
// time, unless it has recently taken many bytes.
constexpr raft::Duration kNarrowAfter = raft::Millis(100);
constexpr raft::Duration kNarrowLasts = raft::Millis(5'000);
constexpr uint64_t kNarrowBytesMax = 1 << 20;

}  // namespace

void PeerOutput::OnSent(uint64_t added, uint64_t queued, raft::Time now) {
  if (now >= period_end_) {
    taken_before_ = now < period_end_ + kRatePeriod ? taken_ : 0;
    taken_ = 0;
    period_end_ = now + kRatePeriod;
  }
  Measure(std::max(queued_ + added, queued) - queued, queued <= added, now);
  if (queued < queued_ + added) {
    taken_ += queued_ + added - queued;
    advanced_at_ = now;
  }
  // A heartbeat to a frozen peer is no reason to poll again at once.
  const bool stuck = polled_ && queued_ > 0 && queued == queued_ + added;
  queued_ = queued;
  sent_at_ = now;
  polled_ = added == 0 || stuck;
  if (polled_ && queued > 0 && !HasRoom(held_bytes())) {
    congested_until_ = now + kCongestionLasts;
  }
}

void PeerOutput::Measure(uint64_t taken, bool drained, raft::Time now) {
  if (now >= recent_end_) {
    recent_before_ = now < recent_end_ + kRecentPeriod ? recent_ : 0;
    recent_ = 0;
    recent_end_ = now + kRecentPeriod;
  }
  recent_ += taken;
  if (drained || drained_at_ == raft::Time()) drained_at_ = now;
  if (recent() >= kNarrowBytesMax) {
    narrow_until_ = raft::Time();
  } else if (now >= drained_at_ + kNarrowAfter) {
    narrow_until_ = now + kNarrowLasts;
  }
}

// The transport writes after the turn, so a fast link is free again at once. A
// link that does not advance is polled less and less often.
raft::Time PeerOutput::NextPoll() const {
  if (!polled_) return sent_at_;
  const raft::Duration pause((sent_at_ - advanced_at_).value() / 8);
  return sent_at_ + std::clamp(pause, kPeerPollMin, kRatePeriod);
}

uint64_t PeerOutput::RoomForEntries(raft::Time now) const {
  if (now >= congested_until_) return UINT64_MAX;
  return window() - std::min(window(), queued_ + held_bytes());
}

// The kernel takes a first burst at once, however slow the link is. So until a
// link has taken far more than that, it gets one large entry at a time, and its
// rate may only double with each acknowledgment, or else in two periods.
uint64_t PeerOutput::RoomForLargeEntries(uint64_t unacknowledged) const {
  const bool is_wide = recent() >= kNarrowBytesMax;
  const uint64_t doubtful = std::min(unacknowledged, taken_ + taken_before_);
  if (!is_wide && 2 * doubtful >= window_min_ + recent()) return 0;
  const uint64_t most = (window_min_ + (is_wide ? recent() : 0) + 1) / 2;
  return most - std::min(most, queued_ + held_bytes());
}

// The kernel takes 64 KiB at a time, so recent() is often 0 on a narrow link
// that advances well.
bool PeerOutput::KeepsUp() const {
  constexpr raft::Duration kPauseMax = raft::Millis(3'000);
  const uint64_t waiting = queued_ + held_bytes();
  return waiting <= 8 * recent() || (waiting <= 2 * kNarrowBytesMax &&
                                     sent_at_ < advanced_at_ + kPauseMax);
}

void PeerOutput::Hold(ConnectionId flow, Frame frame) {
  const uint64_t bytes = frame.bytes.size() - frame.host_bytes;
  held_.Push(flow, std::move(frame), bytes);
}

std::optional<PeerOutput::Frame> PeerOutput::Take(uint64_t unsent) {
  if (!holds() || !HasRoom(unsent)) return std::nullopt;
  const uint64_t before = held_.bytes();
  Frame frame = held_.Pop();
  if (frame.bytes.empty()) {
    // The frame comes from a checkpoint, whose numbers may be corrupt.
    frame.bytes.resize(std::min<uint64_t>(
        before - held_.bytes() + frame.host_bytes, raft::kFrameBytesMax));
  }
  return frame;
}

void PeerOutput::Drop(ConnectionId flow) { held_.Drop(flow); }

}  // namespace raregistry::registry
