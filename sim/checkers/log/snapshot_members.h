// SnapshotMembers checks the membership that a snapshot records. A node that
// starts from the snapshot has no earlier log to correct it.
#ifndef RAREGISTRY_SIM_CHECKERS_LOG_SNAPSHOT_MEMBERS_H_
#define RAREGISTRY_SIM_CHECKERS_LOG_SNAPSHOT_MEMBERS_H_

#include <iterator>
#include <map>
#include <optional>
#include <string>

#include "raft/base/types.h"
#include "raft/io/membership.h"
#include "sim/checkers/log/checker_text.h"

namespace raregistry::sim {

// A snapshot must record the committed membership at its last index (Raft
// thesis, 5.1), and not a later change, which may still be undone:
//   1. n1 leads, appends the removal of n3, and takes a snapshot that includes
//      it.
//   2. n2 becomes the leader, and overwrites that entry.
//   3. n1 restarts from its snapshot, and permanently treats n3 as removed.
class SnapshotMembers {
 public:
  // Call this in ascending order of index. Index 0 has the initial members.
  void OnCommitted(raft::Index index, const raft::Membership& members);

  // Checks a snapshot through `last`. An empty `configuration` means the
  // initial members. Returns the violation, or an empty string.
  std::string WhyWrong(raft::Index last,
                       const raft::Bytes& configuration) const;

 private:
  std::map<raft::Index, raft::Membership> committed_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LOG_SNAPSHOT_MEMBERS_H_
