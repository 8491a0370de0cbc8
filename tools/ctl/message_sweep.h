// Retries, reschedules or discards the selected messages. All I/O goes through
// MessageAccess.
#ifndef RAREGISTRY_TOOLS_CTL_MESSAGE_SWEEP_H_
#define RAREGISTRY_TOOLS_CTL_MESSAGE_SWEEP_H_

#include <cstdint>
#include <string>

#include "registry/protocol/error.h"
#include "tools/ctl/message_selection.h"

namespace raregistry::tools::registryctl {

// DiscardMessages gives up after so many rounds in a row that each find at
// least as many messages as some earlier round.
inline constexpr int kFruitlessRoundsMax = 20;

// The revision before a command's first change, from which `registryctl past`
// can read what the command has deleted.
struct RevisionBefore {
  void Note(registry::Revision change) {
    if (value == 0 || change.value() <= value) {
      value = change.value() - 1;
    }
  }
  uint64_t value = 0;  // 0: nothing has changed
};

struct SweepResult {
  registry::Error error = registry::Error::kOk;
  std::string detail;
  uint64_t changed = 0;
  uint64_t missed = 0;  // had finished or, for a retry, were running
  uint64_t kept = 0;    // never failed, but lost a host
  uint64_t timers = 0;  // among the messages that were submitted for a change
  // The selected messages that a discard gave up on, and the first of them.
  uint64_t remaining = 0;
  std::string remaining_key;
  std::string remaining_method;
  // A discard saw no remaining message, but it may have overlooked some.
  bool unconfirmed = false;
  RevisionBefore before;
};

SweepResult RetryMessages(MessageAccess* access,
                          const MessageSelection& selection);

// Restarts the delays of the selected messages that were sent in the future.
SweepResult RescheduleMessages(MessageAccess* access,
                               MessageSelection selection);
// A line that reports `count` such messages with the remedy, or nothing for 0.
std::string SentInFutureText(uint64_t count, const std::string& shown_type);

// The cluster discards by ID, and a message can run between the listing and
// the discard. Its handler may then set a timer again, under a new ID. This
// function therefore also discards successors (see MessagePager), in rounds,
// until no message escapes. A selection by ID or failure takes one round.
SweepResult DiscardMessages(MessageAccess* access,
                            const MessageSelection& selection);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_MESSAGE_SWEEP_H_
