#include "tools/ctl/guard/checker.h"

#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/runtime/event_loop.h"
#include "tools/ctl/guard/descendants.h"
#include "tools/ctl/guard/helper_process.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr int kUnresolved = 255;  // an exit code that is no errno

// Returns 0, an errno or kUnresolved.
int ConnectOnce(const ReadinessCheck& check) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(check.host.c_str(), std::to_string(check.port).c_str(),
                  &hints, &found) != 0) {
    return kUnresolved;
  }
  for (; found != nullptr; found = found->ai_next) {
    const int file = socket(found->ai_family, SOCK_STREAM, 0);
    if (file >= 0 && connect(file, found->ai_addr, found->ai_addrlen) == 0) {
      return 0;
    }
  }
  return errno;
}

[[noreturn]] void BecomeCheck(const ReadinessCheck& check) {
  setpgid(0, 0);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  if (check.command.empty()) {
    _exit(ConnectOnce(check));
  }
  execl("/bin/sh", "sh", "-c", check.command.c_str(), nullptr);
  _exit(127);
}

std::string FailureOf(const ReadinessCheck& check, int status) {
  if (WIFSIGNALED(status)) {
    return absl::StrCat("it was killed by signal ", WTERMSIG(status));
  }
  const int code = WEXITSTATUS(status);
  if (code == 0) {
    return "";
  }
  if (!check.command.empty()) {
    return absl::StrCat("it exited with code ", code,
                        code == 127 ? " (command not found)" : "");
  }
  return code == kUnresolved ? "the host name cannot be resolved"
                             : std::strerror(code);
}

// The code of the forked process.
class CheckLoop {
 public:
  CheckLoop(const ReadinessCheck& check, int guard)
      : check_(check), guard_(guard) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    exits_ = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
  }

  void Run() {
    char begin = 0;
    for (bool listens = read(guard_, &begin, 1) == 1; listens;) {
      // The first byte keeps a message from being empty.
      const std::string result = "=" + Check();
      send(guard_, result.data(), result.size(), MSG_NOSIGNAL);
      const raft::Time next = net::Now() + check_.interval;
      do {
        listens = Wait(next);
      } while (listens && net::Now() < next);
    }
  }

 private:
  // Waits until a child exits. Returns false if the guard has hung up.
  bool Wait(raft::Time until) const {
    std::array<pollfd, 2> files = {
        {{.fd = guard_, .events = POLLIN}, {.fd = exits_, .events = POLLIN}}};
    const int64_t millis = (until - net::Now()).value() / 1000 + 1;
    poll(files.data(), files.size(),
         static_cast<int>(std::clamp<int64_t>(millis, 0, 60'000)));
    signalfd_siginfo signal = {};
    while (read(exits_, &signal, sizeof(signal)) > 0) {
    }
    return files[0].revents == 0;
  }

  std::string Check() const {
    const raft::Time until = net::Now() + check_.timeout;
    const pid_t child = fork();
    if (child < 0) {
      return absl::StrCat("it cannot start: ", std::strerror(errno));
    }
    if (child == 0) {
      BecomeCheck(check_);
    }
    int status = 0;
    bool ended = false;
    for (bool waits = true; waits && !ended;) {
      waits = Wait(until) && net::Now() < until;
      ended = waitpid(child, &status, WNOHANG) == child;
    }
    // Processes that each check leaves behind would pile up.
    if (ReapChildren()) {
      kill(-child, SIGKILL);
      Descendants().Signal(SIGKILL, 0);
    }
    return ended ? FailureOf(check_, status)
                 : absl::StrCat("it took longer than ",
                                check_.timeout.value() / 1000, " ms");
  }

  const ReadinessCheck& check_;
  const int guard_;
  int exits_ = -1;  // signalfd(2)
};

}  // namespace

Checker::Checker(const ReadinessCheck& check) {
  std::array<int, 2> ends = {};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return;
  }
  socket_ = ends[0];
  const pid_t process = fork();
  if (process == 0) {
    Close();
    LeaveSignalsToCommand();
    signal(SIGCHLD, SIG_DFL);
    AdoptOrphans();
    KeepOnlyFile(ends[1]);
    CheckLoop(check, ends[1]).Run();
    _exit(0);
  }
  close(ends[1]);
  if (process < 0) {
    Close();
  }
}

void Checker::Begin() const { send(socket_, "!", 1, MSG_NOSIGNAL); }

std::optional<std::string> Checker::Next() {
  std::array<char, 256> text = {};
  const ssize_t size = recv(socket_, text.data(), text.size(), MSG_DONTWAIT);
  if (size > 0) {
    return std::string(text.data() + 1, static_cast<size_t>(size) - 1);
  }
  if (size == 0) {
    Close();
  }
  return std::nullopt;
}

void Checker::Close() {
  if (ok()) {
    close(std::exchange(socket_, -1));
  }
}

}  // namespace raregistry::tools::registryctl
