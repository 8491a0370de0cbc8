// Classifies an HTTP request for the accounting of memory, and thus decides
// which requests are never refused. ClientMemory chooses whom to refuse.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_MEMORY_CLAIM_H_
#define RAREGISTRY_REGISTRY_HTTP_API_MEMORY_CLAIM_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "registry/client/client.h"
#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::registry {

struct MemoryClaim {
  enum class Kind : uint8_t {
    kExempt,       // a renewal, a release or a health check
    kCall,         // without a stream
    kEventSource,  // a browser's stream
    kHold,
    kOther,
  };
  uint64_t client = 0;
  Kind kind = Kind::kExempt;

  // How many copies of its bytes the request can need at once.
  size_t copies() const;
  HttpResponse Refusal(std::string_view why) const;
};

MemoryClaim::Kind KindOfClaim(const HttpRequest& request,
                              const HttpTarget& target, size_t body_bytes);
// If the request is a `hold` of a named session, returns the target of a PUT
// that only renews that session. A refused `hold` must not cost the lease.
std::optional<std::string> RenewalOfHold(const HttpRequest& request);
// Whether that PUT has renewed the session or found none.
bool IsOutcomeOfRenewal(const HttpResponse& response);
// Whether the call waits for a change. A PUT with `wait` is a renewal if its
// session has the name. It stops being exempt when it makes such a call.
bool WaitsForChange(const CallBody& body);
// Whether the target is below /v1/calls.
bool IsCall(const HttpTarget& target);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_MEMORY_CLAIM_H_
