#include "net/http/routes.h"

#include <string>
#include <utility>
#include <variant>

#include "net/client.h"
#include "net/http/accounts.h"
#include "net/http/administration.h"
#include "net/http/question.h"
#include "net/tls/secrets.h"

namespace raregistry::net {
namespace {

template <typename Exchange>
HttpRoute RouteTo(std::variant<Exchange, HttpAnswer> made) {
  if (auto* exchange = std::get_if<Exchange>(&made)) {
    return {.exchange = std::make_unique<Exchange>(std::move(*exchange))};
  }
  return {.refusal = std::get<HttpAnswer>(std::move(made))};
}

}  // namespace

HttpRoute RouteOf(const HttpRequest& request, const HttpTarget& target,
                  raft::Time now) {
  if (HttpAccounts::IsMeant(target)) {
    const std::string secret = NewSecret();
    return RouteTo(HttpAccounts::Of(request, target, secret, Sha256(secret)));
  }
  if (HttpAdministration::IsMeant(target)) {
    return RouteTo(HttpAdministration::Of(request, target));
  }
  if (request.method == "GET" || request.method == "HEAD") {
    return RouteTo(HttpQuestion::Of(request, target, now));
  }
  if (request.method != "PUT" && request.method != "POST" &&
      request.method != "DELETE") {
    HttpAnswer refusal = Refusal(405, "this method means nothing here");
    refusal.headers.emplace_back("Allow", "GET, HEAD, PUT, POST, DELETE");
    return {.refusal = std::move(refusal)};
  }
  HttpRoute route =
      RouteTo(HttpChange::Of(request, target, WithEntropy({}).nonce));
  route.change = static_cast<HttpChange*>(route.exchange.get());
  return route;
}

}  // namespace raregistry::net
