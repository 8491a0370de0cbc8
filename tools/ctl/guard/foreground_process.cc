#include "tools/ctl/guard/foreground_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>
#include <utility>

#include "net/runtime/event_loop.h"
#include "raft/base/check.h"
#include "tools/ctl/guard/guard_report.h"
#include "tools/ctl/guard/warden.h"

namespace raregistry::tools::registryctl {
namespace {

// Between the signal to one process of a group and that to the next: timeout(1)
// signals its child first and then the group, systemd one process after
// another.
constexpr raft::Duration kTogether = raft::Millis(100);
// For the guard to give back what it has, when a signal ends the wait.
constexpr raft::Duration kWithdrawal = raft::Millis(1'500);

// SIG_DFL does nothing.
bool IsHarmless(int number) {
  return number == SIGWINCH || number == SIGCONT || number == SIGURG;
}

// Stops this process as if SIGTSTP were not blocked, so that the shell sees a
// stopped job. Returns when the process is continued.
void Stop() {
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTSTP);
  raise(SIGTSTP);
  sigprocmask(SIG_UNBLOCK, &stop, nullptr);
  sigprocmask(SIG_BLOCK, &stop, nullptr);
}

}  // namespace

int EndLike(const Ending& ending) {
  if (ending.signal == 0) return ending.code;
  std::fflush(nullptr);
  const rlimit none = {};
  setrlimit(RLIMIT_CORE, &none);  // the command has left its own
  signal(ending.signal, SIG_DFL);
  sigset_t one;
  sigemptyset(&one);
  sigaddset(&one, ending.signal);
  sigprocmask(SIG_UNBLOCK, &one, nullptr);
  kill(getpid(), ending.signal);
  // The first process of a container, which no signal of its own can end.
  return kBySignal + ending.signal;
}

sigset_t SignalsToPass() {
  sigset_t set;
  sigfillset(&set);
  // These signals concern only this process: its faults, its children, its
  // pipes, and its writes to the terminal.
  for (const int number : {SIGILL, SIGTRAP, SIGBUS, SIGFPE, SIGSEGV, SIGSYS,
                           SIGCHLD, SIGPIPE, SIGTTIN, SIGTTOU}) {
    sigdelset(&set, number);
  }
  for (int number = 1; number <= SIGRTMAX; ++number) {
    struct sigaction now = {};
    if (sigaction(number, nullptr, &now) == 0 && now.sa_handler == SIG_IGN) {
      sigdelset(&set, number);
    }
  }
  return set;
}

ForegroundProcess::ForegroundProcess(const sigset_t& signals,
                                     SignalMonitor* monitor,
                                     raft::Duration drain_pause, int news,
                                     int alive)
    : monitor_(monitor),
      drain_pause_(drain_pause),
      news_(news),
      alive_(alive),
      arrived_(signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK)) {
  CHECK_GE(arrived_, 0);
}

Ending ForegroundProcess::Run() {
  while (true) {
    Wait();
    // Whether the command has begun decides what a signal means.
    if (OnNews() || net::Now() >= patience_) break;
    while (const auto number = monitor_->Next()) OnHeard(*number);
    signalfd_siginfo signal = {};
    while (read(arrived_, &signal, sizeof(signal)) == sizeof(signal)) {
      OnSignal(static_cast<int>(signal.ssi_signo));
    }
    while (!passing_.empty() && passing_.front().due <= net::Now()) {
      const int number = passing_.front().number;
      passing_.erase(passing_.begin());
      PassOn(number);
    }
    if (net::Now() >= terminate_at_) {
      terminate_at_ = raft::Time::Never();
      PassOn(SIGTERM);
    }
  }
  return ending_;
}

void ForegroundProcess::Wait() const {
  std::array<pollfd, 3> all = {
      {{.fd = news_, .events = POLLIN, .revents = 0},
       {.fd = monitor_->file(), .events = POLLIN, .revents = 0},
       {.fd = arrived_, .events = POLLIN, .revents = 0}}};
  raft::Time until = std::min(patience_, terminate_at_);
  if (!passing_.empty()) until = std::min(until, passing_.front().due);
  int millis = -1;
  if (until != raft::Time::Never()) {
    const int64_t left = (until - net::Now()).value() / 1000 + 1;
    millis = static_cast<int>(std::clamp<int64_t>(left, 0, 60'000));
  }
  poll(all.data(), all.size(), millis);
}

void ForegroundProcess::OnHeard(int number) {
  heard_[static_cast<size_t>(number)] = net::Now();
  if (number == SIGTERM) terminate_at_ = raft::Time::Never();
  const size_t erased = std::erase_if(
      passing_, [number](const Passing& one) { return one.number == number; });
  if (erased > 0 && number == SIGTSTP) Stop();
}

void ForegroundProcess::OnSignal(int number) {
  const raft::Time now = net::Now();
  if (state_ == State::kWaiting) {
    if (number == SIGTSTP) return Stop();
    if (IsHarmless(number)) return;
    // The guard withdraws before this process ends: with the first process of
    // a container it would be killed, and keep its place in the queue.
    state_ = State::kWithdrawn;
    ending_.signal = number;
    patience_ = now + kWithdrawal;
    close(alive_);
  } else if (state_ == State::kRunning) {
    const bool drains = number == SIGTERM && std::exchange(drains_, false);
    if (drains) kill(guard_, DrainSignal());
    if (now - heard_[static_cast<size_t>(number)] >= kTogether) {
      if (drains) {
        drain_began_ = now;
        terminate_at_ = now + kDrainWait + drain_pause_;
        return;
      }
      // A second SIGTERM ends the pause.
      if (number == SIGTERM) terminate_at_ = raft::Time::Never();
      passing_.push_back({number, now + kTogether});
    } else if (number == SIGTSTP) {
      Stop();
    }
  }
}

void ForegroundProcess::PassOn(int number) {
  if (state_ != State::kRunning) return;
  if (kill(command_, number) != 0 && errno == EPERM && !refused_) {
    refused_ = true;
    std::fprintf(stderr,
                 "registryctl: cannot forward SIG%s to the command: process %d "
                 "belongs to another user\n",
                 sigabbrev_np(number), command_);
  }
  if (number == SIGTSTP) Stop();
}

bool ForegroundProcess::OnNews() {
  pollfd ready{.fd = news_, .events = POLLIN, .revents = 0};
  if (poll(&ready, 1, 0) <= 0) return false;
  GuardReport told;
  const bool any = read(news_, &told, sizeof(told)) == sizeof(told);
  if (state_ == State::kWithdrawn) return !any;
  if (!any) {
    if (state_ == State::kEnded) return true;
    // The warden has closed the pipe too, so no process is left.
    std::fprintf(stderr, "registryctl: %s, so the command was stopped too\n",
                 kGuardKilled);
    ending_.code = state_ == State::kWaiting ? kNotStarted : kNameLost;
    return true;
  }
  if (told.text[0] != '\0') {
    std::fprintf(stderr, "registryctl: %s\n", told.text.data());
  }
  switch (told.kind) {
    case GuardReport::Kind::kSays:
      return false;
    case GuardReport::Kind::kDrained:
      if (terminate_at_ != raft::Time::Never()) {
        terminate_at_ = std::clamp(net::Now() + drain_pause_,
                                   drain_began_ + kTogether, terminate_at_);
      }
      return false;
    case GuardReport::Kind::kStarted:
    case GuardReport::Kind::kStartedInstance:
      drains_ = told.kind == GuardReport::Kind::kStartedInstance;
      state_ = State::kRunning;
      guard_ = told.sender;
      command_ = told.number;
      return false;
    case GuardReport::Kind::kEnded:
      state_ = State::kEnded;
      ending_ = {
          .code = WEXITSTATUS(told.number),
          .signal = WIFSIGNALED(told.number) ? WTERMSIG(told.number) : 0};
      return false;
    case GuardReport::Kind::kReturn:
      if (told.number != GuardReport::kAsCommand) {
        ending_ = {.code = told.number};
      }
      // A daemon that the command has left may now continue. The write fails
      // only if the guard has exited.
      static_cast<void>(!write(alive_, "!", 1));
      return true;
  }
  return true;
}

int RunGuarded(const GuardedCommand& command) {
  Origin origin{.process = getpid(), .group = getpgrp()};
  const sigset_t signals = SignalsToPass();
  sigprocmask(SIG_BLOCK, &signals, &origin.mask);
  std::optional<SignalMonitor> monitor(std::in_place, signals);
  std::array<int, 2> alive = {};
  std::array<int, 2> news = {};
  if (pipe2(alive.data(), O_CLOEXEC) != 0 ||
      pipe2(news.data(), O_CLOEXEC) != 0) {
    std::perror("registryctl: pipe");
    return kNotStarted;
  }
  const pid_t warden = fork();
  if (warden < 0) {
    std::perror("registryctl: fork");
    return kNotStarted;
  }
  if (warden == 0) {
    close(alive[1]);
    close(news[0]);
    RunWarden(command, origin, alive[0], news[1]);
  }
  close(alive[0]);
  close(news[1]);
  const Ending ending =
      ForegroundProcess(signals, &*monitor, command.drain_pause, news[0],
                        alive[1])
          .Run();
  monitor.reset();
  return EndLike(ending);
}

}  // namespace raregistry::tools::registryctl
