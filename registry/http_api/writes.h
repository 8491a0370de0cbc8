// PUT, POST and DELETE of names, sessions, registries and metadata: checks the
// request, and chooses its exchange.
//
// A name belongs to a session, and the client names its session itself with a
// string that nobody else can guess. So it can send each request to any node,
// and repeat it (ActFor).
#ifndef RAREGISTRY_REGISTRY_HTTP_API_WRITES_H_
#define RAREGISTRY_REGISTRY_HTTP_API_WRITES_H_

#include "raft/base/types.h"
#include "registry/http_api/node_knowledge.h"
#include "registry/http_api/request.h"
#include "registry/http_api/routes.h"

namespace raregistry::registry {

HttpRoute RouteWrite(const HttpRequest& request, const HttpTarget& target,
                     RequestEntropy* entropy, NodeKnowledge* knowledge,
                     raft::Time now);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_WRITES_H_
