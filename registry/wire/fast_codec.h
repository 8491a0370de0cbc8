// Encodes and decodes the most frequent messages (those of lookups, held names,
// watches, keep-alives and actors) without Protobuf's message objects and their
// allocations.
//
// The generated code defines the format. These functions give exactly its
// result, or return false, and the caller then uses the generated code. They
// never decide that input is invalid. fast_codec_test.cc compares the two.
#ifndef RAREGISTRY_REGISTRY_WIRE_FAST_CODEC_H_
#define RAREGISTRY_REGISTRY_WIRE_FAST_CODEC_H_

#include <string>
#include <string_view>

#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// Each appends to *out, or leaves it unchanged and returns false.
bool FastEncode(const Command& command, std::string* out);
bool FastEncode(const ClientRequest& request, std::string* out);
bool FastEncode(const ClientResponse& response, std::string* out);

// After false, the output has an unspecified value.
bool FastDecode(std::string_view bytes, Command* command);
bool FastDecode(std::string_view bytes, ClientRequest* request);
bool FastDecode(std::string_view bytes, ClientResponse* response);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_FAST_CODEC_H_
