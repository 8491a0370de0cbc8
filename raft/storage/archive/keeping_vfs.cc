#include "raft/storage/archive/keeping_vfs.h"

#include "absl/strings/str_cat.h"
#include "raft/storage/archive/marks.h"

namespace raregistry::raft::storage {
namespace {

// Bounds the archive while its steps fail or hang.
constexpr int64_t kUnseenChangesMax = 256;

class RetryingFile : public File {
 public:
  RetryingFile(KeepingVfs* vfs, std::unique_ptr<File> file, bool of_log)
      : vfs_(vfs), file_(std::move(file)), of_log_(of_log) {}

  absl::Status Write(uint64_t offset, std::string_view data) override {
    if (of_log_) return ClearIfFull(file_->Write(offset, data));
    return vfs_->WithRoom([&] { return file_->Write(offset, data); });
  }
  absl::Status Preallocate(uint64_t size) override {
    return vfs_->WithRoom([&] { return file_->Preallocate(size); });
  }
  absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
    return file_->Read(offset, size, out);
  }
  absl::Status Sync() override { return ClearIfFull(file_->Sync()); }
  void StartSync() override { file_->StartSync(); }
  absl::Status Truncate(uint64_t to) override { return file_->Truncate(to); }
  absl::StatusOr<uint64_t> Size() override { return file_->Size(); }

 private:
  // The call must not be repeated, but the node's next attempt needs the space.
  absl::Status ClearIfFull(absl::Status status) {
    if (absl::IsResourceExhausted(status) && vfs_->active()) {
      vfs_->Clear(CoverageLimit::kFreeSpace, SIZE_MAX);
    }
    return status;
  }

  KeepingVfs* const vfs_;
  const std::unique_ptr<File> file_;
  const bool of_log_;
};

}  // namespace

KeepingVfs::KeepingVfs(Vfs* vfs, std::string data_dir, bool enabled)
    : vfs_(vfs), dir_(std::move(data_dir)), enabled_(enabled) {
  const auto names = vfs_->List(absl::StrCat(dir_, "/", kPastFolder));
  active_ = names.ok() || !ArchivedPaths().empty();
  if (names.ok()) limit_ = CoverageLimitAmong(*names);
}

bool KeepingVfs::active() const {
  bool active = false;
  with_counters([&] { active = active_; });
  return active;
}

int64_t KeepingVfs::AddChanges(int64_t count) {
  with_counters([&] { count = changes_ += count; });
  return count;
}

CoverageLimit KeepingVfs::limit() const {
  CoverageLimit limit = CoverageLimit::kNone;
  with_counters([&] { limit = limit_; });
  return limit;
}

bool KeepingVfs::TakeHasDeleted() {
  bool deleted = false;
  with_counters([&] { deleted = std::exchange(has_deleted_, false); });
  return deleted;
}

// A full disk may refuse the file, but this life still reports the loss.
void KeepingVfs::SetLimit(CoverageLimit why) {
  with_counters([&] {
    limit_ = why;
    has_deleted_ = true;
  });
  WriteCoverageLimit(vfs_, dir_, why).IgnoreError();
}

absl::StatusOr<std::unique_ptr<File>> KeepingVfs::Open(const std::string& path,
                                                       OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file;
  const absl::Status status = WithRoom([&] {
    file = vfs_->Open(path, mode);
    return file.status();
  });
  if (!status.ok() || mode == OpenMode::kRead) return file;
  return std::make_unique<RetryingFile>(this, *std::move(file),
                                        path.starts_with(dir_ + "/wal/"));
}

absl::Status KeepingVfs::Remove(const std::string& path) {
  const std::string old = path + std::string(kArchivedSuffix);
  if (!active() || !IsArchivedName(old.substr(old.rfind('/') + 1))) {
    return vfs_->Remove(path);
  }
  const bool kept = enabled_ && AddChanges(0) < kUnseenChangesMax &&
                    vfs_->Rename(path, old).ok();
  absl::Status status = kept ? absl::OkStatus() : vfs_->Remove(path);
  AddChanges(1);
  return status;
}

// Everything goes at once, because the next step would delete the rest to
// restore the free space. The newest marks stay, to prove what is committed.
absl::Status KeepingVfs::WithRoom(const std::function<absl::Status()>& call) {
  absl::Status status = call();
  if (!absl::IsResourceExhausted(status) || !active()) return status;
  const auto retry = [&](size_t mark_files) {
    if (Clear(CoverageLimit::kFreeSpace, mark_files)) {
      // Some file systems free the space only when the deletion is durable.
      vfs_->SyncDir(absl::StrCat(dir_, "/", kPastFolder)).IgnoreError();
      for (const char* folder : {"/wal", "/snapshots"}) {
        status = vfs_->SyncDir(dir_ + folder);
        // The node must learn of an I/O error in its own directories.
        if (absl::IsDataLoss(status)) return;
      }
    }
    status = call();
  };
  retry(SIZE_MAX);
  if (absl::IsResourceExhausted(status)) between_steps([&] { retry(1); });
  return status;
}

bool KeepingVfs::Clear(CoverageLimit why, size_t mark_files) {
  const bool was_packing = vfs_->Remove(dir_ + kPackingPath).ok();
  std::vector<std::string> paths = ArchivedPaths();
  const auto marks = ListMarkFiles(vfs_, dir_);
  for (size_t i = 0; marks.ok() && marks->size() - i > mark_files; ++i) {
    paths.push_back(MarkFilePath(dir_, (*marks)[i]));
  }
  if (paths.empty()) return was_packing;
  for (const std::string& path : paths) vfs_->Remove(path).IgnoreError();
  AddChanges(1);
  SetLimit(why);
  return true;
}

std::vector<std::string> KeepingVfs::ArchivedPaths() {
  std::vector<std::string> paths;
  for (const char* folder : {"/wal", "/snapshots"}) {
    const auto names = vfs_->List(dir_ + folder);
    if (!names.ok()) continue;
    for (const std::string& name : *names) {
      if (!IsArchivedName(name)) continue;
      paths.push_back(absl::StrCat(dir_, folder, "/", name));
    }
  }
  return paths;
}

}  // namespace raregistry::raft::storage
