#include "tools/ctl/guard/signal_monitor.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <utility>

#include "tools/ctl/guard/helper_process.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr uint8_t kReady = 0;  // no signal has this number

[[noreturn]] void Listen(const sigset_t& signals, int heard) {
  // `killall registryctl` is not for this process: its signal would count as
  // one to the whole group, and the command would never be told.
  TakeAnotherName("signal-witness", OwnCommandLine());
  if (write(heard, &kReady, 1) != 1) _exit(0);
  while (true) {
    const int number = sigwaitinfo(&signals, nullptr);
    if (number < 0) continue;
    const auto byte = static_cast<uint8_t>(number);
    if (write(heard, &byte, 1) != 1) _exit(0);
  }
}

}  // namespace

SignalMonitor::SignalMonitor(const sigset_t& signals) {
  std::array<int, 2> heard = {};
  if (pipe2(heard.data(), O_CLOEXEC | O_NONBLOCK) != 0) return;
  const pid_t registryctl = getpid();
  process_ = fork();
  if (process_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != registryctl) _exit(0);
    Listen(signals, heard[1]);
  }
  close(heard[1]);
  heard_ = heard[0];
  // Until it has its own name, a signal to all of the old one would reach it:
  //   the machine is busy, the command begins, `pkill -f "lock job"` finds the
  //   witness; the signal counts as one to the whole group, and the command is
  //   never told
  pollfd ready = {.fd = heard_, .events = POLLIN, .revents = 0};
  while (poll(&ready, 1, -1) < 0 && errno == EINTR) {
  }
  uint8_t byte = 0;
  (void)!read(heard_, &byte, 1);
}

SignalMonitor::~SignalMonitor() {
  if (heard_ >= 0) close(heard_);
  if (process_ <= 0) return;
  kill(process_, SIGKILL);
  waitpid(process_, nullptr, 0);
}

std::optional<int> SignalMonitor::Next() {
  if (heard_ < 0) return std::nullopt;
  uint8_t number = 0;
  const ssize_t size = read(heard_, &number, 1);
  if (size == 1) return number;
  // The writer was killed. Its closed pipe would wake the reader forever.
  if (size == 0) close(std::exchange(heard_, -1));
  return std::nullopt;
}

}  // namespace raregistry::tools::registryctl
