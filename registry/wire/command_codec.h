// Command <-> the protobuf bytes that a client sends and that become a log
// entry, and the checks that stand before the log.
#ifndef RAREGISTRY_REGISTRY_WIRE_COMMAND_CODEC_H_
#define RAREGISTRY_REGISTRY_WIRE_COMMAND_CODEC_H_

#include <optional>
#include <string>
#include <string_view>

#include "registry/protocol/command.h"

namespace raregistry::registry {

std::string EncodeCommand(const Command& command);

// The same command, asked for by whoever has shown this: Command::by.
std::string SignedBy(Revision by, std::string_view payload);

// The same command with Command::stamp, which must not be 0, and optionally
// with TakeMessages::allowance.
std::string StampedAt(ClusterTime stamp, std::string_view payload,
                      Allowance allowance = Allowance::kUnstamped);

// Empty if the bytes are no Command, name no operation that this version
// knows, or hold a number that its field cannot hold. Says nothing about
// limits: see the checks below. Never crashes, whatever the bytes.
std::optional<Command> DecodeCommand(std::string_view payload);

// The payload without the fields that came after cluster version `version`,
// which a release of that version ignores. nullopt: it has none, or is invalid.
std::optional<std::string> WithoutLaterFields(std::string_view payload,
                                              raft::Version version);

// DecodeCommand for a log entry, at whose index the cluster has `version`.
std::optional<Command> DecodeEntry(std::string_view payload,
                                   raft::Version version);

// What may stand in the log: names, sizes and numbers within the limits of
// command.h (docs/internals/operations.md, "Limits"). kOk, kInvalid or
// kTooLarge; otherwise `detail` names the field. Apply asks this again, so that
// an entry which should not be there is refused by every replica alike.
Error ValidateEntry(const Command& command, std::string* detail);

// ValidateEntry, and not one of the leader's own commands (IsOfLeader), nor one
// that says itself who asks.
Error ValidateCommand(const Command& command, std::string* detail);

// The whole check of a client's bytes before they are proposed: size of the
// entry, decoding, ValidateCommand. `command` is written only on kOk.
Error ParseClientCommand(std::string_view payload, Command* command,
                         std::string* detail);

// The part of ValidateEntry for one message or change of a timer.
Error ValidateOutgoing(const OutgoingMessage& outgoing, std::string* detail);

Error ValidateRead(const ReadOperation& operation, std::string* detail);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_WIRE_COMMAND_CODEC_H_
