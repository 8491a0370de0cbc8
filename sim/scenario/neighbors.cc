#include "sim/scenario/neighbors.h"

#include <algorithm>
#include <cstdint>

#include "sim/scenario/parts.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

// The last digit of the seed.
enum class Greed : uint8_t {
  kSubscriptions,
  kManyKeys,
  kManyProcesses,
  kHotKeys,
  kFullQueues,
  kSaves,
  kNestedCalls,
  kSavesDuringDrain,
  kRequests,
  kDeniedRequests
};

uint32_t DrawOption(Draws* draws, int64_t low, int64_t high) {
  return static_cast<uint32_t>(draws->Between(low, high));
}

void DrawSlowCalls(Greed greed, Draws* draws, WorkloadSpec* spec) {
  const uint32_t threads = DrawOption(draws, 4, 16);
  const uint32_t calls = DrawOption(draws, 150, 250);
  const uint32_t load_percent = DrawOption(draws, 150, 300);
  spec->Set("threads", threads).Set("calls", calls);
  spec->Set("work_ms", 10 * load_percent * threads / calls);
  spec->Set("keys", DrawOption(draws, 200, 2'000));
  spec->Set("modest_calls", DrawOption(draws, 20, 100));
  if (greed <= Greed::kManyProcesses) {
    spec->Set("nested", draws->Chance(333'000));
  }
  if (draws->Chance(333'000)) spec->Set("modest_delay_ms", 2'500);
  if (greed == Greed::kManyKeys && draws->Chance(333'000)) {
    spec->Set("modest_work_us", 1'000 * spec->Get("work_ms"));
    spec->Set("modest_calls", std::min(4U, 400 / spec->Get("work_ms")));
  } else if (greed == Greed::kManyProcesses) {
    spec->Set("processes", DrawOption(draws, 10, 40));
    spec->Set("keys", DrawOption(draws, 1, 30));
  } else if (greed == Greed::kHotKeys) {
    spec->Set("keys", 1).Set("modest_keys", 1);
    spec->Set(draws->Chance(500'000) ? "keys" : "processes",
              threads * load_percent / 120);
    spec->Set("modest_work_us", 333'000 / spec->Get("modest_calls"));
  } else if (greed == Greed::kFullQueues) {
    spec->Set("keys", 2 * threads).Set("processes", 2).Set("timeout_ms", 5'000);
    spec->Set("bytes", 10'000).Set("queued_kib", 1'024);
  }
}

// The host is merely busy, and the modest program keeps making one slow call.
void DrawBusyHost(Draws* draws, WorkloadSpec* spec) {
  spec->Set("threads", DrawOption(draws, 2, 4)).Set("waits", 1);
  spec->Set("processes", DrawOption(draws, 25, 40)).Set("keys", 1);
  spec->Set("calls", 1'000).Set("work_ms", 20).Set("timeout_ms", 5'000);
  spec->Set("modest_calls", 1).Set("modest_keys", 1);
  spec->Set("modest_work_us", 400'000).Set("modest_timeout_ms", 3'000);
}

}  // namespace

Scenario DrawNeighbors(const SeedOptions& options) {
  Scenario scenario = DrawCluster(options, /*usual_nodes=*/3);
  scenario.plan.faults.clear();
  scenario.plan.lingering.clear();
  scenario.config.accounts = true;
  scenario.config.segment_bytes = 1 << 20;
  Draws draws(options.seed, Stream::kShape);
  const auto draw = [&draws](int64_t low, int64_t high) {
    return DrawOption(&draws, low, high);
  };
  WorkloadSpec& spec =
      scenario.workloads.emplace_back(WorkloadSpec{"neighbors"});
  spec.Set("same_method", draw(0, 1));
  spec.Set("timeout_ms", draw(1'500, 3'000));
  spec.Set("closed", draw(0, 1));
  spec.Set("keys", draw(20, 50));
  spec.Set("modest_keys", draw(1, 5));
  const auto greed = static_cast<Greed>(options.seed % 10);
  const uint32_t quota = draw(60, 100);
  const bool busy =
      greed == Greed::kManyProcesses && options.seed / 10 % 3 == 1;
  if (greed == Greed::kSubscriptions && options.seed / 10 % 3 != 0) {
    spec.Set("deploys", draw(2, 4)).Set("keys", draw(5, 20));
    spec.Set("calls", draw(20, 200)).Set("subscriptions", spec.Get("keys"));
    spec.Set("modest_keys", spec.Get("keys"));
  } else if (greed == Greed::kSubscriptions) {
    spec.Set("calls", 20).Set("subscriptions", spec.Get("keys"));
    spec.Set("bytes", draw(10'000, 60'000));
  } else if (busy) {
    DrawBusyHost(&draws, &spec);
  } else if (greed < Greed::kSaves) {
    DrawSlowCalls(greed, &draws, &spec);
  } else if (greed < Greed::kRequests) {
    const bool nested = greed == Greed::kNestedCalls;
    spec.Set("calls", quota * (nested ? 2 : draw(3, 5)));
    spec.Set("nested", nested).Set("handlers_read", nested);
    if (greed == Greed::kSavesDuringDrain) {
      spec.Set("drains", 1).Set("keys", draw(200, 400));
    }
    // New keys need lookups throughout the run.
    if (nested) spec.Set("modest_keys", 100);
  } else if (greed == Greed::kRequests) {
    const uint32_t mix = draw(1, 3);
    if (mix != 1) spec.Set("writes", 3 * quota);
    if (mix != 2) spec.Set("reads", 2 * quota * (scenario.config.nodes + 1));
  } else {
    spec.Set("revoked", 1).Set("writes", draw(100, 300)).Set("calls", 20);
    spec.Set("bytes", draw(0, 2'000));
  }
  if (greed >= Greed::kSaves &&
      (greed != Greed::kDeniedRequests || draws.Chance(500'000))) {
    scenario.config.bounds.node.requests_per_second = quota;
  }
  if (!busy) {
    spec.Set("modest_timeout_ms", draw(500, 1'500) + 6 * spec.Get("work_ms"));
  }
  spec.Set("transfers", options.seed / 10 % 2 == 1 &&
                            scenario.config.nodes > 1 &&
                            options.profile != Profile::kHealthy);
  spec.Set("intruder", draw(0, 1));
  return scenario;
}

}  // namespace raregistry::sim
