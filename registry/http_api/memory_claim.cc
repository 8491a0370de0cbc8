#include "registry/http_api/memory_claim.h"

#include <string>
#include <variant>
#include <vector>

#include "registry/http_api/call_sessions.h"
#include "registry/http_api/parameters.h"

namespace raregistry::registry {
namespace {

// A larger value would let an exempt request hold much memory.
constexpr size_t kRenewalBodyBytesMax = 4 << 10;

bool IsHold(std::string_view method, const HttpTarget& target) {
  return method == "PUT" && Parameters(&target).Flag("hold");
}

// Repeating the PUT of a name renews its session, too.
bool RenewsOrReleases(std::string_view method, const HttpTarget& target) {
  const std::vector<std::string>& path = target.path;
  return (method == "PUT" || method == "DELETE") && path.size() > 1 &&
         path[0] == "v1" &&
         (path[1] == "sessions" ||
          (path[1] == "names" && target.parameters.contains("session")));
}

}  // namespace

// A message is kept for retries, and copied into the output to its host. That
// output needs twice its size while it grows, which matters when all of an
// actor's subscriptions are renewed at once. A write is kept by its exchange,
// by the cluster client, and in that client's output.
size_t MemoryClaim::copies() const { return kind == Kind::kCall ? 2 : 3; }

HttpResponse MemoryClaim::Refusal(std::string_view why) const {
  // After the prefix, clients repeat even a call on another node.
  std::string detail(kind == Kind::kCall ? kNotRelayed : "");
  detail += why;
  return ErrorResponse(Error::kUnavailable, detail);
}

MemoryClaim::Kind KindOfClaim(const HttpRequest& request,
                              const HttpTarget& target, size_t body_bytes) {
  using Kind = MemoryClaim::Kind;
  const auto output = target.parameters.find("output");
  const bool streams =
      output == target.parameters.end()
          ? target.path.size() > 1 && target.path[1] == "changes"
          : output->second == "stream";
  if (streams && request.method == "GET" &&
      request.accept == "text/event-stream") {
    return Kind::kEventSource;
  }
  if (IsCall(target) && !streams) {
    return Kind::kCall;
  }
  if (IsHold(request.method, target)) return Kind::kHold;
  return body_bytes <= kRenewalBodyBytesMax &&
                 RenewsOrReleases(request.method, target)
             ? Kind::kExempt
             : Kind::kOther;
}

std::optional<std::string> RenewalOfHold(const HttpRequest& request) {
  // Most requests need no parsing. Each letter of "hold" is encoded as %6X.
  if (!request.target.contains("hold") && !request.target.contains("%6")) {
    return std::nullopt;
  }
  const auto target = ParseTarget(request.target);
  if (!target.ok() || !IsHold(request.method, *target) ||
      !RenewsOrReleases(request.method, *target)) {
    return std::nullopt;
  }
  const bool in_path = target->path[1] == "sessions";
  if (in_path && target->path.size() < 3) return std::nullopt;
  // Without `ttl`, the PUT opens no session.
  return "/v1/sessions/" +
         PercentEncoded(in_path ? target->path[2]
                                : target->parameters.at("session"));
}

bool IsOutcomeOfRenewal(const HttpResponse& response) {
  return response.status < 300 ||
         response.status ==
             ErrorResponse(Error::kSessionExpired, "session").status;
}

bool WaitsForChange(const CallBody& body) {
  const auto* read = std::get_if<ReadRequest>(&body);
  if (read == nullptr) return false;
  const auto* changes = std::get_if<Changes>(&read->operation);
  return changes != nullptr && changes->wait > raft::Duration(0);
}

bool IsCall(const HttpTarget& target) {
  const std::vector<std::string>& path = target.path;
  return path.size() > 1 && path[0] == "v1" && path[1] == "calls";
}

}  // namespace raregistry::registry
