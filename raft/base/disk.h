// Identifies a node's disk, and the disks that founded its cluster.
//
// Nodes have numbers. Each disk also gets a random id when it is formatted,
// which distinguishes it from the disk that it replaces. This matters because
// Raft relies on what a node has acknowledged, and a blank disk under an old
// node number has lost that data.
#ifndef RAREGISTRY_RAFT_BASE_DISK_H_
#define RAREGISTRY_RAFT_BASE_DISK_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "raft/base/digest.h"
#include "raft/base/fields.h"
#include "raft/base/types.h"

namespace raregistry::raft {

// 0 means unknown. Release 1.0 assigned no disk ids.
using DiskId = StrongNumber<struct DiskIdTag>;
// A digest of the founders, which distinguishes two clusters with the same
// token. 0 means none.
using FoundingId = StrongNumber<struct FoundingIdTag>;

struct Founder {
  NodeId node;
  DiskId disk;

  bool operator==(const Founder&) const = default;
  RAREGISTRY_FIELDS(node, disk)
};
// Sorted by node, without duplicates.
using Founders = std::vector<Founder>;

inline FoundingId IdOf(const Founders& founders) {
  if (founders.empty()) return FoundingId(0);
  Digest digest;
  digest.Add(founders);
  return FoundingId(std::max<uint64_t>(digest.value(), 1));
}

// The id of a cluster that was recovered from one disk of another cluster
// (registry/recovery). Its members talk to no disk of any other cluster, not
// even to disks from release 1.0, which have no cluster id. Otherwise:
//   1. n1 is recovered. n2 and n3, which were only cut off, return, and n2
//      still leads.
//   2. n2's entries precede n1's new log, so n1 assumes that it has them and
//      acknowledges them.
// So the id itself shows that a cluster was recovered: its low 20 bits are a
// digest of the other bits, which hold the time and 12 bits of the disk id. Of
// two recoveries, the later one wins. Otherwise:
//   1. n1 is recovered, n2.2 and n3.2 join, and n1 is recovered again.
//   2. n2.2 and n3.2 return, and elect a leader between themselves.
constexpr int kRecoveredCheckBits = 20;
constexpr uint64_t RecoveredCheck(uint64_t rest) {
  return Mix(rest) >> (64 - kRecoveredCheckBits);
}
constexpr bool IsRecovered(FoundingId cluster) {
  const uint64_t rest = cluster.value() >> kRecoveredCheckBits;
  return rest != 0 && cluster.value() ==
                          (rest << kRecoveredCheckBits | RecoveredCheck(rest));
}
// `before`: the cluster that the disk was in, if any.
constexpr FoundingId RecoveredId(DiskId disk, uint64_t unix_seconds,
                                 FoundingId before) {
  constexpr int kDiskBits = 12;
  const uint64_t last =
      IsRecovered(before) ? before.value() >> (kRecoveredCheckBits + kDiskBits)
                          : 0;
  const uint64_t seconds = std::max(unix_seconds & UINT32_MAX, last + 1);
  const uint64_t rest =
      seconds << kDiskBits | Mix(disk.value()) >> (64 - kDiskBits);
  return FoundingId(rest << kRecoveredCheckBits | RecoveredCheck(rest));
}
// Whether `other` replaces `own`, so that members of `own` must stop once they
// learn of it.
constexpr bool IsSupersededBy(FoundingId own, FoundingId other) {
  return IsRecovered(other) && (!IsRecovered(own) || own < other);
}

// The cluster id that a disk stores after it has learned that its cluster was
// recovered from another disk. Its node never votes again.
inline constexpr FoundingId kGivenUp{1};

inline const Founder* FindFounder(const Founders& founders, NodeId node) {
  const auto found = std::ranges::find(founders, node, &Founder::node);
  return found == founders.end() ? nullptr : &*found;
}

// What a data directory stores about its disk and its cluster. An initial
// member learns the founders before it votes (raft/founding). A node that joins
// later learns only the cluster's id.
struct DiskRecord {
  DiskId disk;
  // 0 if the disk is in no cluster yet, or in one that release 1.0 founded.
  FoundingId cluster;
  Founders founders;     // empty at a member that joined
  bool founded = false;  // every founder is known to hold exactly these

  bool operator==(const DiskRecord&) const = default;
  RAREGISTRY_FIELDS(disk, cluster, founders, founded)
};

// The record of member `self` in a cluster that is already founded: a cluster
// with a single founder, or a simulation that skips the founding.
inline DiskRecord FoundedBy(const Founders& founders, NodeId self) {
  return {.disk = FindFounder(founders, self)->disk,
          .cluster = IdOf(founders),
          .founders = founders,
          .founded = true};
}

// A node's relation to its cluster, as stated in its hello.
enum class Stage : uint8_t {
  kOldRelease = 0,  // release 1.0 does not state a stage
  kFounder = 1,     // an initial member with an empty log; see raft/founding
  kMember = 2,      // it has an entry, or had one
  kJoiner = 3,      // without an entry, and formatted to join
};

// Why a node does not talk with another one.
enum class Refusal : uint8_t {
  kNone = 0,
  kOtherCluster = 1,  // same token, but other founders
  kOtherDisk = 2,     // a member's number, but not that member's disk
  kStranger = 3,      // not a member, and formatted to found a cluster
  kTooOld = 4,        // its release does not support the cluster's version
  kRunsTwice = 5,     // on a copy of a member's disk, and the member runs too
};

struct Introduction {
  Stage stage = Stage::kOldRelease;
  DiskId disk;
  FoundingId cluster;
  // Set in a responding hello: why the connection is being closed.
  Refusal refusal = Refusal::kNone;

  bool operator==(const Introduction&) const = default;
  RAREGISTRY_FIELDS(stage, disk, cluster, refusal)
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_BASE_DISK_H_
