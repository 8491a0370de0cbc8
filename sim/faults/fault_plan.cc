#include "sim/faults/fault_plan.h"

#include <algorithm>
#include <initializer_list>
#include <iterator>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "sim/faults/fault_draw.h"

namespace raregistry::sim {
namespace {

// Before the first election there is little to break.
constexpr int64_t kFirstFaultUs = 300 * kMillisecond;

// The classes of the swarm, in the order of FaultClass: how each is drawn, and
// which narrower profiles it belongs to.
struct ClassRow {
  FaultClass which;
  DrawFaults draw;
  uint32_t profiles;  // bit i: Profile i
  // A copy that is lost is lost for the rest of the run; most runs shall see
  // what a cluster does that has all of its nodes.
  bool rare = false;
};

constexpr uint32_t kMembership = uint32_t{1}
                                 << static_cast<uint32_t>(Profile::kMembership);
constexpr uint32_t In(std::initializer_list<Profile> profiles) {
  uint32_t bits = uint32_t{1} << static_cast<uint32_t>(Profile::kAll) |
                  uint32_t{1} << static_cast<uint32_t>(Profile::kStorm) |
                  uint32_t{1} << static_cast<uint32_t>(Profile::kAccounts) |
                  uint32_t{1} << static_cast<uint32_t>(Profile::kDistant) |
                  kMembership;
  for (const Profile profile : profiles) {
    bits |= uint32_t{1} << static_cast<uint32_t>(profile);
  }
  return bits;
}
constexpr uint32_t kNet = In({Profile::kNet});
constexpr uint32_t kProcess = In({Profile::kProcess});
constexpr uint32_t kClock = In({Profile::kClock});
constexpr uint32_t kDisk = In({Profile::kDisk});
constexpr uint32_t kDiskAndProcess = kDisk | kProcess;

using C = FaultClass;
constexpr ClassRow kClasses[] = {
    {C::kKill, DrawCrashes, kProcess},
    {C::kPowerLoss, DrawCrashes, kDiskAndProcess},
    {C::kCrashAtEffect, DrawCrashes, kProcess},
    {C::kCrashInDiskJob, DrawCrashes, kDiskAndProcess},
    {C::kPowerCut, DrawCrashes, kDiskAndProcess},
    {C::kPause, DrawSlowness, kClock | kProcess},
    {C::kSlowNode, DrawSlowness, kClock},
    {C::kSlowDisk, DrawSlowness, kDisk},
    {C::kDiskStall, DrawSlowness, kDisk | kClock},
    {C::kSyncError, DrawCrashes, kDisk},
    {C::kClockRate, DrawSlowness, kClock},
    {C::kPartition, DrawPartitions, kNet},
    {C::kClog, DrawLinkFaults, kNet},
    {C::kReset, DrawLinkFaults, kNet},
    {C::kBlackHole, DrawLinkFaults, kNet},
    {C::kLoss, DrawWeather, kNet},
    {C::kDuplicate, DrawWeather, kNet},
    {C::kReorder, DrawWeather, kNet},
    {C::kCorrupt, DrawWeather, kNet},
    {C::kSplit, DrawWeather, kNet},
    {C::kLatency, DrawWeather, kNet | kClock},
    {C::kBandwidth, DrawWeather, kNet},
    {C::kClientCrash, DrawClientFaults, kProcess},
    {C::kClientPause, DrawClientFaults, kClock},
    {C::kDepose, DrawDepositions, kNet},
    {C::kFlap, DrawLeaderSeries, kNet},
    {C::kLeaderHunt, DrawLeaderSeries, kProcess},
    {C::kTopology, DrawTopologies, kNet},
    {C::kNodeFlap, DrawTopologies, kNet},
    {C::kSwizzle, DrawTopologies, kNet},
    {C::kNodeWeather, DrawWeather, kNet},
    {C::kClientCut, DrawTopologies, kNet},
    {C::kCrashLoop, DrawCrashLoops, kProcess},
    {C::kRestartStorm, DrawCrashLoops, kProcess},
    {C::kLongPause, DrawSlowness, kClock | kProcess},
    {C::kWildClock, DrawClockFaults, kClock},
    {C::kClockStop, DrawClockFaults, kClock},
    {C::kClockJump, DrawClockFaults, kClock},
    {C::kCoarseClock, DrawClockFaults, kClock},
    {C::kLateTimers, DrawClockFaults, kClock},
    {C::kTimerStorm, DrawClockFaults, kClock},
    {C::kClientClock, DrawClockFaults, kClock},
    {C::kSlowReader, DrawClientFaults, kNet},
    {C::kClientsAway, DrawClientFaults, kClock | kProcess},
    {C::kClientHop, DrawClientFaults, kNet},
    {C::kDiskFailure, DrawDiskErrors, kDisk},
    {C::kDiskFull, DrawDiskErrors, kDisk},
    {C::kDiskReadOnly, DrawDiskErrors, kDisk},
    {C::kBitRot, DrawDamage, kDisk, /*rare=*/true},
    {C::kLostWrite, DrawDamage, kDisk, /*rare=*/true},
    {C::kMisdirectedWrite, DrawDamage, kDisk, /*rare=*/true},
    {C::kPathStall, DrawPathStalls, kNet},
    {C::kCleanStop, DrawCrashes, kMembership},
    {C::kStrangeDisk, DrawStrangeDisks, kDiskAndProcess, /*rare=*/true},
    {C::kReleases, DrawReleases, kProcess, /*rare=*/true},
};
static_assert(std::size(kClasses) == static_cast<size_t>(FaultClass::kCount));

// Chances, per million, that a class is on in a seed.
constexpr uint32_t kOnAmongAll = 280'000;
constexpr uint32_t kOnAmongFew = 600'000;
constexpr uint32_t kRareAmongAll = 90'000;
constexpr uint32_t kRareAmongFew = 200'000;
uint32_t ChanceOf(const ClassRow& row, Profile profile) {
  if (profile == Profile::kStorm) return 1'000'000;
  if (profile == Profile::kMembership && row.profiles == kMembership) {
    return 1'000'000;  // what it is for
  }
  if (profile == Profile::kAll || profile == Profile::kMembership ||
      profile == Profile::kAccounts) {
    return row.rare ? kRareAmongAll : kOnAmongAll;
  }
  if (profile == Profile::kDistant) {
    return (row.rare ? kRareAmongAll : kOnAmongAll) / 3;
  }
  return row.rare ? kRareAmongFew : kOnAmongFew;
}

void DrawClass(const ClassRow& row, int64_t mean_gap_us,
               const FaultDrawing& drawing) {
  int64_t at_us = kFirstFaultUs;
  for (uint64_t number = 1;; ++number) {
    Draws draws(drawing.options.seed, Stream::kFaults, row.which, number);
    at_us += draws.Exponential(mean_gap_us) + kMillisecond;
    if (at_us >= drawing.options.heal_at_us) return;
    at_us = row.draw(drawing, row.which, at_us, &draws);
  }
}

std::vector<TimedFault> DrawTimedFaults(const FaultPlanOptions& options) {
  std::vector<TimedFault> faults;
  const uint32_t profile = uint32_t{1}
                           << static_cast<uint32_t>(options.profile);
  for (size_t i = 0; i < std::size(kClasses); ++i) {
    const ClassRow& row = kClasses[i];
    CHECK_EQ(static_cast<size_t>(row.which), i);
    Draws draws(options.seed, Stream::kFaults, i);
    const bool on = draws.Chance(ChanceOf(row, options.profile));
    const int64_t mean_gap_us = draws.Between(600 * kMillisecond, 4 * kSecond);
    if (on && (row.profiles & profile) != 0) {
      DrawClass(row, mean_gap_us, {options, &faults});
    }
  }
  std::stable_sort(faults.begin(), faults.end(),
                   [](const TimedFault& a, const TimedFault& b) {
                     return a.at_us < b.at_us;
                   });
  return faults;
}

}  // namespace

Victim DrawVictim(uint32_t nodes, Draws* draws) {
  const uint64_t part = draws->Below(4);
  const uint64_t node = draws->Below(nodes);
  if (part == 0) return {Victim::kLeader};
  if (part == 1) return {Victim::kFollower};
  return {static_cast<uint32_t>(node)};
}

int64_t DrawNearElection(const FaultPlanOptions& options, Draws* draws) {
  return draws->Between(options.election_us / 5, options.election_us * 3);
}

SimNetwork::Block DrawBlock(Draws* draws) {
  return draws->Chance(500'000) ? SimNetwork::Block::kHold
                                : SimNetwork::Block::kLose;
}

Way DrawWay(Draws* draws) {
  const uint64_t way = draws->Below(4);
  return way < 2 ? Way::kBoth : way == 2 ? Way::kOut : Way::kIn;
}

int64_t DrawLength(Draws* draws, int64_t mean_us) {
  const bool longer = draws->Chance(150'000);
  const int64_t length = draws->Exponential(mean_us) + kMillisecond;
  return longer ? length * 4 : length;
}

uint32_t Partition::Listed() const {
  const uint32_t bit =
      with.is_role() ? kFirstRoleBit + with.node - Victim::kLeader : with.node;
  return bit < 32 ? side | 1U << bit : side;
}

uint32_t Partition::Resolve(std::optional<uint32_t> leader,
                            uint32_t nodes) const {
  uint32_t bits = side;
  for (const Victim& victim : VictimsOf(*this)) {
    bits |= 1U << victim.Resolve(leader, nodes);
  }
  return bits & ((1U << nodes) - 1);
}

bool Partition::operator==(const Partition& other) const {
  return Listed() == other.Listed() && with == other.with && way == other.way &&
         block == other.block && length_us == other.length_us;
}

std::string_view NameOf(const Fault& fault) {
  return std::visit([](const auto& one) { return one.kName; }, fault);
}

int64_t PlannedLengthUs(const Fault& fault) {
  return std::visit(
      [](const auto& one) -> int64_t {
        if constexpr (requires { one.length_us; }) {
          return one.length_us;
        } else if constexpr (requires { one.down_us; }) {
          return one.down_us;
        } else {
          return 0;
        }
      },
      fault);
}

std::vector<Victim> VictimsOf(const Fault& fault) {
  std::vector<Victim> victims;
  const auto add = [&victims]<typename T>(std::string_view, const T& field) {
    if constexpr (std::is_same_v<T, Victim>) {
      victims.push_back(field);
    } else if constexpr (std::is_same_v<T, std::optional<Victim>>) {
      if (field.has_value()) victims.push_back(*field);
    } else if constexpr (std::is_same_v<T, std::vector<Victim>>) {
      victims.insert(victims.end(), field.begin(), field.end());
    }
  };
  std::visit([&add](const auto& one) { one.Fields(add); }, fault);
  if (const auto* partition = std::get_if<Partition>(&fault)) {
    uint32_t roles = partition->side >> Partition::kFirstRoleBit;
    for (uint32_t role = Victim::kLeader; roles != 0; ++role, roles >>= 1) {
      if ((roles & 1) != 0) victims.push_back({role});
    }
  }
  return victims;
}

Fault BindThat(Fault fault, std::optional<uint32_t> node) {
  // Fields shows constant references, but `fault` is not constant.
  const auto bind = [node](const Victim& victim) {
    if (victim.node != Victim::kThat || !node.has_value()) return;
    const_cast<Victim&>(victim).node = *node;
  };
  const auto visit = [&bind]<typename T>(std::string_view, const T& field) {
    if constexpr (std::is_same_v<T, Victim>) {
      bind(field);
    } else if constexpr (std::is_same_v<T, std::optional<Victim>>) {
      if (field.has_value()) bind(*field);
    } else if constexpr (std::is_same_v<T, std::vector<Victim>>) {
      std::ranges::for_each(field, bind);
    }
  };
  std::visit([&visit](const auto& one) { one.Fields(visit); }, fault);
  return fault;
}

const FaultFacts& FactsOf(const Fault& fault) {
  return *std::visit([](const auto& one) { return &one.kFacts; }, fault);
}

std::vector<Fault> AllFaultKinds() {
  return []<size_t... kIndex>(std::index_sequence<kIndex...>) {
    return std::vector<Fault>{std::variant_alternative_t<kIndex, Fault>()...};
  }
  (std::make_index_sequence<std::variant_size_v<Fault>>());
}

std::string ToText(const FaultPlan& plan) {
  std::string text;
  for (const TimedFault& timed : plan.faults) {
    text += std::to_string(timed.at_us) + " us  " +
            (timed.wait ? "when " + timed.wait->condition + ": " : "") +
            raft::Describe(timed.fault) + "\n";
  }
  text += std::to_string(plan.heal_at_us) + " us  heal\n";
  for (const Fault& fault : plan.lingering) {
    text += "then  " + raft::Describe(fault) + "\n";
  }
  return text;
}

std::string_view ToString(Partition::Way way) {
  switch (way) {
    case Partition::Way::kBoth:
      return "both";
    case Partition::Way::kOut:
      return "out";
    case Partition::Way::kIn:
      return "in";
  }
  return "?";
}

std::string_view ToString(Profile profile) {
  switch (profile) {
    case Profile::kAll:
      return "all";
    case Profile::kNet:
      return "net";
    case Profile::kDisk:
      return "disk";
    case Profile::kClock:
      return "clock";
    case Profile::kProcess:
      return "process";
    case Profile::kHealthy:
      return "healthy";
    case Profile::kStorm:
      return "storm";
    case Profile::kMembership:
      return "membership";
    case Profile::kQuiet:
      return "quiet";
    case Profile::kLeases:
      return "leases";
    case Profile::kCorners:
      return "corners";
    case Profile::kAccounts:
      return "accounts";
    case Profile::kDegraded:
      return "degraded";
    case Profile::kDistant:
      return "distant";
  }
  return "?";
}

FaultPlan DrawFaultPlan(const FaultPlanOptions& options) {
  CHECK_GT(options.clients, 0u);
  FaultPlan plan;
  plan.heal_at_us = options.heal_at_us;
  if (options.profile == Profile::kHealthy ||
      options.profile == Profile::kQuiet ||
      options.profile == Profile::kLeases ||
      options.profile == Profile::kDegraded ||
      options.profile == Profile::kCorners) {
    return plan;
  }
  CHECK_GT(options.nodes, 2u);
  plan.faults = DrawTimedFaults(options);
  plan.lingering = DrawLingering(options);
  return plan;
}

RAREGISTRY_DEFINE_VARIANT(Fault);

}  // namespace raregistry::sim
