// KeepingVfs is the part of Archive that runs on the node's disk threads.
#ifndef RAREGISTRY_RAFT_STORAGE_ARCHIVE_KEEPING_VFS_H_
#define RAREGISTRY_RAFT_STORAGE_ARCHIVE_KEEPING_VFS_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/storage/archive/archive.h"
#include "raft/storage/archive/archive_view.h"

namespace raregistry::raft::storage {

inline constexpr char kPackingPath[] = "/wal/packing.tmp";

class KeepingVfs : public Vfs {
 public:
  KeepingVfs(Vfs* vfs, std::string data_dir, bool enabled);

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path,
                                             OpenMode mode) override;
  absl::Status Remove(const std::string& path) override;
  absl::Status Rename(const std::string& from, const std::string& to) override {
    return WithRoom([&] { return vfs_->Rename(from, to); });
  }
  absl::Status MakeDir(const std::string& path) override {
    return WithRoom([&] { return vfs_->MakeDir(path); });
  }
  absl::StatusOr<std::vector<std::string>> List(
      const std::string& path) override {
    return vfs_->List(path);
  }
  absl::Status SyncDir(const std::string& path) override {
    return vfs_->SyncDir(path);
  }
  absl::StatusOr<std::unique_ptr<Lock>> LockDir(
      const std::string& path) override {
    return vfs_->LockDir(path);
  }

  // If `call` finds the disk full, deletes the archive and repeats `call`.
  absl::Status WithRoom(const std::function<absl::Status()>& call);
  // Deletes all archived files, and all but the newest `mark_files`. Returns
  // whether there were any.
  bool Clear(CoverageLimit why, size_t mark_files);

  void Activate() {
    with_counters([this] { active_ = true; });
  }
  bool active() const;
  // Adds to the number of changes that Archive::Step has not seen, and returns
  // it.
  int64_t AddChanges(int64_t count);
  // What has last deleted archived files, also in an earlier life.
  CoverageLimit limit() const;
  // Whether SetLimit has been called since the last call. True at first.
  bool TakeHasDeleted();
  void SetLimit(CoverageLimit why);

  // See Archive::SetLocks.
  Archive::Locked with_counters = [](const auto& work) { work(); };
  Archive::Locked between_steps = with_counters;

 private:
  std::vector<std::string> ArchivedPaths();

  Vfs* const vfs_;
  const std::string dir_;
  const bool enabled_;
  bool active_ = false;
  int64_t changes_ = 1;
  CoverageLimit limit_ = CoverageLimit::kNone;
  bool has_deleted_ = true;
};

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_ARCHIVE_KEEPING_VFS_H_
