// LoggedEntries remembers every entry that a node has written to its Raft log,
// so that the checkers can examine the entries that the node has evicted.
#ifndef RAREGISTRY_SIM_CHECKERS_LOGGED_ENTRIES_H_
#define RAREGISTRY_SIM_CHECKERS_LOGGED_ENTRIES_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "raft/raft.h"
#include "registry/node/node_io.h"

namespace raregistry::sim {

class LoggedEntries {
 public:
  void OnBoot(const raft::Raft& raft);
  // Checks that what the disk reads back is what the log holds. Returns the
  // violation, or an empty string.
  std::string OnStep(const raft::Raft& raft, const registry::Event& event,
                     const registry::Effects& effects);

  // Requires raft.base().index < index <= raft.last_index().
  const raft::Entry& At(const raft::Raft& raft, raft::Index index) const;

 private:
  void Add(const raft::Entry& entry);

  // By index and term.
  absl::flat_hash_map<std::pair<uint64_t, uint64_t>, raft::Entry> entries_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LOGGED_ENTRIES_H_
