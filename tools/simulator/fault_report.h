// FaultReport says what became of the faults of a scenario, in one or more
// runs.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_FAULT_REPORT_H_
#define RAREGISTRY_TOOLS_SIMULATOR_FAULT_REPORT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/cluster/strike.h"
#include "sim/scenario/scenario_text.h"

namespace raregistry::tools {

// Keeps the strikes of the faults with these numbers, and numbers them from 0.
void KeepStrikesOf(const std::vector<size_t>& numbers,
                   std::vector<sim::Strike>* strikes);
// A line about the file's random faults, if it has any.
std::string RandomText(const sim::ScenarioFile& file);

class FaultReport {
 public:
  explicit FaultReport(sim::Scenario scenario)
      : scenario_(std::move(scenario)) {}

  void Add(uint64_t seed, const sim::Strike& strike);
  void AddUnissued(uint64_t seed, size_t operation) {
    unissued_.emplace(operation, seed);
  }

  // Lists the faults that struck, or their kinds if there are many.
  std::string Struck(bool one_run) const;
  // Has a line for each missed fault, up to `most`, and one for all operations
  // that were not issued. It is empty if everything happened as planned.
  std::string Missed(bool one_run, size_t most) const;

 private:
  struct Entry {
    sim::Strike strike;  // of the lowest seed that missed, or else of any seed
    uint64_t seed = 0;
    uint64_t runs = 0;
    uint64_t missed = 0;
  };

  size_t missed() const;

  const sim::Scenario scenario_;
  std::map<size_t, Entry> entries_;
  std::map<size_t, uint64_t> unissued_;  // with a seed for each operation
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_FAULT_REPORT_H_
