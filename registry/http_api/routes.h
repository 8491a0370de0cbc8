// Chooses the exchange for a request below /v1.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_ROUTES_H_
#define RAREGISTRY_REGISTRY_HTTP_API_ROUTES_H_

#include <memory>
#include <string>
#include <variant>

#include "raft/base/types.h"
#include "registry/http_api/exchange.h"
#include "registry/http_api/node_knowledge.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

// The random values that requests need. The host draws them.
class RequestEntropy {
 public:
  struct Secret {
    std::string text;
    std::string sha256;
  };

  virtual ~RequestEntropy() = default;
  // The name of a session that the client has not named.
  virtual std::string NewNonce() = 0;
  // The secret of an account.
  virtual Secret NewSecret() = 0;
};

// An exchange, or the response that refuses the request.
using HttpRoute = std::variant<std::unique_ptr<HttpExchange>, HttpResponse>;

// `knowledge` outlives the exchange.
HttpRoute RouteOf(const HttpRequest& request, const HttpTarget& target,
                  RequestEntropy* entropy, NodeKnowledge* knowledge,
                  raft::Time now);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_ROUTES_H_
