#include "net/member/directory_lock.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <mutex>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/inherited.h"

namespace raregistry::net {
namespace {

// A child that was forked between `open` and CloseInForkedChild would share the
// lock for all its life, so a fork waits for this mutex.
std::mutex& ForkGuard() {
  static std::mutex mutex;
  static const int registered = pthread_atfork(
      [] { mutex.lock(); }, [] { mutex.unlock(); }, [] { mutex.unlock(); });
  static_cast<void>(registered);
  return mutex;
}

absl::Status LockError(const std::string& path, int error) {
  return {error == ENOENT ? absl::StatusCode::kNotFound
                          : absl::StatusCode::kUnavailable,
          absl::StrCat("cannot lock ", path, ": ",
                       std::generic_category().message(error))};
}

// A length of 0 means all following bytes.
void MarkBytes(int descriptor, off_t start, off_t length, bool marked) {
  struct flock mark = {.l_type = F_UNLCK,
                       .l_whence = SEEK_SET,
                       .l_start = start,
                       .l_len = length};
  if (marked) mark.l_type = F_RDLCK;
  fcntl(descriptor, F_OFD_SETLK, &mark);
}

bool IsByteMarked(int descriptor, off_t byte) {
  struct flock probe = {
      .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
  return fcntl(descriptor, F_OFD_GETLK, &probe) == 0 && probe.l_type != F_UNLCK;
}

}  // namespace

// Each attempt opens the path again, because an operator may have replaced the
// directory.
absl::StatusOr<DirectoryLock::Attempt> DirectoryLock::Try(
    const std::string& path) {
  // This installs its fork handler, which cannot be done under the guard.
  CloseInForkedChild(-1);
  std::unique_ptr<DirectoryLock> lock;
  {
    const std::lock_guard guard(ForkGuard());
    const int opened = NewDescriptor(
        [&] { return open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
    if (opened < 0) return LockError(path, errno);
    CloseInForkedChild(opened);
    lock.reset(new DirectoryLock(opened));
  }
  // First, so that no new holder ever looks started or ready.
  MarkBytes(lock->descriptor_, 0, 0, true);
  if (flock(lock->descriptor_, LOCK_EX | LOCK_NB) == 0) {
    return Attempt{.lock = std::move(lock)};
  }
  if (errno != EWOULDBLOCK) return LockError(path, errno);
  const bool ready = !IsByteMarked(lock->descriptor_, 1);
  const bool started = ready || !IsByteMarked(lock->descriptor_, 0);
  // A holder that has exited since the first attempt has no record lock either.
  if (flock(lock->descriptor_, LOCK_EX | LOCK_NB) == 0) {
    return Attempt{.lock = std::move(lock)};
  }
  return Attempt{.holder_ready = ready, .holder_started = started};
}

DirectoryLock::~DirectoryLock() {
  // A child that has not reached its `exec` yet still has the descriptor.
  flock(descriptor_, LOCK_UN);
  const std::lock_guard guard(ForkGuard());
  LeaveToForkedChild(descriptor_);
  close(descriptor_);
}

void DirectoryLock::SetStarted() const { MarkBytes(descriptor_, 0, 1, false); }

void DirectoryLock::SetReady(bool ready) const {
  MarkBytes(descriptor_, 1, 0, !ready);
}

}  // namespace raregistry::net
