// An HTTP request as a plain value, and the parser of its target.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_REQUEST_H_
#define RAREGISTRY_REGISTRY_HTTP_API_REQUEST_H_

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace raregistry::registry {

struct HttpRequest {
  std::string method;
  std::string target;  // as it was sent
  std::string host;
  std::string origin;
  std::string fetch_site;  // Sec-Fetch-Site
  std::string accept;
  std::string last_event_id;
  // The account's secret: a Bearer token, or the Basic password (curl -n).
  std::string secret;
  std::string body;
  bool keep_alive = true;
  bool indirect = false;  // see IsIndirect
};

// A target taken apart: "/v1/names/services/web%2F1?wait=30s".
struct HttpTarget {
  std::vector<std::string> path;  // decoded; at most 4, the last one may have /
  std::map<std::string, std::string> parameters;
};
// InvalidArgument says what is wrong, and what to write instead.
absl::StatusOr<HttpTarget> ParseTarget(std::string_view target);

// One %XX for each byte but letters, digits and -._~
std::string PercentEncoded(std::string_view text);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_REQUEST_H_
