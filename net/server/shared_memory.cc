#include "net/server/shared_memory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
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
constexpr size_t kSaveAttemptAt = kOwnerBytes - sizeof(int64_t);
// Release 1.6 fills this place with zeros.
using CrashMicros = std::array<int64_t, 8>;
constexpr size_t kCrashesAt = kSaveAttemptAt - sizeof(CrashMicros);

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

std::string AsidePathOf(const std::string& owner) {
  return PathOf(owner) + "-unsaved";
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

}  // namespace

absl::StatusOr<SharedMemory> SharedMemory::Open(const std::string& data_dir,
                                                bool create) {
  const std::string owner = OwnerOf(data_dir);
  return OpenFile(owner, PathOf(owner), create ? O_CREAT : 0);
}

absl::StatusOr<SharedMemory> SharedMemory::OpenAside(
    const std::string& data_dir, bool create) {
  const std::string owner = OwnerOf(data_dir);
  return OpenFile(owner, AsidePathOf(owner), create ? O_CREAT : 0);
}

bool SharedMemory::HasAside(const std::string& data_dir) {
  // After an error, the attempt to open the memory reports the cause.
  std::error_code error;
  return std::filesystem::exists(AsidePathOf(OwnerOf(data_dir)), error) ||
         error;
}

uint64_t SharedMemory::FreeBytes() {
  std::error_code error;
  const uint64_t free = std::filesystem::space(kFolder, error).available;
  return error ? 0 : free;
}

absl::Status SharedMemory::Append(std::string_view bytes) {
  struct stat about = {};
  if (fstat(file_, &about) != 0) return Failed("stat", path_);
  for (off_t end = about.st_size; !bytes.empty();) {
    const ssize_t written = pwrite(file_, bytes.data(), bytes.size(), end);
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return Failed("write", path_);
    bytes.remove_prefix(static_cast<size_t>(written));
    end += written;
  }
  return absl::OkStatus();
}

absl::StatusOr<SharedMemory> SharedMemory::OpenFile(const std::string& owner,
                                                    const std::string& path,
                                                    int flags) {
  const absl::StatusOr<int> file = OpenLocked(path, O_RDWR | flags);
  if (!file.ok()) return file.status();
  // The descriptor and the mapping would each keep the lock in a forked child.
  CloseInForkedChild(*file);
  SharedMemory memory(owner, path, *file);
  struct stat about = {};
  if (fstat(*file, &about) != 0) return Failed("stat", path);
  const auto size = static_cast<size_t>(about.st_size);
  // Reading a page that was never reserved can raise SIGBUS.
  if (size > kOwnerBytes && posix_fallocate(*file, 0, about.st_size) == 0) {
    absl::Status status = memory.Map(size - kOwnerBytes);
    if (!status.ok()) return status;
  }
  return memory;
}

absl::Status SharedMemory::Reserve(size_t bytes) {
  Unmap();
  const auto size = static_cast<off_t>(kOwnerBytes + bytes);
  if (ftruncate(file_, size) != 0) return Failed("reserve", path_);
  errno = posix_fallocate(file_, 0, size);
  if (errno != 0) return Failed("reserve", path_);
  absl::Status status = Map(bytes);
  if (status.ok()) std::strncpy(pages_, owner_.c_str(), kCrashesAt - 1);
  return status;
}

absl::Status SharedMemory::Map(size_t bytes) {
  void* pages = mmap(nullptr, kOwnerBytes + bytes, PROT_READ | PROT_WRITE,
                     MAP_SHARED | MAP_POPULATE, file_, 0);
  if (pages == MAP_FAILED) return Failed("map", path_);
  madvise(pages, kOwnerBytes + bytes, MADV_DONTFORK);
  pages_ = static_cast<char*>(pages);
  bytes_ = bytes;
  return absl::OkStatus();
}

void SharedMemory::Unmap() {
  if (pages_ != nullptr) munmap(pages_, kOwnerBytes + bytes_);
  pages_ = nullptr;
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
    : owner_(std::move(other.owner_)),
      path_(std::move(other.path_)),
      file_(std::exchange(other.file_, -1)),
      pages_(std::exchange(other.pages_, nullptr)),
      bytes_(other.bytes_) {}

SharedMemory::~SharedMemory() {
  Unmap();
  LeaveToForkedChild(file_);
  if (file_ >= 0) close(file_);
}

char* SharedMemory::data() const { return pages_ + kOwnerBytes; }

std::string_view SharedMemory::contents() const {
  return pages_ == nullptr ? "" : std::string_view(data(), bytes_);
}

raft::Time SharedMemory::save_attempt() const {
  int64_t micros = 0;
  std::memcpy(&micros, pages_ + kSaveAttemptAt, sizeof(micros));
  return raft::Time(micros);
}

void SharedMemory::set_save_attempt(raft::Time time) {
  const int64_t micros = time.micros();
  std::memcpy(pages_ + kSaveAttemptAt, &micros, sizeof(micros));
}

std::vector<raft::Time> SharedMemory::NoteCrash(raft::Time now) {
  CrashMicros micros = {now.micros()};
  std::memcpy(&micros[1], pages_ + kCrashesAt,
              sizeof(micros) - sizeof(int64_t));
  std::memcpy(pages_ + kCrashesAt, micros.data(), sizeof(micros));
  std::vector<raft::Time> times;
  for (const int64_t one : micros) {
    if (one != 0) times.emplace_back(one);
  }
  return times;
}

void SharedMemory::Remove() const { unlink(path_.c_str()); }

}  // namespace raregistry::net
