#include "net/http/memory_payer.h"

#include <functional>

namespace raregistry::net {

uint64_t PayerOf(std::string_view account, std::string_view address) {
  const std::hash<std::string_view> hash;
  return account.empty() ? hash(address) : ~hash(account);
}

registry::HttpResponse MemoryRefusal(const registry::ConnectionUse& use,
                                     bool serving,
                                     registry::HttpRequestId request,
                                     uint64_t limit, std::string_view why) {
  if (use.claim.kind == registry::MemoryClaim::Kind::kEventSource && serving) {
    // A browser would not come back after any other status.
    registry::HttpResponse stream = registry::BeginEventStream(request).first;
    stream.body.append(": ").append(why).append("\n\n");
    return stream;
  }
  if (use.result_bytes <= limit / 2) return use.claim.Refusal(why);
  return registry::Refusal(
      413,
      "the response does not fit into this node's memory; narrow the list with "
      "prefix=PREFIX, or read it in pages");
}

}  // namespace raregistry::net
