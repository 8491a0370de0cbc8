// Snapshots of this process, made with fork, which let the debugger step
// backward.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_PROCESS_SNAPSHOTS_H_
#define RAREGISTRY_TOOLS_DEBUGGER_PROCESS_SNAPSHOTS_H_

#include <optional>
#include <string>

namespace raregistry::tools {

// Use this only in a process without other threads. Each copy sleeps until the
// process that continued from it exits.
class ProcessSnapshots {
 public:
  // Splits the process into one that continues and a copy that sleeps here.
  // Returns nullopt in the one that continues, and also if the fork fails. When
  // the copy wakes, the call returns in it with the `word` that was passed to
  // GoBack.
  std::optional<std::string> Keep();
  // Ends this process and wakes the newest copy, passing it `word`. Returns
  // only if there is no copy.
  void GoBack(const std::string& word) const;

 private:
  int to_copy_ = -1;  // where the newest copy listens
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_PROCESS_SNAPSHOTS_H_
