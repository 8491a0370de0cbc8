// FaultPlan: what is done to a cluster, as an explicit list of typed faults.
// A seed draws one (swarm testing: each seed switches on a random subset of the
// classes, with random strengths); a test or a shrinker writes one by hand.
// Every fault carries its own length, so that taking one out leaves the rest a
// valid plan.
//
// Inside the fault model: whatever is in a plan, at most unsynced bytes are
// lost, and of what was synced no more than a fault budget allows
// (fault_budget.h). So every plan that ends (heal_at_us) leaves a cluster that
// recovers; but for damage beyond a minority of the copies, where it was asked
// for (WorldConfig).
#ifndef RAREGISTRY_SIM_FAULTS_FAULT_PLAN_H_
#define RAREGISTRY_SIM_FAULTS_FAULT_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/variant.h"
#include "sim/disk/sim_disk.h"
#include "sim/faults/client_faults.h"
#include "sim/faults/clock_faults.h"
#include "sim/faults/disk_faults.h"
#include "sim/faults/member_faults.h"
#include "sim/faults/network_faults.h"
#include "sim/faults/operator_requests.h"
#include "sim/faults/process_faults.h"
#include "sim/faults/victim.h"
#include "sim/world/random.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {

struct Fault
    : std::variant<Crash, CrashAtEffect, CrashInDiskJob, PowerCut, Pause,
                   SlowNode, SlowDisk, DiskStall, SyncError, ClockRate,
                   Partition, Clog, ResetLink, BlackHole, Weather, ClientCrash,
                   ClientPause, Depose, Topology, Flap, Swizzle, NodeWeather,
                   ClientCut, CrashLoop, WildClock, ClockJump, CoarseClock,
                   LateTimers, TimerStorm, ClientClock, SlowReader, ClientsAway,
                   ClientHop, DiskFailure, DiskFull, DiskReadOnly, DamageDisk,
                   PathStall, CleanStop, ReplaceDisk, ChangeRelease, WipeDisk,
                   CloneNode, LoseCluster, Isolate, SidecarRestart,
                   TransferLeader, Reconfigure, CompactLog, ProxyRestart,
                   Intercept, ChangeSettings, EndFaults> {
  RAREGISTRY_DECLARE_VARIANT(Fault);
};

std::string_view NameOf(const Fault& fault);
// Returns the fault's `length_us`, or else its `down_us`, or else 0.
int64_t PlannedLengthUs(const Fault& fault);
// Returns the fault's fields of this type, and the roles in a partition's side.
std::vector<Victim> VictimsOf(const Fault& fault);
// Replaces each Victim::kThat with the node, if there is one.
Fault BindThat(Fault fault, std::optional<uint32_t> node);
const FaultFacts& FactsOf(const Fault& fault);
// One fault of each kind, with the default values of its fields.
std::vector<Fault> AllFaultKinds();
// For algorithms, as in any_of(faults, HasTrait<kNeedsRejoin>).
template <FaultTrait kTrait>
bool HasTrait(const Fault& fault) {
  return FactsOf(fault).Has(kTrait);
}

// The classes of the swarm, in the order of their draws. Append-only.
enum class FaultClass : uint64_t {
  kKill = 0,
  kPowerLoss,
  kCrashAtEffect,
  kCrashInDiskJob,
  kPowerCut,
  kPause,
  kSlowNode,
  kSlowDisk,
  kDiskStall,
  kSyncError,
  kClockRate,
  kPartition,
  kClog,
  kReset,
  kBlackHole,
  kLoss,
  kDuplicate,
  kReorder,
  kCorrupt,
  kSplit,
  kLatency,
  kBandwidth,
  kClientCrash,
  kClientPause,
  kDepose,
  kFlap,
  kLeaderHunt,
  kTopology,
  kNodeFlap,
  kSwizzle,
  kNodeWeather,
  kClientCut,
  kCrashLoop,
  kRestartStorm,
  kLongPause,
  kWildClock,
  kClockStop,
  kClockJump,
  kCoarseClock,
  kLateTimers,
  kTimerStorm,
  kClientClock,
  kSlowReader,
  kClientsAway,
  kClientHop,
  kDiskFailure,
  kDiskFull,
  kDiskReadOnly,
  kBitRot,
  kLostWrite,
  kMisdirectedWrite,
  kPathStall,
  kCleanStop,
  kStrangeDisk,
  kReleases,
  kCount,
};

// What a fault waits for, from its time on.
struct FaultWait {
  bool follows = false;  // It first waits until the previous fault has begun.
  // In the words of registry/conditions. Only a fault that follows another may
  // have none, and then its Victim::kThat is that of the other fault.
  std::string condition = {};
  int64_t after_us = 0;
  bool same_node = false;  // The condition must hold at the previous kThat.
  bool operator==(const FaultWait&) const = default;
  RAREGISTRY_FIELDS(follows, condition, after_us, same_node)
};

struct TimedFault {
  int64_t at_us = 0;  // A fault that follows another has the same time.
  Fault fault;
  std::optional<FaultWait> wait = {};
  bool follows() const { return wait.has_value() && wait->follows; }
  bool operator==(const TimedFault&) const = default;
  RAREGISTRY_FIELDS(at_us, fault, wait)
};

struct FaultPlan {
  std::vector<TimedFault> faults;  // by time
  // From here on nothing is wrong any more: whatever was cut is joined,
  // whoever is down comes back, and progress is demanded.
  int64_t heal_at_us = 0;
  // But these begin when everything else heals: a minority may stay faulty, and
  // the rest must still get on.
  std::vector<Fault> lingering;
  // The faults are numbered from 0: first `faults`, then `lingering`.
  const Fault& at(size_t number) const {
    return number < faults.size() ? faults[number].fault
                                  : lingering.at(number - faults.size());
  }
  bool operator==(const FaultPlan&) const = default;
  RAREGISTRY_FIELDS(faults, heal_at_us, lingering)
};

// One line a fault, for narratives.
std::string ToText(const FaultPlan& plan);

// Which classes of faults a seed may draw.
enum class Profile : uint8_t {
  kAll = 0,
  kNet,      // links and topology
  kDisk,     // disks, and the losses of power that show what was not synced
  kClock,    // clocks, pauses, slow nodes: time that passes unevenly
  kProcess,  // crashes of nodes and clients
  kHealthy,  // none at all
  kStorm,    // every class, in every seed (all others draw a subset)
  // As kAll, and leadership is moved about: by clients that ask for it, and by
  // nodes that stop in good order. For itself, so that the digests of all other
  // profiles stay as they are until members come and go as well.
  kMembership,
  // Hardly anything happens, in clusters of one as well (scenario/quiet.cc).
  kQuiet,
  // Leaders change all the time, and clients are silent (scenario/leases.cc).
  kLeases,
  // Situations that random faults hardly ever make (scenario/corners.h).
  kCorners,
  // As kAll, and clients have accounts, whose rights change
  // (scenario/accounts.h).
  kAccounts,
  // Faults last, and clients must be served meanwhile (scenario/degraded.cc).
  kDegraded,
  // Sites are far apart (scenario/distance.h). Fewer faults than in kAll.
  kDistant,
};
inline constexpr Profile kProfiles[] = {
    Profile::kAll,      Profile::kNet,        Profile::kDisk,
    Profile::kClock,    Profile::kProcess,    Profile::kHealthy,
    Profile::kStorm,    Profile::kMembership, Profile::kQuiet,
    Profile::kLeases,   Profile::kCorners,    Profile::kAccounts,
    Profile::kDegraded, Profile::kDistant};
std::string_view ToString(Profile profile);

struct FaultPlanOptions {
  uint64_t seed = 0;
  Profile profile = Profile::kAll;
  uint32_t nodes = 3;
  uint32_t clients = 6;
  int64_t election_us = 300'000;  // periods near it are what hurts
  int64_t heal_at_us = 0;
  int64_t linger_us = 0;  // how long what lingers does so
};

// The plan of a seed.
FaultPlan DrawFaultPlan(const FaultPlanOptions& options);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_FAULT_PLAN_H_
