#include "sim/shrink.h"

#include <string>
#include <utility>
#include <vector>

#include "sim/scenario/workloads.h"
#include "sim/shrinker.h"

namespace raregistry::sim {
namespace {

// An event takes as long as so many bytes on their way through both sides.
constexpr uint64_t kBytesOfAnEvent = 256;

// No process takes more steps of a kind in the longest run.
constexpr uint64_t kStepsOfAProcessMax = uint64_t{1} << 20;

void DropStepsOfMissingProcesses(Scenario* scenario) {
  if (scenario->workloads.empty()) scenario->steps.reset();
  if (!scenario->steps.has_value()) return;
  std::erase_if(*scenario->steps,
                [end = SpareProcess(*scenario)](const StepRange& range) {
                  return range.process >= end;
                });
}

// Enables the first `count` steps of each kind of every process.
void EnableFirstSteps(Scenario* scenario, uint64_t count) {
  std::vector<StepRange>& ranges = scenario->steps.emplace();
  for (const StepKind kind : kStepKinds) {
    for (Process one = FirstProgram(*scenario); one < SpareProcess(*scenario);
         ++one) {
      ranges.push_back({.process = one, .kind = kind, .last = count});
    }
  }
}

}  // namespace

void Shrinker::SimplerWorkloads() {
  for (size_t i = now().workloads.size(); i-- > 0;) {
    const auto drop = [i](Scenario* s) {
      s->workloads.erase(s->workloads.begin() + static_cast<ptrdiff_t>(i));
      DropStepsOfMissingProcesses(s);
    };
    if (TryWith(drop)) continue;
    for (const WorkloadOption& option : KindOf(now().workloads[i]).options) {
      const auto set = [&](Scenario* s, int64_t value) {
        s->workloads[i].Set(option.name, static_cast<uint32_t>(value));
        DropStepsOfMissingProcesses(s);
      };
      if (TryWith([&](Scenario* s) { set(s, 0); })) continue;
      Smallest(now().workloads[i].Get(option.name), set);
    }
  }
}

// A run that crashes cannot report which steps it took, so the first list is
// found by doubling. Whole ranges are then removed, and at last single steps.
void Shrinker::FewerSteps() {
  if (now().workloads.empty()) return;
  for (uint64_t count = 1;
       !now().steps.has_value() && count <= kStepsOfAProcessMax; count *= 2) {
    TryWith([count](Scenario* s) { EnableFirstSteps(s, count); });
  }
  if (!now().steps.has_value()) return;
  Reduce([](const Scenario& s) { return s.steps->size(); },
         [](Scenario* s, size_t begin, size_t end) {
           s->steps->erase(s->steps->begin() + static_cast<ptrdiff_t>(begin),
                           s->steps->begin() + static_cast<ptrdiff_t>(end));
         });
  Reduce([](const Scenario& s) { return CountSteps(*s.steps); },
         [](Scenario* s, size_t begin, size_t end) {
           RemoveSteps(&*s->steps, begin, end);
         });
}

// Without a leader, a role falls back to some node. The result names that node
// instead, so that it says what happens.
void Shrinker::NameVictims() {
  const std::vector<Knob> knobs = KnobsOf(now(), false);
  for (size_t i = 0; i < knobs.size(); ++i) {
    if (knobs[i].kind != Knob::Kind::kVictim ||
        knobs[i].value < Victim::kLeader) {
      continue;
    }
    for (uint32_t node = 0; node < now().config.nodes; ++node) {
      if (last_.missed == 0 || shrunk_.runs >= options_.runs_max ||
          !MayContinue()) {
        return;
      }
      Scenario named = now();
      SetKnob(&named, false, i, node);
      const Outcome outcome = Execute(named);
      if (outcome.verdict == shrunk_.verdict && outcome.missed < last_.missed) {
        last_ = outcome;
        shrunk_.scenario = std::move(named);
        break;
      }
    }
  }
}

uint64_t CostOf(uint64_t events, const std::vector<Count>& counts) {
  for (const auto& [name, value] : counts) {
    if (name == "network_bytes") return events + value / kBytesOfAnEvent;
  }
  return events;
}

Outcome OutcomeOf(const SimulationResult& result, bool holds) {
  Outcome outcome{.events = CostOf(result.events, result.counts),
                  .end_us = result.simulated_us};
  for (const Strike& strike : result.strikes) {
    outcome.missed += strike.problem.empty() ? 0 : 1;
  }
  if (!result.violations.empty()) {
    const Violation& first = result.violations.front();
    outcome.verdict = {std::string(ToString(first.kind)), first.checker};
    outcome.text = first.text;
  } else if (!holds) {
    outcome.verdict = {"property", "predicate"};
    outcome.text = "the test's own predicate is false";
  }
  return outcome;
}

Shrunk Shrink(const Scenario& failing, const RunScenario& run,
              const ShrinkOptions& options) {
  return Shrinker(failing, run, options).Run();
}

}  // namespace raregistry::sim
