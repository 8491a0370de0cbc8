#include "net/setup/data_directory.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/format/identity.h"

namespace raregistry::net {
namespace {

namespace fs = std::filesystem;

absl::Status Failed(const char* what, const std::string& path, int error) {
  return absl::UnknownError(absl::StrCat(
      what, " ", path, ": ", std::generic_category().message(error)));
}

// All that the file system of `path` has not written yet, names included.
absl::Status SyncFileSystem(const std::string& path) {
  const int fd = NewDescriptor(
      [&] { return open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
  if (fd < 0) return Failed("cannot open directory", path, errno);
  const int error = syncfs(fd) == 0 ? 0 : errno;
  close(fd);
  return error == 0 ? absl::OkStatus()
                    : Failed("cannot sync the file system of", path, error);
}

}  // namespace

absl::Status MakeDurableDirectory(const std::string& path) {
  std::error_code error;
  // The parent of `path` is always synced, because the process that created
  // `path` may have been killed before it could sync the parent.
  const fs::path directory = fs::absolute(path);
  std::vector<fs::path> parents = {
      (directory.has_filename() ? directory : directory.parent_path())
          .parent_path()};
  for (fs::path at = parents.front(); !fs::exists(at, error);
       at = at.parent_path()) {
    parents.push_back(at.parent_path());
  }
  fs::create_directories(parents.front(), error);
  // Other users may not enter it. One that exists keeps its mode.
  if (!error && mkdir(path.c_str(), 0750) != 0) {
    error.assign(errno, std::generic_category());
  }
  if (std::error_code ignored; fs::is_directory(path, ignored)) error.clear();
  if (error) return Failed("cannot create", path, error.value());
  PosixVfs vfs;
  bool all_synced = true;
  for (const fs::path& parent : parents) {
    absl::Status synced = vfs.SyncDir(parent.string());
    // The parent may be unreadable, or its file system may not sync
    // directories.
    const bool cannot =
        absl::IsPermissionDenied(synced) || absl::IsUnimplemented(synced);
    if (!synced.ok() && !cannot) return synced;
    all_synced = all_synced && !cannot;
  }
  // The new directory entries are in the same file system as `path`.
  return all_synced ? absl::OkStatus() : SyncFileSystem(path);
}

std::string NearestExisting(const std::string& path) {
  std::error_code ignored;
  fs::path at = fs::absolute(path, ignored);
  while (at.has_relative_path() &&
         fs::symlink_status(at, ignored).type() == fs::file_type::not_found) {
    at = at.parent_path();
  }
  return at.string();
}

absl::Status ActAsOwnerOf(const std::string& path) {
  if (geteuid() != 0) return absl::OkStatus();
  fs::path nearest = path;
  bool exists = true;
  struct stat about {};
  while (stat(nearest.c_str(), &about) != 0) {
    // The caller's next step reports any other error.
    if (errno != ENOENT) return absl::OkStatus();
    std::error_code error;
    nearest = fs::absolute(nearest, error).parent_path();
    if (error) return absl::OkStatus();
    exists = false;
  }
  const gid_t group = getegid();
  // A root without these capabilities, as in some containers, stays as it is.
  const bool changed = setegid(about.st_gid) == 0 && seteuid(about.st_uid) == 0;
  if (!changed || about.st_uid == 0) return absl::OkStatus();
  const int needed = exists ? R_OK | X_OK : W_OK | X_OK;
  if (faccessat(AT_FDCWD, nearest.c_str(), needed, AT_EACCESS) == 0) {
    return absl::OkStatus();
  }
  if (seteuid(0) != 0 || setegid(group) != 0) {
    return Failed("cannot switch back to the root user to access", path, errno);
  }
  if (!exists) return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat(path, " belongs to user ", about.st_uid,
                   ", who cannot open it; check the permissions of this "
                   "directory and its parents"));
}

std::string NameIfShared(int64_t type) {
  // In f_type of a 32-bit machine the numbers are negative.
  switch (static_cast<uint32_t>(type)) {
    case NFS_SUPER_MAGIC:
      return "NFS";
    case SMB_SUPER_MAGIC:
    case 0xFF534D42:  // CIFS_SUPER_MAGIC; older kernel headers lack both names.
    case 0xFE534D42:  // SMB2_SUPER_MAGIC
      return "SMB";
    case AFS_SUPER_MAGIC:
      return "AFS";
    default:
      return "";
  }
}

bool IsEmptyDirectory(const std::string& path) {
  std::error_code error;
  fs::directory_iterator file(path, error);
  if (error) return error == std::errc::no_such_file_or_directory;
  if (file != end(file) && file->path().filename() == "lost+found") {
    file.increment(error);
  }
  return !error && file == end(file);
}

std::string ReadNote(const std::string& data_dir, const char* name) {
  const auto file = PosixVfs().Open(absl::StrCat(data_dir, "/", name),
                                    raft::storage::OpenMode::kRead);
  std::string text;
  const bool read =
      file.ok() && raft::storage::ReadWhole(file->get(), &text).ok();
  return read ? text : "";
}

void WriteNote(PosixVfs* locked, const char* name, const std::string& text,
               const Log& log) {
  const std::string& data_dir = locked->root();
  const std::string before = ReadNote(data_dir, name);
  if (before == text) return;
  // A note that could not be read may be correct.
  absl::Status status;
  if (!before.empty()) {
    status = locked->Remove(absl::StrCat(data_dir, "/", name));
  }
  status.Update(raft::storage::ReplaceFile(locked, data_dir, name, text));
  if (!status.ok()) log.Warn("a disk operation failed: ", status.message());
}

std::string SharedFileSystem(const std::string& path) {
  struct statfs about;
  return statfs(path.c_str(), &about) == 0 ? NameIfShared(about.f_type) : "";
}

}  // namespace raregistry::net
