#include "net/server/posix_vfs.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <string_view>
#include <system_error>
#include <tuple>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"

namespace raregistry::net {
namespace {

using raft::storage::File;
using raft::storage::OpenMode;

// For a read of more, the file is asked first how long it is.
constexpr size_t kReadAtOnceBytes = 1 << 20;

absl::StatusCode CodeOf(int error) {
  switch (error) {
    case ENOENT:
    case ENOTDIR:
      return absl::StatusCode::kNotFound;
    case EEXIST:
      return absl::StatusCode::kAlreadyExists;
    case ENOSPC:
    case EDQUOT:
      return absl::StatusCode::kResourceExhausted;
    case EIO:
      return absl::StatusCode::kDataLoss;
    case EACCES:
    case EPERM:
    case EROFS:
      return absl::StatusCode::kPermissionDenied;
    default:
      return absl::StatusCode::kUnknown;
  }
}

absl::Status Report(const PosixVfs::ErrorObserver& observer, const char* call,
                    const std::string& path, int error) {
  const absl::Status status(
      CodeOf(error), absl::StrCat(call, " ", path, ": ",
                                  std::generic_category().message(error)));
  if (observer) observer(call, status);
  return status;
}

// Repeats a call that a signal interrupted.
template <typename Call>
auto Retrying(const Call& call) {
  decltype(call()) result;
  do {
    result = call();
  } while (result < 0 && errno == EINTR);
  return result;
}

std::string FolderOf(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

// Gives a file that root has just created to the owner of its directory.
// Otherwise one run under sudo would lock the service's user out of its data.
// A root without the capability, as in some containers, keeps the file.
void InheritOwner(int file, int directory, const char* name) {
  struct stat parent;
  if (geteuid() == 0 &&
      fstatat(directory, FolderOf(name).c_str(), &parent, 0) == 0 &&
      parent.st_uid != 0) {
    std::ignore = fchown(file, parent.st_uid, parent.st_gid);
  }
}

// After fstat has read a file's times, Linux updates them at the next write,
// and a sync may then write the inode too. Some sandboxes forbid statx.
bool IsDeleted(int file) {
  struct statx links;
  if (statx(file, "", AT_EMPTY_PATH, STATX_NLINK, &links) == 0 &&
      (links.stx_mask & STATX_NLINK) != 0) {
    return links.stx_nlink == 0;
  }
  struct stat info;
  return fstat(file, &info) == 0 && info.st_nlink == 0;
}

// Owns a descriptor. Errors of close are not looked at: whatever had to be
// durable was synced before.
class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  Descriptor(Descriptor&& other) : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) close(fd_);
  }
  int get() const { return fd_; }

 private:
  int fd_;
};

class PosixFile : public File {
 public:
  PosixFile(std::string path, Descriptor fd, PosixVfs::ErrorObserver observer)
      : path_(std::move(path)),
        fd_(std::move(fd)),
        observer_(std::move(observer)) {}

  absl::Status Write(uint64_t offset, std::string_view data) override {
    while (!data.empty()) {
      const ssize_t n = Retrying([&] {
        return pwrite(fd_.get(), data.data(), data.size(),
                      static_cast<off_t>(offset));
      });
      if (n < 0) return Failed("write", errno);
      if (n == 0) return Failed("write", ENOSPC);
      offset += static_cast<uint64_t>(n);
      data.remove_prefix(static_cast<size_t>(n));
    }
    return absl::OkStatus();
  }

  absl::Status Read(uint64_t offset, size_t size, std::string* out) override {
    if (size > kReadAtOnceBytes) {
      struct stat info;
      if (fstat(fd_.get(), &info) != 0) return Failed("stat", errno);
      const auto end = static_cast<uint64_t>(info.st_size);
      size = std::min<uint64_t>(size, end - std::min(end, offset));
    }
    out->resize(size);
    size_t filled = 0;
    while (filled < size) {
      const ssize_t n = Retrying([&] {
        return pread(fd_.get(), out->data() + filled, size - filled,
                     static_cast<off_t>(offset + filled));
      });
      if (n < 0) {
        const int error = errno;
        out->clear();
        return Failed("read", error);
      }
      if (n == 0) break;  // end of file
      filled += static_cast<size_t>(n);
    }
    out->resize(filled);
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    // No retry on EINTR either: Linux does not interrupt fdatasync, and any
    // failure at all means that the state of the dirty pages is unknown.
    if (fdatasync(fd_.get()) != 0) return Failed("fdatasync", errno);
    // A restart would not find what was written to a deleted segment.
    if (path_.find("/wal/") != std::string::npos && IsDeleted(fd_.get())) {
      return absl::UnknownError(path_ +
                                " was deleted or replaced while in use");
    }
    return absl::OkStatus();
  }

  void StartSync() override {
    (void)sync_file_range(fd_.get(), 0, 0, SYNC_FILE_RANGE_WRITE);
  }

  // What the file has already is not asked for again: XFS looks first whether
  // all of it is free, and on a full disk the spare segment would be refused.
  absl::Status Preallocate(uint64_t size) override {
    constexpr uint64_t kBlock = 512;  // of st_blocks, on every file system
    struct stat info;
    if (fstat(fd_.get(), &info) != 0) return Failed("stat", errno);
    if (static_cast<uint64_t>(info.st_size) >= size &&
        static_cast<uint64_t>(info.st_blocks) * kBlock >= size) {
      return absl::OkStatus();
    }
    int error;  // posix_fallocate returns it and leaves errno alone
    do {
      error = posix_fallocate(fd_.get(), 0, static_cast<off_t>(size));
    } while (error == EINTR);
    if (error != 0) return Failed("fallocate", error);
    return absl::OkStatus();
  }

  absl::Status Truncate(uint64_t size) override {
    if (Retrying([&] {
          return ftruncate(fd_.get(), static_cast<off_t>(size));
        }) != 0) {
      return Failed("truncate", errno);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<uint64_t> Size() override {
    struct stat info;
    if (fstat(fd_.get(), &info) != 0) return Failed("stat", errno);
    return static_cast<uint64_t>(info.st_size);
  }

 private:
  absl::Status Failed(const char* call, int error) const {
    return Report(observer_, call, path_, error);
  }

  const std::string path_;
  const Descriptor fd_;
  const PosixVfs::ErrorObserver observer_;
};

class PosixLock : public raft::storage::Vfs::Lock {
 public:
  explicit PosixLock(Descriptor fd) : fd_(std::move(fd)) {}
  int descriptor() const { return fd_.get(); }

 private:
  const Descriptor fd_;  // closing it releases the lock
};

// btrfs writes each block to a new place, so that on a full disk a file could
// not take what was preallocated for it; unless it is told otherwise while the
// file is empty. Its checksums go with that; the log and the snapshots have
// their own. If it refuses, the disk must not get full: no reason to stop.
void WriteInPlace(int fd) {
  struct statfs about;
  if (fstatfs(fd, &about) != 0 || about.f_type != BTRFS_SUPER_MAGIC) return;
  int flags = 0;
  if (ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return;
  flags |= FS_NOCOW_FL;
  (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

}  // namespace

absl::StatusOr<PosixVfs> PosixVfs::Locked(const std::string& root) {
  absl::StatusOr<std::unique_ptr<Lock>> lock = PosixVfs().LockDir(root);
  if (!lock.ok()) return lock.status();
  PosixVfs vfs = LockedBy(root, static_cast<PosixLock&>(**lock).descriptor());
  vfs.lock_ = *std::move(lock);
  return vfs;
}

PosixVfs PosixVfs::LockedBy(const std::string& root, int descriptor) {
  PosixVfs vfs;
  vfs.root_ = root;
  vfs.root_descriptor_ = descriptor;
  return vfs;
}

PosixVfs::Place PosixVfs::Locate(const std::string& path) const {
  const size_t end = root_.size();
  const bool inside =
      end > 0 && path.starts_with(root_) &&
      (path.size() == end || path[end] == '/' || root_.back() == '/');
  if (!inside) return {AT_FDCWD, path.c_str()};
  const size_t name = path.find_first_not_of('/', end);
  return {root_descriptor_, name == std::string::npos ? "." : &path[name]};
}

PosixVfs::ErrorObserver PosixVfs::ObserverOf(const std::string& path) const {
  return Locate(path).directory == AT_FDCWD ? nullptr : observer_;
}

absl::Status PosixVfs::Failed(const char* call, const std::string& path,
                              int error) const {
  return Report(ObserverOf(path), call, path, error);
}

int PosixVfs::OpenAt(const std::string& path, int flags, unsigned mode) {
  const Place at = Locate(path);
  const auto open = [&] {
    return openat(at.directory, at.name, flags | O_CLOEXEC, mode);
  };
  return OpenPatiently(
      [&] { return Retrying([&] { return NewDescriptor(open); }); });
}

absl::StatusOr<int> PosixVfs::OpenDescriptor(const std::string& path, int flags,
                                             unsigned mode) {
  // Only a file that is certainly new changes its owner, never a link's target.
  int fd = (flags & O_CREAT) != 0 ? OpenAt(path, flags | O_EXCL, mode) : -1;
  if (fd >= 0) {
    const Place at = Locate(path);
    InheritOwner(fd, at.directory, at.name);
  } else {
    fd = OpenAt(path, flags, mode);
  }
  if (fd < 0) return Failed("open", path, errno);
  return fd;
}

absl::StatusOr<FileId> PosixVfs::Identify(const std::string& path) const {
  const Place at = Locate(path);
  struct stat info;
  if (fstatat(at.directory, at.name, &info, 0) != 0) {
    return Failed("stat", path, errno);
  }
  return FileId{info.st_dev, info.st_ino};
}

absl::Status PosixVfs::CheckPath() const {
  const absl::StatusOr<FileId> locked = Identify(root_);
  return locked.ok() ? CheckLeadsTo(root_, *locked) : absl::OkStatus();
}

// Other errors, such as a lost permission, do not tell where the path leads.
absl::Status PosixVfs::CheckLeadsTo(const std::string& path, FileId id) const {
  const absl::StatusOr<FileId> found = PosixVfs().Identify(path);
  if (found.ok() ? *found == id : !absl::IsNotFound(found.status())) {
    return absl::OkStatus();
  }
  return absl::UnavailableError(
      absl::StrCat("the data directory ", root_,
                   " was moved, deleted or replaced while in use, for example "
                   "by mounting a volume"));
}

absl::Status PosixVfs::RemoveTree(const std::string& path) {
  const Place at = Locate(path);
  struct stat info;
  if (fstatat(at.directory, at.name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
    return errno == ENOENT ? absl::OkStatus() : Failed("remove", path, errno);
  }
  if (!S_ISDIR(info.st_mode)) return Remove(path);
  const absl::StatusOr<std::vector<std::string>> names = List(path);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const absl::Status removed = RemoveTree(absl::StrCat(path, "/", name));
    if (!removed.ok()) return removed;
  }
  if (unlinkat(at.directory, at.name, AT_REMOVEDIR) != 0) {
    return Failed("remove", path, errno);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<File>> PosixVfs::Open(const std::string& path,
                                                     OpenMode mode) {
  int flags = 0;
  switch (mode) {
    case OpenMode::kRead:
      flags |= O_RDONLY;
      break;
    case OpenMode::kReadWrite:
      flags |= O_RDWR;
      break;
    case OpenMode::kCreate:
      flags |= O_RDWR | O_CREAT | O_EXCL;
      break;
  }
  Descriptor fd(OpenAt(path, flags, 0640));
  if (fd.get() < 0) return Failed("open", path, errno);
  if (mode == OpenMode::kCreate) {
    WriteInPlace(fd.get());
    const Place at = Locate(path);
    InheritOwner(fd.get(), at.directory, at.name);
  }
  return std::make_unique<PosixFile>(path, std::move(fd), ObserverOf(path));
}

absl::Status PosixVfs::Rename(const std::string& from, const std::string& to) {
  if (FolderOf(from) != FolderOf(to)) {
    return absl::InvalidArgumentError(
        absl::StrCat("rename ", from, " to ", to,
                     ": the paths are in different directories"));
  }
  const Place source = Locate(from);
  const Place target = Locate(to);
  // rename(2) moves folders too.
  struct stat info;
  if (fstatat(source.directory, source.name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
      S_ISDIR(info.st_mode)) {
    return absl::UnknownError(
        absl::StrCat("rename ", from, ": is a directory"));
  }
  if (renameat(source.directory, source.name, target.directory, target.name) !=
      0) {
    const int error = errno;
    return Failed("rename", absl::StrCat(from, " to ", to), error);
  }
  return absl::OkStatus();
}

absl::Status PosixVfs::Remove(const std::string& path) {
  const Place at = Locate(path);
  if (unlinkat(at.directory, at.name, 0) != 0) {
    return Failed("remove", path, errno);
  }
  return absl::OkStatus();
}

absl::Status PosixVfs::MakeDir(const std::string& path) {
  const Place at = Locate(path);
  if (mkdirat(at.directory, at.name, 0750) == 0) {
    const Descriptor made(OpenAt(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
    InheritOwner(made.get(), at.directory, at.name);
    return absl::OkStatus();
  }
  const int error = errno;
  struct stat info;
  if (error == EEXIST && fstatat(at.directory, at.name, &info, 0) == 0 &&
      S_ISDIR(info.st_mode)) {
    return absl::OkStatus();
  }
  return Failed("mkdir", path, error);
}

absl::StatusOr<std::vector<std::string>> PosixVfs::List(
    const std::string& path) {
  const int fd = OpenAt(path, O_RDONLY | O_DIRECTORY);
  DIR* dir = fd < 0 ? nullptr : fdopendir(fd);
  if (dir == nullptr) {
    const Descriptor unused(fd);
    return Failed("list", path, errno);
  }
  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = readdir(dir);
    if (entry == nullptr) break;
    const std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(name);
  }
  const int error = errno;
  closedir(dir);
  if (error != 0) return Failed("list", path, error);
  std::sort(names.begin(), names.end());
  return names;
}

absl::Status PosixVfs::SyncDir(const std::string& path) {
  Descriptor fd(OpenAt(path, O_RDONLY | O_DIRECTORY));
  if (fd.get() < 0) return Failed("open directory", path, errno);
  if (fsync(fd.get()) == 0) return absl::OkStatus();
  const bool unknown_here = errno == EINVAL;  // to squashfs, for one
  const absl::Status failed = Failed("fsync directory", path, errno);
  return unknown_here ? absl::UnimplementedError(failed.message()) : failed;
}

absl::StatusOr<std::unique_ptr<PosixVfs::Lock>> PosixVfs::LockDir(
    const std::string& path) {
  if (!root_.empty() && path == root_) return std::make_unique<Lock>();
  Descriptor fd(OpenAt(path, O_RDONLY | O_DIRECTORY));
  if (fd.get() < 0) return Failed("open directory", path, errno);
  if (Retrying([&] { return flock(fd.get(), LOCK_EX | LOCK_NB); }) != 0) {
    if (errno == EWOULDBLOCK) {
      return absl::FailedPreconditionError(
          absl::StrCat("lock ", path,
                       ": another process has locked this directory; stop that "
                       "process, or use another data directory"));
    }
    return Failed("lock", path, errno);
  }
  return std::make_unique<PosixLock>(std::move(fd));
}

}  // namespace raregistry::net
