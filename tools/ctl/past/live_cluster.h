// The connection of `past plan` and `past apply` to the running cluster.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_LIVE_CLUSTER_H_
#define RAREGISTRY_TOOLS_CTL_PAST_LIVE_CLUSTER_H_

#include <optional>
#include <vector>

#include "net/client.h"
#include "registry/undo/undo_plan.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

struct LiveCluster {
  explicit LiveCluster(registry::ClientOptions options);
  ~LiveCluster();  // ends the session

  // Sends the calls concurrently, and returns a result for each.
  std::vector<registry::CallResult> Call(std::vector<registry::CallBody> calls);
  // Checks the cluster version, and fills in the cluster's identity. Returns an
  // exit code after printing an error.
  std::optional<int> Identify(const Invocation& ctl,
                              registry::PlanHeader* header);

  net::EventLoop loop;
  net::AsyncClient client;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_LIVE_CLUSTER_H_
