// Which fields of a command exist at each cluster version.
//
// A member must skip a later field as an older release does, even though it
// knows that field. Otherwise:
//   1. A client appends an empty field 27 to a Register.
//   2. The leader, of release 1.3, skips the field and acknowledges the name.
//   3. A newer member reads a Send instead, and later gives the name away.
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/wire_format_lite.h"
#include "raregistry/registry/wire/registry.pb.h"
#include "registry/wire/command_codec.h"
#include "registry/wire/fast_codec.h"

namespace raregistry::registry {
namespace {

using google::protobuf::internal::WireFormatLite;
using FieldVersion = raft::Version (*)(int field);

// FORMAT. A field that no release knows counts as one of the first version, and
// the parser ignores it. So do the fields of ProgramIdentity, which cannot fail
// to parse, and which StateMachine::Apply ignores below their version.
raft::Version VersionOfCommandField(int field) {
  using Wire = wire::Command;
  if (field < Wire::kMarkSessionsFieldNumber) return raft::kFirstVersion;
  if (field <= Wire::kSetHostFieldNumber) return raft::Version(2);
  if (field <= Wire::kTakeAdminSecretFieldNumber) return raft::Version(3);
  if (field <= Wire::kSaveRecordFieldNumber) return raft::Version(4);
  if (field <= Wire::kStampFieldNumber) return raft::Version(5);
  if (field <= Wire::kAllowanceFieldNumber) return raft::Version(6);
  return raft::kFirstVersion;
}

raft::Version VersionOfGuardedField(int field) {
  return field == wire::GuardedActFor::kSendFieldNumber ? kMessagesSince
                                                        : raft::kFirstVersion;
}

void AppendNested(uint32_t tag, std::string_view message, std::string* out) {
  using google::protobuf::io::CodedOutputStream;
  uint8_t head[10];
  uint8_t* end = CodedOutputStream::WriteVarint32ToArray(tag, head);
  end = CodedOutputStream::WriteVarint32ToArray(
      static_cast<uint32_t>(message.size()), end);
  out->append(head, end).append(message);
}

std::optional<std::string> KeepFields(std::string_view message,
                                      FieldVersion version_of,
                                      raft::Version version) {
  constexpr uint32_t kGuardedTag = wire::Command::kGuardedActForFieldNumber
                                       << WireFormatLite::kTagTypeBits |
                                   WireFormatLite::WIRETYPE_LENGTH_DELIMITED;
  // The generated parser decides what is valid, as it does in every release,
  // and writes each tag and length in its shortest form.
  wire::AnyMessage any;
  if (message.size() > INT32_MAX ||
      !any.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
    return std::nullopt;
  }
  const std::string fields = any.SerializeAsString();
  google::protobuf::io::CodedInputStream in(
      reinterpret_cast<const uint8_t*>(fields.data()),
      static_cast<int>(fields.size()));
  std::string kept;
  bool changed = false;
  for (int at = 0; const uint32_t tag = in.ReadTag();
       at = in.CurrentPosition()) {
    const bool later =
        version_of(WireFormatLite::GetTagFieldNumber(tag)) > version;
    std::optional<std::string> nested;
    if (!later && tag == kGuardedTag && version_of == VersionOfCommandField) {
      std::string bytes;
      if (!WireFormatLite::ReadBytes(&in, &bytes)) return std::nullopt;
      nested = KeepFields(bytes, VersionOfGuardedField, version);
    } else if (!WireFormatLite::SkipField(&in, tag)) {
      return std::nullopt;
    }
    if (nested.has_value()) {
      AppendNested(tag, *nested, &kept);
    } else if (!later) {
      kept.append(fields, at, in.CurrentPosition() - at);
    }
    changed |= later || nested.has_value();
  }
  if (!changed) return std::nullopt;
  return kept;
}

}  // namespace

std::optional<std::string> WithoutLaterFields(std::string_view payload,
                                              raft::Version version) {
  if (version >= raft::kNewestVersion) return std::nullopt;
  // A plain Register has only fields of the first version. Encoding it again
  // reveals a later field whose value is 0.
  if (Command plain; FastDecode(payload, &plain) &&
                     std::holds_alternative<Register>(plain.operation) &&
                     plain.by == Revision() && plain.stamp == ClusterTime() &&
                     EncodeCommand(plain) == payload) {
    return std::nullopt;
  }
  return KeepFields(payload, VersionOfCommandField, version);
}

std::optional<Command> DecodeEntry(std::string_view payload,
                                   raft::Version version) {
  const std::optional<std::string> kept = WithoutLaterFields(payload, version);
  return DecodeCommand(kept.has_value() ? *kept : payload);
}

}  // namespace raregistry::registry
