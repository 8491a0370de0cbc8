#include "tools/server/process/stop_signals.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

namespace raregistry::tools {
namespace {

volatile sig_atomic_t stop_fails = 0;

sigset_t StopSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

void End(int number) {
  if (stop_fails != 0) _exit(128 + number);
  constexpr char kText[] = "registryd: stopped before it was ready\n";
  // Who reads it may have stopped, too.
  pollfd file = {.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (poll(&file, 1, 0) == 1) {
    (void)!write(STDERR_FILENO, kText, sizeof(kText) - 1);
  }
  _exit(0);
}

}  // namespace

void EndOnStopSignals(bool fails) {
  stop_fails = fails ? 1 : 0;
  struct sigaction action = {};
  action.sa_handler = End;
  action.sa_mask = StopSignals();
  sigaction(SIGTERM, &action, nullptr);
  sigaction(SIGINT, &action, nullptr);
  const sigset_t signals = StopSignals();
  sigprocmask(SIG_UNBLOCK, &signals, nullptr);
  sigset_t hangup;
  sigemptyset(&hangup);
  sigaddset(&hangup, SIGHUP);
  sigprocmask(SIG_BLOCK, &hangup, nullptr);
}

void HoldStopSignals() {
  const sigset_t signals = StopSignals();
  sigprocmask(SIG_BLOCK, &signals, nullptr);
}

}  // namespace raregistry::tools
