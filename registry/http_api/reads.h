// Chooses the exchange for a GET or HEAD request about registries, names,
// changes and sessions.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_READS_H_
#define RAREGISTRY_REGISTRY_HTTP_API_READS_H_

#include "raft/base/types.h"
#include "registry/http_api/request.h"
#include "registry/http_api/routes.h"

namespace raregistry::registry {

HttpRoute RouteRead(const HttpRequest& request, const HttpTarget& target,
                    raft::Time now);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_READS_H_
