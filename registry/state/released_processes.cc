#include "registry/state/released_processes.h"

namespace raregistry::registry {

std::optional<uint64_t> ReleasedProcesses::Add(uint64_t process) {
  above.insert(std::ranges::lower_bound(above, process), process);
  if (above.size() <= kReleasedProcessesMax) return std::nullopt;
  floor = above.front();
  above.erase(above.begin());
  return floor;
}

}  // namespace raregistry::registry
