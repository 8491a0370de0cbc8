// The types with which a `Changes` request reads the history of a registry.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_HISTORY_PAGE_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_HISTORY_PAGE_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

inline constexpr uint32_t kHistoryPageMax = 1'000;

// FORMAT. Why a holder lost its name, from an operator's point of view. Reason
// names the command instead, and cannot be extended, because released clients
// decode a new reason as unknown.
enum class RemovalCause : uint8_t {
  kNone = 0,
  kReleased = 1,      // The program gave up this name, and kept its session.
  kExited = 2,        // The program ended its own session.
  kDisconnected = 3,  // Its connection closed, and its grace period passed.
  kExpired = 4,
  kEvicted = 5,  // Another client removed the name or ended the session.
  kUnknown = 6,
};
std::string_view ToString(RemovalCause cause);

// FORMAT. Why the changes that a watch asks for are gone, so that the watch has
// to list its names again.
enum class ReloadCause : uint8_t {
  kUnknown = 0,         // A node of release 1.4 or earlier does not say.
  kLoadedSnapshot = 1,  // The node has started, or has caught up, since then.
  kTooManyChanges = 2,  // The registry has had more changes than a node keeps.
  kMemory = 3,          // They do not fit into the node's memory.
  kDropped = 4,         // The registry was dropped, or may have been.
  kOtherCluster = 5,    // Only a client finds this: the cluster was replaced.
};
std::string_view ToString(ReloadCause cause);
// A clause for users, which can follow "because".
std::string_view Explain(ReloadCause cause);

struct HistoryNote {
  RemovalCause cause = RemovalCause::kNone;
  // When the node applied the change; 0 if unknown. The host adds this after
  // the node's step, so it enters no decision and no digest.
  int64_t unix_ms = 0;
  bool operator==(const HistoryNote&) const = default;
  RAREGISTRY_FIELDS(cause)
};

struct HistoryPage {
  raft::NodeId node;  // The node that responded.
  Revision begin;     // The node has all changes after this revision.
  int64_t begin_unix_ms =
      0;  // Of its oldest change in any registry; 0: unknown.
  std::vector<HistoryNote> notes;  // One for each change.
  bool operator==(const HistoryPage&) const = default;
  RAREGISTRY_FIELDS(node, begin, notes)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_HISTORY_PAGE_H_
