// Audited is one event for the audit log. The leader reports the operations
// that it has performed, and every member reports those that it has denied. The
// host writes the lines.
#ifndef RAREGISTRY_REGISTRY_NODE_AUDIT_H_
#define RAREGISTRY_REGISTRY_NODE_AUDIT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "registry/protocol/command.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

struct Audited {
  ConnectionId connection;
  std::string account;
  std::string_view action;  // "unregister", "drop"; empty: a denied request
  // These are empty if they do not apply to the action.
  std::string registry = {};
  std::string key = {};
  std::string subject = {};  // the session, account or node that it is about
  Error error = Error::kOk;
  std::string detail = {};
  Revision revision = {};  // 0: it is not in the Raft log
  // If not 0, consecutive events of this kind are merged, and counted here.
  uint64_t count = 0;
};

// From this many events in one event-loop iteration on, denials are dropped.
// Changes get as much room again, so that a flood of denials cannot hide them.
// Further changes are only counted.
inline constexpr size_t kAuditedMax = 1024;

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_AUDIT_H_
