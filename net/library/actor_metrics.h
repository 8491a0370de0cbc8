// Formats the counts of actor hosts as Prometheus text.
#ifndef RAREGISTRY_NET_LIBRARY_ACTOR_METRICS_H_
#define RAREGISTRY_NET_LIBRARY_ACTOR_METRICS_H_

#include <map>
#include <string>
#include <vector>

#include "registry/actors/actors_io.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

using CountsByType = std::map<std::string, std::vector<registry::MethodCounts>>;

std::string ActorMetrics(const CountsByType& counts);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_ACTOR_METRICS_H_
