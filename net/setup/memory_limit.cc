#include "net/setup/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace raregistry::net {
namespace {

using registry::kLogShare;

// The memory that the process needs without names, clients or a Raft log.
constexpr uint64_t kProcessBytes = 16 << 20;
constexpr uint64_t kSnapshotBytesMin = 1 << 20;
constexpr uint64_t kHistoryBytesMin = 1 << 20;
constexpr uint64_t kHttpShareMin = 8 << 20;
// The least in which DivideSpareMemory fits the buffers of a leader of five.
constexpr uint64_t kBufferBytesMin = 36 << 20;

// The number in the first line of a file. Returns UINT64_MAX if the file is
// missing, or if the line is not a number, such as "max".
uint64_t ReadLimit(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  uint64_t limit = 0;
  return std::getline(file, line) && absl::SimpleAtoi(line, &limit)
             ? limit
             : UINT64_MAX;
}

// The lowest limit of a cgroup and its ancestors. A container may see its own
// group as the root, but be given the group's outside path. Only the root
// exists then.
uint64_t LimitOfGroups(const std::string& top, std::string path,
                       const std::string& file) {
  uint64_t limit = ReadLimit(absl::StrCat(top, "/", file));
  while (path.size() > 1) {
    limit = std::min(limit, ReadLimit(absl::StrCat(top, path, "/", file)));
    path.resize(path.rfind('/'));
  }
  return limit;
}

// All buffers of a leader.
uint64_t BufferBytes(const registry::ReplicaOptions& options,
                     uint64_t followers) {
  const registry::Limits& limits = options.limits;
  return limits.history_bytes + limits.snapshot_copy_bytes +
         (2 + registry::kWatchBytesPerRequestByte) * limits.request_bytes +
         options.raft_limits.uncommitted_bytes +
         options.all_client_queues_bytes_max +
         followers * options.peer_queue_bytes_max;
}

uint64_t SnapshotBytes(uint64_t limit,
                       const registry::ReplicaOptions& options) {
  return std::max(std::min(options.limits.snapshot_bytes, limit / 32),
                  kSnapshotBytesMin);
}

// The shares fit into `spare` together, for a leader of five members.
// The minimums keep the largest messages flowing.
void DivideSpareMemory(uint64_t spare, registry::ReplicaOptions* options) {
  constexpr uint64_t kMib = 1 << 20;
  const auto lower = [](auto* bound, uint64_t share, uint64_t minimum) {
    *bound = std::min<uint64_t>(*bound, std::max(share, minimum));
  };
  lower(&options->limits.history_bytes, spare / 8, kHistoryBytesMin);
  lower(&options->limits.request_bytes, spare / 32, kMib);
  lower(&options->limits.snapshot_copy_bytes, spare / 16, kMib);
  lower(&options->raft_limits.uncommitted_bytes, spare / 16, 4 * kMib);
  options->all_client_queues_bytes_max = std::max(spare / 8, 4 * kMib);
  lower(&options->client_queue_bytes_max, spare / 8, 4 * kMib);
  lower(&options->peer_queue_bytes_max, spare / 32, 4 * kMib);
  // A full window must fit into the queue, or its end would be dropped.
  lower(&options->raft_limits.inflight_bytes, options->peer_queue_bytes_max / 2,
        kMib);
}

}  // namespace

uint64_t MemoryLimit(const std::string& root) {
  const std::string groups = root + "/sys/fs/cgroup";
  uint64_t limit = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) *
                   static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  // Lines are "ID:CONTROLLERS:PATH", of version 2 "0::PATH".
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {
    const size_t first = line.find(':');
    const size_t second = line.find(':', first + 1);
    if (first == std::string::npos || second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    const std::string path = line.substr(second + 1);
    if (controllers.empty()) {
      // Above memory.high, the kernel slows the process down to a crawl.
      limit = std::min({limit, LimitOfGroups(groups, path, "memory.max"),
                        LimitOfGroups(groups, path, "memory.high")});
    } else if (("," + controllers + ",").find(",memory,") !=
               std::string::npos) {
      limit = std::min(limit, LimitOfGroups(groups + "/memory", path,
                                            "memory.limit_in_bytes"));
    }
  }
  return limit;
}

uint64_t TakeMemoryLimit(uint64_t limit, uint64_t feature_bytes,
                         registry::ReplicaOptions* options) {
  uint64_t* const snapshot = &options->limits.snapshot_bytes;
  *snapshot = SnapshotBytes(limit, *options);
  uint64_t* const surge = &options->limits.snapshot_surge_bytes;
  *surge = std::max(std::min(*surge, limit / 32), kSnapshotBytesMin);
  const uint64_t taken = kProcessBytes + kLogShare * *snapshot;
  // The heap takes a fifth more than what the state counts (500,000 names). At
  // least something: 0 would mean that there is no limit.
  options->memory = limit > taken ? (limit - taken) / 6 * 5 : 1;
  // The state may fill one half of the rest. The other half is needed only
  // while the node loads a snapshot of the leader, and is spare until then.
  const uint64_t half = (limit - std::min(limit, taken)) / 2;
  DivideSpareMemory(half - std::min(half, feature_bytes), options);
  // A follower that keeps up must not evict entries before it applies them. It
  // has no other use for a leader's buffers.
  raft::Limits& raft = options->raft_limits;
  raft.cache_bytes = std::min(
      raft.cache_bytes, std::max(kLogShare * *snapshot,
                                 raft.uncommitted_bytes + raft.inflight_bytes));
  const uint64_t followers =
      std::clamp<size_t>(options->members.size(), 1, 5) - 1;
  const uint64_t needed =
      taken + half + feature_bytes + BufferBytes(*options, followers);
  // Some buffers have more than their shares, and the history pays for that.
  uint64_t* const history = &options->limits.history_bytes;
  const uint64_t excess = needed - std::min(needed, limit);
  const uint64_t cut =
      std::min(excess, *history - std::min(*history, kHistoryBytesMin));
  *history -= cut;
  return excess - cut;
}

uint64_t HttpShareOf(uint64_t limit, uint64_t feature_bytes,
                     const registry::ReplicaOptions& options) {
  const uint64_t taken =
      kProcessBytes + kLogShare * SnapshotBytes(limit, options);
  const uint64_t half = (limit - std::min(limit, taken)) / 2;
  const uint64_t spare = half - std::min(half, feature_bytes);
  const uint64_t beyond_minimums = spare - std::min(spare, kBufferBytesMin);
  return std::max(std::min(spare / 3, beyond_minimums), kHttpShareMin);
}

}  // namespace raregistry::net
