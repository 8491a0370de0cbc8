// The processes that this one has started, and those that they have started.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_DESCENDANTS_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_DESCENDANTS_H_

#include <signal.h>
#include <sys/types.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace raregistry::tools::registryctl {

// From here on, a process whose parent ends becomes a child of this one.
void AdoptOrphans();

class Descendants {
 public:
  using Kill = std::function<int(pid_t, int)>;

  // For tests: a folder like /proc, and what stands for kill(2).
  explicit Descendants(std::string proc = "/proc", Kill kill = ::kill)
      : proc_(std::move(proc)), kill_(std::move(kill)) {}

  // Those that live, children first. One that begins meanwhile may be missing:
  // ask again until nobody is left. `child` is one of them, or 0. It is all
  // that is found for sure where /proc is not mounted, or hides processes.
  std::vector<pid_t> Find(pid_t child) const;
  // Signals them all, and returns those that may not be signalled: what sudo
  // runs, say.
  std::vector<pid_t> Signal(int signal, pid_t child) const;

 private:
  pid_t ParentOf(const std::string& process) const;

  const std::string proc_;
  const Kill kill_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_DESCENDANTS_H_
