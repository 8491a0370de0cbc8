// How the faults of sim/faults/clock_faults.h begin and end.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECT_CLOCK_H_
#define RAREGISTRY_SIM_CLUSTER_INJECT_CLOCK_H_

#include <algorithm>
#include <cstdlib>

#include "sim/cluster/injection.h"

namespace raregistry::sim {

inline Lasting Inject(const ClockRate& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetClockRate(
      node, std::clamp(fault.rate_ppm, -kClockRateMaxPpm, kClockRateMaxPpm));
  return Lasting([=] { at->cluster->SetClockRate(node, 0); });
}

inline std::string WhyAltered(const ClockRate& fault, const Injection& /*at*/) {
  if (std::abs(fault.rate_ppm) <= kClockRateMaxPpm) return "";
  return "the rate was reduced to the supported limit; see WildClock";
}

inline Lasting Inject(const WildClock& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetClockRate(node, fault.wild_ppm);
  return Lasting([=] { at->cluster->SetClockRate(node, 0); });
}

inline void Inject(const ClockJump& fault, Injection* at) {
  at->cluster->JumpClock(at->Resolve(fault.victim), fault.ahead_us);
}

inline Lasting Inject(const CoarseClock& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetClockGrain(node, fault.grain_us);
  return Lasting([=] { at->cluster->SetClockGrain(node, 1); });
}

inline Lasting Inject(const LateTimers& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  at->cluster->SetTimerLateness(node, fault.percent);
  return Lasting([=] { at->cluster->SetTimerLateness(node, 100); });
}

inline void Inject(const TimerStorm& fault, Injection* at) {
  for (uint32_t node = 0; node < at->cluster->size(); ++node) {
    at->cluster->HoldTimers(node, fault.length_us);
  }
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECT_CLOCK_H_
