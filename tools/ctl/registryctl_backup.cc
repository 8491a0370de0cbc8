// registryctl: backup.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "registry/protocol/counters.h"
#include "registry/recovery/backup_file.h"
#include "tools/ctl/backup_choice.h"
#include "tools/ctl/backup_output.h"
#include "tools/ctl/backup_pacer.h"
#include "tools/ctl/backup_source.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/registryctl_command.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::BackupFile;
using registry::Error;
using registry::ReadReply;

// Asks again if this process was suspended until after the deadline.
ReadReply ReadPiece(net::BlockingClient* client, const registry::Backup& piece,
                    raft::Duration timeout) {
  while (true) {
    const raft::Time begun = net::Now();
    ReadReply reply = client->Read(piece, timeout);
    if (reply.error != Error::kUnavailable ||
        !Invocation::StoodStill(begun, timeout)) {
      return reply;
    }
  }
}

std::optional<BackupPacer::Activity> ActivityOf(net::BlockingClient* client) {
  const registry::CallResult result =
      client->Call(registry::StatusRequest{}, raft::Millis(100));
  const auto* status = std::get_if<registry::StatusReply>(&result);
  if (status == nullptr) return std::nullopt;
  // Watches count as reads, but an idle node renews them too.
  return BackupPacer::Activity{
      .applied = status->applied.value(),
      .reads = CounterValue(*status, counters::kReads) -
               CounterValue(*status, counters::kWatches)};
}

void PauseAfterPiece(raft::Duration took, net::BlockingClient* client,
                     BackupPacer* pacer) {
  std::this_thread::sleep_for(
      std::chrono::microseconds(pacer->OnPiece(took).value()));
  if (!pacer->NeedsStatus(net::Now())) return;
  const std::optional<BackupPacer::Activity> activity = ActivityOf(client);
  pacer->OnStatus(net::Now(), activity);
}

std::string SizeText(uint64_t bytes) {
  if (bytes < (1 << 20)) return absl::StrFormat("%d bytes", bytes);
  return absl::StrFormat("%.1f MiB", static_cast<double>(bytes) / (1 << 20));
}

}  // namespace

void PrintBackup(const Invocation& ctl, const std::string& path,
                 const raft::storage::SnapshotHeader& header,
                 const TargetFile& target) {
  std::FILE* stream = target.SummaryStream();
  if (path == "-" || stream == nullptr) return;
  const raft::SnapshotName& id = header.id;
  const std::string digest =
      absl::StrFormat("%016x%016x", id.digest.high, id.digest.low);
  if (ctl.json()) {
    JsonWriter json;
    json.BeginObject();
    json.Key("file").Text(path);
    json.Key("revision").Unsigned(id.last.index.value());
    json.Key("taken").Unsigned(header.taken);
    json.Key("bytes").Unsigned(target.bytes_written());
    json.Key("digest").Text(digest);
    json.EndObject();
    absl::FPrintF(stream, "%s\n", json.Take());
    return;
  }
  absl::FPrintF(stream, "%s: the state at revision %d, %s, digest %s\n",
                Shown(path), id.last.index.value(),
                SizeText(target.bytes_written()), digest);
}

std::optional<int> RefuseBackupTarget(const Invocation& ctl,
                                      const TargetFile& target) {
  if (!target.trouble().ok()) {
    return ctl.Refuse(absl::StrCat(target.trouble().message()));
  }
  if (target.is_terminal()) {
    return ctl.Refuse(
        "cannot write a binary backup to a terminal; pass a file name, or "
        "redirect the output with >");
  }
  if (target.has_earlier_content()) {
    return ctl.Refuse(
        "the output file is not empty, and an appended backup cannot be "
        "restored; use > instead of >>");
  }
  return std::nullopt;
}

int RunBackup(Invocation* ctl) {
  if (auto code = ctl->Parse(1, 1)) return *code;
  const std::string& path = ctl->word(0);
  if (path.empty()) {
    return ctl->Refuse(
        "FILE must not be empty; pass a path, or - for standard output");
  }
  TargetFile target(path);
  if (auto code = RefuseBackupTarget(*ctl, target)) return *code;
  const std::variant<BackupSource, registry::Failure> found = BeginBackup(*ctl);
  if (const auto* failure = std::get_if<registry::Failure>(&found)) {
    return ctl->Report(failure->error, failure->detail);
  }
  const auto& source = std::get<BackupSource>(found);
  BackupFile file(source.first, static_cast<uint64_t>(std::time(nullptr)),
                  [&](std::string_view bytes) { return target.Write(bytes); });
  Progress progress;
  BackupPacer pacer;
  while (!file.whole()) {
    const raft::Time begun = net::Now();
    const ReadReply reply = ReadPiece(source.client.get(), file.next(),
                                      ctl->timeout(kBackupStallDefault));
    if (reply.error == Error::kUnavailable) {
      return ctl->Report(
          reply.error,
          source.endpoint + " stopped sending the backup: " + reply.detail);
    }
    if (reply.error != Error::kOk) return ctl->Report(reply);
    if (!reply.backup.has_value()) {
      return ctl->Report(Error::kInvalid, "backup");
    }
    const absl::Status added = file.Add(*reply.backup);
    if (!target.trouble().ok()) {
      // main reports the errors of standard output.
      if (target.is_standard_output()) return kNotPrinted;
      return ctl->Refuse(absl::StrCat(target.trouble().message()));
    }
    if (!added.ok()) {
      return ctl->Report(Error::kUnavailable, absl::StrCat(added.message()));
    }
    progress.Show([&] { return SizeText(file.bytes()); });
    PauseAfterPiece(net::Now() - begun, source.client.get(), &pacer);
  }
  progress.Clear();
  if (const absl::Status finished = target.Finish(); !finished.ok()) {
    return ctl->Refuse(absl::StrCat(finished.message()));
  }
  PrintBackup(*ctl, path, file.header(), target);
  return kDone;
}

}  // namespace raregistry::tools::registryctl
