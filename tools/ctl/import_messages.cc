// The steps of `registryctl import` for messages and timers.
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "tools/ctl/bulk_records.h"
#include "tools/ctl/import_run.h"

namespace raregistry::tools::registryctl {

MessageImport::Cluster Import::ClusterForMessages() {
  return {
      .read =
          [this](registry::ReadOperation operation) {
            const registry::CallResult result = Call(std::move(operation));
            const auto* reply = std::get_if<registry::ReadReply>(&result);
            return reply != nullptr
                       ? *reply
                       : registry::ReadReply{.error = registry::ErrorOf(result),
                                             .detail = DetailOf(result)};
          },
      .store =
          [this](registry::ImportMessages batch) {
            return AsCommandReply(Call(registry::Operation(std::move(batch))));
          }};
}

// A message implies the two registries of its actor type.
void Import::NoteMessage(const Line& line) {
  if (!messages_.Note(line.entry)) {
    return;
  }
  const std::string& type = line.entry.registry;
  first_.push_back(
      {line.number,
       {.registry = type, .kind = registry::RegistryKind::kUnique}});
  first_.push_back(
      {line.number,
       {.registry = type + std::string(registry::kActorHostsSuffix),
        .kind = registry::RegistryKind::kDuplicate}});
}

std::optional<int> Import::CheckMessages() {
  if (messages_.total() == 0) {
    return std::nullopt;
  }
  if (const auto problem = messages_.Check(mode_)) {
    return ctl_.Report(problem->error, problem->detail);
  }
  return std::nullopt;
}

// A message must not run against a state that differs from the exported state.
void Import::StoreMessages() {
  if (messages_.remaining() == 0 || refused_record_ || !changed_.ok()) {
    return;
  }
  ImportReader reader(FromTheBeginning(), integers_);
  Line line;
  while (messages_.remaining() > 0 && !stop_.stopped()) {
    const absl::StatusOr<bool> more = reader.Read(&line);
    if (!more.value_or(false)) {
      changed_ = more.status();
      changed_.Update(absl::InvalidArgumentError("messages are missing"));
      break;
    }
    if (!line.entry.message.has_value()) {
      continue;
    }
    if (const auto problem = messages_.Store(line)) {
      message_error_ = problem->error;
      refusals_.push_back({problem->line, problem->error, problem->detail, {}});
      break;
    }
    progress_.Show([this] {
      return absl::StrCat(messages_.total() - messages_.remaining(), " of ",
                          messages_.total(), " messages");
    });
  }
  progress_.Clear();
}

}  // namespace raregistry::tools::registryctl
