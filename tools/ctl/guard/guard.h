// Runs a command while a name is held, for `registryctl run` and `lock`. The
// processes are:
//
//   registryctl       forwards signals, and exits the way the command did
//     signal monitor  detects signals that the command has already received
//     warden          kills what is left when the guard has ended
//       checker       runs the readiness check, if there is one
//       guard         holds the name
//         the command runs in the process group of registryctl
//           its children
//
// The guard is a separate process because registryctl can be killed at any
// time. Its keep-alives would then stop, and the command's processes would keep
// running while the next holder starts. Instead, the guard notices the kill,
// ends all of the command's processes, waits for them, and only then releases
// the name. It does the same if the warden or the checker is killed. If the
// guard itself is killed, the warden ends the processes (warden.h).
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_GUARD_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_GUARD_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/client.h"
#include "registry/protocol/command.h"
#include "tools/ctl/guard/checker.h"
#include "tools/ctl/guard/launcher.h"

namespace raregistry::tools::registryctl {

// The exit codes other than the command's own. They follow env(1) and
// timeout(1).
enum GuardedExit {
  kNameLost = 123,    // whatever the command returned
  kNotFree = 124,     // not free in time; the command was not started
  kNotStarted = 125,  // wrong usage, or no response
  kCannotRun = 126,
  kNoSuchCommand = 127,
  kBySignal = 128,  // plus the number of the signal
};

struct GuardedCommand {
  registry::ClientOptions client;
  std::string registry;
  std::string key;
  registry::Value value;
  // If not empty, the value is "HOST:PROCESS", and is changed when that process
  // ends before the others of the command.
  std::string host;
  // If set, the command is ended before the lease can expire. Otherwise it is
  // ended only when another program holds the name.
  bool lock = false;
  // How long to wait for a name that is taken. Absent means forever, and 0
  // means not at all.
  std::optional<raft::Duration> timeout;
  std::vector<std::string> argv;
  // The remaining fields release the name of a running command, so they apply
  // only in a duplicate registry, or with `own_key`.
  bool own_key = false;
  // If set, the command starts at once, and the name follows the results.
  std::optional<ReadinessCheck> check;
  // The time between the release of the name and SIGTERM.
  raft::Duration drain_pause = {};
  // Called in the guard before it asks for the name. It may start threads.
  // Returns the kind to try first, or nothing if the command must not start.
  std::function<std::optional<registry::RegistryKind>()> before;
};

struct Warden {
  pid_t process = 0;
  std::string life;  // see registry/protocol/life.h
};

// The code of the guard process. `parent` is a pipe from registryctl, which
// writes a byte to it when it has received the result. `news` takes the
// reports. `checker` is null without a check.
void RunGuard(const GuardedCommand& command, const Origin& origin,
              const Warden& warden, int parent, int news, Checker* checker);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_GUARD_H_
