// Calls that take any descriptor. Files are real, except for syncs, allocation
// and the release of locks by a kill.
#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdarg>
#include <cstdio>
#include <filesystem>
#include <string>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

using FileSystemFacts = struct statvfs;

constexpr int64_t kSyncMin = 200;
constexpr int64_t kSyncMax = 2'000;
constexpr int64_t kFileLockPoll = 10'000;

int SimulateSync() {
  kernel->scheduler.SleepUntil(
      After(kernel->scheduler.draws().Between(kSyncMin, kSyncMax)));
  return 0;
}

void RefuseForeignDirectory(const std::string& path) {
  if (!path.starts_with(kernel->directory() + "/")) {
    kernel->Refuse("used the real directory " + path +
                   "; leave a Member's data_dir empty, because each simulated "
                   "machine has its own default");
  }
}

void RefuseDuplicate(int descriptor) {
  RefuseRealSocket(descriptor);
  if (IsSimulated(descriptor)) {
    kernel->Refuse("duplicated a socket");
  }
}

int ControlFile(int descriptor, int command, void* argument) {
  if (!IsSimulated(descriptor)) {
    if (self != nullptr && (command == F_SETLK || command == F_SETLKW ||
                            command == F_OFD_SETLKW)) {
      kernel->Refuse("took a POSIX record lock; only flock is simulated");
    }
    if (self != nullptr && command == F_OFD_SETLK) {
      self->process->locked_files.insert(descriptor);
    }
    return REAL(fcntl)(descriptor, command, argument);
  }
  File* file = FindFile(descriptor);
  if (file == nullptr) {
    return Failure(EBADF);
  }
  if (command == F_GETFL) {
    return file->blocks ? O_RDWR : O_RDWR | O_NONBLOCK;
  }
  if (command == F_SETFL) {
    file->blocks = (reinterpret_cast<intptr_t>(argument) & O_NONBLOCK) == 0;
  } else if (command != F_GETFD && command != F_SETFD) {
    kernel->Refuse("called fcntl with command " + std::to_string(command) +
                   " on a socket");
  }
  return 0;
}

}  // namespace

INTERPOSE(ssize_t, read, int descriptor, void* buffer, size_t size) {
  RefuseRealSocket(descriptor);
  return IsSimulated(descriptor) ? recv(descriptor, buffer, size, 0)
                                 : REAL(read)(descriptor, buffer, size);
}

// The variant of _FORTIFY_SOURCE.
INTERPOSE(ssize_t, __read_chk, int descriptor, void* buffer, size_t size,
          size_t room) {
  CHECK_LE(size, room);
  return Interposed_read(descriptor, buffer, size);
}

INTERPOSE(ssize_t, write, int descriptor, const void* bytes, size_t size) {
  RefuseRealSocket(descriptor);
  return IsSimulated(descriptor) ? send(descriptor, bytes, size, 0)
                                 : REAL(write)(descriptor, bytes, size);
}

INTERPOSE(ssize_t, readv, int descriptor, const iovec* parts, int count) {
  RefuseRealSocket(descriptor);
  msghdr message{.msg_iov = const_cast<iovec*>(parts),
                 .msg_iovlen = static_cast<size_t>(count)};
  return IsSimulated(descriptor) ? recvmsg(descriptor, &message, 0)
                                 : REAL(readv)(descriptor, parts, count);
}

INTERPOSE(ssize_t, writev, int descriptor, const iovec* parts, int count) {
  RefuseRealSocket(descriptor);
  const msghdr message{.msg_iov = const_cast<iovec*>(parts),
                       .msg_iovlen = static_cast<size_t>(count)};
  return IsSimulated(descriptor) ? sendmsg(descriptor, &message, 0)
                                 : REAL(writev)(descriptor, parts, count);
}

INTERPOSE(int, close, int descriptor) {
  UNLESS_SIMULATED(close, descriptor);
  if (!IsSimulated(descriptor)) {
    self->process->locked_files.erase(descriptor);
    return REAL(close)(descriptor);
  }
  File* file = FindFile(descriptor);
  if (file == nullptr) {
    return Failure(EBADF);
  }
  file->Close();
  return 0;
}

// libc closes these descriptors without calling `close`.
INTERPOSE(int, fclose, FILE* file) {
  if (self != nullptr) {
    self->process->locked_files.erase(fileno(file));
  }
  return REAL(fclose)(file);
}

INTERPOSE(int, closedir, DIR* directory) {
  if (self != nullptr && directory != nullptr) {
    self->process->locked_files.erase(dirfd(directory));
  }
  return REAL(closedir)(directory);
}

INTERPOSE(int, dup, int descriptor) {
  RefuseDuplicate(descriptor);
  return REAL(dup)(descriptor);
}

INTERPOSE(int, dup2, int descriptor, int copy) {
  RefuseDuplicate(descriptor);
  return REAL(dup2)(descriptor, copy);
}

// The node's thread creates its data directory before it locks it.
INTERPOSE(int, mkdir, const char* path, mode_t mode) {
  if (self != nullptr &&
      Describe(*self).find("(rareg-node)") != std::string::npos) {
    std::error_code error;
    RefuseForeignDirectory(
        std::filesystem::absolute(path, error).lexically_normal());
  }
  return REAL(mkdir)(path, mode);
}

#define INTERPOSE_FCNTL(name)                              \
  INTERPOSE(int, name, int descriptor, int command, ...) { \
    va_list arguments;                                     \
    va_start(arguments, command);                          \
    void* argument = va_arg(arguments, void*);             \
    va_end(arguments);                                     \
    return ControlFile(descriptor, command, argument);     \
  }

INTERPOSE_FCNTL(fcntl)
INTERPOSE_FCNTL(fcntl64)

INTERPOSE(int, ioctl, int descriptor, uintptr_t request, ...) {
  va_list arguments;
  va_start(arguments, request);
  int* argument = va_arg(arguments, int*);
  va_end(arguments);
  if (!IsSimulated(descriptor)) {
    return REAL(ioctl)(descriptor, request, argument);
  }
  File* file = FindFile(descriptor);
  const auto* socket = FindFile<Socket>(descriptor);
  if (file != nullptr && request == FIONBIO) {
    file->blocks = *argument == 0;
  } else if (socket != nullptr &&
             (request == FIONREAD || request == TIOCOUTQ)) {
    *argument = request == FIONREAD ? static_cast<int>(socket->available()) : 0;
  } else {
    return Failure(file == nullptr ? EBADF : ENOTTY);
  }
  return 0;
}

INTERPOSE(int, flock, int descriptor, int operation) {
  UNLESS_SIMULATED(flock, descriptor, operation);
  // A node locks its data directory before it changes anything in it.
  std::error_code error;
  const std::filesystem::path path = std::filesystem::read_symlink(
      "/proc/self/fd/" + std::to_string(descriptor), error);
  if (std::filesystem::is_directory(path, error)) {
    RefuseForeignDirectory(path);
  }
  self->process->locked_files.insert(descriptor);
  while (REAL(flock)(descriptor, operation | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK || (operation & LOCK_NB) != 0) {
      return -1;
    }
    kernel->scheduler.Block(nullptr, "a file lock", After(kFileLockPoll));
  }
  return 0;
}

INTERPOSE(int, fsync, int descriptor) {
  UNLESS_SIMULATED(fsync, descriptor);
  return SimulateSync();
}

INTERPOSE(int, fdatasync, int descriptor) {
  UNLESS_SIMULATED(fdatasync, descriptor);
  return SimulateSync();
}

INTERPOSE(int, syncfs, int descriptor) {
  UNLESS_SIMULATED(syncfs, descriptor);
  return SimulateSync();
}

INTERPOSE(int, sync_file_range, int descriptor, off_t offset, off_t size,
          unsigned flags) {
  UNLESS_SIMULATED(sync_file_range, descriptor, offset, size, flags);
  return 0;
}

// Allocates no blocks, so that thousands of runs cost little.
INTERPOSE(int, posix_fallocate, int descriptor, off_t offset, off_t size) {
  UNLESS_SIMULATED(posix_fallocate, descriptor, offset, size);
  struct stat about;
  const bool done = fstat(descriptor, &about) == 0 &&
                    (about.st_size >= offset + size ||
                     ftruncate(descriptor, offset + size) == 0);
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
