// ClientRequest, ClientResponse and state marks <-> protobuf bytes, one a
// frame.
#ifndef RAREGISTRY_REGISTRY_WIRE_PROTOCOL_CODEC_H_
#define RAREGISTRY_REGISTRY_WIRE_PROTOCOL_CODEC_H_

#include <string>
#include <string_view>
#include <vector>

#include "registry/protocol/forwarded.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/state_mark.h"

namespace raregistry::registry {

std::string EncodeClientRequest(const ClientRequest& request);
std::string EncodeClientResponse(const ClientResponse& response);
// These two append the same bytes to *out.
void AppendClientRequest(const ClientRequest& request, std::string* out);
void AppendClientResponse(const ClientResponse& response, std::string* out);

// False if the bytes are no such message, lack a body that this version knows,
// or hold a number that its field cannot hold; then the output is unspecified
// and the connection is not worth keeping. Never crash, whatever the bytes.
// A command inside a request stays undecoded: see ParseClientCommand.
bool DecodeClientRequest(std::string_view bytes, ClientRequest* request);
bool DecodeClientResponse(std::string_view bytes, ClientResponse* response);

// Appends the payload of a kStateMarks frame.
void EncodeStateMarks(const std::vector<StateMark>& marks, std::string* out);
// Likewise false; also if the marks do not ascend.
bool DecodeStateMarks(std::string_view bytes, std::vector<StateMark>* marks);

// The same for the payload of a kClock frame.
void EncodeClockReading(ClusterTime reading, std::string* out);
bool DecodeClockReading(std::string_view bytes, ClusterTime* reading);

// The same for the payload of a kForwarded frame.
void EncodeForwarded(const Forwarded& message, std::string* out);
bool DecodeForwarded(std::string_view bytes, Forwarded* message);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_PROTOCOL_CODEC_H_
