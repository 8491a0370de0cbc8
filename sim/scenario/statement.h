// Reads one statement of a scenario file, for ParseScenario.
#ifndef RAREGISTRY_SIM_SCENARIO_STATEMENT_H_
#define RAREGISTRY_SIM_SCENARIO_STATEMENT_H_

#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "sim/scenario/field_text.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/scenario_text.h"

namespace raregistry::sim {

struct Reading {
  // A file with units is newer than release 1.5, which omitted any field that
  // had its default. Its faults must have their essential fields.
  bool has_units = false;
  CheckCondition check_condition;
  ScenarioFile file = {};
  std::optional<NamesLine> names = {};
  bool names_releases = false;  // Some `config` line has the field `releases`.
};

// Read `config` first, because the faults depend on the number of nodes.
absl::Status ReadStatement(const std::vector<Word>& words, Reading* reading);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_STATEMENT_H_
