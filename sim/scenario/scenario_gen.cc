#include "sim/scenario/scenario_gen.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kHealUs = 2'000'000;
constexpr int64_t kLengthUs = 4'000'000;
constexpr int64_t kFaultUsMax = 800'000;
// What lingers ends after the last call that must be answered in spite of it.
constexpr int64_t kLingerMarginUs = 300'000;

// The raw material: numbers below a million, which shrink towards 0.
constexpr uint32_t kRaw = 1'000'000;
using Raw = std::vector<uint32_t>;
rc::Gen<Raw> AnyRaw(size_t count) {
  return rc::gen::container<Raw>(count, AnyBetween<uint32_t>(0, kRaw - 1));
}

// A list grows with RapidCheck's size, up to `most` items. The numbers in each
// item have their whole range at every size.
rc::Gen<std::vector<Raw>> AnyRawList(int most, size_t numbers) {
  return rc::gen::scale(static_cast<double>(most) / rc::kNominalSize,
                        rc::gen::container<std::vector<Raw>>(AnyRaw(numbers)));
}

// Makes values of raw numbers, taken in turn.
class Maker {
 public:
  // Faults name the nodes and clients of `config`.
  explicit Maker(const Raw& raw, const WorldConfig& config = {})
      : raw_(raw), nodes_(config.nodes), clients_(config.clients) {}

  // In [low, high]; low for 0.
  int64_t Between(int64_t low, int64_t high) {
    const auto width = static_cast<uint64_t>(high - low + 1);
    return low + static_cast<int64_t>(Next() * width / kRaw);
  }
  bool Flag() { return Next() >= kRaw / 2; }
  template <typename T>
  T OneOf(const std::vector<T>& values) {
    return values[static_cast<size_t>(
        Between(0, static_cast<int64_t>(values.size()) - 1))];
  }

  // Sets every field of a fault, by its type and its unit.
  template <typename T>
  void Fields(T* value) {
    value->Fields([this](std::string_view name, const auto& field) {
      this->Field(name,
                  const_cast<std::remove_cvref_t<decltype(field)>*>(&field));
    });
  }

 private:
  uint64_t Next() { return raw_.at(next_++); }

  template <typename T>
  void Field(std::string_view name, T* field) {
    if constexpr (std::is_same_v<T, bool>) {
      *field = Flag();
    } else if constexpr (std::is_same_v<T, raft::Release>) {
      // Keeps the current release, because older releases have known faults.
    } else if constexpr (std::is_enum_v<T>) {
      *field = static_cast<T>(Between(0, LastOf<T>()));
    } else if constexpr (std::is_same_v<T, Victim>) {
      // The leader gets a third of the faults, whatever the cluster's size.
      const auto first =
          OneOf<uint32_t>({Victim::kLeader, Victim::kFollower, 0});
      const uint32_t count = first == Victim::kLeader ? 1
                             : first == 0             ? nodes_
                                                      : nodes_ - 1;
      field->node = first + static_cast<uint32_t>(Between(0, count - 1));
    } else if constexpr (std::is_same_v<T, std::optional<Victim>>) {
      if (Flag()) Field(name, &field->emplace());
    } else if constexpr (std::is_same_v<T, std::vector<Victim>>) {
      Field(name, &field->emplace_back());
    } else if constexpr (std::is_integral_v<T>) {
      *field = static_cast<T>(Number(name));
    } else {
      Fields(field);
    }
  }

  int64_t Number(std::string_view name) {
    if (name == "delay_us" || name == "tail_us") return Between(0, 20'000);
    if (name == "jitter_us") return Between(0, 5'000);
    if (name == "ahead_us") return Between(1, 100 * kFaultUsMax);
    if (name.ends_with("_us")) return Between(1, kFaultUsMax);
    if (name == "percent") return Between(100, 20'000);
    if (name == "rate_ppm") return Between(-kClockRateMaxPpm, kClockRateMaxPpm);
    if (name == "wild_ppm") return Between(-1'000'000, 9'000'000);
    if (name == "bytes_per_second") {
      return Flag() ? Between(2'000, 200'000) : 0;
    }
    if (name == "side") return Between(0, (1 << nodes_) - 1);
    if (name == "members") return Between(1, (1 << nodes_) - 1);
    if (name == "cuts") return Cuts();
    if (name == "client") return Between(0, clients_ - 1);
    if (name == "corrupt") return Between(0, 3'000);
    for (const std::string_view chance :
         {"tail", "split", "drop", "duplicate", "reorder"}) {
      if (name == chance) return Between(0, 100'000);
    }
    for (const std::string_view process : {"from", "to", "first", "second"}) {
      if (name == process) return Between(0, nodes_ + clients_ - 1);
    }
    if (name == "crashes_in_boot") return Between(0, 3);
    if (name == "room") return Between(0, 24 << 10);
    if (name == "salt") return Between(0, kRaw);
    return Between(0, 30);  // steps until something happens
  }

  // Any directed graph, in the form of Topology::cuts.
  int64_t Cuts() {
    int64_t cuts = 0;
    for (uint32_t from = 0; from < nodes_; ++from) {
      cuts |= (Between(0, (1 << nodes_) - 1) & ~(1 << from)) << (8 * from);
    }
    return cuts;
  }

  // The last value of an enum that has a name.
  template <typename E>
  static int64_t LastOf() {
    int64_t last = 0;
    while (ToString(static_cast<E>(last + 1)) != "?") ++last;
    return last;
  }

  const Raw& raw_;
  const uint32_t nodes_;
  const uint32_t clients_;
  size_t next_ = 0;
};

// ------------------------------------------------------------------ faults

// The bits of FaultFacts::profiles that select a profile's faults.
uint32_t BitsOf(Profile profile) {
  if (profile == Profile::kHealthy) return kNoProfile;
  if (profile == Profile::kNet) return kNetProfile;
  if (profile == Profile::kDisk) return kDiskProfile;
  if (profile == Profile::kClock) return kClockProfile;
  return profile == Profile::kProcess ? kProcessProfile : ~kNoProfile;
}

rc::Gen<std::vector<Raw>> AnyRawFaults() {
  constexpr int kFaultsMax = 50;
  constexpr size_t kNumbers = 20;
  return AnyRawList(kFaultsMax, kNumbers);
}

// Returns faults for the nodes and clients of `scenario`, before its heal.
std::vector<TimedFault> MakeFaults(Profile profile,
                                   const std::vector<Raw>& raws,
                                   const Scenario& scenario) {
  const std::vector<Fault> kinds = GeneratedFaultKinds(profile);
  std::vector<TimedFault> faults;
  if (kinds.empty()) return faults;
  for (const Raw& raw : raws) {
    Maker maker(raw, scenario.config);
    TimedFault& timed = faults.emplace_back();
    timed.at_us = maker.Between(1, scenario.plan.heal_at_us - 1);
    timed.fault = maker.OneOf(kinds);
    std::visit([&maker](auto& one) { maker.Fields(&one); }, timed.fault);
  }
  return faults;
}

// What stays wrong after the heal, mostly nothing.
std::vector<Fault> MakeLingering(Profile profile, const Raw& raw,
                                 int64_t length_us) {
  Maker maker(raw);
  const int64_t which = maker.Between(0, 9);
  const Victim leader{Victim::kLeader};
  const bool net = profile == Profile::kAll || profile == Profile::kNet;
  const bool disk = profile == Profile::kAll || profile == Profile::kDisk;
  if (net && which == 7) {
    return {Partition{.with = leader,
                      .way = Partition::Way::kIn,
                      .block = SimNetwork::Block::kLose,
                      .length_us = length_us}};
  }
  if (net && which == 8) {
    return {Partition{
        .with = leader, .way = Partition::Way::kOut, .length_us = length_us}};
  }
  if (disk && which == 9) {
    return {SlowDisk{leader, 100 * maker.Between(10, 60), length_us}};
  }
  return {};
}

// -------------------------------------------------- configuration, workload

WorldConfig MakeConfig(const Raw& raw) {
  Maker maker(raw);
  WorldConfig config;
  config.length_us = kLengthUs;
  config.nodes = maker.Flag() ? 5 : 3;
  config.clients = static_cast<uint32_t>(maker.Between(2, 6));
  config.election_us = 1000 * maker.OneOf<int64_t>({300, 150, 200, 400});
  config.heartbeat_us = config.election_us / 6;
  config.segment_bytes = maker.OneOf<uint64_t>({16, 2, 4, 64}) << 10;
  config.disk.job_us = maker.Between(50, 400);
  config.disk.jitter_us = maker.Between(10, 200);
  config.links.delay_us = maker.Between(30, 1'500);
  config.links.jitter_us = maker.Between(10, 300);
  raft::Limits& limits = config.bounds.raft;
  limits.append_entries =
      maker.OneOf<uint64_t>({raft::kAppendEntriesMax, 1, 3});
  limits.inflight_appends =
      maker.OneOf<uint64_t>({raft::kInflightAppendsMax, 1, 3});
  limits.uncommitted_bytes =
      maker.OneOf<uint64_t>({raft::kUncommittedBytesMax, 500, 5'000});
  config.bounds.inputs_per_turn = maker.OneOf<uint64_t>({0, 1, 3});
  return config;
}

registry::CallBody MakeBody(Maker* maker) {
  using registry::Operation;
  using registry::ReadOperation;
  const int64_t what = maker->Between(0, 9);
  const std::string key = "key-" + std::to_string(maker->Between(0, 3));
  const std::string registry =
      maker->Flag() ? kDuplicateRegistry : kUniqueRegistry;
  const auto process = static_cast<uint64_t>(maker->Between(0, 2));
  const int64_t number = maker->Between(0, 1000);
  const bool any_owner = maker->Flag();
  switch (what) {
    case 0:
    case 1:
    case 2:
      return Operation(registry::Register{registry, key, number, process});
    case 3:
      return Operation(registry::Unregister{registry, key, process, any_owner});
    case 4:
    case 5:
      return Operation(
          registry::UpdateValue{.registry = kUniqueRegistry,
                                .key = key,
                                .change = registry::AddValue{number},
                                .process = process,
                                .any_owner = any_owner});
    case 6:
      return Operation(registry::EndProcess{process});
    case 7:
      return ReadOperation(registry::Count{registry, key});
    case 8:
      return number < 950
                 ? registry::CallBody(ReadOperation(registry::Keys{registry}))
                 : Operation(registry::EndSession{});
    default:
      return number < 950 ? registry::CallBody(
                                ReadOperation(registry::Lookup{registry, key}))
                          : registry::TransferRequest{};
  }
}

TimedOperation MakeOperation(const Raw& raw, uint32_t clients) {
  Maker maker(raw);
  TimedOperation operation;
  operation.at_us = maker.Between(0, kLengthUs * 85 / 100);
  operation.client = static_cast<uint32_t>(maker.Between(0, clients - 1));
  operation.compare = maker.Flag();
  operation.body = MakeBody(&maker);
  return operation;
}

}  // namespace

std::vector<Fault> GeneratedFaultKinds(Profile profile) {
  std::vector<Fault> kinds = AllFaultKinds();
  std::erase_if(kinds, [profile](const Fault& kind) {
    return (FactsOf(kind).profiles & BitsOf(profile)) == 0;
  });
  return kinds;
}

rc::Gen<Scenario> AnyScenario(Profile profile) {
  constexpr size_t kConfigNumbers = 12;
  constexpr int kOperationsMax = 100;
  constexpr size_t kOperationNumbers = 9;
  return rc::gen::map(
      rc::gen::tuple(AnyBetween<uint64_t>(0, 999), AnyRaw(kConfigNumbers),
                     AnyRawFaults(),
                     AnyRawList(kOperationsMax, kOperationNumbers), AnyRaw(2)),
      [profile](const auto& parts) {
        const auto& [seed, config, faults, operations, lingering] = parts;
        Scenario scenario{.seed = seed, .config = MakeConfig(config)};
        scenario.plan.heal_at_us = kHealUs;
        scenario.plan.faults = MakeFaults(profile, faults, scenario);
        scenario.plan.lingering = MakeLingering(
            profile, lingering,
            scenario.LeaderDueUs() - kHealUs + kProgressUs + kLingerMarginUs);
        for (const Raw& raw : operations) {
          scenario.operations.push_back(
              MakeOperation(raw, scenario.config.clients));
        }
        SortByTime(&scenario);
        CHECK(Validate(scenario).ok());
        return scenario;
      });
}

rc::Gen<Scenario> AnyScenarioWith(const std::string& workload) {
  return rc::gen::map(
      rc::gen::pair(rc::gen::noShrink(AnyBetween<uint64_t>(0, kRaw - 1)),
                    AnyRawFaults()),
      [workload](const auto& parts) {
        // The rules of a degraded run hold only for its own faults.
        SeedOptions options{.seed = parts.first,
                            .seconds = 2 * kHealUs / 1'000'000};
        Scenario scenario = DrawMixed(options, workload);
        while (scenario.config.degraded_sync_us > 0) {
          ++options.seed;
          scenario = DrawMixed(options, workload);
        }
        std::vector<TimedFault>& faults = scenario.plan.faults;
        std::erase_if(faults, [](const TimedFault& timed) {
          return !HasTrait<kNeedsRejoin>(timed.fault) &&
                 !std::holds_alternative<ChangeRelease>(timed.fault) &&
                 !std::holds_alternative<LoseCluster>(timed.fault);
        });
        for (const TimedFault& timed :
             MakeFaults(Profile::kAll, parts.second, scenario)) {
          faults.push_back(timed);
          if (!IsAllowed(scenario)) faults.pop_back();
        }
        SortByTime(&scenario);
        // AddFault keeps duplicated frames from outliving a lost cluster.
        for (const TimedFault& timed : std::exchange(faults, {})) {
          AddFault(timed.at_us, timed.fault, &scenario);
        }
        CHECK(Validate(scenario).ok());
        return scenario;
      });
}

void showValue(const Scenario& scenario, std::ostream& os) {
  os << "\n" << ToText(scenario);
}

}  // namespace raregistry::sim
