// Merges what callers and hosts have reported about calls that keep failing.
#ifndef RAREGISTRY_REGISTRY_TOP_FAILURE_VIEW_H_
#define RAREGISTRY_REGISTRY_TOP_FAILURE_VIEW_H_

#include <cstdint>
#include <string>
#include <vector>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/protocol/error.h"

namespace raregistry::registry {

// The texts come from users, and are not escaped.
struct FailureView {
  const top::FailingCalls* calls = nullptr;
  const top::CallerReport* caller = nullptr;  // null if `host` reports this
  const top::Host* host = nullptr;
  std::string registry;
  std::string target;  // such as "TYPE (METHOD)" or "REGISTRY/KEY"
  std::string error;
  uint64_t rate = 0;  // Failures per second, at least 1.
};

// Returns the newest report of each program.
std::vector<const top::CallerReport*> NewestCallerReports(
    const std::vector<const top::NodeReport*>& nodes);
// Returns the highest rates first.
std::vector<FailureView> MergeFailures(
    const std::vector<const top::CallerReport*>& callers,
    const std::vector<const top::Host*>& hosts);

bool HasError(const top::FailingCalls& calls, Error error);
// The error's code, such as "unavailable".
std::string ErrorNameOf(const top::FailingCalls& calls);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_FAILURE_VIEW_H_
