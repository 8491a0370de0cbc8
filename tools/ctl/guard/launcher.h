// Launcher is a child process that executes the command once the name is held.
//
// It is forked before the guard starts a second thread, and then waits. After a
// later fork, the child could safely do little more than exec:
//   1. A thread of the guard is inside malloc while it resolves a host name.
//   2. The guard forks, and the child's copy of malloc's lock stays locked.
//   3. The child allocates memory to set an environment variable, and hangs
//      while the name is held.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_LAUNCHER_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_LAUNCHER_H_

#include <signal.h>
#include <sys/types.h>

#include <string>
#include <vector>

namespace raregistry::tools::registryctl {

// The state of the original registryctl process that the command inherits.
struct Origin {
  pid_t process = 0;  // registryctl
  pid_t group = 0;
  sigset_t mask = {};
};

class Launcher {
 public:
  Launcher(const std::vector<std::string>& argv, const Origin& origin);
  Launcher(const Launcher&) = delete;
  Launcher& operator=(const Launcher&) = delete;
  // Ends the process, unless Begin has started the command.
  ~Launcher();

  // The process, which is a child of this one; 0: there is none.
  pid_t process() const { return process_; }
  // Moves the process into registryctl's process group. Call it before Begin,
  // if there is a process. Its signals stay blocked until it runs the command.
  void JoinGroup() const;
  // Runs the command with these variables ("NAME=VALUE", or "NAME" to unset
  // it), of which there must be at least one. Returns 0, or the errno of the
  // failure.
  int Begin(const std::vector<std::string>& variables);

 private:
  const pid_t group_;
  pid_t process_ = 0;
  int error_ = 0;    // of the fork
  int begin_ = -1;   // written to: the variables, each with a 0 at its end
  int failed_ = -1;  // read from: errno of exec
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_LAUNCHER_H_
