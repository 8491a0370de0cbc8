// Launcher: the process that becomes the command when the name is held.
//
// It is forked before the guard has a second thread, and waits. A fork later on
// would leave it little to do but exec:
//   a thread of the guard looks up a member's name, and is inside malloc
//   fork: the copy of malloc's lock stays taken for ever
//   the child sets a variable, which needs memory, and hangs with the name held
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_LAUNCHER_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_LAUNCHER_H_

#include <signal.h>
#include <sys/types.h>

#include <string>
#include <vector>

namespace raregistry::tools::registryctl {

// What the command shall find as registryctl found it.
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
  // The process ends, unless it has begun.
  ~Launcher();

  // The process, which is a child of this one; 0: there is none.
  pid_t process() const { return process_; }
  // Before Begin, if there is a process. From now on it gets what is sent to
  // registryctl's group; signals stay blocked until it runs the command.
  void JoinGroup() const;
  // Runs the command with these variables ("NAME=VALUE"), one at least. 0, or
  // why it does not run (errno).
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
