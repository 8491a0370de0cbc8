// StateTables holds the tables of the replicated state that point into each
// other, and implements copying them.
#ifndef RAREGISTRY_REGISTRY_STATE_STATE_TABLES_H_
#define RAREGISTRY_REGISTRY_STATE_STATE_TABLES_H_

#include <utility>

#include "absl/container/btree_map.h"
#include "raft/base/types.h"
#include "registry/protocol/command.h"
#include "registry/state/registry.h"
#include "registry/state/session.h"

namespace raregistry::registry {

// A session points to the records of its registrations, which the registries
// own. A copy has records of its own, and its sessions point to these.
class StateTables {
 protected:
  StateTables() = default;
  ~StateTables() = default;
  StateTables(StateTables&&) = default;
  StateTables& operator=(StateTables&&) = default;
  StateTables(const StateTables& other);
  StateTables& operator=(const StateTables& other);

  absl::btree_map<Revision, Registry> registries_;  // by creation
  absl::btree_map<SessionId, Session> sessions_;
  // A session that has ended, kept until all of its registrations are freed.
  struct EndedSession {
    raft::Index at;
    Reason reason = Reason::kNone;
    Session session;
  };
  absl::btree_map<SessionId, EndedSession> ended_;
  // Likewise, what a process held when it ended at an index. The same process
  // may register names again afterward.
  absl::btree_map<std::pair<Pid, raft::Index>, EndedSession> ended_processes_;

  // The end that has released a registration, or nullptr.
  const EndedSession* FindEnd(const Record& record) const;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_STATE_STATE_TABLES_H_
