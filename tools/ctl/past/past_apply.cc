// `registryctl past apply` performs the I/O of RecordUndo.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/undo/record_undo.h"
#include "tools/common/caller_path.h"
#include "tools/ctl/past/live_cluster.h"
#include "tools/ctl/past/past_commands.h"
#include "tools/ctl/progress.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::RecordUndo;
using registry::UndoOutcome;

// After a kill, the names are free again before a waiting call times out.
constexpr raft::Duration kApplyLease = raft::Millis(3000);
constexpr size_t kSkippedKeysShown = 10;
constexpr std::string_view kDoubtfulSuffix = ".doubtful";

struct SkipReason {
  UndoOutcome outcome;
  const char* name;
  const char* advice;
};
constexpr std::array<SkipReason, 3> kSkipReasons = {{
    {UndoOutcome::kWritten, "written",
     "written in the meantime; pass --overwrite to replace them anyway"},
    {UndoOutcome::kHeld, "held",
     "held by a lock or another program; run the command again once the names "
     "are free"},
    {UndoOutcome::kDoubtful, "doubtful",
     "being saved when a run was interrupted, and are still absent or have "
     "another value"},
}};

std::atomic<bool> apply_interrupted = false;

// A plan or an undo file, which stays locked against other runs.
class LockedPlanFile {
 public:
  enum class Use { kPeek, kRead, kWrite };  // kPeek takes no lock.

  explicit LockedPlanFile(const std::string& path) : path_(CallerPath(path)) {}
  LockedPlanFile(const LockedPlanFile&) = delete;
  LockedPlanFile& operator=(const LockedPlanFile&) = delete;
  ~LockedPlanFile() {
    if (owned_ && lseek(file_, 0, SEEK_END) == 0) unlink(path_.c_str());
    if (file_ >= 0) close(file_);
  }

  absl::StatusOr<raft::Bytes> Open(Use use) {
    const bool writes = use == Use::kWrite;
    const int mode = writes ? O_RDWR | O_CREAT | O_APPEND : O_RDONLY;
    file_ = open(path_.c_str(), mode | O_CLOEXEC | O_NONBLOCK, 0600);
    if (file_ < 0) return LastError();
    const bool busy = use != Use::kPeek &&
                      flock(file_, (writes ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0;
    struct stat info = {};
    if ((busy && errno != EWOULDBLOCK) || fstat(file_, &info) != 0) {
      return LastError();
    }
    if (!S_ISREG(info.st_mode)) return absl::UnknownError("not a regular file");
    if (busy || info.st_nlink == 0) {
      return absl::UnknownError("another `past apply` is using the file");
    }
    owned_ = writes;
    std::string bytes;
    std::array<char, 1 << 16> piece;
    while (const ssize_t got = read(file_, piece.data(), piece.size())) {
      if (got < 0) return LastError();
      bytes.append(piece.data(), got);
      if (!bytes.starts_with(registry::kPlanMagic)) break;
      bytes.reserve(info.st_size);
    }
    return raft::Bytes(std::move(bytes));
  }

  // Also makes the file's name and remaining bytes durable.
  absl::Status Truncate(off_t size) const {
    if (ftruncate(file_, size) != 0 || fsync(file_) != 0) return LastError();
    const auto parent = std::filesystem::path(path_).parent_path() / ".";
    const int directory = open(parent.c_str(), O_RDONLY | O_CLOEXEC);
    if (directory < 0) return LastError();
    const bool synced = fsync(directory) == 0 || errno == EINVAL;
    absl::Status status = synced ? absl::OkStatus() : LastError();
    close(directory);
    return status;
  }

  absl::Status Append(std::string_view bytes) const {
    const off_t size = lseek(file_, 0, SEEK_END);
    while (!bytes.empty()) {
      const ssize_t written = write(file_, bytes.data(), bytes.size());
      if (written < 0) break;
      bytes.remove_prefix(written);
    }
    if (bytes.empty() && fdatasync(file_) == 0) return absl::OkStatus();
    absl::Status status = LastError();
    // The next run must not rely on bytes whose sync has failed.
    Truncate(size).IgnoreError();
    return status;
  }

 private:
  static absl::Status LastError() {
    return absl::UnknownError(std::strerror(errno));
  }

  const std::string path_;
  int file_ = -1;
  bool owned_ = false;
};

absl::StatusOr<registry::UndoPlan> PeekAtPlan(const std::string& path) {
  const auto bytes = LockedPlanFile(path).Open(LockedPlanFile::Use::kPeek);
  return bytes.ok() ? registry::DecodePlan(*bytes) : bytes.status();
}

// Replaces only an earlier plan for doubtful records, because the user may have
// given that name to a list of keys or to another plan.
absl::Status WriteDoubtfulPlan(const std::string& path,
                               std::string_view bytes) {
  std::error_code error;
  if (std::filesystem::exists(CallerPath(path), error)) {
    const auto old = PeekAtPlan(path);
    if (!old.ok() || old->header.continues == 0) {
      return absl::AlreadyExistsError(
          path + " exists and is not such a plan, so move it away");
    }
  }
  TargetFile file(CallerPath(path));
  const absl::Status written = file.Write(bytes);
  return written.ok() ? file.Finish() : written;
}

// What the report of a run needs besides the outcomes.
struct AppliedPlan {
  std::string type;
  size_t total = 0;
  std::string stem;  // PLAN in the names PLAN.undo and PLAN.doubtful
};

// Returns the error of the undo file, if any.
absl::Status RunUndoRounds(RecordUndo* undo, const LockedPlanFile& file,
                           LiveCluster* cluster, size_t total) {
  // The first signal lets the batch finish, so that no key is left in doubt.
  struct sigaction action = {};
  action.sa_handler = [](int) { apply_interrupted = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    if (std::signal(number, SIG_IGN) != SIG_IGN) {
      sigaction(number, &action, nullptr);
    }
  }
  std::signal(SIGXFSZ, SIG_IGN);
  Progress progress;
  while (std::optional<registry::UndoRound> round = undo->Next()) {
    if (!round->append.empty()) {
      // The loop keeps renewing the lease during a slow sync.
      absl::Status appended;
      bool done = false;
      const std::jthread writer([&] {
        appended = file.Append(round->append);
        cluster->loop.Post([&done] { done = true; });
      });
      cluster->loop.RunUntil([&done] { return done; });
      if (!appended.ok()) return appended;
    }
    const auto results = cluster->Call(std::move(round->calls));
    undo->Take(results, cluster->client.client().session());
    if (apply_interrupted) undo->Stop();
    progress.Show([&] {
      return absl::StrCat(undo->outcomes().size(), " of ", total, " records");
    });
  }
  return absl::OkStatus();
}

// Returns the number of skipped keys. `doubtful_plan` may be empty.
size_t PrintApplied(const Invocation& ctl, const RecordUndo& undo,
                    const AppliedPlan& plan, const std::string& doubtful_plan) {
  const size_t remaining = plan.total - undo.outcomes().size();
  std::map<UndoOutcome, std::vector<std::string_view>> keys;
  for (const auto& [key, outcome] : undo.outcomes()) {
    keys[outcome].push_back(key);
  }
  const size_t restored = keys[UndoOutcome::kRestored].size();
  const size_t unchanged = keys[UndoOutcome::kUnchanged].size();
  const size_t earlier = keys[UndoOutcome::kEarlier].size();
  const size_t skipped =
      undo.outcomes().size() - restored - unchanged - earlier;
  JsonWriter json;
  json.BeginObject().Key("registry").Text(plan.type);
  json.Key("undo_file").Text(plan.stem + ".undo");
  if (!doubtful_plan.empty()) json.Key("doubtful_plan").Text(doubtful_plan);
  json.Key("restored").Unsigned(restored).Key("unchanged").Unsigned(unchanged);
  json.Key("earlier").Unsigned(earlier).Key("remaining").Unsigned(remaining);
  json.Key("nothing_to_do").Bool(undo.HadNothingToDo());
  json.Key("skipped").BeginArray();
  for (const SkipReason& reason : kSkipReasons) {
    std::string shown;
    size_t count = 0;
    for (const std::string_view key : keys[reason.outcome]) {
      json.BeginObject().Key("key").Text(key);
      json.Key("reason").Text(reason.name).EndObject();
      if (++count <= kSkippedKeysShown) shown += "  " + Shown(key) + "\n";
    }
    if (count == 0 || ctl.json()) continue;
    if (count > kSkippedKeysShown) shown += "  ... (--output=json lists all)\n";
    std::fprintf(stderr, "skipped %zu of the records, which were %s\n%s", count,
                 reason.advice, shown.c_str());
  }
  if (!ctl.json()) {
    std::printf(
        "restored %zu record%s (%zu unchanged, %zu finished earlier, %zu "
        "skipped)\n",
        restored, restored == 1 ? "" : "s", unchanged, earlier, skipped);
  } else if (!undo.failure().has_value()) {
    PrintJson(&json.EndArray().EndObject());
  }
  return skipped;
}

int ReportUndoFailure(Invocation* ctl, const registry::Failure& failure,
                      const std::string& type) {
  ctl->TakeSubcommand();  // Report would take PLAN for the name of a registry.
  const int code = ctl->Report(failure.error, failure.detail);
  if (failure.error == registry::Error::kNotFound) {
    std::fprintf(stderr, "  first run `registryctl create %s --kind=unique`\n",
                 Shown(type).c_str());
  }
  return failure.error == registry::Error::kSessionExpired ? kNoAnswer : code;
}

// Whether the undo file of the plan at `path` has been applied, even in part.
bool WasReverted(const std::string& path, const registry::PlanHeader& header) {
  const auto redo = PeekAtPlan(path + ".undo.undo");
  return redo.ok() && redo->header.planned == header.planned &&
         !redo->steps.empty();
}

// Returns the exit code. `written` is the result of RunUndoRounds.
int ReportApplied(Invocation* ctl, const RecordUndo& undo,
                  const AppliedPlan& plan, const absl::Status& written) {
  const std::string name = Shown(plan.stem);
  const size_t total = plan.total;
  const size_t remaining = total - undo.outcomes().size();
  std::string doubtful;
  absl::Status planned;
  if (const std::string bytes = undo.DoubtfulPlan(); !bytes.empty()) {
    const std::string path = plan.stem + std::string(kDoubtfulSuffix);
    planned = WriteDoubtfulPlan(path, bytes);
    if (planned.ok()) doubtful = path;
  }
  const size_t skipped = PrintApplied(*ctl, undo, plan, doubtful);
  std::fflush(stdout);
  int code = written.ok() && skipped + remaining == 0 ? kDone : kRefused;
  if (!planned.ok()) {
    ctl->Refuse(absl::StrCat("cannot write the plan for the doubtful records: ",
                             planned.message(), "; then repeat the command"));
  } else if (!doubtful.empty() && !ctl->json()) {
    std::fprintf(stderr,
                 "wrote a plan for the doubtful records; to check it, and to "
                 "restore them at the cost of any later writes, run\n"
                 "  registryctl past show %s\n"
                 "  registryctl past apply %s --overwrite\n",
                 Shown(doubtful).c_str(), Shown(doubtful).c_str());
  }
  if (!written.ok()) {
    ctl->Refuse(
        absl::StrCat("cannot use ", name, ".undo: ", written.message()));
  }
  if (const auto& failure = undo.failure()) {
    code = ReportUndoFailure(ctl, *failure, plan.type);
  }
  if (remaining > 0) {
    std::fprintf(stderr,
                 "stopped with %zu of %zu records left; the same command "
                 "continues from there\n",
                 remaining, total);
  } else if (undo.HadNothingToDo()) {
    std::fputs(
        "nothing to do: this run changed no record, and did not check the "
        "records that were finished earlier; if records go wrong later, make a "
        "new plan\n",
        stderr);
  } else if (total > skipped && !ctl->json()) {
    std::fprintf(stderr, "to revert, run `registryctl past apply %s.undo`\n",
                 name.c_str());
  }
  return code;
}

// Continues the undo file of `plan`. Returns the exit code.
int ApplyPlan(Invocation* ctl, registry::UndoPlan plan, const std::string& stem,
              const registry::UndoOptions& options) {
  const registry::PlanHeader header = plan.header;
  const AppliedPlan applied = {header.registry, plan.steps.size(), stem};
  const std::string name = Shown(stem);
  const auto refuse = [&](const absl::Status& status, const char* advice = "") {
    return ctl->Refuse(
        absl::StrCat("cannot use ", name, ".undo: ", status.message(), advice));
  };
  LockedPlanFile undo_file(stem + ".undo");
  const auto bytes = undo_file.Open(LockedPlanFile::Use::kWrite);
  if (!bytes.ok()) return refuse(bytes.status());
  auto undo = RecordUndo::Start(std::move(plan), *bytes, options);
  if (!undo.ok()) {
    return refuse(undo.status(),
                  header.continues == 0
                      ? "; move it away first"
                      : "; a plan for doubtful records needs the undo file of "
                        "the run that wrote it");
  }
  if (undo->intact_bytes() > 0 && WasReverted(stem, header)) {
    return ctl->Refuse(name +
                       " was applied and then reverted; make a new plan, or "
                       "run `registryctl past apply " +
                       name + ".undo.undo`");
  }
  absl::Status written =
      undo_file.Truncate(static_cast<off_t>(undo->intact_bytes()));
  if (!written.ok()) return refuse(written);

  LiveCluster cluster(ctl->WriteOptions(kApplyLease));
  registry::PlanHeader live;
  if (auto code = cluster.Identify(*ctl, &live)) return *code;
  if (live.cluster != header.cluster || live.founding != header.founding) {
    return ctl->Refuse(Shown(ctl->word(0)) +
                       " was made for another cluster; check --endpoints, or "
                       "make a new plan after `recover` or `restore`");
  }
  written = RunUndoRounds(&*undo, undo_file, &cluster, applied.total);
  return ReportApplied(ctl, *undo, applied, written);
}

int RunPastApply(Invocation* ctl) {
  registry::UndoOptions options;
  ctl->flags().Switch("overwrite", &options.overwrite,
                      "also replace records that were written since the plan");
  bool incomplete = false;
  ctl->flags().Switch("incomplete", &incomplete,
                      "needed to revert a killed run: accept an undo file that "
                      "has no end marker");
  if (auto code = ctl->Parse(1, 1)) return *code;
  const std::string name = Shown(ctl->word(0));
  LockedPlanFile plan_file(ctl->word(0));
  const auto bytes = plan_file.Open(LockedPlanFile::Use::kRead);
  auto plan = bytes.ok() ? registry::DecodePlan(*bytes) : bytes.status();
  if (!plan.ok()) {
    return ctl->Refuse(
        absl::StrCat("cannot use ", name, ": ", plan.status().message()));
  }
  if (!incomplete && (!plan->complete || plan->intact_bytes < bytes->size())) {
    return ctl->Refuse(
        name +
        " lacks its end; if it is a truncated copy, fetch it again; if its "
        "`past apply` was killed or ran out of space, pass --incomplete");
  }
  if (!plan->older.empty()) {
    std::fprintf(
        stderr,
        "warning: %zu of the records were written after an "
        "interrupted run, and return to those writes; `registryctl "
        "past show %s` lists their values before that run as `older`\n",
        plan->older.size(), name.c_str());
  }
  std::string stem = ctl->word(0);
  if (plan->header.continues != 0) {
    if (!stem.ends_with(kDoubtfulSuffix)) {
      return ctl->Refuse(name +
                         " is a plan for doubtful records; name it "
                         "PLAN.doubtful, and keep it next to PLAN.undo");
    }
    stem.resize(stem.size() - kDoubtfulSuffix.size());
  }
  return ApplyPlan(ctl, *std::move(plan), stem, options);
}

}  // namespace

const Command kPastApply = {
    .name = "past apply",
    .words = "PLAN",
    .summary = "restore the records of a plan while the cluster serves",
    .example = "registryctl past apply fix.plan",
    .notes = R"(
Every replaced value is first saved in PLAN.undo; apply that file to revert the change. Each record
changes atomically, but the plan as a whole does not. After an interruption, run the same command
again. The exit code is 1 if a record was skipped. The command needs the `admin` permission.

After a kill, the next run cannot always tell whether a record was already restored and then changed
again. It skips such records as `doubtful`, and writes the plan PLAN.doubtful for them. Check that
plan with `past show`, and apply it with --overwrite, which discards any later writes to these
records. PLAN.undo then reverts both plans, and brings those later writes back.

A finished record is never checked again. If it goes wrong later, make a new plan.)",
    .run = RunPastApply};

}  // namespace raregistry::tools::registryctl
