// An HTTP response as a plain value, and the responses that report errors.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_RESPONSE_H_
#define RAREGISTRY_REGISTRY_HTTP_API_RESPONSE_H_

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "registry/protocol/command.h"
#include "registry/protocol/error.h"
#include "registry/text/json.h"

namespace raregistry::registry {

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kTextType = "text/plain; charset=utf-8";

// FORMAT: ends the detail of a 503. The Python client recognizes it.
inline constexpr std::string_view kClientHoldsTooMuch =
    "this client holds too much of the node's memory";

struct HttpResponse {
  int status = 200;
  std::string type{kJsonType};
  std::string body;
  std::vector<std::pair<std::string, std::string>> headers;
  // For measurements: the error, and its detail or else its title.
  Error error = Error::kOk;
  std::string cause = {};
};

HttpResponse JsonResponse(JsonWriter* json);
// The value alone, and a newline.
HttpResponse ValueResponse(const Value& value);

// "age_ms": how old the state of a read may be, or null if the node cannot
// tell. Without an `age` it writes nothing.
void WriteAge(std::optional<raft::Duration> age, JsonWriter* json);

// Problem details (RFC 9457): {"error":..,"detail":..,"title":..,"status":..},
// with "holder" if another process has the name. `bare` leaves out the body,
// which a script would take for the value.
HttpResponse ErrorResponse(
    Error error, std::string_view detail, bool bare = false,
    const std::optional<Registration>& holder = std::nullopt,
    std::optional<raft::Duration> age = std::nullopt,
    const SessionIdentities& identities = {});
// ErrorResponse for `compacted`, with the cause in its title.
HttpResponse ReloadResponse(ReloadCause cause,
                            std::optional<raft::Duration> age);
// The response to a failed call without a method.
HttpResponse ServerErrorResponse(Error error, std::string_view detail);
// The response to a failed actor call.
HttpResponse ActorErrorResponse(Error error, std::string_view detail);
// The response to a call that an actor's handler refused with `text`.
HttpResponse HandlerRefusal(std::string_view text);
// The page that the `type` of an error response links to.
HttpResponse ExplainError(std::string_view name);
// The response to an invalid request.
HttpResponse Refusal(int status, std::string_view title);
// 405, for a path that accepts only the methods in the list `allowed`.
HttpResponse MethodRefusal(std::string_view allowed);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_RESPONSE_H_
