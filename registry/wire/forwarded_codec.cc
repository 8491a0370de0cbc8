#include <string>
#include <string_view>
#include <utility>

#include "raft/base/check.h"
#include "raregistry/registry/wire/registry.pb.h"
#include "registry/wire/protocol_codec.h"

namespace raregistry::registry {

void EncodeForwarded(const Forwarded& message, std::string* out) {
  wire::Forwarded encoded;
  encoded.set_kind(static_cast<uint32_t>(message.kind));
  encoded.set_client(message.client.value());
  encoded.set_payload(message.payload);
  encoded.set_secret_sha256(message.caller.secret_sha256);
  for (const std::string& name : message.caller.certificates) {
    encoded.add_certificates(name);
  }
  CHECK(encoded.AppendToString(out));
}

bool DecodeForwarded(std::string_view bytes, Forwarded* message) {
  wire::Forwarded in;
  if (!in.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      in.kind() < static_cast<uint32_t>(Forwarded::Kind::kOpen) ||
      in.kind() > static_cast<uint32_t>(Forwarded::Kind::kReset)) {
    return false;
  }
  message->kind = static_cast<Forwarded::Kind>(in.kind());
  message->client = ConnectionId(in.client());
  message->payload = std::move(*in.mutable_payload());
  message->caller.secret_sha256 = in.secret_sha256();
  message->caller.certificates.assign(in.certificates().begin(),
                                      in.certificates().end());
  return true;
}

}  // namespace raregistry::registry
