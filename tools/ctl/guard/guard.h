// Guard: runs a command while a name is held, for `registryctl run` and `lock`.
//
//   registryctl ----------- passes signals on, ends as the command does
//     witness ------------- hears which signals the command has had already
//     guard --------------- holds the name; a process of its own
//       the command ------- in the process group of registryctl
//         what it starts
//
// The guard is its own process, because registryctl can be killed at any time:
// its keep-alives would end, and what the command has started would work on
// while the next holder begins. The guard learns of that, ends all that it has
// started, waits for the last, and then gives the name back. If the guard is
// killed as well, the lease is the only bound.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_GUARD_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_GUARD_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/protocol/command.h"

namespace raregistry::tools::registryctl {

// Exit codes beside the command's own, as env(1) and timeout(1) have them.
enum GuardedExit {
  kNameLost = 123,    // whatever the command returned
  kNotFree = 124,     // in time; the command was not started
  kNotStarted = 125,  // wrong usage, or no answer
  kCannotRun = 126,
  kNoSuchCommand = 127,
  kBySignal = 128,  // and the number of the signal
};

struct GuardedCommand {
  registry::ClientOptions client;
  std::string registry;
  std::string key;
  registry::Value value;
  // If not empty, the value is "HOST:PROCESS", and is changed when that process
  // ends before the others of the command.
  std::string host;
  // To be the only one: the command ends before the lease can run out. Else it
  // ends only when another program has the name.
  bool lock = false;
  // For a name that is taken; absent: no limit; 0: it must be free.
  std::optional<raft::Duration> timeout;
  std::vector<std::string> argv;
  // Called in the guard before it asks for the name. It may start threads.
  std::function<void()> before;
};

// Returns the exit code, or dies of the signal of which the command has died.
// Call it before there is any other thread.
int RunGuarded(const GuardedCommand& command);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_GUARD_H_
