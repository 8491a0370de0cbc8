#include "sim/scenario/coincidences.h"

#include <algorithm>
#include <cstdint>
#include <variant>
#include <vector>

#include "sim/scenario/parts.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

// The operations from `start_us` to `end_us` arrive at once, at `burst_us`. The
// rest of that period is silent.
void GatherOperations(int64_t start_us, int64_t end_us, int64_t burst_us,
                      Scenario* scenario) {
  for (TimedOperation& operation : scenario->operations) {
    if (operation.at_us >= start_us && operation.at_us < end_us) {
      operation.at_us = burst_us;
    }
  }
  std::ranges::stable_sort(scenario->operations, {}, &TimedOperation::at_us);
}

// A partition divides the clients too, and a crash takes some of them with it.
void TakeClients(const TimedFault& timed, Draws* draws, Scenario* scenario) {
  const WorldConfig& config = scenario->config;
  const auto* partition = std::get_if<Partition>(&timed.fault);
  const auto* crash = std::get_if<Crash>(&timed.fault);
  for (uint32_t client = 0; client < config.clients; ++client) {
    const bool beside_victim = draws->Chance(500'000);
    if (crash != nullptr && beside_victim) {
      AddFault(timed.at_us, ClientCrash{client, crash->down_us}, scenario);
    } else if (partition != nullptr && !partition->with.is_role()) {
      const uint32_t side = partition->Resolve(std::nullopt, config.nodes);
      const uint32_t others = ((1U << config.nodes) - 1) & ~side;
      if (others == 0) return;
      AddFault(timed.at_us,
               ClientCut{client, beside_victim ? others : side, Way::kBoth,
                         partition->length_us},
               scenario);
    }
  }
}

// A partition of whichever node leads at that time.
void CutLeader(int64_t at_us, int64_t length_us, Scenario* scenario) {
  AddFault(at_us,
           Partition{.with = {Victim::kLeader},
                     .block = SimNetwork::Block::kLose,
                     .length_us = length_us},
           scenario);
}

// Three leaders in a row fail before their logs agree. The first is deposed
// during a burst, the second is cut off as soon as it is elected, and the third
// while it repairs the others' logs over slow links. This replaces the plan's
// first faults, which would disturb the timing.
void AddShortLeaderships(const SeedOptions& options, Draws* draws,
                         Scenario* scenario) {
  constexpr int64_t kDelayUs = 10 * kMillisecond;
  const int64_t election_us = scenario->config.election_us;
  const int64_t first_us = 3 * election_us + draws->Between(0, kSecond / 4);
  const int64_t second_us = first_us + 12 * kDelayUs;
  const int64_t third_us =
      second_us + 2 * election_us + draws->Between(0, kSecond / 2);
  const int64_t end_us = third_us + 3 * election_us;
  if ((options.profile != Profile::kAll && options.profile != Profile::kNet) ||
      !scenario->workloads.empty() || end_us >= scenario->plan.heal_at_us) {
    return;
  }
  std::erase_if(scenario->plan.faults, [end_us](const TimedFault& timed) {
    return timed.at_us < end_us &&
           !std::holds_alternative<ChangeRelease>(timed.fault);
  });
  GatherOperations(first_us, end_us, first_us, scenario);
  scenario->config.bounds.raft.append_entries = draws->Between(1, 3);
  AddFault(first_us, Weather{{.delay_us = kDelayUs}, second_us - first_us},
           scenario);
  AddFault(first_us, Depose{{Victim::kLeader}, second_us - first_us}, scenario);
  // One of these begins while the first entries of the successor are in flight.
  for (int64_t at_us = first_us + 4 * kDelayUs; at_us < second_us;
       at_us += kDelayUs) {
    CutLeader(at_us, 2 * kDelayUs, scenario);
  }
  CutLeader(second_us, third_us - second_us, scenario);
  AddFault(second_us + 1,
           Weather{{.bytes_per_second = draws->Between(2'000, 5'000)},
                   third_us - second_us},
           scenario);
  CutLeader(third_us, end_us - third_us, scenario);
}

}  // namespace

void DrawCoincidences(const SeedOptions& options, Scenario* scenario) {
  Draws draws(options.seed, ShapeKey::kCoincidences);
  if (options.standard || options.plan.has_value() || !draws.Chance(600'000)) {
    return;
  }
  if (draws.Chance(150'000)) AddShortLeaderships(options, &draws, scenario);
  // Most faults affect only a client or one link.
  std::vector<TimedFault> anchors = scenario->plan.faults;
  std::erase_if(anchors, [](const TimedFault& timed) {
    return VictimsOf(timed.fault).empty() &&
           !std::holds_alternative<PowerCut>(timed.fault);
  });
  for (int64_t left = draws.Between(1, 4); left > 0 && !anchors.empty();
       --left) {
    const auto anchor =
        anchors.begin() + static_cast<ptrdiff_t>(draws.Below(anchors.size()));
    const int64_t start_us =
        std::max<int64_t>(0, anchor->at_us + draws.Between(-2'000, 2'000));
    const int64_t end_us =
        std::min(start_us + draws.Between(300, 1'500) * kMillisecond,
                 scenario->plan.heal_at_us);
    GatherOperations(start_us, end_us,
                     draws.Chance(750'000) ? start_us : end_us, scenario);
    if (draws.Chance(500'000)) TakeClients(*anchor, &draws, scenario);
    anchors.erase(anchor);
  }
}

}  // namespace raregistry::sim
