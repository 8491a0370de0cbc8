// registryctl past copy, which saves the past of a running node.
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "registry/past/past_copier.h"
#include "tools/ctl/past/past_commands.h"
#include "tools/ctl/past/past_source.h"

namespace raregistry::tools::registryctl {
namespace {

volatile std::sig_atomic_t copy_signal = 0;

// The first signal lets the copy delete its files, and the second ends it.
void CatchCopySignals() {
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction action = {};
    sigaction(number, nullptr, &action);
    if (action.sa_handler == SIG_IGN) continue;  // As under nohup.
    action.sa_handler = [](int caught) { copy_signal = caught; };
    action.sa_flags = static_cast<int>(SA_RESTART | SA_RESETHAND);
    sigaction(number, &action, nullptr);
  }
  // A write beyond `ulimit -f` then fails like a write to a full disk.
  signal(SIGXFSZ, SIG_IGN);
}

// Some network file systems cannot sync a directory.
class CopyVfs : public net::PosixVfs {
 public:
  absl::Status SyncDir(const std::string& path) override {
    const absl::Status status = PosixVfs::SyncDir(path);
    return absl::IsUnimplemented(status) ? absl::OkStatus() : status;
  }
};

absl::StatusOr<registry::PastCopy> CopyTo(const std::string& to,
                                          PastSource* source, CopyVfs* vfs) {
  // A directory that the user may write but not read cannot be synced.
  absl::Status status = vfs->SyncDir(to + "/..");
  if (!status.ok() && !absl::IsPermissionDenied(status)) return status;
  absl::StatusOr<registry::NodeRoom> room = source->RoomFor(to);
  if (!room.ok()) return room.status();
  const auto progress = [source](uint64_t bytes) {
    source->progress().Show(
        [bytes] { return absl::StrCat("copied ", bytes >> 20, " MiB"); });
    return copy_signal == 0 ? absl::OkStatus()
                            : absl::CancelledError("interrupted");
  };
  constexpr int kPausesPerMark = 10;
  const auto pause = [left = 2 * kPausesPerMark]() mutable {
    absl::SleepFor(absl::Microseconds(raft::storage::kMarkInterval.value()) /
                   kPausesPerMark);
    return left-- > 0 && copy_signal == 0;
  };
  return registry::CopyPast(vfs, {.from = source->from(),
                                  .to = to,
                                  .room = *std::move(room),
                                  .progress = progress,
                                  .pause = pause});
}

int ReportCopy(const Invocation& ctl, registry::PastCopy copy,
               PastSource* source) {
  using Loss = registry::PastCopy::Loss;
  const std::string& to = ctl.word(0);
  source->OpenCopy(to, std::move(copy.reader));
  if (ctl.json()) {
    PrintJsonObject([&](JsonWriter* json) {
      json->Key("directory").Text(to).Key("bytes").Unsigned(copy.bytes);
      json->Key("expired").Text(copy.loss == Loss::kNone     ? "nothing"
                                : copy.loss == Loss::kOldest ? "oldest"
                                                             : "gap");
      json->Key("unreadable").BeginArray();
      for (const std::string& error : copy.unreadable) json->Text(error);
      json->EndArray();
      WriteCoverage(source, json);
    });
  } else {
    std::printf("copied %s bytes to %s\n", absl::StrCat(copy.bytes).c_str(),
                Shown(to).c_str());
    PrintCoverage(source);
  }
  if (copy.loss == Loss::kOldest) {
    source->Say(
        "warning: the oldest part of the past expired during the copy, so the "
        "copy begins later than the node did");
  }
  for (const std::string& error : copy.unreadable) source->Say(error);
  if (!copy.unreadable.empty()) {
    source->Say(
        "registryctl: the copy is incomplete, because files could not be read; "
        "use the ranges that it has, or copy another member");
  }
  if (copy.loss != Loss::kGap) {
    return copy.unreadable.empty() ? kDone : kRefused;
  }
  source->Say(absl::StrCat(
      "registryctl: the copy is incomplete, because the node deleted its past "
      "faster than it could be copied (limit: ",
      source->Limit().first, "); ", to,
      " keeps what was saved, which the node may no longer have; use it if its "
      "ranges have the point that you need, or else repeat the copy into a new "
      "directory, preferably from another member or to a faster disk"));
  return kRefused;
}

int RunPastCopy(Invocation* ctl) {
  CopyVfs vfs;  // The copy's reader, which `source` takes over, refers to it.
  PastSource source(ctl, /*has_point=*/false);
  if (auto code = ParseOffline(ctl, 1, 1)) return *code;
  const std::string& to = ctl->word(0);
  if (to.empty() || to == "-") return ctl->Usage("DIR must name a directory");
  if (auto code = source.RequireDirectory()) return *code;
  if (auto code = source.RefuseAsOutput(to)) return *code;
  CatchCopySignals();
  umask(077);  // The files hold all records, and the hashes of secrets.
  const bool created = mkdir(to.c_str(), 0700) == 0;
  const int error = errno;
  struct stat existing {};
  if (stat(to.c_str(), &existing) != 0 || !S_ISDIR(existing.st_mode)) {
    return ctl->Refuse(absl::StrCat("cannot create the directory ", to, ": ",
                                    std::generic_category().message(error)));
  }
  absl::StatusOr<registry::PastCopy> copy = CopyTo(to, &source, &vfs);
  if (copy.ok()) return ReportCopy(*ctl, *std::move(copy), &source);
  if (!absl::IsAlreadyExists(copy.status())) {
    // If a directory is not empty, the error already asks to delete it.
    for (const char* folder : {"/wal", "/snapshots", "/past"}) {
      rmdir((to + folder).c_str());
    }
    if (created) rmdir(to.c_str());
  }
  source.progress().Clear();
  const int code = ctl->Refuse(
      absl::StrCat("cannot copy the past: ", copy.status().message()));
  return copy_signal != 0 ? 128 + copy_signal : code;
}

}  // namespace

const Command kPastCopy = {
    .name = "past copy",
    .words = "DIR --from=PATH",
    .summary = "save a node's past to a new directory, before it expires",
    .example = "registryctl past copy /mnt/saved --from=/var/lib/raregistry",
    .notes = R"(
--from must be a data directory, whose node may be running. DIR must be new or empty.
Pass DIR as --from to the other `past` commands. Only you can read the copy, and no
node can start from it. Prefer another disk: on the node's disk, the command fails
rather than take space that the node needs.

Exit codes: 0, the copy is complete; 1, files expired before they were copied or
could not be read, and DIR keeps the rest; 2, nothing was saved.)",
    .run = RunPastCopy};

}  // namespace raregistry::tools::registryctl
