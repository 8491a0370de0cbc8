// The messages and timers of actors whose records `records delete` has deleted.
// If such a message runs, it can create the record again.
#ifndef RAREGISTRY_TOOLS_CTL_LEFTOVER_MESSAGES_H_
#define RAREGISTRY_TOOLS_CTL_LEFTOVER_MESSAGES_H_

#include "tools/ctl/message_selection.h"
#include "tools/ctl/message_sweep.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

// Prints a warning on standard error if the actors have messages. It prints
// nothing if the messages cannot be read, because the deletion has succeeded.
void WarnOfLeftoverMessages(const Invocation& ctl,
                            const MessageSelection& actors);

// After an error, it says on standard error that messages may remain.
SweepResult DiscardLeftoverMessages(const Invocation& ctl,
                                    const MessageSelection& actors);

// Writes the JSON fields that --discard-messages adds.
void WriteLeftoverFields(const SweepResult& result, JsonWriter* json);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_LEFTOVER_MESSAGES_H_
