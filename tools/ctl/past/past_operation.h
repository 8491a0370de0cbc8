// Finds out what a Raft log entry asked for.
#ifndef RAREGISTRY_TOOLS_CTL_PAST_PAST_OPERATION_H_
#define RAREGISTRY_TOOLS_CTL_PAST_PAST_OPERATION_H_

#include <optional>
#include <string_view>
#include <variant>

#include "registry/state/state_machine.h"
#include "registry/wire/command_codec.h"

namespace raregistry::tools::registryctl {

// Saves the cost of decoding the entries that do not contain `text`.
inline std::optional<registry::Command> CommandThatMentions(
    const raft::Entry& entry, std::string_view text,
    const registry::StateMachine& state) {
  if (entry.kind != raft::EntryKind::kCommand ||
      entry.payload.view().find(text) == std::string_view::npos) {
    return std::nullopt;
  }
  return registry::DecodeEntry(entry.payload.view(), state.version());
}

// Returns nullptr if the command is no save, directly or for an HTTP client.
inline const registry::SaveRecord* SaveIn(const registry::Command& command) {
  const auto* act = std::get_if<registry::ActFor>(&command.operation);
  return act != nullptr ? std::get_if<registry::SaveRecord>(&act->what)
                        : std::get_if<registry::SaveRecord>(&command.operation);
}

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_PAST_PAST_OPERATION_H_
