// Faults of the nodes' clocks and timers.
#ifndef RAREGISTRY_SIM_FAULTS_CLOCK_FAULTS_H_
#define RAREGISTRY_SIM_FAULTS_CLOCK_FAULTS_H_

#include "sim/faults/fault_facts.h"

namespace raregistry::sim {

// The clock runs at another rate, within the declared clock-rate error.
struct ClockRate {
  static constexpr std::string_view kName = "ClockRate";
  static constexpr FaultFacts kFacts{
      Family::kClock, kClockProfile, kNeedsVictimUpSometime | kSetsClockRate,
      "ClockRate victim=leader rate_ppm=1% length=1s",
      "The clock runs fast or slow, within the supported drift."};
  Victim victim;
  int64_t rate_ppm = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(
        say.Clock(victim) +
        say.Rate(std::clamp(rate_ppm, -kClockRateMaxPpm, kClockRateMaxPpm)));
  }
  bool operator==(const ClockRate&) const = default;
  RAREGISTRY_FIELDS(victim, rate_ppm, length_us)
};

// The clock runs at any rate, also beyond the declared error; -1,000,000: it
// stands still.
struct WildClock {
  static constexpr std::string_view kName = "WildClock";
  static constexpr FaultFacts kFacts{
      Family::kClock, kClockProfile,
      kNeedsVictimUpSometime | kSetsClockRate | kBreaksClock,
      "WildClock victim=leader wild_ppm=-100% length=1s",
      "The clock runs fast or slow without a limit. At -100% it stands still."};
  Victim victim;
  int64_t wild_ppm = 0;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Clock(victim) + say.Rate(wild_ppm));
  }
  bool operator==(const WildClock&) const = default;
  RAREGISTRY_FIELDS(victim, wild_ppm, length_us)
};
// The clock is ahead at once: a machine that was suspended goes on.
struct ClockJump {
  static constexpr std::string_view kName = "ClockJump";
  static constexpr FaultFacts kFacts{
      Family::kClock, kClockProfile, kBreaksClock,
      "ClockJump victim=leader ahead=10s", "The monotonic clock jumps ahead."};
  Victim victim;
  int64_t ahead_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.Clock(victim) + " jumps ahead by " + say.Time(ahead_us);
  }
  bool operator==(const ClockJump&) const = default;
  RAREGISTRY_FIELDS(victim, ahead_us)
};
// The clock is read in steps.
struct CoarseClock {
  static constexpr std::string_view kName = "CoarseClock";
  static constexpr FaultFacts kFacts{
      Family::kClock, kClockProfile,
      kNeedsVictimUpSometime | kSetsOwnSetting | kBreaksClock,
      "CoarseClock victim=n2 grain=20ms length=1s",
      "The clock advances in steps."};
  Victim victim;
  int64_t grain_us = 1;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For(say.Clock(victim) + " advances in steps of " +
                   say.Time(grain_us));
  }
  bool operator==(const CoarseClock&) const = default;
  RAREGISTRY_FIELDS(victim, grain_us, length_us)
};
// Timers fire after `percent` of the time that they were set for.
struct LateTimers {
  static constexpr std::string_view kName = "LateTimers";
  static constexpr FaultFacts kFacts{
      Family::kClock, kClockProfile, kNeedsVictimUpSometime | kSetsOwnSetting,
      "LateTimers victim=n2 percent=500 length=1s",
      "Timers take this percentage of their time."};
  Victim victim;
  int64_t percent = 100;
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("the timers of " + say.Who(victim) + " take " +
                   say.Longer(percent));
  }
  bool operator==(const LateTimers&) const = default;
  RAREGISTRY_FIELDS(victim, percent, length_us)
};
// No timer of any node fires for a while, and then all do at one instant.
struct TimerStorm {
  static constexpr std::string_view kName = "TimerStorm";
  static constexpr FaultFacts kFacts{
      Family::kClock, kClockProfile, kNeedsAnyNodeUp | kEndsByItself,
      "TimerStorm length=1s",
      "No timer of any node fires, and then all fire at once."};
  int64_t length_us = 0;
  std::string Words(const FaultWords& say) const {
    return say.For("no timer fires on any node") + ", then all fire at once";
  }
  bool operator==(const TimerStorm&) const = default;
  RAREGISTRY_FIELDS(length_us)
};
}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_FAULTS_CLOCK_FAULTS_H_
