// registryctl past: `export` and `backup`, which write an earlier state.
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/storage/format/snapshot_format.h"
#include "tools/ctl/backup_output.h"
#include "tools/ctl/import/message_import.h"
#include "tools/ctl/import/message_line.h"
#include "tools/ctl/past/discarded_messages.h"
#include "tools/ctl/past/past_commands.h"
#include "tools/ctl/past/past_output.h"
#include "tools/ctl/past/past_source.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

// Returns an exit code if the file could not be opened or written.
std::optional<int> CheckOutput(const Invocation& ctl, const TargetFile& target,
                               const absl::Status& status) {
  if (status.ok()) return std::nullopt;
  // main reports the errors of standard output.
  if (target.is_standard_output() && !absl::IsResourceExhausted(status)) {
    return kNotPrinted;
  }
  return ctl.Refuse(std::string{status.message()});
}

std::string RegistryLine(const registry::StateMachine& state,
                         const std::string& type, bool messages) {
  const registry::Registry* found = state.FindRegistry(type);
  JsonWriter json;
  json.BeginObject().Key("registry").Text(type);
  json.Key("kind").Text(found != nullptr ? ToString(found->kind()) : "unique");
  if (messages) {
    json.Key("imported_before")
        .Unsigned(ImportedMessageCount(state.Read(registry::Metadata{type})));
  }
  return json.EndObject().Take();
}

void AdviseOnImport(PastSource* source) {
  source->Say(
      "importing needs stopped hosts; if any are running, stop them and export "
      "again");
  if (source->IsCurrent()) return;
  source->Say(
      "warning: --from may be out of date, as a copy or a stopped or cut-off "
      "node is; a message that was imported since would run twice unless you "
      "import with --add-messages, and a timer that was set again would be "
      "overwritten, so export from a healthy running member");
}

int RunPastExport(Invocation* ctl) {
  PastSource source(ctl);
  std::string prefix;
  std::string path = "-";
  bool messages = false;
  Flags& flags = ctl->flags();
  flags.Text("prefix", &prefix, "PREFIX", "only keys that start with PREFIX");
  flags.Text("out", &path, "FILE", "write to a file that only you can read");
  flags.Switch("messages", &messages,
               "print the messages discarded after the point, and no records");
  const auto selected = [&](const std::string& key) {
    return key.starts_with(prefix) &&
           (ctl->words() == 1 || key == ctl->word(1));
  };
  DiscardedMessages discarded(ctl, &source, selected);
  if (auto code = ParseOffline(ctl, 1, 2)) return *code;
  if (auto code = discarded.CheckFlags(messages)) return *code;
  if (auto code = source.RefuseAsOutput(path)) return *code;
  TargetFile target(path);
  if (auto code = CheckOutput(*ctl, target, target.trouble())) return *code;
  if (auto code = source.Load()) return *code;
  const std::string& type = ctl->word(0);
  if (auto code =
          messages ? discarded.Collect() : source.RequireRegistry(type)) {
    return *code;
  }
  PastOutput output(&source, path, &target);
  std::string lines = RegistryLine(source.state(), type, messages) + "\n";
  absl::Status status;
  size_t count = 0;
  const auto print = [&](const std::string& line) {
    if (!status.ok()) return;
    ++count;
    absl::StrAppend(&lines, line, "\n");
    if (lines.size() > 1 << 20) status = output.Write(std::exchange(lines, ""));
  };
  for (const auto& [key, of_key] : discarded.selected()) {
    for (const auto& [id, one] : of_key) {
      print(MessageLine(type, key, one.message, one.revision));
    }
  }
  const registry::Revision wanted = source.state().TypeOf(type);
  for (const auto& [name, record] : source.state().records().records()) {
    const auto& [created, key] = name;
    if (messages || !status.ok()) break;
    if (created != wanted || !selected(key)) continue;
    JsonWriter json;
    json.BeginObject().Key("registry").Text(type).Key("key").Text(key);
    print(json.Key("record").Text(record.value).EndObject().Take());
  }
  if (status.ok()) status = output.Write(lines);
  if (status.ok()) status = output.Finish();
  if (auto code = CheckOutput(*ctl, target, status)) return *code;
  source.Say(
      absl::StrCat(messages ? "messages" : "records", " exported: ", count));
  if (messages) {
    discarded.SayCounts();
    AdviseOnImport(&source);
  }
  return kDone;
}

// Requires that the state's snapshot has begun.
absl::Status WritePastBackup(const raft::storage::SnapshotHeader& header,
                             registry::StateMachine* state,
                             PastOutput* target) {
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
  PastOutput output(&source, path, &target);
  const absl::Status status = WritePastBackup(header, &past.machine, &output);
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

With --messages, the command prints only the messages and timers that registryctl
discarded after the point. What other programs discarded or canceled is only counted,
unless --program or --all-programs selects it. The command omits timers that were set
again or canceled, and messages that were already imported. Importing needs stopped
hosts. Stop them before you export, so that no actor sets a timer in between.)",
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
