// Decides who pays for the memory of a request, and which requests are never
// refused. It performs no I/O. registry::ClientShares chooses whom to refuse.
#ifndef RAREGISTRY_NET_HTTP_MEMORY_CLAIM_H_
#define RAREGISTRY_NET_HTTP_MEMORY_CLAIM_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "registry/http_api/request.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

// The measured memory of a small request that waits, including its connection,
// and what TLS adds to it.
inline constexpr size_t kOpenRequestBytes = 7 << 10;
inline constexpr size_t kOpenTlsBytes = 16 << 10;

struct MemoryClaim {
  enum class Kind : uint8_t {
    kExempt,       // a renewal, a release or a health check
    kCall,         // without a stream
    kEventSource,  // a browser's stream
    kOther,
  };
  uint64_t client = 0;
  Kind kind = Kind::kExempt;

  // How many copies of its bytes the request can need at once.
  size_t copies() const;
  registry::HttpResponse Refusal(std::string_view why) const;
};

// `account` is empty if the client has not proved that it has one.
uint64_t PayerOf(std::string_view account, std::string_view address);
MemoryClaim::Kind KindOfClaim(const registry::HttpRequest& request,
                              const registry::HttpTarget& target,
                              size_t body_bytes);
// Whether the target is below /v1/calls.
bool IsCall(const registry::HttpTarget& target);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_MEMORY_CLAIM_H_
