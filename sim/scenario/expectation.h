// An Expectation is an `expect` line about what happens during a run.
// tools/simulator/outcomes.h judges it.
#ifndef RAREGISTRY_SIM_SCENARIO_EXPECTATION_H_
#define RAREGISTRY_SIM_SCENARIO_EXPECTATION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

struct Expectation {
  enum class Kind : uint8_t { kSeen, kNever, kGapAtMost, kGapAtLeast };

  Kind kind = Kind::kSeen;
  std::string condition = {};  // of kSeen and kNever
  int64_t gap_us = 0;          // the time without an acknowledged write
  std::optional<int64_t> from_us = {};
  std::optional<int64_t> until_us = {};

  bool is_gap() const { return kind >= Kind::kGapAtMost; }
  bool operator==(const Expectation&) const = default;
};

// Whether an `op` line of the scenario has a `result`.
bool ExpectsResults(const Scenario& scenario);

// Whether the text after `expect` is meant as an Expectation.
bool IsExpectation(std::string_view text);
// These two convert the text after `expect`.
absl::StatusOr<Expectation> ParseExpectation(const std::string& text);
std::string ToText(const Expectation& expectation);

// Returns why no run of the scenario could tell, or an empty string.
std::string WhyNotJudged(const Scenario& scenario,
                         const Expectation& expectation);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_EXPECTATION_H_
