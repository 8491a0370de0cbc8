#include "registry/http_api/routes.h"

#include <utility>

#include "registry/http_api/accounts.h"
#include "registry/http_api/administration.h"
#include "registry/http_api/reads.h"
#include "registry/http_api/writes.h"

namespace raregistry::registry {
namespace {

template <typename Exchange>
HttpRoute RouteTo(std::variant<Exchange, HttpResponse> made) {
  if (auto* exchange = std::get_if<Exchange>(&made)) {
    return std::make_unique<Exchange>(std::move(*exchange));
  }
  return std::get<HttpResponse>(std::move(made));
}

}  // namespace

HttpRoute RouteOf(const HttpRequest& request, const HttpTarget& target,
                  RequestEntropy* entropy, NodeKnowledge* knowledge,
                  raft::Time now) {
  if (HttpAccounts::IsMeant(target)) {
    const RequestEntropy::Secret secret = entropy->NewSecret();
    return RouteTo(
        HttpAccounts::Of(request, target, secret.text, secret.sha256));
  }
  if (HttpAdministration::IsMeant(target)) {
    return RouteTo(HttpAdministration::Of(request, target));
  }
  if (request.method == "GET" || request.method == "HEAD") {
    return RouteRead(request, target, now);
  }
  if (request.method == "PUT" || request.method == "POST" ||
      request.method == "DELETE") {
    return RouteWrite(request, target, entropy, knowledge, now);
  }
  HttpResponse refusal = Refusal(
      405, "this method is not supported; use GET, HEAD, PUT, POST or DELETE");
  refusal.headers.emplace_back("Allow", "GET, HEAD, PUT, POST, DELETE");
  return refusal;
}

}  // namespace raregistry::registry
