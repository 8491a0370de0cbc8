// PosixVfs: the real disk behind the storage port. What the simulated disk
// promises, this one keeps: vfs_conformance runs on both.
#ifndef RAREGISTRY_NET_SERVER_POSIX_VFS_H_
#define RAREGISTRY_NET_SERVER_POSIX_VFS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/storage/format/vfs.h"

namespace raregistry::net {

struct FileId {
  uint64_t device = 0;
  uint64_t inode = 0;
  bool operator==(const FileId&) const = default;
};

// Any number of threads may use one, each File from one at a time.
// Sync is fdatasync, SyncDir is fsync of the folder, LockDir is flock on the
// folder itself, so nothing is left behind by a process that was killed.
//
// errno becomes a code: ENOENT NotFound, EEXIST AlreadyExists, ENOSPC and
// EDQUOT ResourceExhausted, EIO DataLoss, EACCES, EPERM and EROFS
// PermissionDenied, all others Unknown; of SyncDir, EINVAL is Unimplemented.
// Messages name the call, the path and errno's text.
class PosixVfs : public raft::storage::Vfs {
 public:
  // Locks the directory `root`. The result resolves all paths in `root` through
  // the descriptor of the lock, wherever `root` leads later. Otherwise a node
  // would write into a volume that is mounted there after its start. Copies
  // share the lock, and their LockDir(root) succeeds.
  static absl::StatusOr<PosixVfs> Locked(const std::string& root);
  // Likewise for a descriptor that the caller has locked, and keeps open.
  static PosixVfs LockedBy(const std::string& root, int descriptor);

  // `observer` is told of each failed call on a path in root(), on the thread
  // of that call. Copies, and files that are opened later, keep the observer.
  using ErrorObserver =
      std::function<void(const char* call, const absl::Status&)>;
  void ObserveErrors(ErrorObserver observer) {
    observer_ = std::move(observer);
  }

  const std::string& root() const { return root_; }
  // Unavailable if root() leads to another directory now, or to none.
  absl::Status CheckPath() const;
  absl::StatusOr<FileId> Identify(const std::string& path) const;
  // Like open(2). The caller closes the descriptor.
  absl::StatusOr<int> OpenDescriptor(const std::string& path, int flags,
                                     unsigned mode);
  // Removes a file, or a directory with its content. OK if it is missing.
  absl::Status RemoveTree(const std::string& path);

  absl::StatusOr<std::unique_ptr<raft::storage::File>> Open(
      const std::string& path, raft::storage::OpenMode mode) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& path) override;
  absl::Status MakeDir(const std::string& path) override;
  absl::StatusOr<std::vector<std::string>> List(
      const std::string& path) override;
  absl::Status SyncDir(const std::string& path) override;
  absl::StatusOr<std::unique_ptr<Lock>> LockDir(
      const std::string& path) override;

 protected:
  // Calls `open`, which returns a descriptor or sets errno. May repeat it.
  virtual int OpenPatiently(const std::function<int()>& open) { return open(); }
  absl::Status CheckLeadsTo(const std::string& path, FileId id) const;

 private:
  // The arguments of openat(2) and its relatives.
  struct Place {
    int directory;
    const char* name;  // may point into the path
  };
  Place Locate(const std::string& path) const;
  int OpenAt(const std::string& path, int flags, unsigned mode = 0);
  ErrorObserver ObserverOf(const std::string& path) const;
  absl::Status Failed(const char* call, const std::string& path,
                      int error) const;

  std::string root_;  // empty: no directory is locked
  int root_descriptor_ = -1;
  std::shared_ptr<Lock> lock_;
  ErrorObserver observer_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_POSIX_VFS_H_
