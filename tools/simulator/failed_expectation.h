// FailedExpectation tells the shrinker whether a smaller scenario still fails
// one expectation for the same reason.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_FAILED_EXPECTATION_H_
#define RAREGISTRY_TOOLS_SIMULATOR_FAILED_EXPECTATION_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/scenario/scenario_text.h"
#include "tools/simulator/simulated_run.h"

namespace raregistry::tools {

class FailedExpectation {
 public:
  using Calls = std::vector<
      std::pair<registry::CallBody, std::optional<registry::Error>>>;

  // Chooses the earliest unmet expectation of `file` that can be shrunk. The
  // run must not crash. The error says why there is none.
  static absl::StatusOr<FailedExpectation> Choose(
      const sim::ScenarioFile& file);

  // The scenario with this expectation, and without the others.
  const sim::ScenarioFile& file() const { return file_; }
  // The same as UnmetExpectation::kind.
  const std::string& kind() const { return kind_; }

  // Whether a file can state the expectation for this scenario.
  bool AppliesTo(const sim::Scenario& scenario) const;
  bool FailsIn(const SimulatedRun& run) const;

 private:
  bool IsMetWithoutFaults(sim::Scenario scenario) const;

  sim::ScenarioFile file_;
  std::string kind_;
  std::optional<registry::Error> result_;  // that the operation got instead
  // Whether the faults cause the failure. They must then remain its cause:
  // a lookup also fails once the shrinker has removed the registration.
  // Otherwise, the earlier calls about the same name must remain.
  bool needs_faults_ = false;
  Calls calls_;
  // A gap before the first write is a slow start, which is another failure.
  bool follows_write_ = false;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_FAILED_EXPECTATION_H_
