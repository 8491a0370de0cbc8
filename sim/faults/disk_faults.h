// Faults of disks: slowness, errors and corruption.
#ifndef RAREGISTRY_SIM_FAULTS_DISK_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_DISK_FAULTS_H_

#include "sim/disk/sim_disk.h"
#include "sim/faults/fault_facts.h"

namespace raregistry::sim {

struct SlowDisk {
  static constexpr std::string_view kName = "SlowDisk";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile, kNeedsVictimUpSometime | kSetsOwnSetting,
      "SlowDisk victim=leader percent=3000 length=1s",
      "Disk jobs take this percentage of their usual time."};
  Victim victim;
  int64_t percent = 100;
  int64_t length_us = 0;
  bool snapshots_only = false;  // The Raft log is as fast as usual.
  std::string Words(const FaultWords& say) const {
    return say.For(say.Disk(victim) + " takes " + say.Longer(percent) +
                   (snapshots_only ? " for snapshots" : ""));
  }
  bool operator==(const SlowDisk&) const = default;
  RAREGISTRY_FIELDS(victim, percent, length_us, snapshots_only)
};

struct DiskStall {
  static constexpr std::string_view kName = "DiskStall";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile | kClockProfile,
      kNeedsVictimUp | kEndsByItself, "DiskStall victim=leader length=1s",
      "The disk hangs."};
  Victim victim;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Disk(victim) + " hangs");
  }
  bool operator==(const DiskStall&) const = default;
  RAREGISTRY_FIELDS(victim, length_us)
};

// The next sync fails; the node must stop by itself. Some of what was to be
// synced is lost, and the disk says OK from then on.
struct SyncError {
  static constexpr std::string_view kName = "SyncError";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile, kNoTraits,
      "SyncError victim=leader length=1s",
      "The next sync fails, and the node stops."};
  Victim victim;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Disk(victim) +
                   " fails its next sync, which stops the node");
  }
  bool operator==(const SyncError&) const = default;
  RAREGISTRY_FIELDS(victim, down_us)
};

// The disk's next operation of a class but `skip` fails, be it in a job or in a
// boot. It stops the node, or keeps it from starting, for `down_us`.
struct DiskFailure {
  static constexpr std::string_view kName = "DiskFailure";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile, kNoTraits,
      "DiskFailure victim=n2 of=write length=1s",
      "After `skip` good operations of the kind `of`, one fails: with an I/O "
      "error, or with `full` for lack of space."};
  Victim victim;
  OperationClass of = OperationClass::kWrite;
  uint32_t skip = 0;
  bool full = false;  // no room for it; otherwise an I/O error
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    const std::string operation = of == OperationClass::kOther
                                      ? "metadata operation"
                                      : std::string(ToString(of));
    return say.For(
        say.Disk(victim) + " fails a " + operation +
        (full ? " for lack of space" : " with an I/O error") +
        (skip == 0 ? "" : " after " + say.Counted(skip, "good " + operation)) +
        ", which can stop the node");
  }
  bool operator==(const DiskFailure&) const = default;
  RAREGISTRY_FIELDS(victim, of, skip, full, down_us)
};

// No more than `room` bytes fit on the disk for a while.
struct DiskFull {
  static constexpr std::string_view kName = "DiskFull";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile, kNeedsVictimUpSometime | kSetsOwnSetting,
      "DiskFull victim=n2 length=1s",
      "Only `room` more bytes fit on the disk. The Raft log first uses up the "
      "space that it has reserved, which `config segment_bytes=2048` keeps "
      "small."};
  Victim victim;
  uint32_t room = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Disk(victim) +
                   (room == 0
                        ? " is full"
                        : " has only " + say.Counted(room, "byte") + " free"));
  }
  bool operator==(const DiskFull&) const = default;
  RAREGISTRY_FIELDS(victim, room, length_us)
};

struct DiskReadOnly {
  static constexpr std::string_view kName = "DiskReadOnly";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile, kNeedsVictimUpSometime | kSetsOwnSetting,
      "DiskReadOnly victim=n2 length=1s", "The file system becomes read-only."};
  Victim victim;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Disk(victim) + " is read-only");
  }
  bool operator==(const DiskReadOnly&) const = default;
  RAREGISTRY_FIELDS(victim, length_us)
};

// What was synced is damaged, if the fault budget allows it: bits rot, the last
// write is lost or went elsewhere. `salt` decides where and how.
struct DamageDisk {
  static constexpr std::string_view kName = "DamageDisk";
  static constexpr FaultFacts kFacts{
      Family::kDisk, kDiskProfile, kNoTraits, "DamageDisk victim=n2",
      "Synced data is corrupted. `salt` is the seed that decides where. "
      "`kind=newest_bit` flips one bit in the newest batch of the Raft log."};
  Victim victim;
  DamageKind kind = DamageKind::kBitRot;
  uint64_t salt = 0;
  std::string Words(const FaultWords& say) const {
    constexpr const char* kEffects[] = {
        // in the order of DamageKind
        " corrupts stored bytes", " loses a synced write",
        " puts a write in the wrong place", " flips a stored bit",
        " flips a bit in the newest batch of its Raft log"};
    return say.Disk(victim) + kEffects[static_cast<size_t>(kind)];
  }
  bool operator==(const DamageDisk&) const = default;
  RAREGISTRY_FIELDS(victim, kind, salt)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_DISK_FAULTS_H_
