#include "tools/simulator/simulate_aims.h"

#include <cstdint>
#include <cstdio>
#include <map>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "sim/scenario/aims.h"

namespace raregistry::tools {
namespace {

constexpr std::string_view kAimDrawn = "aim_drawn:";
constexpr std::string_view kAimStruck = "aim_struck:";
// A pair that was drawn less often may have missed by chance.
constexpr uint64_t kDrawsExpected = 40;

struct AimCount {
  uint64_t drawn = 0;
  uint64_t struck = 0;
};

std::map<std::string, AimCount> AimsOf(const std::vector<sim::Count>& sums) {
  std::map<std::string, AimCount> aims;
  for (const auto& [name, count] : sums) {
    if (name.starts_with(kAimDrawn)) {
      aims[name.substr(kAimDrawn.size())].drawn += count;
    } else if (name.starts_with(kAimStruck)) {
      aims[name.substr(kAimStruck.size())].struck += count;
    }
  }
  return aims;
}

}  // namespace

void CountAims(const sim::FaultPlan& plan, sim::SimulationResult* result) {
  std::map<std::string, uint64_t> counts;
  for (const sim::Strike& strike : result->strikes) {
    if (strike.fault >= plan.faults.size()) {
      continue;
    }
    const sim::TimedFault& timed = plan.faults[strike.fault];
    if (timed.wait.has_value() && !timed.wait->condition.empty()) {
      ++counts[std::string(kAimDrawn) + AimName(timed)];
      counts[std::string(kAimStruck) + AimName(timed)] +=
          strike.withheld ? 0 : 1;
    }
  }
  result->counts.insert(result->counts.end(), counts.begin(), counts.end());
}

void PrintAims(const std::vector<sim::Count>& sums) {
  std::puts(
      "pairs of a state and a fault; how often each struck, and was drawn:");
  for (const auto& [name, count] : AimsOf(sums)) {
    std::printf("  %-36s %s\n", name.c_str(),
                absl::StrCat(count.struck, " of ", count.drawn).c_str());
  }
}

bool AllAimsStruck(const std::vector<sim::Count>& sums) {
  std::string missed;
  bool any = false;
  for (const auto& [name, count] : AimsOf(sums)) {
    any |= count.struck > 0;
    if (count.struck == 0 && count.drawn >= kDrawsExpected) {
      absl::StrAppend(&missed, " ", name);
    }
  }
  if (!missed.empty()) {
    std::fprintf(stderr, "simulate: these pairs never struck:%s\n",
                 missed.c_str());
  } else if (!any) {
    std::fputs(
        "simulate: no `when` fault struck, or the runs did not count them\n",
        stderr);
  }
  return any && missed.empty();
}

}  // namespace raregistry::tools
