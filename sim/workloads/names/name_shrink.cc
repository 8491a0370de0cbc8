#include "sim/workloads/names/name_shrink.h"

#include <string_view>
#include <type_traits>
#include <vector>

#include "sim/shrinker.h"
#include "sim/workloads/names/name_scenario_text.h"

namespace raregistry::sim {
namespace {

// No actor takes more steps of a kind in the longest run.
constexpr uint64_t kStepsOfAnActorMax = uint64_t{1} << 20;

// Calls `f` with a pointer to the field of that name. The options are not
// constant, although their visitor is.
template <typename F>
void WithOption(NameWorldOptions* options, std::string_view name, F&& f) {
  options->Fields([&](std::string_view known, const auto& field) {
    using Field = std::remove_cvref_t<decltype(field)>;
    if (known == name) f(const_cast<Field*>(&field));
  });
}

// Steps of actors that no longer exist are dropped.
void SetOption(NameScenario* scenario, std::string_view name, int64_t value) {
  WithOption(&scenario->names, name, [value](auto* field) {
    *field = static_cast<std::remove_pointer_t<decltype(field)>>(value);
  });
  if (!scenario->steps.has_value()) return;
  const ProcessLayout layout(*scenario);
  std::erase_if(*scenario->steps, [&layout](const StepRange& range) {
    return !layout.IsActor(range.process);
  });
}

// Enables the first `count` steps of each kind of every actor.
void EnableFirstSteps(NameScenario* scenario, uint64_t count) {
  const ProcessLayout layout(*scenario);
  std::vector<StepRange>& ranges = scenario->steps.emplace();
  for (const StepKind kind : kStepKinds) {
    for (Process actor = layout.first_actor; layout.IsActor(actor); ++actor) {
      ranges.push_back({.process = actor, .kind = kind, .last = count});
    }
  }
}

class NameShrinker : public Shrinker<NameScenario> {
 public:
  using Shrinker::Shrinker;

 private:
  void MorePasses() override {
    SimplerOptions();
    FewerSteps();
  }

  void SimplerOptions() {
    NameWorldOptions().Fields([this](std::string_view name, auto usual) {
      const auto set = [name](NameScenario* scenario, int64_t value) {
        SetOption(scenario, name, value);
      };
      using Field = decltype(usual);
      if constexpr (std::is_same_v<Field, bool> || std::is_enum_v<Field>) {
        TryWith([&](NameScenario* s) { set(s, static_cast<int64_t>(usual)); });
      } else if (!TryWith([&](NameScenario* s) { set(s, 0); })) {
        NameWorldOptions names = now().names;
        WithOption(&names, name, [&](const auto* field) {
          Smallest(static_cast<int64_t>(*field), set);
        });
      }
    });
  }

  // A run that crashes cannot report which steps it took, so the first list is
  // found by doubling. Whole ranges are then removed, and at last single steps.
  void FewerSteps() {
    for (uint64_t count = 1;
         !now().steps.has_value() && count <= kStepsOfAnActorMax; count *= 2) {
      TryWith([count](NameScenario* s) { EnableFirstSteps(s, count); });
    }
    if (!now().steps.has_value()) return;
    Reduce([](const NameScenario& s) { return s.steps->size(); },
           [](NameScenario* s, size_t begin, size_t end) {
             s->steps->erase(s->steps->begin() + static_cast<ptrdiff_t>(begin),
                             s->steps->begin() + static_cast<ptrdiff_t>(end));
           });
    Reduce([](const NameScenario& s) { return CountSteps(*s.steps); },
           [](NameScenario* s, size_t begin, size_t end) {
             RemoveSteps(&*s->steps, begin, end);
           });
  }
};

}  // namespace

ShrunkOf<NameScenario> ShrinkNames(
    const NameScenario& failing,
    const std::function<Outcome(const NameScenario&)>& run,
    const ShrinkOptions& options) {
  return NameShrinker(failing, run, options).Run();
}

}  // namespace raregistry::sim
