// Separates a forked helper process from the registryctl that it is a copy of.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_HELPER_PROCESS_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_HELPER_PROCESS_H_

#include <span>

namespace raregistry::tools::registryctl {

// The memory that holds this process's command line. Empty without /proc.
std::span<char> OwnCommandLine();

// Replaces the name and the command line of this process, so that `killall
// registryctl` and `pkill -f "lock job"` do not find it.
void TakeAnotherName(const char* name, std::span<char> command_line);

// Starts a process group and blocks all signals, so that signals from the
// terminal, or to a whole service, do not affect this process.
void LeaveSignalsToCommand();

// Closes all other files, and opens /dev/null as the standard ones.
void KeepOnlyFile(int kept);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_HELPER_PROCESS_H_
