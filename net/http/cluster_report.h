// Derives the response to /v1/cluster from the statuses of the members.
#ifndef RAREGISTRY_NET_HTTP_CLUSTER_REPORT_H_
#define RAREGISTRY_NET_HTTP_CLUSTER_REPORT_H_

#include <vector>

#include "registry/http_api/response.h"
#include "registry/top/summary.h"

namespace raregistry::net {

using registry::MemberReport;

registry::HttpResponse ClusterReport(raft::NodeId self,
                                     const std::vector<MemberReport>& reports);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CLUSTER_REPORT_H_
