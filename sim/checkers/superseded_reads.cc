#include "sim/checkers/superseded_reads.h"

#include <algorithm>
#include <optional>
#include <variant>

#include "registry/wire/command_codec.h"
#include "sim/checkers/log/checker_text.h"

namespace raregistry::sim {

std::optional<raft::Index> FirstAccountChange(const raft::Raft& raft,
                                              const LoggedEntries& logged,
                                              raft::Index after,
                                              Violations* violations) {
  for (raft::Index i = std::max(after, raft.base().index) + 1;
       i <= raft.last_index(); ++i) {
    const raft::Entry& entry = logged.At(raft, i);
    if (entry.kind != raft::EntryKind::kCommand) continue;
    const std::optional<registry::Command> command =
        registry::DecodeCommand(entry.payload.view());
    if (!command.has_value()) continue;
    if (violations != nullptr) violations->Judged("superseded_permissions");
    if (std::holds_alternative<registry::TakeAdminSecret>(command->operation) ||
        (std::holds_alternative<registry::ChangeAccount>(command->operation) &&
         command->by != registry::Revision())) {
      return i;
    }
  }
  return std::nullopt;
}

std::string WhySuperseded(const registry::Reply& reply, const raft::Raft& raft,
                          const LoggedEntries& logged, Violations* violations) {
  const auto* read = std::get_if<registry::ReadReply>(&reply.response.body);
  if (read == nullptr || !read->age.has_value() ||
      raft.config().versions.understands < raft::Version(4)) {
    return "";
  }
  const std::optional<raft::Index> change =
      FirstAccountChange(raft, logged, read->revision, violations);
  if (!change.has_value()) return "";
  return "answers as of " + Text(read->revision) +
         ", but its log changes accounts at " + Text(*change);
}

}  // namespace raregistry::sim
