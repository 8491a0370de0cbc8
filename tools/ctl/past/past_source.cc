#include "tools/ctl/past/past_source.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/format/identity.h"
#include "registry/past/past_copier.h"
#include "registry/ports/trace.h"
#include "tools/common/clock_time.h"
#include "tools/ctl/past/recorded_past.h"

namespace raregistry::tools::registryctl {

using raft::storage::Mark;
using registry::PastReader;
using registry::Revision;

// The longest time between two observations of a running node.
constexpr int64_t kPauseMs = 2 * raft::storage::kMarkInterval.value() / 1000;
constexpr int kMarkPollMs = 100;

namespace {

// Some file systems report no size.
uint64_t FreeBytesOf(const std::string& path) {
  struct statvfs disk {};
  const bool known = statvfs(path.c_str(), &disk) == 0 && disk.f_blocks > 0;
  return known ? uint64_t{disk.f_bavail} * disk.f_frsize : UINT64_MAX;
}

// See NodeRoom::FreeBytes. Subvolumes, datasets and overlays share a disk under
// different device numbers, but they report the same free space.
uint64_t SharedFreeBytes(const std::string& data_dir,
                         const std::string& output) {
  constexpr uint64_t kSameWithinBytes = 4 << 20;
  struct stat node {};
  struct stat target {};
  if (stat(data_dir.c_str(), &node) != 0 ||
      stat(output.c_str(), &target) != 0 ||
      !(S_ISREG(target.st_mode) || S_ISDIR(target.st_mode))) {
    return UINT64_MAX;
  }
  const uint64_t free = FreeBytesOf(data_dir);
  if (node.st_dev == target.st_dev) return free;
  const uint64_t other = FreeBytesOf(output);
  const bool same =
      std::max(free, other) - std::min(free, other) < kSameWithinBytes;
  return same ? free : UINT64_MAX;
}

}  // namespace

PastSource::PastSource(Invocation* ctl, bool has_point) : ctl_(*ctl) {
  Flags& flags = ctl->flags();
  flags.Text("from", &from_, "PATH",
             "a data directory, a backup or a flight recording");
  if (!has_point) return;
  const auto set_time = [this](std::string_view text) {
    const absl::StatusOr<absl::Time> time = ParseClockTime(text);
    if (time.ok()) at_ = *time;
    return time.status();
  };
  flags.Add("at", set_time, "TIME",
            "the point in the past to read, as a local time (14:03 or "
            "'2026-03-01 14:03:07') or in RFC 3339 format");
  const auto set_age = [this](std::string_view text) {
    const absl::StatusOr<raft::Duration> age = ParseDuration(text);
    if (age.ok()) ago_ = absl::Now() - absl::Microseconds(age->value());
    return age.status();
  };
  flags.Add(
      "ago", set_age, "DURATION",
      "the point in the past to read, as a time before now, such as 1h30m");
  flags.Number("revision", &revision_, 0, INT64_MAX, "N",
               "the point in the past to read, as a revision");
  flags.Switch("uncommitted", &uncommitted_,
               "also read the newest Raft log entries, which the source does "
               "not mark as committed; they may never have taken effect");
}

absl::StatusOr<PastReader> PastSource::OpenReader() {
  const auto show = [this](Revision revision) {
    progress_.Show([revision] {
      return absl::StrCat("reading revision ", revision.value());
    });
  };
  std::error_code error;
  const auto type = std::filesystem::status(from_, error).type();
  if (error) return absl::InvalidArgumentError(from_ + ": " + error.message());
  if (type == std::filesystem::file_type::directory) {
    if (absl::Status status = CheckDirectory(); !status.ok()) return status;
    return PastReader::OpenDirectory(&unpinned_, from_, show);
  }
  absl::Status foreign = absl::InvalidArgumentError(
      from_ +
      " is not a data directory, a backup or a recording, or its beginning is "
      "corrupt; if it is compressed or a pipe, unpack it into a file");
  if (type != std::filesystem::file_type::regular) return foreign;
  const auto file = vfs_.Open(from_, raft::storage::OpenMode::kRead);
  if (!file.ok()) return file.status();
  std::string bytes;
  absl::Status status = (*file)->Read(0, 1 << 20, &bytes);
  if (!status.ok()) return status;
  kind_ = bytes.starts_with("RaRegSNP") ? Kind::kBackup : Kind::kRecording;
  if (kind_ == Kind::kBackup) return PastReader::OpenBackup(&vfs_, from_);
  registry::wire::TraceRecord record;
  if (!registry::TraceReader(bytes).Next(&record).value_or(false) ||
      !record.has_header()) {
    return foreign;
  }
  status = ReadWhole(file->get(), &bytes);
  if (!status.ok()) return status;
  return ReadRecordedPast(bytes, show);
}

bool PastSource::IsCopy() const {
  return vfs_.Identify(from_ + "/" + registry::kPastCopyNote).ok();
}

absl::Status PastSource::CheckDirectory() {
  absl::Status status = raft::storage::ReadIdentity(&vfs_, from_).status();
  if (!absl::IsNotFound(status)) return status;
  return absl::InvalidArgumentError(
      from_ + (IsCopy() ? " is a copy that did not finish; delete it, and run "
                          "`registryctl past copy` again"
                        : " is not a data directory: it has no identity file"));
}

std::optional<int> PastSource::RequireDirectory() {
  if (from_.empty()) return ctl_.Usage("--from is missing");
  const absl::Status status = CheckDirectory();
  if (!status.ok()) return Fail(status);
  return std::nullopt;
}

void PastSource::OpenCopy(std::string path, PastReader reader) {
  from_ = std::move(path);
  reader_ = std::move(reader);
  for (const std::string& problem : reader_->contents().problems) {
    Say("warning: " + problem);
  }
  InspectEnd();
  progress_.Clear();
}

std::optional<int> PastSource::Open() {
  if (from_.empty()) return ctl_.Usage("--from is missing");
  if (at_.has_value() + ago_.has_value() + revision_.has_value() > 1) {
    return ctl_.Usage("pass only one of --at, --ago and --revision");
  }
  if (ago_) at_ = ago_;
  opened_ms_ = absl::ToUnixMillis(absl::Now());
  absl::StatusOr<PastReader> opened = OpenReader();
  if (!opened.ok()) return Fail(opened.status());
  reader_ = *std::move(opened);
  if (uncommitted_) reader_->AllowUncommitted();
  for (const std::string& problem : reader().contents().problems) {
    Say("warning: " + problem);
  }
  if (reader().ranges().empty()) {
    return Fail(absl::DataLossError(
        from_ + " has no usable snapshot; read another member or a backup"));
  }
  IndexTimes();
  if (kind_ == Kind::kDirectory) InspectEnd();
  progress_.Clear();
  return std::nullopt;
}

void PastSource::InspectEnd() {
  namespace fs = std::filesystem;
  const auto& contents = reader().contents();
  bool running = !contents.marks.empty() &&
                 contents.marks.back().until_ms + kPauseMs >= opened_ms_;
  // A node has no recent mark just after its start or its first record.
  const auto recent =
      fs::file_time_type::clock::now() - std::chrono::milliseconds(kPauseMs);
  std::error_code error;
  for (fs::directory_iterator file(from_ + "/wal", error), end;
       !running && file != end; file.increment(error)) {
    running = file->last_write_time(error) >= recent;
  }
  running = running && !IsCopy();
  if (running) polls_left_ = kPauseMs / kMarkPollMs;
  int beyond = 0;
  for (const Mark& mark : contents.marks) {
    applied_ = std::max(applied_, mark.applied.index);
    if (mark.applied.index > contents.ranges.back().last) ++beyond;
  }
  // A running node can apply an entry just before it writes it.
  const int tolerated = running && contents.problems.empty() ? 1 : 0;
  if (beyond > tolerated) gap_end_ = applied_;
}

void PastSource::AwaitMark(Revision revision, int64_t unix_ms) {
  const registry::PastRange& range = reader().ranges().back();
  const std::vector<Mark>& marks = reader().contents().marks;
  const auto missing = [&] {
    return reader().EndOf(range) < std::min(revision, range.last) ||
           (!marks.empty() && marks.back().until_ms < unix_ms);
  };
  for (; polls_left_ > 0 && missing(); --polls_left_) {
    absl::SleepFor(absl::Milliseconds(kMarkPollMs));
    auto current = raft::storage::ReadMarks(&vfs_, from_, cluster());
    if (!current.ok()) return;
    reader_->UpdateMarks(*std::move(current));
    IndexTimes();
  }
}

bool PastSource::IsCurrent() {
  AwaitMark(Revision(), opened_ms_);
  const std::vector<Mark>& marks = reader().contents().marks;
  return kind_ == Kind::kDirectory && !marks.empty() &&
         marks.back().caught_up && marks.back().until_ms >= opened_ms_;
}

// A mark dates the entries since the previous mark only if the node was running
// and up to date in between.
void PastSource::IndexTimes() {
  times_ = {{Revision(0), 0}};
  int64_t until_ms = 0;
  for (const Mark& mark : reader().contents().marks) {
    const Revision index = mark.applied.index;
    if (index > times_.back().first) {
      if (mark.unix_ms > until_ms + kPauseMs) times_.emplace_back(index - 1, 0);
      times_.emplace_back(index, mark.caught_up ? mark.unix_ms : 0);
    }
    until_ms = mark.until_ms;
  }
}

int64_t PastSource::TimeOf(Revision revision) const {
  const auto found = std::ranges::lower_bound(
      times_, revision, {}, &std::pair<Revision, int64_t>::first);
  return found == times_.end() ? 0 : found->second;
}

std::string PastSource::Describe(Revision revision) const {
  const int64_t unix_ms = TimeOf(revision);
  return absl::StrCat("revision ", revision.value(), " (",
                      unix_ms == 0 ? "time unknown" : LocalTimeText(unix_ms),
                      ")");
}

absl::StatusOr<Revision> PastSource::RevisionAt(absl::Time time) {
  const int64_t unix_ms = absl::ToUnixMillis(time);
  AwaitMark(Revision(), unix_ms);
  const std::vector<Mark>& marks = reader().contents().marks;
  const auto offered = [this](const Mark& mark) {
    return mark.caught_up &&
           std::ranges::any_of(reader().ranges(), [&](const auto& range) {
             return range.IsCommitted(mark.applied.index);
           });
  };
  if (std::ranges::none_of(marks, offered)) {
    return absl::OutOfRangeError(
        from_ +
        " has no times; pass a --revision that `registryctl past range` lists");
  }
  const absl::StatusOr<Mark> chosen = ChooseMark(marks, unix_ms);
  if (chosen.ok() && offered(*chosen)) return chosen->applied.index;
  std::pair<int64_t, Revision> earlier(INT64_MIN, Revision());
  std::pair<int64_t, Revision> later(INT64_MAX, Revision());
  for (const Mark& mark : marks) {
    if (!offered(mark)) continue;
    if (mark.until_ms < unix_ms) {
      earlier = std::max(earlier, {mark.until_ms, mark.applied.index});
    } else if (mark.unix_ms > unix_ms) {
      later = std::min(later, {mark.unix_ms, mark.applied.index});
    }
  }
  const auto nearest = [](const char* side, const auto& point) {
    if (point.second == Revision()) return std::string();
    return absl::StrCat("; the nearest ", side, " point is revision ",
                        point.second.value(), " at ",
                        LocalTimeText(point.first));
  };
  return absl::OutOfRangeError(absl::StrCat(
      "the state at ", LocalTimeText(unix_ms), " is not available: ",
      chosen.ok() ? "its files have expired or are corrupt"
                  : chosen.status().message(),
      nearest("earlier", earlier), nearest("later", later)));
}

absl::StatusOr<Revision> PastSource::RevisionThrough(absl::Time time) {
  absl::StatusOr<Revision> before = RevisionAt(time);
  if (!before.ok()) return before;
  const int64_t unix_ms = absl::ToUnixMillis(time);
  const std::vector<Mark>& marks = reader().contents().marks;
  const auto next = std::ranges::find_if(marks, [&](const Mark& mark) {
    return mark.applied.index > *before && mark.unix_ms > unix_ms;
  });
  if (next == marks.end()) {
    return marks.back().until_ms < unix_ms ? Newest() : before;
  }
  // The node has observed the same revision again after `time`.
  if (next->unix_ms > unix_ms + kPauseMs) return before;
  if (next->applied.index > reader().ranges().back().last) return Newest();
  return next->applied.index;
}

std::optional<int> PastSource::Load() {
  if (auto code = Open()) return code;
  if (!point_given() && kind_ != Kind::kBackup) {
    return ctl_.Usage("choose a point with --at, --ago or --revision");
  }
  if (revision_) return LoadAt(Revision(static_cast<uint64_t>(*revision_)));
  if (!at_) return LoadAt(reader().ranges().back().last);
  const absl::StatusOr<Revision> chosen = RevisionAt(*at_);
  if (!chosen.ok()) return Fail(chosen.status());
  return LoadAt(*chosen);
}

std::optional<int> PastSource::LoadAt(Revision revision) {
  AwaitMark(revision);
  past_ = {};  // Two states may not fit into memory.
  absl::StatusOr<registry::PastState> past = reader().StateAt(revision);
  if (!past.ok()) return Fail(past.status());
  past_ = *std::move(past);
  Say("using " + Describe(revision) +
      (at_ ? ", the state at " + LocalTimeText(absl::ToUnixMillis(*at_)) : ""));
  return std::nullopt;
}

std::optional<int> PastSource::Advance(Revision through,
                                       const PastReader::Visitor& visitor) {
  AwaitMark(through);
  const absl::Status status = reader().Advance(&past_, through, visitor);
  if (!status.ok()) return Fail(status);
  Say("read through " + Describe(revision()));
  return std::nullopt;
}

absl::StatusOr<Revision> PastSource::Newest(bool strict) {
  const registry::PastRange& range = reader().ranges().back();
  if (applied_ > range.last) {
    const std::string gap = absl::StrCat(
        "the history ends in a gap: revisions ", range.last.value() + 1, " to ",
        applied_.value(), " cannot be read; another member may have them");
    if (strict || gap_end_ != Revision()) return absl::OutOfRangeError(gap);
    Say("warning: " + gap);
  }
  AwaitMark(range.last);
  const Revision end = reader().EndOf(range);
  if (end == range.last) return end;
  const std::string tail =
      absl::StrCat("revisions ", end.value() + 1, " to ", range.last.value(),
                   " are not known to be committed; read a running member, or "
                   "pass --uncommitted to include them");
  if (strict) return absl::OutOfRangeError(tail);
  Say("warning: " + tail);
  return end;
}

std::optional<int> PastSource::RefuseAsOutput(const std::string& path) const {
  if (path.empty()) return ctl_.Usage("FILE must not be empty");
  if (path == "-") return std::nullopt;
  std::error_code error;
  const auto absolute = std::filesystem::absolute(path, error);
  for (auto at = std::filesystem::weakly_canonical(absolute, error);
       at.has_relative_path(); at = at.parent_path()) {
    if (std::filesystem::equivalent(at, from_, error)) {
      return ctl_.Refuse(path + " belongs to --from; write to another file");
    }
  }
  return std::nullopt;
}

absl::StatusOr<registry::NodeRoom> PastSource::RoomFor(
    const std::string& path) {
  if (kind_ != Kind::kDirectory || IsCopy()) return registry::NodeRoom();
  std::string output = path == "-" ? "/dev/stdout" : path;
  if (!vfs_.Identify(output).ok()) {
    std::error_code error;
    output = std::filesystem::absolute(output, error).parent_path();
  }
  return registry::NodeRoom::Of(&vfs_, from_, [data_dir = from_, output] {
    return SharedFreeBytes(data_dir, output);
  });
}

std::optional<int> PastSource::RequireRegistry(const std::string& name) {
  if (state().CreatedOf(name).has_value()) return std::nullopt;
  return Fail(absl::OutOfRangeError(absl::StrCat(
      "there was no registry ", name, " at revision ", revision().value())));
}

std::pair<std::string, std::string> PastSource::Limit() {
  using raft::storage::CoverageLimit;
  if (kind_ == Kind::kBackup) return {"backup", "a backup has one revision"};
  if (kind_ == Kind::kRecording) {
    return {"recording", "a recording begins at a snapshot of its node"};
  }
  if (reader().ranges().front().first == Revision(0)) {
    return {"none", "the oldest range begins at the cluster's creation"};
  }
  switch (raft::storage::ReadCoverageLimit(&vfs_, from_)) {
    case CoverageLimit::kAge:
      return {"past_hours", "the node deleted files that were too old"};
    case CoverageLimit::kBytes:
      return {"past_mib",
              "the node deleted files that did not fit into past_mib, whose "
              "default is 256 MiB plus four times the largest kept snapshot"};
    case CoverageLimit::kSnapshotSize:
      return {"snapshot_size",
              "one snapshot alone exceeded past_mib; raise that setting, or "
              "remove it so that the limit follows the snapshots"};
    case CoverageLimit::kFreeSpace:
      return {"free_space", "the node deleted files to free disk space"};
    case CoverageLimit::kDisabled:
      return {"disabled", "past_hours or past_mib was 0"};
    case CoverageLimit::kNone:
      break;
  }
  return {
      "not_kept",
      "before that, the node kept no history or the cluster had no records"};
}

void PastSource::Say(const std::string& text) {
  progress_.Clear();
  std::fflush(stdout);
  std::fprintf(stderr, "%s\n", Shown(text).c_str());
}

int PastSource::Fail(const absl::Status& status) {
  progress_.Clear();
  const std::string why(status.message());
  if (absl::IsOutOfRange(status)) {
    return ctl_.Report(registry::Error::kNotFound, why);
  }
  if (!absl::IsNotFound(status) || !reader_) return ctl_.Refuse(why);
  return ctl_.Report(registry::Error::kNotFound,
                     why +
                         "; this history expired during the read; save another "
                         "member's past with `registryctl past copy` and read "
                         "the copy, or set a higher past_mib to keep more");
}

}  // namespace raregistry::tools::registryctl
