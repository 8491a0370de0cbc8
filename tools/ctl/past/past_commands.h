// The subcommands of `registryctl past`. Each gets its own Invocation, whose
// words do not include the subcommand.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_PAST_COMMANDS_H_
#define RAREGISTRY_TOOLS_CTL_PAST_PAST_COMMANDS_H_

#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

extern const Command kPastRange;
extern const Command kPastCopy;
extern const Command kPastVersions;
extern const Command kPastKeys;
extern const Command kPastExport;
extern const Command kPastBackup;
extern const Command kPastPlan;
extern const Command kPastShow;
extern const Command kPastApply;

class PastSource;
// The output of `past range`: its JSON fields, and its text.
void WriteCoverage(PastSource* source, JsonWriter* json);
void PrintCoverage(PastSource* source);

// Invocation::Parse for a subcommand that does not contact the cluster.
std::optional<int> ParseOffline(Invocation* ctl, size_t words_min,
                                size_t words_max);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_PAST_COMMANDS_H_
