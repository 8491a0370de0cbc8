#include "net/server/shared_memory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/inherited.h"
#include "raft/base/digest.h"

namespace raregistry::net {
namespace {

constexpr char kFolder[] = "/dev/shm";
constexpr std::string_view kPrefix = "raregistry-";
// Before the memory stands the path of the directory that it belongs to.
constexpr size_t kOwnerBytes = 4096;

absl::Status Failed(std::string_view what, const std::string& path) {
  const int error = errno;
  return absl::Status(error == ENOENT ? absl::StatusCode::kNotFound
                                      : absl::StatusCode::kUnavailable,
                      absl::StrCat(std::string(what), " ", path, ": ",
                                   std::generic_category().message(error)));
}

std::string OwnerOf(const std::string& data_dir) {
  std::error_code ignored;
  const std::filesystem::path whole =
      std::filesystem::weakly_canonical(data_dir, ignored);
  return whole.empty() ? data_dir : whole.string();
}

std::string PathOf(const std::string& owner) {
  raft::Digest digest;
  digest.AddText(owner);
  return absl::StrCat(kFolder, "/", std::string(kPrefix), getuid(), "-",
                      absl::Hex(digest.value(), absl::kZeroPad16));
}

// Retries, because a process that searches for abandoned memory holds the lock
// briefly.
bool Lock(int file) {
  constexpr int kTries = 20;
  for (int i = 0; i < kTries; ++i) {
    if (flock(file, LOCK_EX | LOCK_NB) == 0) return true;
    usleep(1000);
  }
  return false;
}

// Opens the file and takes its lock. Another user could have made one of that
// name.
absl::StatusOr<int> OpenLocked(const std::string& path, int flags) {
  const int file = NewDescriptor(
      [&] { return open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW, 0600); });
  if (file < 0) return Failed("open", path);
  struct stat about = {};
  absl::Status status;
  if (fstat(file, &about) != 0) {
    status = Failed("stat", path);
  } else if (!S_ISREG(about.st_mode) || about.st_uid != geteuid()) {
    status =
        absl::UnavailableError(absl::StrCat(path, " belongs to another user"));
  } else if (!Lock(file)) {
    status = absl::AlreadyExistsError(
        absl::StrCat(path, " is in use by a running node"));
  }
  if (status.ok()) return file;
  close(file);
  return status;
}

std::string ReadAll(int file, size_t from) {
  struct stat about = {};
  if (fstat(file, &about) != 0 || about.st_size <= static_cast<off_t>(from)) {
    return "";
  }
  std::string bytes(static_cast<size_t>(about.st_size) - from, '\0');
  size_t done = 0;
  while (done < bytes.size()) {
    const ssize_t got = pread(file, bytes.data() + done, bytes.size() - done,
                              static_cast<off_t>(from + done));
    if (got <= 0) return "";
    done += static_cast<size_t>(got);
  }
  return bytes;
}

}  // namespace

absl::StatusOr<SharedMemory> SharedMemory::Open(const std::string& data_dir,
                                                size_t bytes,
                                                std::string* left) {
  const std::string owner = OwnerOf(data_dir);
  const std::string path = PathOf(owner);
  const absl::StatusOr<int> file = OpenLocked(path, O_RDWR | O_CREAT);
  if (!file.ok()) return file.status();
  *left = ReadAll(*file, kOwnerBytes);
  const auto size = static_cast<off_t>(kOwnerBytes + bytes);
  void* pages = MAP_FAILED;
  const int reserved =
      ftruncate(*file, size) != 0 ? errno : posix_fallocate(*file, 0, size);
  if (reserved == 0) {
    pages = mmap(nullptr, kOwnerBytes + bytes, PROT_READ | PROT_WRITE,
                 MAP_SHARED | MAP_POPULATE, *file, 0);
  } else {
    errno = reserved;
  }
  if (pages == MAP_FAILED) {
    const absl::Status status = Failed("reserve", path);
    unlink(path.c_str());
    close(*file);
    return status;
  }
  // The descriptor and the mapping would each keep the lock in a forked child.
  CloseInForkedChild(*file);
  madvise(pages, kOwnerBytes + bytes, MADV_DONTFORK);
  SharedMemory memory(path, *file, static_cast<char*>(pages), bytes);
  std::strncpy(memory.pages_, owner.c_str(), kOwnerBytes - 1);
  return memory;
}

absl::StatusOr<std::string> SharedMemory::Read(const std::string& data_dir) {
  const absl::StatusOr<int> file =
      OpenLocked(PathOf(OwnerOf(data_dir)), O_RDONLY);
  if (!file.ok()) return file.status();
  std::string bytes = ReadAll(*file, kOwnerBytes);
  close(*file);
  return bytes;
}

void SharedMemory::Discard(const std::string& data_dir) {
  unlink(PathOf(OwnerOf(data_dir)).c_str());
}

void SharedMemory::RemoveForgotten() {
  std::error_code ignored;
  for (const auto& entry :
       std::filesystem::directory_iterator(kFolder, ignored)) {
    const std::string path = entry.path().string();
    if (!entry.path().filename().string().starts_with(kPrefix)) continue;
    const absl::StatusOr<int> file = OpenLocked(path, O_RDONLY);
    if (!file.ok()) continue;
    char owner[kOwnerBytes] = {};
    const ssize_t got = pread(*file, owner, sizeof(owner) - 1, 0);
    if (got > 0 && !std::filesystem::exists(owner, ignored)) {
      unlink(path.c_str());
    }
    close(*file);
  }
}

SharedMemory::SharedMemory(SharedMemory&& other) noexcept
    : path_(std::move(other.path_)),
      file_(std::exchange(other.file_, -1)),
      pages_(std::exchange(other.pages_, nullptr)),
      bytes_(other.bytes_) {}

SharedMemory::~SharedMemory() {
  if (pages_ != nullptr) munmap(pages_, kOwnerBytes + bytes_);
  LeaveToForkedChild(file_);
  if (file_ >= 0) close(file_);
}

char* SharedMemory::data() const { return pages_ + kOwnerBytes; }

void SharedMemory::Remove() const { unlink(path_.c_str()); }

}  // namespace raregistry::net
