#include "tools/common/output.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace raregistry::tools {
namespace {

// The error of a failed flush. A later flush has nothing to write, and no
// errno.
int flush_error = 0;

bool Flush() {
  if (std::fflush(stdout) == 0) return true;
  if (flush_error == 0) flush_error = errno;
  return false;
}

bool IsOfOutput(int error) {
  return error == ENOSPC || error == EDQUOT || error == EFBIG || error == EIO ||
         error == EPIPE;
}

// Some file systems (NFS, quotas) say only when a file is closed that it did
// not fit. 0, or the error.
int CloseACopy(int fd) {
  const int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (copy < 0) return errno == EBADF ? 0 : errno;
  return close(copy) == 0 || errno == EINTR ? 0 : errno;
}

}  // namespace

void OpenStandardFiles() {
  // Avoid SIG_IGN, which child processes would inherit.
  struct sigaction now = {};
  sigaction(SIGPIPE, nullptr, &now);
  if (now.sa_handler == SIG_DFL) {
    now.sa_handler = [](int) {};
    now.sa_flags = SA_RESTART;
    sigaction(SIGPIPE, &now, nullptr);
  }
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
    if (fcntl(fd, F_GETFD) != -1 || errno != EBADF) continue;
    // The lowest number that is free: `fd` itself.
    if (open("/dev/null", O_RDONLY) != fd) return;
  }
}

bool OutputStillWorks() { return Flush() && std::ferror(stdout) == 0; }

bool ReaderHasGone() {
  pollfd out{.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  return poll(&out, 1, 0) > 0 && (out.revents & (POLLERR | POLLHUP)) != 0;
}

absl::Status FlushOutput() {
  const bool lost_before = std::ferror(stdout) != 0;
  // Output that exceeds the buffer fails inside printf, which leaves the reason
  // in errno until another call overwrites it.
  if (lost_before && flush_error == 0 && IsOfOutput(errno)) flush_error = errno;
  int error = Flush() && !lost_before ? 0 : flush_error;
  if (error == 0 && !lost_before) error = CloseACopy(STDOUT_FILENO);
  if (error == 0 && !lost_before) return absl::OkStatus();
  return absl::UnknownError(absl::StrCat(
      "cannot write to standard output",
      error == 0 ? ""
                 : absl::StrCat(": ", std::generic_category().message(error))));
}

int FinishOutput(std::string_view program, int code, int code_if_lost) {
  const absl::Status flushed = FlushOutput();
  if (flushed.ok()) return code;
  if (!ReaderHasGone()) {
    std::fprintf(stderr, "%s: %s\n", std::string(program).c_str(),
                 std::string{flushed.message()}.c_str());
  }
  return code == 0 ? code_if_lost : code;
}

}  // namespace raregistry::tools
