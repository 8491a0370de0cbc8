// Files are real. Their syncs, times and free space are simulated, and each
// change is a point at which a fault can strike.
#include "tools/app_simulation/libc/real_files.h"

#include <fcntl.h>
#include <stdio_ext.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <unistd.h>
#include <utime.h>

#include <cstdarg>
#include <cstdio>
#include <span>
#include <string_view>

#include "tools/app_simulation/libc/interpose.h"

// Only SQLite defines this.
extern "C" [[gnu::weak]] const char* sqlite3_libversion();

namespace raregistry::tools::app {
namespace {

using FileFacts = struct stat;
using FileSystemFacts = struct statvfs;

constexpr int64_t kSyncMin = 200;
constexpr int64_t kSyncMax = 2'000;

// The files of nodes matter only to power failures.
bool WatchesFiles() {
  return self != nullptr && (!self->of_library || kernel->disk.loses_data);
}

int AfterFileCall(int result) {
  if (self != nullptr) {
    const int error = errno;
    kernel->FaultPoint(/*after_file_call=*/true);
    errno = error;
  }
  return result;
}

// With -1, it syncs all files of the machine.
int SimulateSync(int descriptor) {
  kernel->scheduler.SleepUntil(
      After(kernel->scheduler.draws().Between(kSyncMin, kSyncMax) +
            self->process->machine->sync_delay));
  descriptor == -1 ? kernel->disk.SyncAllOf(self->process->machine)
                   : kernel->disk.Sync(descriptor);
  return AfterFileCall(0);
}

int SyncFile(int descriptor) {
  return REAL(fcntl)(descriptor, F_GETFD) < 0 ? -1 : SimulateSync(descriptor);
}

void BeforeTruncation(int directory, const char* path, int64_t size) {
  if (WatchesFiles() && kernel->disk.loses_data) {
    const int file = REAL(openat)(directory, path, O_PATH | O_CLOEXEC);
    kernel->disk.Change(file, size, Disk::kToEnd);
    REAL(close)(file);
  }
}

void AfterOpenForWriting(int descriptor) {
  if (descriptor >= 0 && WatchesFiles()) {
    self->process->written_files.insert(descriptor);
    const FileChange change(descriptor, 0, 0);
  }
}

// Linux sets the time of the real clock if the caller gives none.
int AfterTouch(int result, int directory, const char* path) {
  if (result == 0 && WatchesFiles()) {
    const int file = REAL(openat)(directory, path, O_PATH | O_CLOEXEC);
    kernel->disk.Touch(file);
    REAL(close)(file);
  }
  return result;
}

int OpenFile(int directory, const char* path, int flags, mode_t mode) {
  if ((flags & O_ACCMODE) == O_RDONLY || !WatchesFiles()) {
    return REAL(openat)(directory, path, flags, mode);
  }
  if ((flags & O_TRUNC) != 0) {
    BeforeTruncation(directory, path, 0);
  }
  const int descriptor = REAL(openat)(directory, path, flags, mode);
  AfterOpenForWriting(descriptor);
  if (descriptor >= 0 && (flags & O_DSYNC) != 0) {
    kernel->disk.NeverLose(descriptor);
  }
  return descriptor;
}

FILE* OpenStream(const char* path, const char* mode) {
  if (mode[0] == 'w') {
    BeforeTruncation(AT_FDCWD, path, 0);
  }
  FILE* file = REAL(fopen)(path, mode);
  const bool writes =
      std::string_view(mode).find_first_of("wa+") != std::string_view::npos;
  AfterOpenForWriting(file != nullptr && writes ? fileno(file) : -1);
  return file;
}

// Before glibc 2.33, stat is not a function of the shared library.
int StatFile(int directory, const char* path, FileFacts* facts, int flags) {
  const auto result = static_cast<int>(
      path == nullptr
          ? REAL(syscall)(SYS_fstat, directory, facts)
          : REAL(syscall)(SYS_newfstatat, directory, path, facts, flags));
  if (result == 0 && self != nullptr && !self->of_library) {
    kernel->disk.HideRealTimes(facts);
    // SQLite keeps a global table of its locks by device and inode, which a
    // kill would leave behind.
    if (sqlite3_libversion != nullptr && S_ISREG(facts->st_mode)) {
      facts->st_dev += static_cast<dev_t>(self->process->pid) << 32;
    }
  }
  return result;
}

}  // namespace

FileChange::FileChange(int descriptor, int64_t offset, size_t size) {
  if (descriptor <= STDERR_FILENO || !WatchesFiles()) {
    return;
  }
  const int error = errno;
  if (offset == kCurrent) {
    offset = kernel->disk.loses_data ? lseek(descriptor, 0, SEEK_CUR) : 0;
  }
  const uint64_t room = Disk::kToEnd - std::max<int64_t>(offset, 0);
  is_point_ =
      offset >= 0 &&
      kernel->disk.Change(
          descriptor, offset,
          offset + static_cast<int64_t>(std::min<uint64_t>(size, room))) &&
      self->process->written_files.contains(descriptor);
  errno = error;
}

FileChange::FileChange(FILE* stream)
    : FileChange(stream != nullptr && WatchesFiles() && __fpending(stream) > 0
                     ? fileno(stream)
                     : -1,
                 kCurrent, stream == nullptr ? 0 : __fpending(stream)) {}

FileChange::~FileChange() {
  if (is_point_) {
    AfterFileCall(0);
  }
}

size_t SizeOfParts(const iovec* parts, int count) {
  size_t size = 0;
  for (const iovec& part : std::span(parts, std::max(count, 0))) {
    size += part.iov_len;
  }
  return size;
}

bool ReadRandomDevice(int descriptor, void* buffer, size_t size) {
  FileFacts facts = {};
  if (self == nullptr || StatRegularFile(descriptor, &facts) ||
      !S_ISCHR(facts.st_mode) ||
      (facts.st_rdev != makedev(1, 8) && facts.st_rdev != makedev(1, 9))) {
    return false;
  }
  FillRandomly(buffer, size);
  return true;
}

INTERPOSE(size_t, fread, void* buffer, size_t size, size_t count, FILE* file) {
  UNLESS_SIMULATED(fread, buffer, size, count, file);
  return ReadRandomDevice(fileno(file), buffer, size * count)
             ? count
             : REAL(fread)(buffer, size, count, file);
}

// The variant of _FORTIFY_SOURCE.
INTERPOSE(size_t, __fread_chk, void* buffer, size_t room, size_t size,
          size_t count, FILE* file) {
  CHECK(size == 0 || count <= room / size);
  return Interposed_fread(buffer, size, count, file);
}

// On a 64-bit system, each of these has a second name that ends with 64.
#define INTERPOSE_FILE_CALLS(suffix)                                          \
  INTERPOSE(int, open##suffix, const char* path, int flags, ...) {            \
    va_list rest;                                                             \
    va_start(rest, flags);                                                    \
    const mode_t mode = va_arg(rest, mode_t);                                 \
    va_end(rest);                                                             \
    return OpenFile(AT_FDCWD, path, flags, mode);                             \
  }                                                                           \
  INTERPOSE(int, openat##suffix, int at, const char* path, int flags, ...) {  \
    va_list rest;                                                             \
    va_start(rest, flags);                                                    \
    const mode_t mode = va_arg(rest, mode_t);                                 \
    va_end(rest);                                                             \
    return OpenFile(at, path, flags, mode);                                   \
  }                                                                           \
  INTERPOSE(int, __open##suffix##_2, const char* path, int flags) {           \
    return OpenFile(AT_FDCWD, path, flags, 0);                                \
  }                                                                           \
  INTERPOSE(int, __openat##suffix##_2, int at, const char* path, int flags) { \
    return OpenFile(at, path, flags, 0);                                      \
  }                                                                           \
  INTERPOSE(int, creat##suffix, const char* path, mode_t mode) {              \
    return OpenFile(AT_FDCWD, path, O_WRONLY | O_CREAT | O_TRUNC, mode);      \
  }                                                                           \
  INTERPOSE(FILE*, fopen##suffix, const char* path, const char* mode) {       \
    return OpenStream(path, mode);                                            \
  }                                                                           \
  INTERPOSE(ssize_t, pwrite##suffix, int descriptor, const void* bytes,       \
            size_t size, off_t offset) {                                      \
    const FileChange change(descriptor, offset, size);                        \
    return REAL(pwrite)(descriptor, bytes, size, offset);                     \
  }                                                                           \
  INTERPOSE(ssize_t, pwritev##suffix, int descriptor, const iovec* parts,     \
            int count, off_t offset) {                                        \
    const FileChange change(descriptor, offset, SizeOfParts(parts, count));   \
    return REAL(pwritev)(descriptor, parts, count, offset);                   \
  }                                                                           \
  INTERPOSE(int, ftruncate##suffix, int descriptor, off_t size) {             \
    const FileChange change(descriptor, size, SIZE_MAX);                      \
    return REAL(ftruncate)(descriptor, size);                                 \
  }                                                                           \
  INTERPOSE(int, truncate##suffix, const char* path, off_t size) {            \
    BeforeTruncation(AT_FDCWD, path, std::max<off_t>(size, 0));               \
    return AfterFileCall(REAL(truncate)(path, size));                         \
  }                                                                           \
  INTERPOSE(int, stat##suffix, const char* path, FileFacts* facts) {          \
    return StatFile(AT_FDCWD, path, facts, 0);                                \
  }                                                                           \
  INTERPOSE(int, lstat##suffix, const char* path, FileFacts* facts) {         \
    return StatFile(AT_FDCWD, path, facts, AT_SYMLINK_NOFOLLOW);              \
  }                                                                           \
  INTERPOSE(int, fstat##suffix, int descriptor, FileFacts* facts) {           \
    return StatFile(descriptor, nullptr, facts, 0);                           \
  }                                                                           \
  INTERPOSE(int, fstatat##suffix, int at, const char* path, FileFacts* facts, \
            int flags) {                                                      \
    return StatFile(at, path, facts, flags);                                  \
  }

INTERPOSE_FILE_CALLS()
INTERPOSE_FILE_CALLS(64)

INTERPOSE(int, fflush, FILE* stream) {
  const FileChange change(stream);
  return REAL(fflush)(stream);
}

INTERPOSE(int, utime, const char* path, const utimbuf* times) {
  return AfterTouch(REAL(utime)(path, times), AT_FDCWD, path);
}

INTERPOSE(int, utimes, const char* path, const timeval* times) {
  return AfterTouch(REAL(utimes)(path, times), AT_FDCWD, path);
}

INTERPOSE(int, utimensat, int at, const char* path, const timespec* times,
          int flags) {
  return AfterTouch(REAL(utimensat)(at, path, times, flags), at, path);
}

INTERPOSE(int, futimens, int descriptor, const timespec* times) {
  const std::string path = PathOfDescriptor(descriptor);
  return AfterTouch(REAL(futimens)(descriptor, times), AT_FDCWD, path.c_str());
}

INTERPOSE(int, rename, const char* from, const char* to) {
  return AfterFileCall(REAL(rename)(from, to));
}

INTERPOSE(int, unlink, const char* path) {
  return AfterFileCall(REAL(unlink)(path));
}

INTERPOSE(int, remove, const char* path) {
  return AfterFileCall(REAL_AS(int (*)(const char*), remove)(path));
}

INTERPOSE(int, fsync, int descriptor) {
  UNLESS_SIMULATED(fsync, descriptor);
  return SyncFile(descriptor);
}

INTERPOSE(int, fdatasync, int descriptor) {
  UNLESS_SIMULATED(fdatasync, descriptor);
  return SyncFile(descriptor);
}

INTERPOSE(int, syncfs, int descriptor) {
  UNLESS_SIMULATED(syncfs, descriptor);
  return SimulateSync(-1);
}

INTERPOSE(void, sync) {
  UNLESS_SIMULATED(sync);
  SimulateSync(-1);
}

// The address does not say which file is meant.
INTERPOSE(int, msync, void* address, size_t size, int flags) {
  UNLESS_SIMULATED(msync, address, size, flags);
  return (flags & MS_SYNC) != 0 ? SimulateSync(-1)
                                : REAL(msync)(address, size, flags);
}

INTERPOSE(int, sync_file_range, int descriptor, off_t offset, off_t size,
          unsigned flags) {
  UNLESS_SIMULATED(sync_file_range, descriptor, offset, size, flags);
  return 0;
}

// Allocates no blocks, so that thousands of runs cost little.
INTERPOSE(int, posix_fallocate, int descriptor, off_t offset, off_t size) {
  UNLESS_SIMULATED(posix_fallocate, descriptor, offset, size);
  FileFacts facts;
  const bool done = Interposed_fstat(descriptor, &facts) == 0 &&
                    (facts.st_size >= offset + size ||
                     Interposed_ftruncate(descriptor, offset + size) == 0);
  return done ? 0 : errno;
}

// A node's decisions must not depend on the real disk's free space.
INTERPOSE(int, statvfs, const char* path, FileSystemFacts* facts) {
  const int result = REAL(statvfs)(path, facts);
  if (self != nullptr && result == 0) {
    facts->f_bsize = facts->f_frsize = 4'096;
    facts->f_blocks = 1 << 25;
    facts->f_bfree = facts->f_bavail = 1 << 24;
  }
  return result;
}

}  // namespace raregistry::tools::app
