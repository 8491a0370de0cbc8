// ReleasedProcesses: the process numbers that a session has released, in
// bounded memory (ActFor::fenced).
#ifndef RAREGISTRY_REGISTRY_STATE_RELEASED_PROCESSES_H_
#define RAREGISTRY_REGISTRY_STATE_RELEASED_PROCESSES_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "raft/base/fields.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

// The set lists the kReleasedProcessesMax highest numbers. When a number leaves
// the list it becomes the floor, and the set covers everything up to the floor.
// So the set never forgets a released number, but it may cover a number that
// was not released. The state machine therefore exempts a process that has a
// name or a queue position.
struct ReleasedProcesses {
  uint64_t floor = 0;
  std::vector<uint64_t> above;  // ascending

  bool Covers(uint64_t process) const {
    return process <= floor || std::ranges::binary_search(above, process);
  }
  // Requires that `process` is not covered. Returns the new floor, if it rose.
  std::optional<uint64_t> Add(uint64_t process);
  // Whether calls of Add can have produced this value.
  bool IsValid() const {
    if (above.size() > kReleasedProcessesMax) return false;
    if (floor != 0 && above.size() < kReleasedProcessesMax) return false;
    uint64_t previous = floor;
    for (const uint64_t process : above) {
      if (process <= previous) return false;
      previous = process;
    }
    return true;
  }

  bool operator==(const ReleasedProcesses&) const = default;
  RAREGISTRY_FIELDS(floor, above)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_RELEASED_PROCESSES_H_
