#include "tools/ctl/import/message_import.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "raft/base/limits.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;

// The rest of the entry is for the type's name and the command's own fields.
constexpr size_t kBatchBytesMax = raft::kEntryBytesMax - 4096;

size_t EncodedBytesAtMost(const registry::ImportedMessage& message) {
  constexpr size_t kTagsAndNumbers = 64;
  return message.key.size() + message.source.size() + message.method.size() +
         message.request.size() + kTagsAndNumbers;
}

// FORMAT: see ProgressKey.
void AddToList(const ImportLine& entry, raft::Digest* digest) {
  digest->Add(*entry.message);
  if (entry.discard_revision != 0) {
    digest->Add(entry.discard_revision);
  }
}

// The import creates a missing registry later.
bool ReadFailed(const registry::ReadReply& reply) {
  return reply.error != Error::kOk && reply.error != Error::kNotFound;
}

}  // namespace

uint64_t ImportedMessageCount(const registry::ReadReply& metadata) {
  uint64_t count = 0;
  for (size_t i = 0; i < metadata.keys.size(); ++i) {
    const auto* done = std::get_if<int64_t>(&metadata.registrations[i].value);
    if (done != nullptr && *done > 0 &&
        metadata.keys[i].starts_with(kImportProgressPrefix)) {
      count += *done;
    }
  }
  return count;
}

// FORMAT: a later release must derive the same key, or it would store the
// messages of a repeated import again.
std::string MessageImport::List::ProgressKey() const {
  return absl::StrCat(kImportProgressPrefix, size, "-",
                      absl::Hex(digest.value(), absl::kZeroPad16),
                      generation == 1 ? "" : absl::StrCat("-", generation));
}

std::optional<uint64_t> MessageImport::List::ProgressIn(
    const registry::ReadReply& metadata) const {
  const auto key = std::ranges::find(metadata.keys, ProgressKey());
  if (key == metadata.keys.end()) {
    return std::nullopt;
  }
  const auto* done = std::get_if<int64_t>(
      &metadata.registrations[key - metadata.keys.begin()].value);
  return std::clamp<int64_t>(done == nullptr ? 0 : *done, 0,
                             static_cast<int64_t>(size));
}

bool MessageImport::Note(const ImportLine& entry) {
  List& list = lists_[entry.registry];
  AddToList(entry, &list.digest);
  ++total_;
  return ++list.size == 1;
}

// Of concatenated exports, the oldest counts.
void MessageImport::NoteRegistry(const ImportLine& entry) {
  if (entry.imported_before.has_value()) {
    uint64_t& least =
        imported_before_.try_emplace(entry.registry, UINT64_MAX).first->second;
    least = std::min(least, *entry.imported_before);
  }
}

std::optional<MessageImport::Problem> MessageImport::Check(Mode mode) {
  for (auto& [type, list] : lists_) {
    if (auto problem = CheckType(type, mode, &list)) {
      return problem;
    }
  }
  return std::nullopt;
}

std::optional<MessageImport::Problem> MessageImport::CheckHosts(
    const std::string& type) const {
  const registry::ReadReply hosts = cluster_.read(
      registry::Lookup{type + std::string(registry::kActorHostsSuffix),
                       std::string(registry::kActorHostsKey)});
  if (ReadFailed(hosts)) {
    return Problem{hosts.error, hosts.detail};
  }
  if (!hosts.registrations.empty()) {
    return Problem{Error::kConflict,
                   "the actor type " + type +
                       " has hosts; stop them before you import its messages"};
  }
  return std::nullopt;
}

std::optional<MessageImport::Problem> MessageImport::CheckFresh(
    const std::string& type, uint64_t by_others) const {
  const auto known = imported_before_.find(type);
  if (known == imported_before_.end() || by_others <= known->second) {
    return std::nullopt;
  }
  return Problem{
      Error::kConflict,
      absl::StrCat("another file was imported into the actor type ", type,
                   " after the state that this export has read, and a message "
                   "in both files would run twice; export again from a running "
                   "node, which omits what was imported, or pass --force")};
}

void MessageImport::Resume(uint64_t done, List* list) {
  --list->generation;
  list->done_before = done;
  already_there_ += done;
}

std::optional<MessageImport::Problem> MessageImport::CheckType(
    const std::string& type, Mode mode, List* list) {
  const registry::ReadReply metadata = cluster_.read(registry::Metadata{type});
  if (ReadFailed(metadata)) {
    return Problem{metadata.error, metadata.detail};
  }
  std::optional<uint64_t> done;
  for (; const auto next = list->ProgressIn(metadata); ++list->generation) {
    done = next;
  }
  if (mode == Mode::kAdd) {
    if (done.has_value()) {
      Resume(*done, list);
    }
    if (done == list->size) {
      return std::nullopt;
    }
    const std::optional<Problem> stale =
        CheckFresh(type, ImportedMessageCount(metadata) - done.value_or(0));
    return stale.has_value() ? stale : CheckHosts(type);
  }
  if (auto problem = CheckHosts(type)) {
    return problem;
  }
  const registry::ReadReply waiting =
      cluster_.read(registry::ListMessages{.registry = type, .limit = 1});
  if (ReadFailed(waiting)) {
    return Problem{waiting.error, waiting.detail};
  }
  const uint64_t pending =
      waiting.messages.has_value() ? waiting.messages->totals.pending : 0;
  // `force` resets the records, and so undoes the messages that have run.
  const bool force = mode == Mode::kForce;
  if (done.has_value() && pending < *done && *done < list->size && !force) {
    return Problem{Error::kConflict,
                   "messages of an interrupted import into the actor type " +
                       type +
                       " are gone; to import only the rest, pass "
                       "--add-messages; to start again, discard the remaining "
                       "messages and pass --force"};
  }
  if (done.has_value() && (!force || pending >= *done)) {
    Resume(*done, list);
    return std::nullopt;
  }
  // Another list has another key, so the cluster would store a message twice:
  //   a truncated file is imported, and then the complete file
  //   a type moves back to the cluster that still has its old messages
  if (pending == 0 || (force && !done.has_value())) {
    return std::nullopt;
  }
  return Problem{
      Error::kConflict,
      absl::StrCat(
          "the actor type ", type,
          " already has messages, and those that are also in the file "
          "would run twice; ",
          force ? "" : "pass --add-messages to add to them, or ",
          "delete all of them first with `registryctl messages discard ", type,
          "`")};
}

std::optional<MessageImport::Problem> MessageImport::Store(
    const NumberedLine& line) {
  const registry::ImportedMessage& message = *line.entry.message;
  const auto changed = [&line] {
    return Problem{Error::kInvalid, "the file was modified during the import",
                   line};
  };
  const auto found = lists_.find(line.entry.registry);
  if (found == lists_.end() || found->second.seen == found->second.size) {
    return changed();
  }
  List& list = found->second;
  const uint64_t position = list.seen++;
  AddToList(line.entry, &list.seen_digest);
  const bool is_last = list.seen == list.size;
  if (is_last && list.seen_digest.value() != list.digest.value()) {
    return changed();
  }
  if (position < list.done_before) {
    return std::nullopt;
  }
  const size_t bytes = EncodedBytesAtMost(message);
  if (list.batch.messages.size() == registry::kImportedMessagesMax ||
      list.batch_bytes + bytes > kBatchBytesMax) {
    if (auto problem = SendBatch(&list)) {
      return problem;
    }
  }
  if (list.batch.messages.empty()) {
    list.batch = {found->first, list.ProgressKey(),
                  static_cast<uint32_t>(position)};
    list.batch_line = line.number;
  }
  list.batch.messages.push_back(message);
  list.batch_bytes += bytes;
  return is_last ? SendBatch(&list) : std::nullopt;
}

// One batch is in flight at a time, because concurrent commands have no order.
std::optional<MessageImport::Problem> MessageImport::SendBatch(List* list) {
  const size_t size = list->batch.messages.size();
  const NumberedLine first{list->batch_line,
                           {list->batch.registry, list->batch.messages[0].key}};
  list->batch_bytes = 0;
  const registry::CommandReply reply =
      cluster_.store(std::exchange(list->batch, {}));
  if (reply.error != Error::kOk) {
    return Problem{reply.error, reply.detail, first};
  }
  stored_ += reply.removed;
  already_there_ += size - reply.removed;
  return std::nullopt;
}

}  // namespace raregistry::tools::registryctl
