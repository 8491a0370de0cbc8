// Faults of the nodes' processes: crashes, stops, pauses and slowness.
#ifndef RAREGISTRY_SIM_FAULTS_PROCESS_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_PROCESS_FAULTS_H_

#include "sim/faults/fault_facts.h"

namespace raregistry::sim {

// The process dies at once. `power`: the machine with it; what was not synced
// may be lost, and its connections fall silent. Otherwise the kernel ends its
// connections and keeps what was written.
struct Crash {
  static constexpr std::string_view kName = "Crash";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kDiskProfile | kProcessProfile,
      kNeedsVictimUp | kAllOrNothing, "Kill victim=leader length=1s",
      "SIGKILL; written data survives. Another name is Crash. `Power` is Crash "
      "with power=yes: the machine loses power, and with it data that was not "
      "synced."};
  Victim victim;
  bool power = false;
  int64_t down_us = 0;
  // The first boots after it crash in turn, each a few file operations in.
  uint32_t crashes_in_boot = 0;
  std::string Words(const FaultWords& say) const {
    return say.Down(say.Who(victim) + say.Dies(power)) +
           (crashes_in_boot == 0
                ? ""
                : ", then crashes " + say.Counted(crashes_in_boot, "time") +
                      " while starting");
  }
  bool operator==(const Crash&) const = default;
  RAREGISTRY_FIELDS(victim, power, down_us, crashes_in_boot)
};

// The process dies inside a loop turn, when it has done `effects` more port
// calls; what the turn still wanted to do is not done.
struct CrashAtEffect {
  static constexpr std::string_view kName = "CrashAtEffect";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kProcessProfile, kNeedsVictimUp,
      "CrashAtEffect victim=leader effects=3 length=1s",
      "The node is killed after this many more sends, connection changes or "
      "disk jobs."};
  Victim victim;
  uint32_t effects = 0;
  bool power = false;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Down(say.Who(victim) + say.Dies(power) +
                    " within a turn, after " +
                    say.Counted(effects, "more action") + ",");
  }
  bool operator==(const CrashAtEffect&) const = default;
  RAREGISTRY_FIELDS(victim, effects, power, down_us)
};

// The power fails inside a disk job, when `operations` more file operations are
// done.
struct CrashInDiskJob {
  static constexpr std::string_view kName = "CrashInDiskJob";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kDiskProfile | kProcessProfile, kNeedsVictimUp,
      "CrashInDiskJob victim=leader operations=1 length=1s",
      "The power fails after this many more file operations."};
  Victim victim;
  uint32_t operations = 0;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Down(say.Who(victim) + " loses power after " +
                    say.Counted(operations, "more file operation"));
  }
  bool operator==(const CrashInDiskJob&) const = default;
  RAREGISTRY_FIELDS(victim, operations, down_us)
};

// Every node loses power at once; each comes back at its own time.
struct PowerCut {
  static constexpr std::string_view kName = "PowerCut";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kDiskProfile | kProcessProfile, kNeedsAnyNodeUp,
      "PowerCut length=1s", "All machines lose power, and return one by one."};
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("all nodes lose power") + ", then restart one by one";
  }
  bool operator==(const PowerCut&) const = default;
  RAREGISTRY_FIELDS(down_us)
};

// SIGSTOP: arrivals wait, time goes on.
struct Pause {
  static constexpr std::string_view kName = "Pause";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kClockProfile | kProcessProfile,
      kNeedsVictimUp | kEndsByItself, "Freeze victim=leader length=1s",
      "SIGSTOP, and then SIGCONT. Another name is Pause."};
  Victim victim;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Who(victim) + " is frozen");
  }
  bool operator==(const Pause&) const = default;
  RAREGISTRY_FIELDS(victim, length_us)
};

// The loop takes `percent` of its usual time for a turn.
struct SlowNode {
  static constexpr std::string_view kName = "SlowNode";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kClockProfile, kNeedsVictimUpSometime | kSetsOwnSetting,
      "SlowNode victim=n2 percent=1000 length=1s",
      "The node's work takes this percentage of its usual time."};
  Victim victim;
  int64_t percent = 100;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("the turns of " + say.Who(victim) + " take " +
                   say.Longer(percent));
  }
  bool operator==(const SlowNode&) const = default;
  RAREGISTRY_FIELDS(victim, percent, length_us)
};

// A node comes up and dies again, and again: every `up_us + down_us` it is
// killed (or loses power) and stays down for `down_us`. At the end it is
// started for good.
struct CrashLoop {
  static constexpr std::string_view kName = "CrashLoop";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kProcessProfile, kNeedsVictimUpSometime | kActsAtOnce,
      "CrashLoop victim=n2 up=300ms down=100ms length=1s",
      "The node is killed again and again."};
  Victim victim;
  bool power = false;
  int64_t up_us = 0;
  int64_t down_us = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Who(victim) + say.Dies(power) + " every " +
                   say.Time(up_us + down_us));
  }
  bool operator==(const CrashLoop&) const = default;
  RAREGISTRY_FIELDS(victim, power, up_us, down_us, length_us)
};

// SIGTERM: a leader hands over first, then the process ends, and comes back
// after `down_us`.
struct CleanStop {
  static constexpr std::string_view kName = "CleanStop";
  static constexpr FaultFacts kFacts{
      Family::kProcess, kProcessProfile, kNeedsVictimUp | kAllOrNothing,
      "Stop victim=leader length=1s",
      "SIGTERM; a leader hands over first. Another name is CleanStop."};
  Victim victim;
  int64_t down_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Down(say.Who(victim) + " stops cleanly");
  }
  bool operator==(const CleanStop&) const = default;
  RAREGISTRY_FIELDS(victim, down_us)
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_PROCESS_FAULTS_H_
