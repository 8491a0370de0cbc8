// Decides which client pays for the memory of an HTTP request, and what that
// client is told if there is no room.
#ifndef RAREGISTRY_NET_HTTP_MEMORY_PAYER_H_
#define RAREGISTRY_NET_HTTP_MEMORY_PAYER_H_

#include <cstdint>
#include <string_view>

#include "registry/http_api/client_memory.h"
#include "registry/http_api/dispatcher.h"
#include "registry/http_api/response.h"

namespace raregistry::net {

// `account` is empty if the client has not proved that it has one.
uint64_t PayerOf(std::string_view account, std::string_view address);

// `serving` means that `request` is complete and waits for its response.
// `limit` is the memory that all clients share.
registry::HttpResponse MemoryRefusal(const registry::ConnectionUse& use,
                                     bool serving,
                                     registry::HttpRequestId request,
                                     uint64_t limit, std::string_view why);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_HTTP_MEMORY_PAYER_H_
