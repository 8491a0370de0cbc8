// The HELP text of each metric that is not in registry/protocol/counters.h.
// docs/reference/metrics.md has the full descriptions.
#ifndef RAREGISTRY_NET_HTTP_METRIC_HELP_H_
#define RAREGISTRY_NET_HTTP_METRIC_HELP_H_

#include <string_view>

namespace raregistry::net {

// Returns an empty text if the metric is unknown.
std::string_view MetricHelp(std::string_view name);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_METRIC_HELP_H_
