#include "raft/storage/archive/archive.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "raft/storage/archive/keeping_vfs.h"
#include "raft/storage/archive/mark_writer.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {
namespace {

// A segment or snapshot, live or archived.
struct StoredFile {
  std::string path;
  bool archived = false;
  uint64_t bytes = 0;
  uint64_t packed_bytes = 0;  // an estimate; `bytes` if packing gains little
  std::optional<SegmentHeader> header;  // of a segment, unless it is corrupt
};
using StoredFiles =
    std::map<uint64_t, StoredFile>;  // by the number in the name

// A state from which the log can be replayed.
struct ReplayBase {
  uint64_t index = 0;    // of a snapshot, or 0 for the empty state
  uint64_t segment = 0;  // the first segment that the replay needs
  uint64_t bytes = 0;
};

uint64_t EstimatePacked(File* file, uint64_t size, uint64_t block) {
  constexpr uint64_t kSamples = 32;
  uint64_t packed = 0;
  std::string sample;
  for (uint64_t i = 0; i < kSamples; ++i) {
    const uint64_t at = size / block * i / kSamples * block;
    if (!file->Read(at, block, &sample).ok()) return size;
    packed += PackZeros(sample).size();
  }
  const uint64_t estimate = size * packed / (kSamples * block);
  return estimate < size / 2 ? estimate : size;
}

// `path` is the original path.
absl::Status Examine(Vfs* vfs, const std::string& path, StoredFile* stored) {
  auto file = vfs->Open(path, OpenMode::kRead);
  stored->archived = absl::IsNotFound(file.status());
  stored->path = path + std::string(stored->archived ? kArchivedSuffix : "");
  if (stored->archived) file = vfs->Open(stored->path, OpenMode::kRead);
  const auto size = file.ok() ? (*file)->Size() : file.status();
  if (!size.ok()) return size.status();
  stored->bytes = stored->packed_bytes = *size;
  if (!path.ends_with(".wal")) return absl::OkStatus();
  file = ArchiveView(vfs).Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  std::string bytes;
  absl::Status read = (*file)->Read(0, kSegmentHeaderBytes, &bytes);
  const auto header = DecodeSegmentHeader(bytes);
  if (!read.ok() || !header.ok()) return read;
  stored->header = *header;
  if (stored->archived && (*file)->Size().value_or(0) == *size) {
    stored->packed_bytes =
        EstimatePacked(file->get(), *size, header->block_bytes);
  }
  return absl::OkStatus();
}

absl::Status ScanFolder(Vfs* vfs, const std::string& dir, StoredFiles* files) {
  const auto names = ArchiveView(vfs).List(dir);
  if (absl::IsNotFound(names.status())) return absl::OkStatus();
  if (!names.ok()) return names.status();
  StoredFiles found;
  for (const std::string& name : *names) {
    const auto index = ParseSnapshotFileName(name);
    const auto number = index ? index->value() : ParseSegmentName(name);
    if (!number.has_value()) continue;
    StoredFile& file = found[*number];
    if (files->contains(*number) && files->at(*number).archived) {
      file = files->at(*number);
      continue;
    }
    // A file that will never be readable must still expire.
    absl::Status status = Examine(vfs, absl::StrCat(dir, "/", name), &file);
    if (absl::IsNotFound(status)) found.erase(*number);
    if (absl::IsUnknown(status)) return status;
  }
  *files = std::move(found);
  return absl::OkStatus();
}

}  // namespace

struct Archive::Impl {
  Vfs* const vfs;
  const std::string dir;
  const ArchiveLimits limits;
  const std::function<uint64_t()> free_bytes;
  const bool enabled = limits.age > Duration() && limits.bytes > 0;
  KeepingVfs keeping{vfs, dir, enabled};
  MarkWriter marks{vfs, dir, limits};
  bool started = false;
  StoredFiles segments;
  StoredFiles snapshots;
  struct Packing {
    uint64_t segment = 0;
    uint64_t read = 0;
    uint64_t written = 0;
  } packing;
  Duration coverage;
  struct Cut {
    CoverageLimit why = CoverageLimit::kNone;
    Duration coverage;  // when it was last judged
    bool told_of_size = false;
    bool told_of_space = false;
    bool is_new = false;
    bool deleted = false;  // since the last judgment
  } cut;

  absl::Status Start();
  uint64_t Sum(uint64_t StoredFile::*size) const;
  uint64_t BytesMax() const;
  bool Delete(StoredFiles* files, uint64_t from, uint64_t to);
  bool IsWorthKeeping(const ReplayBase& before, const ReplayBase& base) const;
  std::vector<ReplayBase> ThinSnapshots(Index horizon);
  void Expire();
  void JudgeCut();
  absl::StatusOr<bool> Pack();
  absl::Status PackPart(StoredFile* segment);
};

absl::Status Archive::Impl::Start() {
  if (!enabled) keeping.Clear(CoverageLimit::kDisabled, 0);
  packing = {};  // Packing may have begun after an earlier attempt failed.
  absl::Status status = RemoveIfThere(vfs, dir + kPackingPath);
  status.Update(vfs->MakeDir(absl::StrCat(dir, "/", kPastFolder)));
  if (status.ok()) status = vfs->SyncDir(dir);
  if (status.ok() && !enabled) {
    status = WriteCoverageLimit(vfs, dir, CoverageLimit::kDisabled);
  }
  started = status.ok();
  return status;
}

uint64_t Archive::Impl::Sum(uint64_t StoredFile::*size) const {
  uint64_t sum = marks.bytes();
  for (const StoredFiles* files : {&segments, &snapshots}) {
    for (const auto& [number, file] : *files) {
      if (file.archived) sum += file.*size;
    }
  }
  return sum;
}

// Live snapshots count, because a job that enlarges the state needs room for
// its log. Archived ones count, because a job that deletes the state leaves
// only small live ones.
uint64_t Archive::Impl::BytesMax() const {
  uint64_t largest = 0;
  for (const auto& [index, file] : snapshots) {
    largest = std::max(largest, file.bytes);
  }
  return limits.bytes + limits.snapshots * largest;
}

// Deletes the archived files in [from, to), and returns whether there were any.
bool Archive::Impl::Delete(StoredFiles* files, uint64_t from, uint64_t to) {
  const size_t before = files->size();
  auto it = files->lower_bound(from);
  while (it != files->end() && it->first < to) {
    const StoredFile& file = it->second;
    const bool gone = file.archived && RemoveIfThere(vfs, file.path).ok();
    it = gone ? files->erase(it) : std::next(it);
  }
  return files->size() < before;
}

// A snapshot is needed after a gap. Otherwise it only lets the log before it
// expire, so that log must be large or old enough.
bool Archive::Impl::IsWorthKeeping(const ReplayBase& before,
                                   const ReplayBase& base) const {
  // Otherwise, a state that has grown could be kept as a small snapshot and a
  // long log, which would exceed BytesMax as soon as a job deletes the state.
  if (limits.snapshots > 0 && base.bytes > 2 * before.bytes) return true;
  uint64_t log_bytes = 0;
  for (uint64_t number = before.segment; number < base.segment; ++number) {
    if (!segments.contains(number + 1)) return true;
    const auto& header = segments.at(number).header;
    const auto& next = segments.at(number + 1).header;
    if (!header || !next || header->base != next->base) return true;
    log_bytes += segments.at(number).packed_bytes;
  }
  return log_bytes >= base.bytes || marks.PeriodOf(Index(before.index)) !=
                                        marks.PeriodOf(Index(base.index));
}

// Returns the bases that remain, oldest first.
std::vector<ReplayBase> Archive::Impl::ThinSnapshots(Index horizon) {
  // The last segment that begins at or before each index. A truncation can make
  // a segment begin before its predecessor.
  std::map<uint64_t, uint64_t> starts;
  for (const auto& [number, file] : segments) {
    if (!file.header.has_value()) continue;
    const uint64_t after = file.header->state.last_index.value();
    starts.erase(starts.lower_bound(after), starts.end());
    starts[after] = number;
  }
  std::vector<ReplayBase> bases;
  if (starts.contains(0)) bases.push_back({.segment = segments.begin()->first});
  for (const auto& [index, file] : StoredFiles(snapshots)) {
    const auto next = starts.upper_bound(index);
    if (next == starts.begin()) continue;
    const ReplayBase base{index, std::prev(next)->second, file.bytes};
    if (!file.archived || bases.empty() || index <= horizon.value() ||
        IsWorthKeeping(bases.back(), base)) {
      bases.push_back(base);
    } else {
      Delete(&snapshots, index, index + 1);
    }
  }
  return bases;
}

void Archive::Impl::Expire() {
  using enum CoverageLimit;
  const Index horizon = marks.Expire();
  const uint64_t wanted =
      limits.free_bytes +
      (snapshots.empty() ? 0 : 2 * snapshots.rbegin()->second.bytes);
  const uint64_t missing = wanted - std::min(wanted, free_bytes());
  const uint64_t before = Sum(&StoredFile::bytes);
  std::vector<ReplayBase> bases = ThinSnapshots(horizon);
  bases.push_back({UINT64_MAX, UINT64_MAX});
  CoverageLimit why = kNone;
  Index oldest(bases.front().index);
  for (size_t i = 0; i < bases.size(); ++i) {
    bool deleted = Delete(&snapshots, 0, bases[i].index);
    deleted |= Delete(&segments, 0, bases[i].segment);
    if (deleted && why != kNone) {
      oldest = Index(bases[i].index);
      keeping.SetLimit(why);
    }
    const uint64_t size = Sum(&StoredFile::bytes);
    const uint64_t most = BytesMax();
    if (i + 1 < bases.size() && bases[i + 1].index <= horizon.value()) {
      why = kAge;
    } else if (before - size < missing) {
      why = kFreeSpace;
    } else if (Sum(&StoredFile::packed_bytes) > most ||
               size - std::min(size, limits.backlog_bytes) > most) {
      why = bases[i].bytes > most ? kSnapshotSize : kBytes;
    } else {
      break;
    }
  }
  coverage = marks.AgeOf(oldest);
}

void Archive::Impl::JudgeCut() {
  using enum CoverageLimit;
  // This comes first, so that `why` and the coverage include the deletion.
  cut.deleted |= keeping.TakeHasDeleted();
  const CoverageLimit why = keeping.limit();
  // A full disk may have taken files since the coverage was computed.
  if (keeping.AddChanges(0) > 0) return;
  const int64_t half = limits.age.value() / 2;
  const int64_t lost =
      std::exchange(cut.coverage, coverage).value() - coverage.value();
  // Without a deletion, only a step of the clock has lowered the coverage.
  const bool deleted = std::exchange(cut.deleted, false);
  // The coverage of a busy node rises and falls with each expiry. Only a
  // recovery or a large loss deserves another warning.
  if (coverage >= limits.age || (deleted && lost >= half)) {
    cut.told_of_size = cut.told_of_space = false;
  }
  const bool early = why == kBytes || why == kSnapshotSize || why == kFreeSpace;
  cut.why = early && coverage.value() < half ? why : kNone;
  if (cut.why == kNone) {
    cut.is_new = false;
    return;
  }
  bool& told = why == kFreeSpace ? cut.told_of_space : cut.told_of_size;
  if (deleted) cut.is_new |= !std::exchange(told, true);
}

// Packs only beyond `limits.bytes`. Padding must not fill the room for
// snapshots, because the disk may lack that room. The newest segment comes
// first, because it will stay longest.
absl::StatusOr<bool> Archive::Impl::Pack() {
  if (packing.segment == 0 && Sum(&StoredFile::bytes) > limits.bytes) {
    for (const auto& [number, file] : segments) {
      if (file.packed_bytes < file.bytes) packing.segment = number;
    }
  }
  if (packing.segment == 0) return false;
  absl::Status status;
  if (const auto it = segments.find(packing.segment); it != segments.end()) {
    status = PackPart(&it->second);
    if (status.ok()) return true;
    it->second.packed_bytes = it->second.bytes;
  }
  packing = {};
  status.Update(RemoveIfThere(vfs, dir + kPackingPath));
  if (!status.ok()) return status;
  return true;
}

// No file stays open between steps, so that deleting it frees its space.
absl::Status Archive::Impl::PackPart(StoredFile* segment) {
  const bool first = packing.read == 0;
  const auto from = vfs->Open(segment->path, OpenMode::kRead);
  if (!from.ok()) return from.status();
  const auto to = vfs->Open(dir + kPackingPath,
                            first ? OpenMode::kCreate : OpenMode::kReadWrite);
  if (!to.ok()) return to.status();
  std::string part;
  absl::Status status = (*from)->Read(packing.read, limits.step_bytes, &part);
  part = (first ? PackedHeader(segment->bytes) : "") + PackZeros(part);
  if (status.ok()) status = (*to)->Write(packing.written, part);
  packing.read += limits.step_bytes;
  packing.written += part.size();
  if (!status.ok() || packing.read < segment->bytes) return status;
  // Examine recognizes a packed segment by its smaller size.
  if (packing.written >= segment->bytes) {
    return absl::AbortedError(segment->path + ": packing saves no space");
  }
  status = (*to)->Sync();
  if (status.ok()) status = vfs->Rename(dir + kPackingPath, segment->path);
  if (!status.ok()) return status;
  segment->bytes = segment->packed_bytes = packing.written;
  packing = {};
  return status;
}

Archive::Archive(Vfs* vfs, std::string data_dir, ArchiveLimits limits,
                 std::function<uint64_t()> free_bytes)
    : impl_(new Impl{vfs, std::move(data_dir), limits, std::move(free_bytes)}) {
}
Archive::~Archive() = default;

Vfs* Archive::vfs() { return &impl_->keeping; }
void Archive::SetLocks(Locked counters, Locked steps) {
  impl_->keeping.with_counters = std::move(counters);
  impl_->keeping.between_steps = std::move(steps);
}
void Archive::Activate() { impl_->keeping.Activate(); }
bool Archive::active() const { return impl_->keeping.active(); }
uint64_t Archive::bytes() const { return impl_->Sum(&StoredFile::bytes); }
Duration Archive::coverage() const { return impl_->coverage; }
uint64_t Archive::bytes_max() const { return impl_->BytesMax(); }
CoverageLimit Archive::cut() const { return impl_->cut.why; }
bool Archive::TakeNewCut() { return std::exchange(impl_->cut.is_new, false); }

void Archive::Observe(const Observation& observation) {
  if (active() && impl_->enabled) impl_->marks.Observe(observation);
}

absl::StatusOr<bool> Archive::Step() {
  if (!active()) return false;
  Impl& self = *impl_;
  absl::Status status = self.started ? absl::OkStatus() : self.Start();
  if (!self.enabled) return status.ok() ? absl::StatusOr<bool>(false) : status;
  status.Update(self.marks.Flush());
  if (const int64_t changes = self.keeping.AddChanges(0); changes > 0) {
    // Snapshots come first, so that the segment after each gap is known.
    absl::Status scan =
        ScanFolder(self.vfs, self.dir + "/snapshots", &self.snapshots);
    scan.Update(ScanFolder(self.vfs, self.dir + "/wal", &self.segments));
    if (!scan.ok()) return scan;
    self.keeping.AddChanges(-changes);
  }
  self.Expire();
  self.JudgeCut();
  absl::StatusOr<bool> more = self.Pack();
  if (!status.ok() && !more.value_or(false)) return status;
  return more;
}

}  // namespace raregistry::raft::storage
