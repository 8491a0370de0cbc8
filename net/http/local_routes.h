// The routes that a node serves without asking the cluster.
#ifndef RAREGISTRY_NET_HTTP_LOCAL_ROUTES_H_
#define RAREGISTRY_NET_HTTP_LOCAL_ROUTES_H_

#include <optional>

#include "net/http/node_health.h"
#include "raft/base/types.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

// The response to OPTIONS *.
registry::HttpResponse ServerOptionsResponse();

// The 405 response of a read-only route, or nullopt for GET and HEAD.
std::optional<registry::HttpResponse> RefuseUnlessRead(
    const registry::HttpRequest& request);

// The following return nullopt if the target is none of their routes.

// /livez, /readyz and /metrics, which a node serves even when it is full.
std::optional<registry::HttpResponse> ServeHealth(
    const registry::HttpRequest& request, const registry::HttpTarget& target,
    const NodeHealth& self, raft::Time now);
// /errors/NAME, which every client may read.
std::optional<registry::HttpResponse> ServeErrorPage(
    const registry::HttpRequest& request, const registry::HttpTarget& target);
// /ui and its files. They contain no data, so a link from any site may open
// them.
std::optional<registry::HttpResponse> ServeStatusPage(
    const registry::HttpRequest& request, const registry::HttpTarget& target);
// /v1/status and /v1/openapi.json, for clients that have been admitted.
std::optional<registry::HttpResponse> ServeDescription(
    const registry::HttpRequest& request, const registry::HttpTarget& target,
    const NodeHealth& self);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_LOCAL_ROUTES_H_
