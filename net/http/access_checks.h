// Access checks that an HTTP request must pass before it is handled.
#ifndef RAREGISTRY_NET_HTTP_ACCESS_CHECKS_H_
#define RAREGISTRY_NET_HTTP_ACCESS_CHECKS_H_

#include <optional>
#include <string>
#include <vector>

#include "net/http/front.h"
#include "net/http/secret_checks.h"
#include "net/runtime/tcp_transport.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

// Returns a refusal if the client does not meet the TLS requirements, and
// otherwise nullopt.
std::optional<registry::HttpResponse> RefuseUnauthenticated(
    const HttpAccessPolicy& access, const OtherSide& who);

// Blocks cross-site requests and DNS rebinding, so that a web page cannot read
// the registry through the browser of a user who can reach it. `hosts` is
// HttpFrontOptions::hosts.
std::optional<registry::HttpResponse> RefuseBrowser(
    const std::vector<std::string>& hosts, const registry::HttpRequest& request,
    bool encrypted, SecretStatus secret);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_ACCESS_CHECKS_H_
