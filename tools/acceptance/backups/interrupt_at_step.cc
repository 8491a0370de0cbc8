// A library for LD_PRELOAD that interrupts a program at a chosen step. A step
// is a call that changes or syncs a file, or that sends to a socket.
//
// It prints "step NAME" to standard error before each step. Before the step
// with the number INTERRUPT_STEP it sends the signal INTERRUPT_SIGNAL to the
// process. If that variable is 0, the step fails with ENOSPC instead. With
// INTERRUPT_ONLY=NAME, only the calls of that function are steps.
#include <dlfcn.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace {

std::atomic<int> steps = 0;

int Setting(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? 0
                          : static_cast<int>(std::strtol(value, nullptr, 10));
}

template <typename Result, typename... Arguments>
Result CallNext(const char* name, Arguments... arguments) {
  return reinterpret_cast<Result (*)(Arguments...)>(dlsym(RTLD_NEXT, name))(
      arguments...);
}

template <typename Result, typename... Arguments>
Result Step(const char* name, Arguments... arguments) {
  const char* only = std::getenv("INTERRUPT_ONLY");
  if (only != nullptr && std::strcmp(only, name) != 0) {
    return CallNext<Result>(name, arguments...);
  }
  // Signal handlers call unlink, and dprintf could deadlock in malloc.
  std::array<char, 32> line{};
  const int length = std::snprintf(line.data(), line.size(), "step %s\n", name);
  syscall(SYS_write, STDERR_FILENO, line.data(), static_cast<size_t>(length));
  if (++steps == Setting("INTERRUPT_STEP")) {
    const int number = Setting("INTERRUPT_SIGNAL");
    if (number == 0) {
      errno = ENOSPC;
      return -1;
    }
    kill(getpid(), number);
  }
  return CallNext<Result>(name, arguments...);
}

}  // namespace

extern "C" {

int mkdir(const char* path, mode_t mode) noexcept {
  return Step<int>("mkdir", path, mode);
}
int rename(const char* from, const char* to) noexcept {
  return Step<int>("rename", from, to);
}
int link(const char* from, const char* to) noexcept {
  return Step<int>("link", from, to);
}
int unlink(const char* name) noexcept { return Step<int>("unlink", name); }
int mkdirat(int fd, const char* path, mode_t mode) noexcept {
  return Step<int>("mkdirat", fd, path, mode);
}
int renameat(int oldfd, const char* from, int newfd, const char* to) noexcept {
  return Step<int>("renameat", oldfd, from, newfd, to);
}
int unlinkat(int fd, const char* name, int flag) noexcept {
  return Step<int>("unlinkat", fd, name, flag);
}
int fchmod(int fd, mode_t mode) noexcept {
  return Step<int>("fchmod", fd, mode);
}
int fsync(int fd) { return Step<int>("fsync", fd); }
int fdatasync(int fildes) { return Step<int>("fdatasync", fildes); }
int syncfs(int fd) noexcept { return Step<int>("syncfs", fd); }
ssize_t pwrite(int fd, const void* buf, size_t n, off_t offset) {
  return Step<ssize_t>("pwrite", fd, buf, n, offset);
}
ssize_t write(int fd, const void* buf, size_t n) {
  struct stat file {};
  return fstat(fd, &file) == 0 && S_ISREG(file.st_mode)
             ? Step<ssize_t>("write", fd, buf, n)
             : CallNext<ssize_t>("write", fd, buf, n);
}
ssize_t send(int fd, const void* buf, size_t n, int flags) {
  return Step<ssize_t>("send", fd, buf, n, flags);
}
ssize_t sendmsg(int fd, const msghdr* message, int flags) {
  return Step<ssize_t>("sendmsg", fd, message, flags);
}

}  // extern "C"
