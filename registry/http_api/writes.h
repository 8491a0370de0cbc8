// Validates PUT, POST and DELETE requests for names, sessions, registries and
// metadata, and chooses their exchanges.
//
// A name belongs to a session. The client identifies its session by an
// unguessable string of its own choice, so it can send each request to any
// node, and repeat the request (ActFor).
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
