#include "registry/http_api/routes.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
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

struct RouteMethods {
  std::string_view resource;
  size_t segments;  // after the resource; 2 also stands for more
  std::string_view methods;
};
// The paths that do not accept every method. The parameters `registry` and
// `key` count as segments.
constexpr RouteMethods kRouteMethods[] = {
    {"accounts", 0, "GET, HEAD"},
    {"accounts", 1, "PUT, POST, DELETE"},
    {"changes", 1, "GET, HEAD"},
    {"changes", 2, "GET, HEAD"},
    {"history", 1, "GET, HEAD"},
    {"history", 2, "GET, HEAD"},
    {"keys", 1, "GET, HEAD"},
    {"members", 0, "GET, HEAD"},
    {"members", 1, "PUT, DELETE"},
    {"messages", 1, "GET, HEAD"},
    {"messages", 2, "GET, HEAD, POST, DELETE"},
    {"metadata", 1, "GET, HEAD"},
    {"metadata", 2, "GET, HEAD, PUT, DELETE"},
    {"names", 1, "GET, HEAD"},
    {"queue", 2, "GET, HEAD"},
    {"records", 1, "GET, HEAD"},
    {"records", 2, "GET, HEAD, PUT, DELETE"},
    {"registries", 0, "GET, HEAD"},
    {"registries", 1, "PUT, DELETE"},
    {"sessions", 0, "GET, HEAD"},
    {"sessions", 1, "PUT, DELETE"},
    {"transfer", 0, "POST"},
};

bool Lists(std::string_view methods, const std::string& method) {
  return absl::StrCat(" ", std::string(methods), ",")
             .find(" " + method + ",") != std::string::npos;
}

std::string_view AllowedMethods(const HttpTarget& target) {
  const std::vector<std::string>& path = target.path;
  if (path.size() >= 2 && path[0] == "v1" && !path.back().empty()) {
    size_t segments = std::min<size_t>(path.size() - 2, 2);
    if (target.parameters.contains("key")) {
      segments = 2;
    } else if (target.parameters.contains("registry")) {
      segments = std::max<size_t>(segments, 1);
    }
    for (const RouteMethods& route : kRouteMethods) {
      if (route.resource == path[1] && route.segments == segments) {
        return route.methods;
      }
    }
  }
  return "GET, HEAD, PUT, POST, DELETE";
}

}  // namespace

HttpRoute RouteOf(const HttpRequest& request, const HttpTarget& target,
                  RequestEntropy* entropy, NodeKnowledge* knowledge,
                  raft::Time now) {
  const std::string_view allowed = AllowedMethods(target);
  if (!Lists(allowed, request.method)) return MethodRefusal(allowed);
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
  return RouteWrite(request, target, entropy, knowledge, now);
}

}  // namespace raregistry::registry
