// The programs that cause incidents, as real processes and in the simulation.
// Each runs until SIGTERM.
#ifndef RAREGISTRY_TOOLS_ACCEPTANCE_TOP_PROGRAMS_H_
#define RAREGISTRY_TOOLS_ACCEPTANCE_TOP_PROGRAMS_H_

#include <cstddef>
#include <string>

namespace raregistry::tools {

// The request of "update" is the handler's duration in milliseconds, and that
// of "store" is the new size of the state. "size" reads that size.
void HostDurableActors(const std::string& type);
// Volatile actors never make room for others. They have only "update".
void HostVolatileActors(const std::string& type, size_t max_active);

struct CallLoad {
  std::string type;
  std::string prefix = "k";  // of the keys, which end with 0, 1, ...
  size_t keys = 1;
  size_t per_second = 1;
  std::string method = "update";
  std::string request = "0";
};
// Keeps its rate whatever the responses are, and prints the first failure.
void CallSteadily(const CallLoad& load);

// Repeats each lookup as soon as it ends.
void LookUpWithoutPause(const std::string& registry, size_t in_flight);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_ACCEPTANCE_TOP_PROGRAMS_H_
