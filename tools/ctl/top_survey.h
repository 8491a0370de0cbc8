// TopSurvey collects the members' reports for `registryctl top`. If this
// machine cannot reach the members' own addresses, as behind a tunnel, it asks
// a member that it does reach to relay the other reports.
#ifndef RAREGISTRY_TOOLS_CTL_TOP_SURVEY_H_
#define RAREGISTRY_TOOLS_CTL_TOP_SURVEY_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "registry/client/cluster_ids.h"
#include "registry/protocol/protocol.h"
#include "registry/top/summary.h"

namespace raregistry::tools::registryctl {

class TopSurvey {
 public:
  // Each member has `timeout` to respond.
  TopSurvey(std::vector<std::string> endpoints, raft::Duration timeout);

  // Returns nothing if no member has ever responded. Calls `cancel` at least
  // every 50 ms, and returns nothing as soon as that returns true.
  std::optional<registry::TopSummary> Ask(const std::function<bool()>& cancel);
  // Why Ask has returned nothing.
  const registry::Failure& failure() const { return failure_; }
  const registry::ClusterIds& ids() const { return ids_; }

 private:
  class Round;

  const std::vector<std::string> endpoints_;
  const raft::Duration timeout_;
  registry::ClusterIds ids_;
  // They are remembered, so that the screen outlives the given endpoints.
  std::vector<registry::MemberStatus> members_;
  registry::Failure failure_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_TOP_SURVEY_H_
