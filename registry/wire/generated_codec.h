// The codec that uses Protobuf's generated classes, and handles every message.
// Other libraries call command_codec.h and protocol_codec.h, which try
// fast_codec.h first.
#ifndef RAREGISTRY_REGISTRY_WIRE_GENERATED_CODEC_H_
#define RAREGISTRY_REGISTRY_WIRE_GENERATED_CODEC_H_

#include <string>
#include <string_view>

#include "registry/protocol/protocol.h"

namespace raregistry::registry {

// Each appends to *bytes.
void GeneratedEncode(const Command& command, std::string* bytes);
void GeneratedEncode(const ClientRequest& request, std::string* bytes);
void GeneratedEncode(const ClientResponse& response, std::string* bytes);

// Each replaces the whole output, or returns false for invalid input.
bool GeneratedDecode(std::string_view payload, Command* command);
bool GeneratedDecode(std::string_view bytes, ClientRequest* request);
bool GeneratedDecode(std::string_view bytes, ClientResponse* response);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_GENERATED_CODEC_H_
