#include "net/http/access_checks.h"

#include <algorithm>
#include <cctype>
#include <string_view>

namespace raregistry::net {
namespace {

std::string HostOf(std::string_view text) {
  if (text.starts_with('[')) {
    return std::string(text.substr(0, text.find(']') + 1));
  }
  std::string host(text.substr(0, text.rfind(':')));
  std::ranges::transform(host, host.begin(),
                         [](unsigned char c) { return std::tolower(c); });
  return host;
}

bool IsAddress(std::string_view host) {
  return host.starts_with('[') ||
         (!host.empty() &&
          host.find_first_not_of("0123456789.") == std::string_view::npos);
}

// A final dot only says that a name is fully qualified.
std::string_view WithoutFinalDot(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  return host;
}

}  // namespace

std::optional<registry::HttpResponse> RefuseUnauthenticated(
    const HttpAccessPolicy& access, const OtherSide& who) {
  const bool plaintext =
      who.local ? access.plaintext_here : access.plaintext_elsewhere;
  if (!who.encrypted && !plaintext) {
    return registry::Refusal(
        403, "this node does not accept unencrypted requests; use https://");
  }
  if (!who.certified && access.certificate) {
    return registry::Refusal(403,
                             "this node requires a TLS client certificate; "
                             "connect with a certificate that the node trusts");
  }
  return std::nullopt;
}

std::optional<registry::HttpResponse> RefuseBrowser(
    const std::vector<std::string>& hosts, const registry::HttpRequest& request,
    bool encrypted, SecretStatus secret) {
  const bool same = request.fetch_site.empty() ||
                    request.fetch_site == "same-origin" ||
                    request.fetch_site == "none";
  const size_t scheme = request.origin.find("://");
  const bool own_page = request.origin.empty() ||
                        (scheme != request.origin.npos &&
                         request.origin.substr(scheme + 3) == request.host);
  if (!same || !own_page) {
    return registry::Refusal(
        403, "cross-origin requests from browsers are not allowed");
  }
  const std::string host =
      HostOf(request.host.find(':') == request.host.npos ? request.host + ":80"
                                                         : request.host);
  // With TLS the browser has looked at the member's own name.
  if (encrypted || request.host.empty() ||
      WithoutFinalDot(host) == "localhost" || IsAddress(host) ||
      std::ranges::count(hosts, WithoutFinalDot(host), WithoutFinalDot) > 0) {
    return std::nullopt;
  }
  // A page can send any text as its secret, but does not know a valid one.
  if (secret == SecretStatus::kAccount) return std::nullopt;
  if (secret == SecretStatus::kUnknown) {
    return registry::ErrorResponse(registry::Error::kUnavailable,
                                   "this node cannot verify the secret now");
  }
  return registry::Refusal(
      421,
      "this node does not recognize the host name in the Host header; add that "
      "name to the node's `http_names` setting");
}

}  // namespace raregistry::net
