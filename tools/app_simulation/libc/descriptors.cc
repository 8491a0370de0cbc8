// Calls that take any descriptor, and the locks of real files.
#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdarg>
#include <cstdio>
#include <filesystem>
#include <string>

#include "tools/app_simulation/libc/interpose.h"
#include "tools/app_simulation/libc/real_files.h"

namespace raregistry::tools::app {
namespace {

using RecordLock = struct flock;

constexpr int64_t kFileLockPoll = 10'000;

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

int AwaitRecordLock(int descriptor, RecordLock* lock) {
  while (REAL(fcntl)(descriptor, F_OFD_SETLK, lock) != 0) {
    if (errno != EAGAIN) {
      return -1;
    }
    kernel->scheduler.Block(nullptr, "a file lock", After(kFileLockPoll));
  }
  return 0;
}

// All programs are one real process. Each therefore locks through an open file
// description of its own.
int LockRecord(int descriptor, int command, RecordLock* lock) {
  struct stat about;
  if (!StatRegularFile(descriptor, &about)) {
    return REAL(fcntl)(descriptor, command, lock);
  }
  const auto [entry, added] =
      self->process->record_locks.try_emplace({about.st_dev, about.st_ino});
  if (added) {
    entry->second = Reopen(descriptor, O_RDWR);
    entry->second =
        entry->second >= 0 ? entry->second : Reopen(descriptor, O_RDONLY);
  }
  RecordLock own = *lock;
  own.l_pid = 0;
  if (own.l_whence == SEEK_CUR) {
    own.l_whence = SEEK_SET;
    own.l_start += lseek(descriptor, 0, SEEK_CUR);
  }
  if (command == F_GETLK) {
    *lock = own;
    return REAL(fcntl)(entry->second, F_OFD_GETLK, lock);
  }
  return command == F_SETLKW ? AwaitRecordLock(entry->second, &own)
                             : REAL(fcntl)(entry->second, F_OFD_SETLK, &own);
}

// As in POSIX, closing any descriptor of a file releases its record locks.
void ReleaseLocksOf(int descriptor) {
  Process* process = self->process;
  process->locked_files.erase(descriptor);
  process->written_files.erase(descriptor);
  struct stat about;
  if (!process->record_locks.empty() && StatRegularFile(descriptor, &about)) {
    const auto locks =
        process->record_locks.extract({about.st_dev, about.st_ino});
    if (!locks.empty()) {
      REAL(close)(locks.mapped());
    }
  }
}

int ControlRealFile(int descriptor, int command, void* argument) {
  auto* lock = static_cast<RecordLock*>(argument);
  if (command == F_GETLK || command == F_SETLK || command == F_SETLKW) {
    return LockRecord(descriptor, command, lock);
  }
  if (command == F_OFD_SETLK || command == F_OFD_SETLKW) {
    self->process->locked_files.insert(descriptor);
  }
  return command == F_OFD_SETLKW ? AwaitRecordLock(descriptor, lock)
                                 : REAL(fcntl)(descriptor, command, argument);
}

int ControlFile(int descriptor, int command, void* argument) {
  UNLESS_SIMULATED(fcntl, descriptor, command, argument);
  if (!IsSimulated(descriptor)) {
    return ControlRealFile(descriptor, command, argument);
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
  if (IsSimulated(descriptor)) {
    return recv(descriptor, buffer, size, 0);
  }
  return ReadRandomDevice(descriptor, buffer, size)
             ? static_cast<ssize_t>(size)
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
  if (IsSimulated(descriptor)) {
    return send(descriptor, bytes, size, 0);
  }
  const FileChange change(descriptor, FileChange::kCurrent, size);
  return REAL(write)(descriptor, bytes, size);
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
  if (IsSimulated(descriptor)) {
    return sendmsg(descriptor, &message, 0);
  }
  const FileChange change(descriptor, FileChange::kCurrent,
                          SizeOfParts(parts, count));
  return REAL(writev)(descriptor, parts, count);
}

INTERPOSE(int, close, int descriptor) {
  UNLESS_SIMULATED(close, descriptor);
  if (!IsSimulated(descriptor)) {
    ReleaseLocksOf(descriptor);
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
  UNLESS_SIMULATED(fclose, file);
  const FileChange change(file);
  ReleaseLocksOf(fileno(file));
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
  const std::filesystem::path path =
      std::filesystem::read_symlink(PathOfDescriptor(descriptor), error);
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

}  // namespace raregistry::tools::app
