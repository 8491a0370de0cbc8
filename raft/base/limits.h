// Every bound in one place; relations between bounds are asserted here.
#ifndef RAREGISTRY_RAFT_BASE_LIMITS_H_
#define RAREGISTRY_RAFT_BASE_LIMITS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "raft/base/fields.h"

namespace raregistry::raft {

// FORMAT: part of the wire and disk formats. Both sides must agree.
inline constexpr size_t kFrameHeaderBytes = 16;
inline constexpr size_t kFrameBytesMax = 1 << 20;  // header included
inline constexpr size_t kEntryBytesMax = 256 << 10;

// A snapshot's pieces, as they stand in its file and in messages.
inline constexpr size_t kSnapshotPieceBytesMax = 256 << 10;
inline constexpr size_t kSnapshotConfigurationBytesMax = 64 << 10;
// Counted for every slice of the state beside its payload, in a message as in
// the file.
inline constexpr size_t kSnapshotSliceOverheadBytes = 24;
static_assert(kSnapshotPieceBytesMax + kSnapshotConfigurationBytesMax + 1024 <
                  kFrameBytesMax,
              "a piece must fit into one frame");

// A WAL segment as created; any size can be read.
inline constexpr size_t kWalSegmentBytes = 16 << 20;

// Cluster size.
inline constexpr int kVotersMax = 7;
inline constexpr int kLearnersMax = 9;
// In a joint phase the voters before and after may have nobody in common.
inline constexpr int kMembersMax = 2 * kVotersMax + kLearnersMax;
inline constexpr size_t kContactBytesMax = 1024;

// Replication. An append carries at least one entry and then as many as fit.
inline constexpr size_t kAppendBytesMax = 512 << 10;
inline constexpr size_t kAppendEntriesMax = 4096;
// Counted for every entry beside its payload: what its index, term and framing
// take, rounded up. Keeps a million empty commands from being free.
inline constexpr size_t kEntryOverheadBytes = 32;
inline constexpr int kInflightAppendsMax = 64;  // per follower
// Committed in one turn, at most: they are applied in it, which takes 1 to 4 us
// each, and heartbeats and votes wait.
inline constexpr size_t kCommitStepEntries = 512;
inline constexpr size_t kInflightBytesMax = 8 << 20;
inline constexpr size_t kUncommittedBytesMax = 64 << 20;  // then back-pressure
// The entries that a node keeps in memory. It reads older ones from its disk.
inline constexpr uint64_t kCacheBytesMax = 256 << 20;

static_assert(kAppendBytesMax >= kEntryBytesMax + kEntryOverheadBytes,
              "an append must make progress past one large entry");
static_assert(kFrameBytesMax >= kAppendBytesMax + kEntryBytesMax,
              "an encoded append must fit into one frame");
static_assert(kInflightBytesMax >= 2 * kAppendBytesMax,
              "the window must hold more than one append");

// How much of a leader's bounds is used. What ships is what stands here; the
// simulator makes them tiny, so that a run of seconds meets what a production
// leader meets under load.
struct Limits {
  static constexpr std::string_view kName = "Limits";
  // Less than may be: on a link of 1 MB/s a full one would take an election
  // timeout, in which the leader hears of nobody and steps down.
  uint64_t append_bytes = 128 << 10;
  uint64_t append_entries = kAppendEntriesMax;
  uint64_t inflight_appends = kInflightAppendsMax;
  uint64_t inflight_bytes = kInflightBytesMax;
  uint64_t uncommitted_bytes = kUncommittedBytesMax;
  // Entries that a new leader may have to apply still where a follower has applied
  // them; with more the follower leads. To apply them takes some 5 ms, to hand
  // over about as long.
  uint64_t apply_lag = 5'000;
  // Lowers the number of entries that one turn commits or frees.
  uint64_t batch_entries = UINT64_MAX;
  // The longest that a read waits for the fastest quorum before the leader asks
  // all peers.
  uint64_t read_fallback_us = 6'000;
  uint64_t cache_bytes = kCacheBytesMax;

  // Each is at least 1, and at most the constant: receivers, frames and the
  // window's memory rely on that.
  constexpr bool valid() const {
    const auto in = [](uint64_t limit, uint64_t most) {
      return limit >= 1 && limit <= most;
    };
    return in(append_bytes, kAppendBytesMax) &&
           in(append_entries, kAppendEntriesMax) &&
           in(inflight_appends, kInflightAppendsMax) &&
           in(inflight_bytes, kInflightBytesMax) &&
           in(uncommitted_bytes, kUncommittedBytesMax) &&
           in(apply_lag, UINT64_MAX) && in(batch_entries, UINT64_MAX) &&
           in(read_fallback_us, 1'000'000) && in(cache_bytes, kCacheBytesMax);
  }
  // The size of one read from the disk. By default it exceeds a batch of
  // writes, so that a reader catches up although the two take turns.
  constexpr uint64_t read_bytes() const {
    return std::clamp<uint64_t>(cache_bytes / 8, 1, 4 << 20);
  }
  // The precision with which the log knows its size; see LogSizes.
  constexpr uint64_t mark_bytes() const {
    return std::max<uint64_t>(cache_bytes / 64, 256);
  }
  constexpr uint64_t commit_step() const {
    return std::min<uint64_t>(kCommitStepEntries, batch_entries);
  }
  bool operator==(const Limits&) const = default;
  RAREGISTRY_FIELDS(append_bytes, append_entries, inflight_appends,
                    inflight_bytes, uncommitted_bytes, apply_lag, batch_entries,
                    read_fallback_us, cache_bytes)
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_BASE_LIMITS_H_
