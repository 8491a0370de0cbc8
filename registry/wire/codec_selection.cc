// Each message goes to the fast codec first, and then to the generated one.
#include <optional>
#include <string>
#include <string_view>

#include "registry/wire/command_codec.h"
#include "registry/wire/fast_codec.h"
#include "registry/wire/generated_codec.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {

std::string EncodeCommand(const Command& command) {
  std::string out;
  if (!FastEncode(command, &out)) GeneratedEncode(command, &out);
  return out;
}

std::optional<Command> DecodeCommand(std::string_view payload) {
  std::optional<Command> command(std::in_place);
  if (!FastDecode(payload, &*command) && !GeneratedDecode(payload, &*command)) {
    command.reset();
  }
  return command;
}

void AppendClientRequest(const ClientRequest& request, std::string* out) {
  if (!FastEncode(request, out)) GeneratedEncode(request, out);
}

std::string EncodeClientRequest(const ClientRequest& request) {
  std::string out;
  AppendClientRequest(request, &out);
  return out;
}

bool DecodeClientRequest(std::string_view bytes, ClientRequest* request) {
  return FastDecode(bytes, request) || GeneratedDecode(bytes, request);
}

void AppendClientResponse(const ClientResponse& response, std::string* out) {
  if (!FastEncode(response, out)) GeneratedEncode(response, out);
}

std::string EncodeClientResponse(const ClientResponse& response) {
  std::string out;
  AppendClientResponse(response, &out);
  return out;
}

bool DecodeClientResponse(std::string_view bytes, ClientResponse* response) {
  return FastDecode(bytes, response) || GeneratedDecode(bytes, response);
}

}  // namespace raregistry::registry
