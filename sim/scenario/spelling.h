// Translates between the words that people write and the fields of the structs.
// For example, "side=leader,n3" becomes "with=leader side=4".
#ifndef RAREGISTRY_SIM_SCENARIO_SPELLING_H_
#define RAREGISTRY_SIM_SCENARIO_SPELLING_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "raft/base/behavior.h"
#include "sim/faults/victim.h"
#include "sim/scenario/field_text.h"

namespace raregistry::sim {

// "n2", "leader", "follower" or "follower2".
std::string VictimText(Victim victim);
std::optional<Victim> ParseVictim(std::string_view text);

// Replaces a fault's name from users' fault tests, such as Kill.
absl::Status ExpandFaultName(std::string* name, std::vector<Word>* fields);
// `known` has all fields of the fault.
absl::Status ExpandFaultFields(const std::vector<Word>& known, uint32_t nodes,
                               std::vector<Word>* fields);
// Converts percentages to parts per million. In a file that `has_units`, a
// probability such as 10 is refused, because it probably means 10%.
absl::Status ExpandPercentages(bool has_units, std::vector<Word>* fields);
// Removes the limits in a `config` line with which files of release 1.6 or
// earlier could select the behavior of an older release. Returns that
// release, if the line selects one.
std::optional<raft::Release> RemoveFormerLimits(std::vector<Word>* fields);

// Whether the default of this field of a fault is unlikely to be intended.
bool IsEssentialField(std::string_view name);

// Writes times with their units, and probabilities as percentages.
void MakeUnitsReadable(std::vector<Word>* fields);
// Writes the bit masks and process numbers of a fault as names.
void MakeNodesReadable(uint32_t nodes, std::vector<Word>* fields);

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SCENARIO_SPELLING_H_
