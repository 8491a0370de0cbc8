#include "sim/scenario/fault_maker.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

// The bits of FaultFacts::profiles that select a profile's faults.
uint32_t BitsOf(Profile profile) {
  if (profile == Profile::kHealthy) {
    return kNoProfile;
  }
  if (profile == Profile::kNet) {
    return kNetProfile;
  }
  if (profile == Profile::kDisk) {
    return kDiskProfile;
  }
  if (profile == Profile::kClock) {
    return kClockProfile;
  }
  return profile == Profile::kProcess ? kProcessProfile : ~kNoProfile;
}

}  // namespace

std::vector<Fault> GeneratedFaultKinds(Profile profile) {
  std::vector<Fault> kinds = AllFaultKinds();
  std::erase_if(kinds, [profile](const Fault& kind) {
    return (FactsOf(kind).profiles & BitsOf(profile)) == 0;
  });
  return kinds;
}

Fault DrawFaultOfKind(Fault kind, const WorldConfig& config, Draws* draws) {
  Raw raw(kNumbersOfFault);
  std::ranges::generate(raw, [draws] { return draws->Below(kRaw); });
  Maker maker(raw, config);
  const int64_t length_us = draws->LogUniform(kMillisecond, kDrawnFaultUsMax);
  std::visit(
      [&](auto& fault) {
        maker.Fields(&fault);
        if constexpr (requires { fault.length_us; }) {
          fault.length_us = length_us;
        } else if constexpr (requires { fault.down_us; }) {
          fault.down_us = length_us;
        }
      },
      kind);
  // The leader would refuse nearly every request with all four lists.
  if (auto* change = std::get_if<Reconfigure>(&kind)) {
    const uint64_t kept = draws->Below(5);
    uint64_t position = 0;
    for (auto* list :
         {&change->add, &change->remove, &change->learner, &change->voter}) {
      const bool replaces = kept == 4 && position < 2;
      if (position++ != kept && !replaces) {
        list->clear();
      }
    }
  }
  return kind;
}

}  // namespace raregistry::sim
