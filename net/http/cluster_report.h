// Derives the response to /v1/cluster from the statuses of the members.
#ifndef RAREGISTRY_NET_HTTP_CLUSTER_REPORT_H_
#define RAREGISTRY_NET_HTTP_CLUSTER_REPORT_H_

#include <optional>
#include <vector>

#include "registry/http_api/response.h"
#include "registry/protocol/protocol.h"

namespace raregistry::net {

struct MemberReport {
  registry::MemberStatus member;
  std::optional<registry::StatusReply> status = std::nullopt;
  bool denied = false;  // The member refused to give its status.
};

registry::HttpResponse ClusterReport(raft::NodeId self,
                                     const std::vector<MemberReport>& reports);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_CLUSTER_REPORT_H_
