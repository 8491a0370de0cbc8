#include "raft/storage/archive/archive_view.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/storage/archive/marks.h"
#include "raft/storage/format/little_endian.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {
namespace {

// FORMAT. The names are in the order of CoverageLimit.
constexpr std::array<const char*, 6> kLimitNames = {
    "limit-none",     "limit-hours", "limit-mib",
    "limit-snapshot", "limit-space", "limit-disabled"};
constexpr std::string_view kPackedMagic = "RaRegPK1";
constexpr size_t kPackedHeaderBytes = 16;
constexpr size_t kRunHeaderBytes = 8;
constexpr uint64_t kExpandedBytesMax = 256 << 20;
constexpr size_t kWindowBytes = 16 << 10;

absl::Status ReadOnly() {
  return absl::PermissionDeniedError("the archive is read-only");
}

// The segment's own checksums detect corruption of the expanded bytes.
class PackedFile : public File {
 public:
  PackedFile(std::unique_ptr<File> file, std::string path, uint64_t size)
      : file_(std::move(file)), path_(std::move(path)), size_(size) {}

  absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
    if (size_ > kExpandedBytesMax) return Corrupt();
    offset = std::min(offset, size_);
    out->assign(std::min<uint64_t>(size, size_ - offset), '\0');
    const uint64_t end = offset + out->size();
    const auto next = std::ranges::upper_bound(runs_, offset, {}, &Run::begin);
    for (size_t i = next - runs_.begin() - 1; runs_[i].begin < end; ++i) {
      const Run run = runs_[i];
      auto bytes = Fetch(run.stored_at, kRunHeaderBytes);
      if (!bytes.ok()) return bytes.status();
      const uint64_t stored = Get<uint32_t>(*bytes, 0);
      const uint64_t length = stored + Get<uint32_t>(*bytes, 4);
      if (length == 0 || length > size_ - run.begin) return Corrupt();
      const uint64_t data = run.stored_at + kRunHeaderBytes;
      if (i + 1 == runs_.size()) {
        runs_.push_back({run.begin + length, data + stored});
      }
      const uint64_t from = std::max(offset, run.begin);
      const uint64_t to = std::min(end, run.begin + stored);
      if (from >= to) continue;
      bytes = Fetch(data + (from - run.begin), to - from);
      if (!bytes.ok()) return bytes.status();
      bytes->copy(out->data() + (from - offset), to - from);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<uint64_t> Size() override { return size_; }
  absl::Status Write(uint64_t, std::string_view) override { return ReadOnly(); }
  absl::Status Sync() override { return ReadOnly(); }
  absl::Status Preallocate(uint64_t) override { return ReadOnly(); }
  absl::Status Truncate(uint64_t) override { return ReadOnly(); }

 private:
  struct Run {
    uint64_t begin;  // in the expanded segment
    uint64_t stored_at;
  };

  absl::Status Corrupt() const {
    return absl::DataLossError(path_ + ": the packed segment is corrupt");
  }
  absl::StatusOr<std::string_view> Fetch(uint64_t at, size_t size) {
    if (at < window_at_ || at + size > window_at_ + window_.size()) {
      std::string bytes;
      // A small segment gets a small window, so that simulations move it too.
      const size_t window = std::min<uint64_t>(kWindowBytes, size_ / 64);
      absl::Status read = file_->Read(at, std::max(size, window), &bytes);
      if (!read.ok()) return read;
      if (bytes.size() < size) return Corrupt();
      window_ = std::move(bytes);
      window_at_ = at;
    }
    return std::string_view{window_}.substr(at - window_at_, size);
  }

  const std::unique_ptr<File> file_;
  const std::string path_;
  const uint64_t size_;
  std::vector<Run> runs_ = {{0, kPackedHeaderBytes}};  // those seen so far
  std::string window_;
  uint64_t window_at_ = 0;
};

}  // namespace

bool IsArchivedName(std::string_view name) {
  if (!name.ends_with(kArchivedSuffix)) return false;
  name.remove_suffix(kArchivedSuffix.size());
  return ParseSegmentName(name) || ParseSnapshotFileName(name);
}

CoverageLimit CoverageLimitAmong(const std::vector<std::string>& names) {
  for (size_t i = 0; i < kLimitNames.size(); ++i) {
    if (std::ranges::count(names, std::string(kLimitNames[i])) > 0) {
      return static_cast<CoverageLimit>(i);
    }
  }
  return CoverageLimit::kNone;
}

CoverageLimit ReadCoverageLimit(Vfs* vfs, const std::string& data_dir) {
  const auto names = vfs->List(absl::StrCat(data_dir, "/", kPastFolder));
  return names.ok() ? CoverageLimitAmong(*names) : CoverageLimit::kNone;
}

// The name of an empty file needs no space, and changes atomically.
absl::Status WriteCoverageLimit(Vfs* vfs, const std::string& data_dir,
                                CoverageLimit limit) {
  const auto path = [&](CoverageLimit of) {
    return absl::StrCat(data_dir, "/", kPastFolder, "/",
                        kLimitNames[static_cast<size_t>(of)]);
  };
  const CoverageLimit before = ReadCoverageLimit(vfs, data_dir);
  if (before == limit) return absl::OkStatus();
  return before == CoverageLimit::kNone
             ? vfs->Open(path(limit), OpenMode::kCreate).status()
             : vfs->Rename(path(before), path(limit));
}

std::string PackedHeader(uint64_t segment_bytes) {
  std::string out(kPackedMagic);
  Put<uint64_t>(segment_bytes, &out);
  return out;
}

std::string PackZeros(std::string_view part) {
  static constexpr std::array<char, kBlockBytesMin> kZeros{};
  constexpr size_t kUnit = 32;
  const auto zeros = [&part](size_t at, size_t size) {
    return part.substr(at, size) == std::string_view(kZeros.data(), size);
  };
  std::string out;
  while (!part.empty()) {
    size_t stored = 0;
    while (stored < part.size() && !zeros(stored, kUnit)) {
      stored = std::min(stored + kUnit, part.size());
    }
    size_t end = stored;
    while (zeros(end, kZeros.size())) end += kZeros.size();
    while (zeros(end, kUnit)) end += kUnit;
    Put<uint32_t>(stored, &out);
    Put<uint32_t>(end - stored, &out);
    out.append(part.substr(0, stored));
    part.remove_prefix(end);
  }
  return out;
}

absl::StatusOr<std::unique_ptr<File>> ArchiveView::Open(const std::string& path,
                                                        OpenMode mode) {
  if (mode != OpenMode::kRead) return ReadOnly();
  auto live = vfs_->Open(path, mode);
  const std::string old = path + std::string(kArchivedSuffix);
  if (!absl::IsNotFound(live.status()) ||
      !IsArchivedName(old.substr(old.rfind('/') + 1))) {
    return live;
  }
  auto file = vfs_->Open(old, mode);
  if (!file.ok()) return file;
  std::string header;
  absl::Status read = (*file)->Read(0, kPackedHeaderBytes, &header);
  if (!read.ok()) return read;
  if (header.size() < kPackedHeaderBytes || !header.starts_with(kPackedMagic)) {
    return file;
  }
  return std::make_unique<PackedFile>(
      *std::move(file), old, Get<uint64_t>(header, kPackedMagic.size()));
}

// Lists twice, because a listing can miss a file that is being renamed.
absl::StatusOr<std::vector<std::string>> ArchiveView::List(
    const std::string& path) {
  std::set<std::string> all;
  for (int pass = 0; pass < 2; ++pass) {
    auto names = vfs_->List(path);
    if (!names.ok()) return names;
    for (const std::string& name : *names) {
      const size_t suffix = IsArchivedName(name) ? kArchivedSuffix.size() : 0;
      all.insert(name.substr(0, name.size() - suffix));
    }
  }
  return std::vector<std::string>(all.begin(), all.end());
}

absl::Status ArchiveView::Rename(const std::string&, const std::string&) {
  return ReadOnly();
}
absl::Status ArchiveView::Remove(const std::string&) { return ReadOnly(); }
absl::Status ArchiveView::MakeDir(const std::string&) { return ReadOnly(); }
absl::Status ArchiveView::SyncDir(const std::string&) { return ReadOnly(); }
absl::StatusOr<std::unique_ptr<Vfs::Lock>> ArchiveView::LockDir(
    const std::string&) {
  return ReadOnly();
}

}  // namespace raregistry::raft::storage
