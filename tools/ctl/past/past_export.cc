// registryctl past: `export` and `backup`, which write an earlier state.
#include <algorithm>
#include <functional>
#include <map>
#include <span>

#include "absl/strings/str_cat.h"
#include "raft/storage/format/snapshot_format.h"
#include "tools/ctl/backup_output.h"
#include "tools/ctl/import/message_line.h"
#include "tools/ctl/past/past_commands.h"
#include "tools/ctl/past/past_operation.h"
#include "tools/ctl/past/past_source.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::ActorMessage;

// Collects the discarded messages that an import would not duplicate.
class DiscardedMessages {
 public:
  // The order of the IDs is the order of each queue.
  using ByKey =
      std::map<std::string, std::map<registry::ActorMessageId, ActorMessage>>;

  DiscardedMessages(const registry::StateMachine* state, std::string type)
      : state_(*state), type_(std::move(type)) {}

  void Before(const raft::Entry& entry) {
    named_.clear();
    command_ = CommandThatMentions(entry, type_, state_);
    if (!command_.has_value()) return;
    const auto* resolve =
        std::get_if<registry::ResolveMessages>(&command_->operation);
    if (resolve == nullptr) return;
    for (const auto& [key, id] : resolve->messages) {
      if (const auto* found = Find(key, id)) named_.emplace_back(key, *found);
    }
  }

  void After(const raft::Entry&, const registry::CommandReply& reply) {
    if (!command_.has_value() || reply.error != registry::Error::kOk ||
        state_.not_executed() != registry::NotExecuted::kNo) {
      return;
    }
    for (const auto& [key, one] : named_) {
      if (Find(key, one.id) == nullptr) by_key_[key][one.id] = one;
    }
    const registry::SaveRecord* save = SaveIn(*command_);
    if (save != nullptr && save->registry == type_) {
      using Kind = registry::OutgoingMessage::Kind;
      for (const registry::OutgoingMessage& out : save->messages.outgoing) {
        if (out.kind == Kind::kSend || !by_key_.contains(save->key)) continue;
        std::erase_if(by_key_[save->key], [&out](const auto& one) {
          return one.second.kind == ActorMessage::Kind::kTimer &&
                 (out.kind == Kind::kCancelTimers ||
                  one.second.source == out.timer);
        });
      }
    }
    const auto* batch =
        std::get_if<registry::ImportMessages>(&command_->operation);
    if (batch == nullptr || batch->registry != type_) return;
    // An earlier attempt may have stored the beginning of the batch.
    for (const auto& one : std::span(batch->messages).last(reply.removed)) {
      OnImported(one);
    }
  }

  const ByKey& by_key() const { return by_key_; }

 private:
  const ActorMessage* Find(const std::string& key,
                           registry::ActorMessageId id) const {
    return state_.messages().Find(state_.TypeOf(type_), key, id);
  }

  void OnImported(const registry::ImportedMessage& copy) {
    auto& messages = by_key_[copy.key];
    const auto found = std::ranges::find_if(messages, [&](const auto& entry) {
      const ActorMessage& one = entry.second;
      if (one.kind != copy.kind) return false;
      return one.kind == ActorMessage::Kind::kTimer
                 ? one.source == copy.source
                 : one.sent == copy.sent && one.method == copy.method &&
                       one.request == copy.request;
    });
    if (found != messages.end()) messages.erase(found);
  }

  const registry::StateMachine& state_;
  const std::string type_;
  std::optional<registry::Command> command_;  // that is being applied
  std::vector<std::pair<std::string, ActorMessage>> named_;  // by that command
  ByKey by_key_;
};

// Returns an exit code if the file could not be opened or written.
std::optional<int> CheckOutput(const Invocation& ctl, const TargetFile& target,
                               const absl::Status& status) {
  if (status.ok()) return std::nullopt;
  // main reports the errors of standard output.
  if (target.is_standard_output()) return kNotPrinted;
  return ctl.Refuse(std::string{status.message()});
}

std::string RegistryLine(const registry::StateMachine& state,
                         const std::string& type) {
  const registry::Registry* found = state.FindRegistry(type);
  JsonWriter json;
  json.BeginObject().Key("registry").Text(type);
  json.Key("kind").Text(found != nullptr ? ToString(found->kind()) : "unique");
  return json.EndObject().Take();
}

void AdviseOnImport(PastSource* source) {
  source->Say(
      "importing needs stopped hosts; if any are running, stop them and export "
      "again");
  if (source->IsCurrent()) return;
  source->Say(
      "warning: --from may be out of date, as a copy or a stopped or cut-off "
      "node is; a message that was imported or set again since would run "
      "twice, so export from a healthy running member");
}

int RunPastExport(Invocation* ctl) {
  PastSource source(ctl);
  std::string prefix;
  std::string path = "-";
  bool messages = false;
  Flags& flags = ctl->flags();
  flags.Text("prefix", &prefix, "PREFIX", "only keys that start with PREFIX");
  flags.Switch("messages", &messages,
               "print the messages discarded after the point, and no records");
  flags.Text("out", &path, "FILE", "write to a file that only you can read");
  if (auto code = ParseOffline(ctl, 1, 2)) return *code;
  if (auto code = source.RefuseAsOutput(path)) return *code;
  TargetFile target(path);
  if (auto code = CheckOutput(*ctl, target, target.trouble())) return *code;
  if (auto code = source.Load()) return *code;
  const std::string& type = ctl->word(0);
  DiscardedMessages discarded(&source.state(), type);
  if (messages) {
    const registry::PastReader::Visitor visitor{
        std::bind_front(&DiscardedMessages::Before, &discarded),
        std::bind_front(&DiscardedMessages::After, &discarded)};
    // The newest entries may import a message, or set a timer again.
    const auto end = source.Newest(/*strict=*/true);
    if (!end.ok()) return source.Fail(end.status());
    if (auto code = source.Advance(*end, visitor)) return *code;
  }
  if (discarded.by_key().empty()) {
    if (auto code = source.RequireRegistry(type)) return *code;
  }
  std::string lines = RegistryLine(source.state(), type) + "\n";
  absl::Status status;
  size_t count = 0;
  const auto print = [&](const std::string& line) {
    ++count;
    absl::StrAppend(&lines, line, "\n");
    if (lines.size() > 1 << 20) status = target.Write(std::exchange(lines, ""));
  };
  const auto selected = [&](const std::string& key) {
    return status.ok() && key.starts_with(prefix) &&
           (ctl->words() == 1 || key == ctl->word(1));
  };
  for (const auto& [key, of_key] : discarded.by_key()) {
    for (const auto& [id, message] : of_key) {
      if (selected(key)) print(MessageLine(type, key, message));
    }
  }
  const registry::Revision wanted = source.state().TypeOf(type);
  for (const auto& [name, record] : source.state().records().records()) {
    const auto& [created, key] = name;
    if (messages || created != wanted || !selected(key)) continue;
    JsonWriter json;
    json.BeginObject().Key("registry").Text(type).Key("key").Text(key);
    print(json.Key("record").Text(record.value).EndObject().Take());
  }
  if (status.ok()) status = target.Write(lines);
  if (status.ok()) status = target.Finish();
  if (auto code = CheckOutput(*ctl, target, status)) return *code;
  source.Say(
      absl::StrCat(messages ? "messages" : "records", " exported: ", count));
  if (messages) AdviseOnImport(&source);
  return kDone;
}

// Requires that the state's snapshot has begun.
absl::Status WritePastBackup(const raft::storage::SnapshotHeader& header,
                             registry::StateMachine* state,
                             TargetFile* target) {
  absl::Status status = target->Write(EncodeSnapshotHeader(header));
  raft::SnapshotPlace at = FirstChunk(header);
  for (bool more = true; more && status.ok();) {
    raft::storage::SnapshotChunk chunk{.at = at};
    more =
        state->TakeSlice(raft::storage::kSnapshotChunkBytesMax, &chunk.payload);
    if (chunk.payload.empty()) continue;
    chunk.checksum = ChunkChecksum(header.owner, header.id, at, chunk.payload);
    status = target->Write(EncodeSnapshotChunk(chunk));
    at = After(chunk);
  }
  if (status.ok()) status = target->Write(EncodeSnapshotFooter(header, at));
  return status.ok() ? target->Finish() : status;
}

int RunPastBackup(Invocation* ctl) {
  PastSource source(ctl);
  if (auto code = ParseOffline(ctl, 1, 1)) return *code;
  const std::string& path = ctl->word(0);
  if (auto code = source.RefuseAsOutput(path)) return *code;
  TargetFile target(path);
  if (auto code = RefuseBackupTarget(*ctl, target)) return *code;
  if (auto code = source.Load()) return *code;
  if (source.revision() == registry::Revision(0)) {
    return ctl->Refuse(
        "the state at revision 0 is empty; choose a later point");
  }
  registry::PastState& past = source.past();
  past.machine.BeginSnapshot();
  const raft::NodeId node = source.reader().contents().node;
  const raft::storage::SnapshotHeader header{
      .owner = {source.cluster(), node},
      .id = {.last = {source.revision(), past.term},
             .digest = past.machine.snapshot_digest(),
             .origin = node},
      .configuration = past.members,
      .version = past.machine.version(),
      .taken = static_cast<uint64_t>(source.TimeOf(source.revision()) / 1000)};
  const absl::Status status = WritePastBackup(header, &past.machine, &target);
  if (auto code = CheckOutput(*ctl, target, status)) return *code;
  PrintBackup(*ctl, path, header, target);
  return kDone;
}

}  // namespace

const Command kPastExport = {
    .name = "past export",
    .words = "TYPE [KEY] --from=PATH (--at|--ago|--revision)",
    .summary = "print earlier records in the format that `import` reads",
    .example =
        "registryctl past export accounts --prefix=eu/ --at=09:00 "
        "--from=/var/lib/raregistry",
    .notes = R"(
To restore records while the cluster serves, use `registryctl past plan`.

With --messages, the command prints only the messages and timers that an operator
discarded after the point. It omits timers that were set again or canceled, and
messages that were already imported. Importing needs stopped hosts. Stop them
before you export, so that no actor sets a timer in between.)",
    .run = RunPastExport};

const Command kPastBackup = {
    .name = "past backup",
    .words = "FILE --from=PATH (--at|--ago|--revision)",
    .summary = "write a backup of an earlier state",
    .example =
        "registryctl past backup old.backup --revision=81234 "
        "--from=/var/lib/raregistry",
    .notes = R"(
`registryd restore FILE` starts a new cluster from the backup. That also reverts
accounts, messages and timers, so messages can run again.)",
    .run = RunPastBackup};

}  // namespace raregistry::tools::registryctl
