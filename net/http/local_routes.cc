#include "net/http/local_routes.h"

#include <string>
#include <string_view>

#include "absl/strings/str_replace.h"
#include "net/http/ui/assets.h"

namespace raregistry::net {
namespace {

// The build turns openapi.json into a string literal.
constexpr char kOpenApiDocument[] =
#include "net/http/openapi.inc"
    ;  // NOLINT(whitespace/semicolon)

// With Trusted Types, the browser refuses to parse any string as markup.
constexpr char kStatusPagePolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; "
    "trusted-types 'none'";

bool IsRead(const registry::HttpRequest& request) {
  return request.method == "GET" || request.method == "HEAD";
}

}  // namespace

registry::HttpResponse ServerOptionsResponse() {
  return {.type = std::string(registry::kTextType),
          .headers = {{"Allow", "GET, HEAD, PUT, POST, DELETE, OPTIONS"}}};
}

std::optional<registry::HttpResponse> RefuseUnlessRead(
    const registry::HttpRequest& request) {
  if (IsRead(request)) return std::nullopt;
  return registry::MethodRefusal("GET, HEAD");
}

std::optional<registry::HttpResponse> ServeHealth(
    const registry::HttpRequest& request, const registry::HttpTarget& target,
    const NodeHealth& self, raft::Time now) {
  const std::string& name = target.path[0];
  if (target.path.size() != 1 ||
      (name != "livez" && name != "readyz" && name != "metrics")) {
    return std::nullopt;
  }
  // OPTIONS is the default method of HAProxy's health checks.
  if (!IsRead(request) && request.method != "OPTIONS") {
    return registry::MethodRefusal("GET, HEAD, OPTIONS");
  }
  if (name == "livez") return self.Live(now);
  return name == "readyz" ? self.Ready(now) : self.Metrics(now);
}

std::optional<registry::HttpResponse> ServeErrorPage(
    const registry::HttpRequest& request, const registry::HttpTarget& target) {
  if (target.path.size() != 2 || target.path[0] != "errors") {
    return std::nullopt;
  }
  if (!IsRead(request)) return registry::MethodRefusal("GET, HEAD");
  return registry::ExplainError(target.path[1]);
}

std::optional<registry::HttpResponse> ServeStatusPage(
    const registry::HttpRequest& request, const registry::HttpTarget& target) {
  const auto& path = target.path;
  // The location is relative, because a proxy may have removed a path prefix.
  if (path.size() == 1 && path[0].empty() && IsRead(request)) {
    return registry::HttpResponse{
        .status = 302,
        .type = std::string(registry::kTextType),
        .body =
            "The status page is at /ui, and /v1/openapi.json describes "
            "the API.\n",
        .headers = {{"Location", "ui"}}};
  }
  if (path[0] != "ui" || path.size() > 2) return std::nullopt;
  if (!IsRead(request)) return registry::MethodRefusal("GET, HEAD");
  const std::string file =
      path.size() == 1 || path[1].empty() ? "index.html" : path[1];
  for (const UiAsset& asset : UiAssets()) {
    if (asset.name != file) continue;
    std::string body(asset.body);
    // The links of the page are relative to /ui, without a final slash.
    if (file == "index.html" && request.target.starts_with("/ui/")) {
      absl::StrReplaceAll({{"\"ui/", "\""}}, &body);
    }
    return registry::HttpResponse{
        .type = std::string(asset.type),
        .body = std::move(body),
        .headers = {{"Content-Security-Policy", kStatusPagePolicy},
                    {"X-Content-Type-Options", "nosniff"},
                    {"Cross-Origin-Opener-Policy", "same-origin"},
                    {"Referrer-Policy", "same-origin"}}};
  }
  return registry::Refusal(404, "unknown path; the status page is at /ui");
}

std::optional<registry::HttpResponse> ServeDescription(
    const registry::HttpRequest& request, const registry::HttpTarget& target,
    const NodeHealth& self) {
  if (target.path.size() != 2 || target.path[0] != "v1") return std::nullopt;
  const std::string& name = target.path[1];
  if (name != "status" && name != "openapi.json") return std::nullopt;
  if (!IsRead(request)) return registry::MethodRefusal("GET, HEAD");
  if (name == "status") return self.Status(request.secret);
  return registry::HttpResponse{.body = kOpenApiDocument};
}

}  // namespace raregistry::net
