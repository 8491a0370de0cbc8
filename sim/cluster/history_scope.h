// HistoryScope selects the requests for the history that the linearizability
// search reads. That search does not model every command. It would reject the
// correct responses about a name that such a command has changed, so the
// history omits those names. The rule `apply_order` still checks them.
#ifndef RAREGISTRY_SIM_CLUSTER_HISTORY_SCOPE_H_
#define RAREGISTRY_SIM_CLUSTER_HISTORY_SCOPE_H_

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/checker/history/history.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

class HistoryScope {
 public:
  explicit HistoryScope(const std::vector<TimedOperation>& operations);

  bool Includes(const registry::checker::HistoryOperation& operation) const;

 private:
  // Registries and keys. An empty key stands for the whole registry.
  std::set<std::pair<std::string, std::string>> omitted_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_HISTORY_SCOPE_H_
