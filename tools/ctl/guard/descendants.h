// Finds and signals all descendants of this process.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_DESCENDANTS_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_DESCENDANTS_H_

#include <signal.h>
#include <sys/types.h>

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

// The time that a process gets to exit, unless stopping it is urgent.
inline constexpr raft::Duration kStopPatience = raft::Millis(5'000);

// From here on, a process whose parent ends becomes a child of this one.
void AdoptOrphans();

// Reaps the children that have exited. Returns whether any child is left.
bool ReapChildren();

// In the first process of a container, lets the kernel reap all children,
// including the orphans that it adopts. Programs that this process executes are
// not affected. Code that needs an exit status must set SIGCHLD's action again.
void ReapOrphansIfFirstProcess();

// The message for processes that are `left` although `cause` had to end them.
std::string NotStoppedText(std::string_view cause,
                           const std::vector<pid_t>& left, bool name_is_gone);

class Descendants {
 public:
  using Kill = std::function<int(pid_t, int)>;
  using Choice = std::function<bool(pid_t)>;

  // Tests pass substitutes for /proc and kill(2).
  explicit Descendants(std::string proc = "/proc", Kill kill = ::kill)
      : proc_(std::move(proc)), kill_(std::move(kill)) {}

  // Returns the live descendants, children first. A process that starts
  // meanwhile may be missed, so repeat the call until none is left. `child` is
  // a known descendant, or 0. If /proc is not mounted or hides processes, only
  // `child` is sure to be found.
  std::vector<pid_t> Find(pid_t child) const;
  // Signals all descendants. Returns those that this process is not permitted
  // to signal, such as commands under sudo.
  std::vector<pid_t> Signal(int signal, pid_t child) const;
  // Like Find, but only the `chosen` children and their descendants.
  std::vector<pid_t> FindChosen(pid_t child, const Choice& chosen) const;
  // Sends SIGKILL to the processes that FindChosen finds, and returns them.
  std::set<pid_t> KillChosen(pid_t child, const Choice& chosen) const;

 private:
  pid_t ParentOf(const std::string& process) const;

  const std::string proc_;
  const Kill kill_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_DESCENDANTS_H_
