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
  if (const std::optional<int> code = CheckVersionForMessages()) {
    return code;
  }
  if (const auto problem = messages_.Check(mode_)) {
    return ctl_.Report(problem->error, problem->detail);
  }
  return std::nullopt;
}

// A new cluster begins with the first version, and advances within moments.
std::optional<int> Import::CheckVersionForMessages() {
  const raft::Time end = net::Now() + raft::Millis(1000);
  while (true) {
    const registry::CallResult result = Call(registry::StatusRequest{});
    const auto* status = std::get_if<registry::StatusReply>(&result);
    if (status == nullptr) {
      return ctl_.Report(registry::ErrorOf(result), DetailOf(result));
    }
    if (status->version >= registry::ImportMessages::kSince) {
      return std::nullopt;
    }
    if (net::Now() >= end) {
      return ctl_.Report(
          registry::Error::kUnavailable,
          absl::StrCat("the file has messages, so the import ",
                       std::string(registry::kNeedsVersion),
                       registry::ImportMessages::kSince.value(),
                       ", and this is ", status->version.value()));
    }
    loop_.Turn(net::Now() + raft::Millis(50));
  }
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
