#include "registry/calls/paced_stream.h"

#include <algorithm>
#include <utility>

#include "registry/client/byte_window.h"

namespace raregistry::registry {
namespace {

// For this long, frames may queue in the network.
constexpr int64_t kPacedQueueUs = 250'000;
// A longer round trip is probably the queue that other streams have built.
constexpr int64_t kPacedTripMaxUs = 750'000;
// TCP's own slow start needs up to five round trips for so many bytes.
constexpr int64_t kSlowStartBytes = 192 << 10;
constexpr int64_t kSlowStartMaxUs = 1'000'000;
constexpr int64_t kDistantTripUs = 20'000;

}  // namespace

void PacedStream::SetProbe(raft::FrameType type, std::string_view payload) {
  raft::AppendFrame(type, payload, &probe_);
}

void PacedStream::Add(raft::FrameType type, std::string_view payload) {
  raft::AppendFrame(type, payload, &frames_);
  const int64_t end = sent_ + static_cast<int64_t>(waiting_bytes());
  if (end - (ends_.empty() ? sent_ : ends_.back()) >= ByteWindow::kSmallBytes) {
    ends_.push_back(end);
  }
}

std::string PacedStream::Take(raft::Time now) {
  std::string batch = std::exchange(urgent_, {});
  if (!greeted_at_.has_value() && !batch.empty()) greeted_at_ = now;
  const int64_t all = sent_ + static_cast<int64_t>(waiting_bytes());
  if (sent_ == confirmed_) unconfirmed_since_ = now;
  if (probe_.empty() ||
      (2 * (all - probed_) < limit_ && all - confirmed_ <= limit_)) {
    ends_.clear();
    AppendFrames(waiting_bytes(), &batch);
    return batch;
  }
  // The first probe precedes the frames, so that it measures the distance.
  if (probed_ == 0 && probes_.empty()) AppendProbe(now, &batch);
  while (true) {
    if (2 * (sent_ - probed_) >= limit_) AppendProbe(now, &batch);
    if (sent_ == all || sent_ - confirmed_ >= limit_) return batch;
    AppendFrames((ends_.empty() ? all : ends_.front()) - sent_, &batch);
    if (!ends_.empty()) ends_.pop_front();
  }
}

void PacedStream::AppendProbe(raft::Time now, std::string* batch) {
  batch->append(probe_);
  probes_.push_back({now, sent_, sent_ - confirmed_, unconfirmed_since_});
  probed_ = sent_;
}

void PacedStream::AppendFrames(size_t bytes, std::string* batch) {
  sent_ += static_cast<int64_t>(bytes);
  if (batch->empty() && bytes == frames_.size()) return batch->swap(frames_);
  batch->append(frames_, taken_, bytes);
  taken_ += bytes;
  if (2 * taken_ >= frames_.size()) {
    frames_.substr(std::exchange(taken_, 0)).swap(frames_);
  }
}

// Probes alone can mistake a slow link for a fast, distant link:
//   1. A caller sends large requests, and its echoes wait behind them.
//   2. The echoes arrive together, so each has taken the shortest round trip.
//   3. The host widens its window, and blocks the link for seconds.
void PacedStream::OnBytes(raft::Time now) {
  if (greeted_at_.has_value() && !round_trip_.has_value()) {
    round_trip_ = now - *greeted_at_;
  }
}

// The limit moves toward what the link delivers within the target. It grows
// gradually, because a rate limiter lets a first burst pass at full speed. At a
// distance, it must stay ahead of TCP's window.
bool PacedStream::OnEcho(raft::Time now) {
  if (probes_.empty()) return false;
  const Probe probe = probes_.front();
  probes_.pop_front();
  const raft::Duration took = now - probe.sent;
  round_trip_ = std::min(took, round_trip_.value_or(took));
  const int64_t trip = std::min(round_trip_->value(), kPacedTripMaxUs);
  const int64_t target =
      kPacedQueueUs + (confirmed_ < kSlowStartBytes
                           ? std::min(5 * trip, kSlowStartMaxUs)
                           : trip);
  const bool far_and_free =
      trip >= kDistantTripUs &&
      took.value() < trip + std::min(trip, kPacedQueueUs) / 4;
  const int64_t haste = far_and_free ? 3 : 1;
  const int64_t growth = haste * (probe.end - confirmed_);
  const int64_t elapsed = std::max<int64_t>((now - probe.since).value(), 1);
  const int64_t fits = probe.in_flight * target / elapsed;
  limit_ = took.value() > target
               ? std::clamp(fits, ByteWindow::kBytesMin, limit_)
               : std::clamp(haste * fits, limit_, limit_ + growth);
  confirmed_ = probe.end;
  unconfirmed_since_ = now;
  return took.value() > 2 * kPacedQueueUs;
}

bool PacedStream::OnPartOfFrame(raft::Time now) {
  receiving_since_ = receiving_since_.value_or(now);
  return (now - *receiving_since_).value() >= kPacedQueueUs;
}

}  // namespace raregistry::registry
