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
#include "sim/scenario/fault_maker.h"
#include "sim/scenario/mixed.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/scenario_text.h"
#include "sim/scenario/workloads.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kHealUs = 2'000'000;
constexpr int64_t kLengthUs = 4'000'000;
// What lingers ends after the last call that must be answered in spite of it.
constexpr int64_t kLingerMarginUs = 300'000;

rc::Gen<Raw> AnyRaw(size_t count) {
  return rc::gen::container<Raw>(count, AnyBetween<uint32_t>(0, kRaw - 1));
}

// A list grows with RapidCheck's size, up to `most` items. The numbers in each
// item have their whole range at every size.
rc::Gen<std::vector<Raw>> AnyRawList(int most, size_t numbers) {
  return rc::gen::scale(static_cast<double>(most) / rc::kNominalSize,
                        rc::gen::container<std::vector<Raw>>(AnyRaw(numbers)));
}

// ------------------------------------------------------------------ faults

rc::Gen<std::vector<Raw>> AnyRawFaults() {
  constexpr int kFaultsMax = 50;
  return AnyRawList(kFaultsMax, kNumbersOfFault);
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
