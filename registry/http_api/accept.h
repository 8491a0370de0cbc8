// The Accept header of a request.
#ifndef RAREGISTRY_REGISTRY_HTTP_API_ACCEPT_H_
#define RAREGISTRY_REGISTRY_HTTP_API_ACCEPT_H_

#include <string_view>

namespace raregistry::registry {

// Whether the header, a list of media ranges with optional weights, names
// text/event-stream with a weight above 0 and not below that of JSON. A
// wildcard never asks for a stream: curl sends */*.
bool PrefersEventStream(std::string_view accept);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_HTTP_API_ACCEPT_H_
