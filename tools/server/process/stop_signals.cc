#include "tools/server/process/stop_signals.h"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

namespace raregistry::tools {
namespace {

volatile sig_atomic_t stop_fails = 0;
volatile sig_atomic_t stop_is_deferred = 0;
volatile sig_atomic_t deferred_signal = 0;

sigset_t StopSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

void End(int number) {
  if (stop_is_deferred != 0) {
    deferred_signal = number;
    return;
  }
  if (stop_fails != 0) _exit(128 + number);
  constexpr char kText[] = "registryd: stopped before it was ready\n";
  // The reader of standard error may have stopped too, so do not block.
  pollfd file = {.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (poll(&file, 1, 0) == 1) {
    (void)!write(STDERR_FILENO, kText, sizeof(kText) - 1);
  }
  _exit(0);
}

}  // namespace

void EndOnStopSignals(bool fails) {
  stop_fails = fails ? 1 : 0;
  stop_is_deferred = 0;
  if (deferred_signal != 0) End(deferred_signal);
  struct sigaction action = {};
  action.sa_flags = SA_RESTART;
  action.sa_handler = End;
  action.sa_mask = StopSignals();
  sigaction(SIGTERM, &action, nullptr);
  sigaction(SIGINT, &action, nullptr);
  const sigset_t signals = StopSignals();
  sigprocmask(SIG_UNBLOCK, &signals, nullptr);
}

void HoldStopSignals() {
  sigset_t signals = StopSignals();
  sigaddset(&signals, SIGHUP);
  sigprocmask(SIG_BLOCK, &signals, nullptr);
}

void DeferStopSignals() { stop_is_deferred = 1; }

}  // namespace raregistry::tools
