// Faults that operators cause: wrong, lost and cloned disks, changes of
// release, and the loss of the whole cluster.
#ifndef RAREGISTRY_SIM_FAULTS_MEMBER_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_MEMBER_FAULTS_H_

#include <array>

#include "raft/base/behavior.h"
#include "sim/faults/fault_facts.h"

namespace raregistry::sim {

enum class StrangeDisk : uint8_t {
  kBlank = 0,         // reformatted as an initial member
  kBlankJoiner = 1,   // reformatted to join, under its old number
  kOtherCluster = 2,  // a node of this number, of another cluster of this token
  kOtherNode = 3,     // another node's: it must not start at all
  // Like kBlankJoiner, for a voter that joined later. The plan never adds it as
  // a learner again, because it could then legally be admitted.
  kBlankVoter = 4,
};
std::string_view ToString(StrangeDisk kind);

// If the fault budget allows it, the node loses its disk, and restarts on
// another one after `down_us`. From then on it must neither vote nor count
// toward a majority. With kOtherNode, it gets its own disk back immediately.
struct ReplaceDisk {
  static constexpr std::string_view kName = "ReplaceDisk";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kDiskProfile | kProcessProfile, kNoTraits,
      "ReplaceDisk victim=n2 length=1s",
      "The node restarts on a wrong disk, and must stay out of the cluster."};
  Victim victim;
  StrangeDisk kind = StrangeDisk::kBlank;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    const char* const disk =
        kind == StrangeDisk::kOtherCluster ? "a disk of another cluster"
        : kind == StrangeDisk::kOtherNode  ? "the disk of another node"
        : kind == StrangeDisk::kBlank ? "a blank disk, as an initial member"
                                      : "a blank disk, as a joining node";
    return say.Who(victim) + " restarts after " + say.Length() + " on " + disk;
  }
  bool operator==(const ReplaceDisk&) const = default;
  RAREGISTRY_FIELDS(victim, kind, down_us)
};

// Stops the process, and restarts it with the behavior of `release`. With
// `old`, it supports only an earlier cluster version. With `held`, its operator
// pins the cluster version instead.
struct ChangeRelease {
  static constexpr std::string_view kName = "ChangeRelease";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kProcessProfile, kNoTraits,
      "ChangeRelease victim=n2 release=1.5 length=1s",
      "The node restarts and behaves like that release, by default the current "
      "one. `config releases=1.5,1.6,1.7` names the first release of each "
      "node. With `old`, the node supports only an earlier cluster version, as "
      "all do after `config old_release=yes`. `held` pins its cluster "
      "version."};
  Victim victim;
  bool old = false;
  bool held = false;
  int64_t down_us = 0;
  raft::Release release = raft::kCurrentRelease;
  std::string Words(const FaultWords& say) const {
    std::string name = old ? "an old release" : "the current release";
    if (release != raft::kCurrentRelease) {
      name = "release " + ToString(release) +
             (old ? " with an old cluster version" : "");
    }
    return say.Down(say.Who(victim) + " changes to " + name +
                    (held && !old ? " with a pinned cluster version" : ""));
  }
  bool operator==(const ChangeRelease&) const = default;
  RAREGISTRY_FIELDS(victim, old, held, down_us, release)
};

struct ChangeSettings {
  static constexpr std::string_view kName = "ChangeSettings";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kNoTraits,
      "ChangeSettings victim=n2 lease_only=yes length=1s",
      "The node restarts with another `name_release`. One line for each node "
      "makes a rolling restart."};
  Victim victim;
  bool lease_only = false;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Down(
        say.Who(victim) + " changes to " +
        (lease_only ? "name_release = lease" : "the default name_release"));
  }
  bool operator==(const ChangeSettings&) const = default;
  RAREGISTRY_FIELDS(victim, lease_only, down_us)
};

struct EndFaults {
  static constexpr std::string_view kName = "EndFaults";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kAllOrNothing, "EndFaults",
      "All faults end, and those that are due before the heal are withheld. "
      "After `and`, it keeps later faults from repairing the damage."};
  static std::string Words(const FaultWords& /*say*/) {
    return "all faults end";
  }
  bool operator==(const EndFaults&) const = default;
  RAREGISTRY_FIELDS()
};

// With WorldConfig::rejoin, and if the cluster can spare the copy, the node
// restarts on an empty disk. With `image`, the disk has its directory from
// before it enrolled. With `returns`, it is the disk that the node lost last.
struct WipeDisk {
  static constexpr std::string_view kName = "WipeDisk";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kNeedsRejoin,
      "WipeDisk victim=n2 length=1s",
      "The node rejoins with an empty disk. With `image` it gets its directory "
      "from before it enrolled, and with `returns` the disk that it lost "
      "last."};
  Victim victim;
  bool image = false;
  bool returns = false;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Who(victim) + " restarts after " + say.Length() + " on " +
           (returns ? "the disk that it had lost" : "an empty disk");
  }
  bool operator==(const WipeDisk&) const = default;
  RAREGISTRY_FIELDS(victim, image, returns, down_us)
};

// With WorldConfig::rejoin, a machine at another address runs with the node's
// configuration, on an empty disk or on a copy of the node's.
struct CloneNode {
  static constexpr std::string_view kName = "CloneNode";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kNeedsRejoin | kSetsOwnSetting,
      "CloneNode victim=n2 length=1s",
      "Another machine runs with the node's configuration, on an empty or a "
      "copied disk."};
  Victim victim;
  bool with_disk = false;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(
        say.Who(victim) + " has a clone " +
        (with_disk ? "with a copy of its disk" : "with an empty disk"));
  }
  bool operator==(const CloneNode&) const = default;
  RAREGISTRY_FIELDS(victim, with_disk, length_us)
};

enum class RecoveryMethod : uint8_t {
  kNotNeeded,
  kRecover,       // Continues with one disk.
  kRestore,       // Continues with a backup.
  kRestoreEmpty,  // Continues with an empty state.
  kFormat,  // Formats all nodes as for a first start, and later clones one.
};
inline constexpr std::array kWaysBack = {
    RecoveryMethod::kNotNeeded, RecoveryMethod::kRecover,
    RecoveryMethod::kRestore, RecoveryMethod::kRestoreEmpty,
    RecoveryMethod::kFormat};
std::string_view ToString(RecoveryMethod way);

// All members are lost at once, and an operator follows docs/recovery.md.
// Unlike other faults, it can happen after the heal.
struct LoseCluster {
  static constexpr std::string_view kName = "LoseCluster";
  static constexpr FaultFacts kFacts{
      Family::kOperator, kNoProfile, kMayFollowHeal,
      "LoseCluster way_back=recover",
      "All nodes are lost, and an operator recovers the cluster. With "
      "`everywhere` the operator restores on every node, and with `grows` adds "
      "the other nodes again. It needs a workload, and may follow the heal."};
  RecoveryMethod way_back = RecoveryMethod::kRecover;
  bool everywhere = false;  // The operator restores on every node.
  bool grows = false;       // The operator then adds the other nodes again.
  std::string Words(const FaultWords&) const {
    return "all members are lost; the operator's method is " +
           std::string(ToString(way_back));
  }
  bool operator==(const LoseCluster&) const = default;
  RAREGISTRY_FIELDS(way_back, everywhere, grows)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_MEMBER_FAULTS_H_
