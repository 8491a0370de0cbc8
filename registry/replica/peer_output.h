// PeerOutput keeps the transport's queue for one peer short, so that heartbeats
// and keep-alives wait only briefly on a slow link. The queue may hold what the
// network has recently taken from it. Further appends and forwarded messages
// wait here, where all other messages overtake them.
//
// The measure is TCP's own progress, so neither distance nor the peer's disk
// makes a link look slow.
#ifndef RAREGISTRY_REGISTRY_REPLICA_PEER_OUTPUT_H_
#define RAREGISTRY_REGISTRY_REPLICA_PEER_OUTPUT_H_

#include <algorithm>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>

#include "raft/base/types.h"
#include "registry/protocol/transport.h"
#include "registry/scheduling/fair_queue.h"

namespace raregistry::registry {

class PeerOutput {
 public:
  struct Frame {
    std::string bytes;
    uint64_t host_bytes = 0;  // the part that a replay lacks

    // Megabytes can wait for a frozen peer, so checkpoints omit the bytes. A
    // replay needs only their number, which the queue stores.
    template <typename F>
    void EachField(F& f) {
      f(host_bytes);
    }
  };
  // The frames of a flow stay in order. Each forwarded client has its own flow.
  static constexpr ConnectionId kAppends{};
  static constexpr int kKernelBytesMin = 32 << 10;

  PeerOutput() = default;
  PeerOutput(uint64_t window_min, uint64_t queued)
      : window_min_(window_min), queued_(queued) {}

  // The transport has received `added` bytes, and now holds `queued` bytes. A
  // poll adds none.
  void OnSent(uint64_t added, uint64_t queued, raft::Time now);
  // Whether the transport's queue is long enough to be polled in each turn.
  bool IsBusy() const { return 2 * queued_ >= window() || holds(); }
  // When to poll, if anything waits for room.
  raft::Time NextPoll() const;

  // `unsent` bytes of this turn have not reached the transport yet. A window
  // with any room admits a frame of any size.
  bool HasRoom(uint64_t unsent) const { return queued_ + unsent < window(); }
  // The bytes of new entries that would not have to wait. It is UINT64_MAX
  // unless the network has recently been the bottleneck.
  uint64_t RoomForEntries(raft::Time now) const;
  // Likewise for large commands. This room is always limited, because a link
  // may be slow without having been the bottleneck yet.
  uint64_t RoomForLargeEntries(uint64_t unacknowledged) const;
  // Whether bytes have recently had to wait, although few were taken.
  bool IsNarrow(raft::Time now) const { return now < narrow_until_; }
  // Whether the network would take all waiting bytes within a few seconds.
  bool KeepsUp() const;

  // The unsent bytes that the kernel may take. Nothing can overtake them, but a
  // fast link needs them between two turns. They count as taken, so they must
  // stay a fraction of the window.
  int KernelBytes() const {
    // Even a slow link takes a first burst at once.
    if (window() < (512 << 10)) return kKernelBytesMin;
    return static_cast<int>(std::clamp<uint64_t>(std::bit_ceil(window() / 4),
                                                 kKernelBytesMin, 4 << 20));
  }

  void Hold(ConnectionId flow, Frame frame);
  std::optional<Frame> Take(uint64_t unsent);
  void Drop(ConnectionId flow);
  bool holds() const { return !held_.empty(); }
  uint64_t held_bytes() const { return held_.bytes(); }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(held_, window_min_, queued_, taken_, taken_before_, period_end_, sent_at_,
      advanced_at_, congested_until_, polled_);
    if (f.layout() >= 3) {
      f(recent_, recent_before_, recent_end_, drained_at_, narrow_until_);
    }
  }

 private:
  uint64_t window() const { return window_min_ + taken_ + taken_before_; }
  uint64_t recent() const { return recent_ + recent_before_; }
  void Measure(uint64_t taken, bool drained, raft::Time now);

  FairQueue<Frame> held_;
  uint64_t window_min_ = 0;
  uint64_t queued_ = 0;
  // What the network has taken in this period and in the previous period.
  uint64_t taken_ = 0;
  uint64_t taken_before_ = 0;
  raft::Time period_end_;
  raft::Time sent_at_;
  raft::Time advanced_at_;
  raft::Time congested_until_;
  bool polled_ = false;  // since bytes were last added
  // Like `taken_`, in periods of half a second.
  uint64_t recent_ = 0;
  uint64_t recent_before_ = 0;
  raft::Time recent_end_;
  raft::Time drained_at_;  // when no earlier bytes were left in the queue
  raft::Time narrow_until_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_PEER_OUTPUT_H_
