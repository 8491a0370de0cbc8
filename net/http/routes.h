// Which exchange answers a request below /v1.
#ifndef RAREGISTRY_NET_HTTP_ROUTES_H_
#define RAREGISTRY_NET_HTTP_ROUTES_H_

#include <memory>
#include <optional>

#include "net/http/answer.h"
#include "net/http/change.h"
#include "net/http/exchange.h"
#include "net/http/request.h"

namespace raregistry::net {

struct HttpRoute {
  std::optional<HttpAnswer> refusal;  // in place of the exchange
  std::unique_ptr<HttpExchange> exchange;
  HttpChange* change = nullptr;  // the exchange, if it is one; not begun yet
};

// Draws the secret or the nonce that the exchange may need.
HttpRoute RouteOf(const HttpRequest& request, const HttpTarget& target,
                  raft::Time now);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_ROUTES_H_
