// Rejects requests with a header that a node does not support and must not
// ignore.
#ifndef RAREGISTRY_NET_HTTP_HEADER_CHECKS_H_
#define RAREGISTRY_NET_HTTP_HEADER_CHECKS_H_

#include <optional>

#include "net/http/request.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

// Checks Content-Encoding, Content-Range, If-Match and If-None-Match.
std::optional<registry::HttpResponse> RefuseUnsupportedHeaders(
    const ReceivedRequest& received);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_HEADER_CHECKS_H_
