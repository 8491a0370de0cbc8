#include "tools/model/actors/search.h"

#include <cstdio>
#include <deque>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_replace.h"

namespace raregistry::actor_model {
namespace {

constexpr size_t kStatesMax = 25'000'000;  // about 4 GB

struct Visit {
  State state;
  uint32_t parent;
};

std::string_view BytesOf(const State& state) {
  return {reinterpret_cast<const char*>(&state), sizeof(state)};
}

std::string Digits(History history) {
  if (history == 0) return "";
  return Digits(history / kBase) + std::to_string(history % kBase);
}

void PrintStep(const Step& step) {
  const std::string label = absl::StrReplaceAll(
      step.label,
      {{"$h", step.subject == 0 ? "A" : "B"},
       {"$s", step.subject == 0 ? "slot 1" : "slot 2"},
       {"$w", step.write ? "write " + Digits(step.write) : "a read"}});
  std::printf("  %-60s record [%s]\n", label.c_str(),
              Digits(step.next.record).c_str());
}

void PrintPath(Model& model, const std::deque<Visit>& visits, size_t index) {
  if (index == 0) return;
  const Visit& visit = visits[index];
  PrintPath(model, visits, visit.parent);
  for (const Step& step : model.Steps(visits[visit.parent].state)) {
    if (BytesOf(step.next) == BytesOf(visit.state)) return PrintStep(step);
  }
}

}  // namespace

SearchResult Search(const Options& options) {
  Model model(options);
  std::deque<Visit> visits(1);
  absl::flat_hash_set<std::string_view, absl::Hash<std::string_view>,
                      std::equal_to<>>
      known;
  known.insert(BytesOf(visits[0].state));
  for (uint32_t i = 0; i < visits.size(); ++i) {
    for (const Step& step : model.Steps(visits[i].state)) {
      if (step.violation != nullptr) {
        Model replay(options);
        PrintPath(replay, visits, i);
        PrintStep(step);
        std::printf("violated after %zu states: %s\n", visits.size(),
                    step.violation);
        return SearchResult::kViolated;
      }
      known.lazy_emplace(BytesOf(step.next), [&](const auto& construct) {
        visits.push_back({step.next, i});
        construct(BytesOf(visits.back().state));
      });
    }
    if (visits.size() > kStatesMax) {
      std::printf("incomplete: more than %zu states\n", kStatesMax);
      return SearchResult::kIncomplete;
    }
  }
  std::printf("holds in all %zu states\n", visits.size());
  return SearchResult::kHolds;
}

}  // namespace raregistry::actor_model
