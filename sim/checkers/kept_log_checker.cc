#include "sim/checkers/kept_log_checker.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "raft/io/message.h"
#include "raft/raft.h"

namespace raregistry::sim {
namespace {

uint64_t CachedBytes(const raft::Raft& raft, raft::Index after,
                     raft::Index through) {
  uint64_t bytes = 0;
  for (raft::Index i = after + 1; i <= through; ++i) {
    bytes += raft::EntryBytes(raft.entry(i));
  }
  return bytes;
}

// Entries stay while they are not durable, and on a leader until they are
// committed. Those up to `settled` were both when the current turn began. The
// log knows its size only at marks, and one entry of any size can lie between
// two marks.
std::string WhyWrongCache(const raft::Raft& raft, raft::Index settled) {
  if (raft.evicted() > std::max(raft.stable_index(), raft.base().index)) {
    return "it has evicted entries that are not durable";
  }
  const raft::Limits& limits = raft.config().limits;
  // No simulated log reaches the default size.
  if (limits.cache_bytes == raft::kCacheBytesMax) return "";
  const uint64_t bytes = CachedBytes(raft, raft.evicted(), settled);
  uint64_t largest = 0;
  for (raft::Index i = raft.evicted() + 1; i <= settled; ++i) {
    largest = std::max<uint64_t>(largest, raft::EntryBytes(raft.entry(i)));
  }
  if (bytes <= limits.cache_bytes + 2 * limits.mark_bytes() + largest) {
    return "";
  }
  return "it has " + std::to_string(bytes) +
         " bytes of settled entries in memory, but its cache holds only " +
         std::to_string(limits.cache_bytes);
}

// Whether the leader sends a snapshot whose following log it has forgotten.
bool SendsUselessSnapshot(const raft::Raft& raft) {
  return std::ranges::any_of(raft.peers(), [&raft](const raft::Peer& peer) {
    const raft::SnapshotSending& sending = peer.follower.sending;
    return peer.follower.needs_snapshot() && !sending.offering() &&
           sending.snapshot().index < raft.base().index;
  });
}

}  // namespace

std::string WhyWrongLogIsKept(const registry::Node& node, raft::Index before) {
  const raft::Raft& raft = node.raft();
  const raft::Index base = raft.base().index;
  const std::string begins =
      "its log begins after index " + std::to_string(base.value());
  raft::Index all_have = raft.last_index();
  if (raft.role() == raft::Role::kLeader) {
    for (const raft::Peer& peer : raft.peers()) {
      all_have = std::min(all_have, peer.follower.progress.match());
    }
  }
  if (base > std::max(before, all_have)) {
    return begins + ", but a follower has only " +
           std::to_string(all_have.value());
  }
  const bool leads = raft.role() == raft::Role::kLeader;
  // With a limit of 0, CatchUpLog neither keeps nor counts anything.
  if (leads && node.behavior().keeps_log_for_catch_up() &&
      node.limits().catch_up_bytes > 0 && SendsUselessSnapshot(raft) &&
      node.catch_up_log().abandoned() == 0) {
    return begins + ", after a snapshot that it sends, and it reports nothing";
  }
  if (node.behavior().reads_log_back()) {
    return base > before ? begins + ", after its previous snapshot" : "";
  }
  // The first entry is needed, and may have any size.
  if (base >= raft.stable_index()) return "";
  const uint64_t covered = CachedBytes(raft, base + 1, raft.snapshot().index);
  if (base >= all_have &&
      (base >= before || covered <= node.limits().catch_up_bytes)) {
    return "";
  }
  if (covered <= node.limits().snapshot_bytes / 4) return "";
  return begins + ", with " + std::to_string(covered) +
         " bytes that its snapshot covers, beyond its bound or for nobody";
}

std::string SyncsChecker::OnSynced(const registry::Node& node) {
  const raft::Raft& raft = node.raft();
  const raft::Index snapshot = raft.snapshot().index;
  if (std::exchange(snapshot_, snapshot) != snapshot) OnSnapshot();
  state_bytes_ = std::max(state_bytes_, node.state().memory());
  const raft::Index applied = node.state().applied();
  if (std::exchange(applied_, applied) == applied || !node.CanBeSaved() ||
      node.DefersSnapshot() || raft.members().members.empty() ||
      !raft.KnowsCommittedMembers()) {
    return "";
  }
  // The changelog lists this as a fault of the releases before 1.6.
  if (!node.behavior().snapshots_after_syncs()) return "";
  // The node decides at the end of a turn, when it may be busy again.
  constexpr uint64_t kSlack = 32;
  const registry::Limits& limits = node.limits();
  const uint64_t most = limits.snapshot_syncs + limits.snapshot_gap_syncs +
                        state_bytes_ / registry::kSyncBytesMin + kSlack;
  if (++syncs_ <= most || limits.snapshot_syncs == 0) return "";
  return "it has synced its Raft log " + std::to_string(syncs_) +
         " times without beginning a snapshot";
}

std::string LogBytesChecker::OnTurnEnd(const registry::Node& node) {
  const raft::Raft& raft = node.raft();
  if (node.behavior().reads_log_back()) {
    const raft::Index settled = std::min(raft.stable_index(), raft.commit());
    return WhyWrongCache(raft, std::exchange(last_, settled));
  }
  const raft::Limits& leader = raft.config().limits;
  const registry::Limits& limits = node.limits();
  // No simulated log reaches the default limits.
  if (node.memory() == 0 || !node.behavior().limits_log_memory() ||
      leader.inflight_bytes == raft::kInflightBytesMax ||
      std::exchange(last_, raft.last_index()) == raft.last_index()) {
    return "";
  }
  uint64_t bytes = 0;
  uint64_t largest = 0;
  for (raft::Index i = raft.snapshot().index + 1; i <= last_; ++i) {
    bytes += raft::EntryBytes(raft.entry(i));
    largest = std::max<uint64_t>(largest, raft::EntryBytes(raft.entry(i)));
  }
  // A new leader's probe needs no acknowledgment.
  if (std::exchange(term_, raft.term()) != raft.term()) {
    inherited_ = bytes;
  }
  state_bytes_ = std::max(state_bytes_, node.state().memory());
  const uint64_t own = 2 * limits.snapshot_bytes +
                       2 * limits.snapshot_surge_bytes +
                       std::max(node.memory() / 4, state_bytes_ / 2);
  const uint64_t window = leader.inflight_bytes + leader.append_bytes + largest;
  const uint64_t most =
      std::max(inherited_, own + leader.uncommitted_bytes + 2 * window) +
      window;
  if (bytes <= most) {
    return "";
  }
  return "its Raft log has " + std::to_string(bytes) +
         " bytes after its snapshot, but its memory limit allows only " +
         std::to_string(most);
}

}  // namespace raregistry::sim
