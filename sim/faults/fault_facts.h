// What every kind of fault states about itself, beside its fields: `kName`,
// `kFacts` and `Words`. The generator of scenarios, the injector and `simulate`
// read these, and have no lists of their own.
#ifndef RAREGISTRY_SIM_FAULTS_FAULT_FACTS_H_
#define RAREGISTRY_SIM_FAULTS_FAULT_FACTS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "sim/faults/victim.h"
#include "sim/world/sim_network.h"

namespace raregistry::sim {

// The groups of `simulate --list_faults`.
enum class Family : uint8_t {
  kProcess,
  kNetwork,
  kDisk,
  kOperator,
  kClock,
  kClient,
  kCount
};

// The profiles for which AnyScenario generates a fault, beside `all`. A fault
// with kNoProfile needs a workload, or must not meet other faults.
inline constexpr uint32_t kNoProfile = 0, kNetProfile = 1, kDiskProfile = 2,
                          kClockProfile = 4, kProcessProfile = 8;

enum FaultTrait : uint32_t {
  kNoTraits = 0,
  // Without these, the fault has no effect, and is reported as withheld.
  kNeedsVictimUp = 1 << 0,          // when the fault begins
  kNeedsVictimUpSometime = 1 << 1,  // before the fault ends
  kNeedsAnyNodeUp = 1 << 2,
  kNeedsOtherNode = 1 << 3,
  kNeedsClientUp = 1 << 4,
  kNeedsAnyClientUp = 1 << 5,
  // Its scenario needs the workload `rejoin`, WorldConfig::lease_only to keep
  // its sessions, or the clients of an operator.
  kNeedsRejoin = 1 << 6,
  kNeedsLeaseOnly = 1 << 7,
  kNeedsOperator = 1 << 8,
  kActsAtOnce = 1 << 9,     // It has an effect even if its length is 0.
  kEndsByItself = 1 << 10,  // It has a length, but leaves nothing to undo.
  // A victim has one value of each setting, so the end of one fault also ends
  // the other faults that set it.
  kSetsOwnSetting = 1 << 11,  // which no other kind of fault sets
  kSetsClockRate = 1 << 12,
  kBreaksClock = 1 << 13,  // beyond the declared error
  // With WorldConfig::program_links, `client` may be a process of a workload.
  kMayHitPrograms = 1 << 14,
  kMayFollowHeal = 1 << 15,
  // Each link and process stays healthy, or is completely cut or down.
  kAllOrNothing = 1 << 16,
};

struct FaultFacts {
  // No argument has a default, so that an omission does not compile.
  constexpr FaultFacts(Family family, uint32_t profiles, uint32_t traits,
                       const char* example, const char* description)
      : family(family),
        profiles(profiles),
        traits(traits),
        example(example),
        description(description) {}

  constexpr bool Has(FaultTrait trait) const { return (traits & trait) != 0; }

  Family family;
  uint32_t profiles;
  uint32_t traits;
  const char* example;  // what follows the time in a scenario's `at` line
  const char* description;
};

// The phrases with which a fault tells what it does in one run.
class FaultWords {
 public:
  static constexpr char kNoLinkCut[] = "a partition cuts no link";

  // `program_links` is that of WorldConfig. `leader` is the leader at the
  // fault's start, and `lasts_us` its actual length.
  FaultWords(uint32_t nodes, uint32_t clients, bool program_links,
             std::optional<uint32_t> leader, int64_t lasts_us)
      : nodes_(nodes),
        clients_(clients),
        program_links_(program_links),
        leader_(leader),
        lasts_us_(lasts_us) {}

  static std::string Time(int64_t us);
  static std::string Counted(uint64_t count, const std::string& noun);
  static std::string Longer(int64_t percent);
  static std::string Rate(int64_t ppm);
  static std::string Cut(const std::string& side, const std::string& others,
                         Way way);
  static std::string Link(const LinkProfile& link);
  static std::string Dies(bool power) {
    return power ? " loses power" : " crashes";
  }
  static std::string Fate(SimNetwork::Block block) {
    return block == SimNetwork::Block::kLose ? " (messages are lost)" : "";
  }

  uint32_t nodes() const { return nodes_; }
  std::optional<uint32_t> leader() const { return leader_; }
  std::string Nodes(uint32_t bits) const;  // "n1, n2 and n4"
  std::string Who(Process process) const;
  std::string Length() const { return Time(lasts_us_); }
  uint32_t Resolve(const Victim& victim) const {
    return victim.Resolve(leader_, nodes_);
  }
  std::string Who(const Victim& victim) const { return Who(Resolve(victim)); }
  std::string Client(uint32_t client) const {
    return Who(nodes_ + client % std::max(clients_, 1U));
  }
  // See kMayHitPrograms.
  std::string LinkedClient(uint32_t client) const {
    return program_links_ ? Who(nodes_ + client) : Client(client);
  }
  std::string Disk(const Victim& victim) const {
    return "the disk of " + Who(victim);
  }
  std::string Clock(const Victim& victim) const {
    return "the clock of " + Who(victim);
  }
  std::string Others(const Victim& victim) const {
    return nodes_ == 1 ? "other nodes" : Nodes(~(1U << Resolve(victim)));
  }
  std::string Connections(Process a, Process b) const {
    return "the connections between " + Who(a) + " and " + Who(b);
  }
  std::string For(const std::string& text) const {
    return text + " for " + Length();
  }
  std::string Down(const std::string& text) const {
    return For(text + " and is down");
  }

 private:
  uint32_t nodes_;
  uint32_t clients_;
  bool program_links_;
  std::optional<uint32_t> leader_;
  int64_t lasts_us_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_FAULT_FACTS_H_
