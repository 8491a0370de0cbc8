#include "registry/protocol/history_page.h"

namespace raregistry::registry {

std::string_view ToString(ReloadCause cause) {
  switch (cause) {
    case ReloadCause::kUnknown:
      break;
    case ReloadCause::kLoadedSnapshot:
      return "loaded_snapshot";
    case ReloadCause::kTooManyChanges:
      return "too_many_changes";
    case ReloadCause::kMemory:
      return "memory";
    case ReloadCause::kDropped:
      return "dropped";
    case ReloadCause::kOtherCluster:
      return "other_cluster";
  }
  return "unknown";
}

std::string_view Explain(ReloadCause cause) {
  switch (cause) {
    case ReloadCause::kUnknown:
      break;
    case ReloadCause::kLoadedSnapshot:
      return "the node has restarted or caught up from a snapshot since then";
    case ReloadCause::kTooManyChanges:
      return "the registry has had more than 100,000 changes since then";
    case ReloadCause::kMemory:
      return "the registry's changes do not fit into the node's memory";
    case ReloadCause::kDropped:
      return "the registry may have been dropped since then";
    case ReloadCause::kOtherCluster:
      return "the cluster was replaced by another cluster";
  }
  return "the node no longer has them";
}

}  // namespace raregistry::registry
