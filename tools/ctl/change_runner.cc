#include "tools/ctl/change_runner.h"

#include <poll.h>
#include <spawn.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <random>
#include <set>
#include <utility>

#include "net/runtime/event_loop.h"
#include "raft/base/check.h"
#include "tools/ctl/guard/descendants.h"
#include "tools/ctl/guard/foreground_process.h"

namespace raregistry::tools::registryctl {
namespace {

constexpr raft::Duration kRetryPause = raft::Millis(5'000);
constexpr raft::Duration kSlowRun = raft::Millis(30'000);
// The time that a process gets to exit after SIGTERM, and again after SIGKILL.
constexpr raft::Duration kExitWait = raft::Millis(1'000);

int WholeSeconds(raft::Duration duration) {
  return static_cast<int>(duration.value() / 1'000'000);
}

}  // namespace

ChangeRunner::ChangeRunner(std::string command, raft::Duration spread,
                           bool retries)
    : command_(std::move(command)), spread_(spread), retries_(retries) {
  signal(SIGCHLD, SIG_DFL);  // The kernel must keep the command's exit status.
  // An emulator may refuse this. EndRun then finds no orphans.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const sigset_t not_ignored = SignalsToPass();
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGCHLD);
  for (const int number : {SIGHUP, SIGINT, SIGQUIT, SIGTERM}) {
    if (sigismember(&not_ignored, number) == 1) sigaddset(&signals, number);
  }
  CHECK_EQ(pthread_sigmask(SIG_BLOCK, &signals, &original_mask_), 0);
  signals_ = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
  CHECK_GE(signals_, 0);
  wake_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  CHECK_GE(wake_, 0);
  thread_ = std::thread([this] { Work(); });
}

ChangeRunner::~ChangeRunner() {
  over_ = true;
  CHECK_EQ(eventfd_write(wake_, 1), 0);
  thread_.join();
  close(wake_);
  close(signals_);
  pthread_sigmask(SIG_SETMASK, &original_mask_, nullptr);
}

void ChangeRunner::Changed() {
  changed_ = true;
  CHECK_EQ(eventfd_write(wake_, 1), 0);
}

void ChangeRunner::Work() {
  std::mt19937_64 draws(std::random_device{}());
  const auto has_news = [this] { return changed_ || stopping(); };
  while (true) {
    Await(raft::Time::Never(), has_news);
    const raft::Duration pause(
        std::uniform_int_distribution<int64_t>(0, spread_.value())(draws));
    Await(net::Now() + pause, [this] { return stopping(); });
    if (stopping()) break;
    changed_ = false;
    if (!RunOnce() && retries_) {
      Await(net::Now() + kRetryPause, has_news);
      changed_ = true;
    }
  }
  if (stop_signal_ != 0) _exit(EndLike({.signal = stop_signal_}));
}

bool ChangeRunner::RunOnce() {
  status_ = 0;
  earlier_.clear();
  if (ReapChildren()) {
    earlier_ = Descendants().FindChosen(0, [](pid_t) { return true; });
  }
  std::string shell = "/bin/sh";
  std::string option = "-c";
  std::string command = command_;
  char* const argv[] = {shell.data(), option.data(), command.data(), nullptr};
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  posix_spawnattr_setsigmask(&attributes, &original_mask_);
  const int failed = posix_spawn(&process_, shell.c_str(), nullptr, &attributes,
                                 argv, environ);
  posix_spawnattr_destroy(&attributes);
  if (failed != 0) {
    std::fprintf(stderr, "registryctl watch: --run: cannot start /bin/sh: %s\n",
                 std::strerror(failed));
    return false;
  }
  AwaitCommand();
  if (status_ != 0) {
    std::fprintf(
        stderr, "registryctl watch: --run: the command %s %d\n",
        WIFEXITED(status_) ? "exited with code" : "was killed by signal",
        WIFEXITED(status_) ? WEXITSTATUS(status_) : WTERMSIG(status_));
  }
  return status_ == 0;
}

// Half a reload can be worse than a late one, so a slow command is only
// reported. After a signal to stop, however, the wait must have a limit, or a
// service manager kills this process and the command is left behind.
void ChangeRunner::AwaitCommand() {
  const auto ended = [this] { return process_ == 0; };
  const auto ended_or_told = [&] { return ended() || stop_signal_ != 0; };
  Await(net::Now() + kSlowRun, ended_or_told);
  const bool slow = !ended_or_told();
  if (slow) {
    std::fprintf(stderr,
                 "registryctl watch: --run: the command (process %d) is still "
                 "running after %d s; the next run waits for it\n",
                 process_, WholeSeconds(kSlowRun));
    Await(raft::Time::Never(), ended_or_told);
  }
  // A signal to the process group that ended the shell may still be unread.
  Await(net::Now(), ended);
  if (stop_signal_ != 0) EndRun();
  if (slow && ended()) {
    std::fputs("registryctl watch: --run: the slow command has ended\n",
               stderr);
  }
}

// The run consists of the shell, its orphans that have not left the process
// group as daemons do, and the descendants of both.
void ChangeRunner::EndRun() {
  const Descendants descendants;
  std::set<pid_t> signaled;  // They stay in the run when their parents die.
  const auto of_run = [&](pid_t child) {
    return signaled.contains(child) ||
           (getpgid(child) == getpgrp() &&
            !std::ranges::contains(earlier_, child));
  };
  const auto left = [&] { return descendants.FindChosen(process_, of_run); };
  const auto ends_within = [&](raft::Duration time) {
    Await(net::Now() + time, [&] { return left().empty(); });
    return left().empty();
  };
  const std::vector<pid_t> running = left();
  if (running.empty()) return;
  std::fprintf(stderr,
               "registryctl watch: --run: received SIG%s; the command "
               "(process %d) has %d s to finish before it is killed\n",
               sigabbrev_np(stop_signal_), running.front(),
               WholeSeconds(kStopPatience));
  const raft::Duration undisturbed(kStopPatience.value() - kExitWait.value());
  if (ends_within(undisturbed)) return;
  for (const pid_t process : left()) {
    signaled.insert(process);
    kill(process, SIGTERM);
  }
  if (ends_within(kExitWait)) return;
  signaled.merge(descendants.KillChosen(process_, of_run));
  if (ends_within(kExitWait)) return;
  const std::string text = NotStoppedText("the command did not finish", left(),
                                          /*name_is_gone=*/false);
  std::fprintf(stderr, "registryctl watch: --run: %s\n", text.c_str());
}

void ChangeRunner::Await(raft::Time until, const std::function<bool()>& done) {
  while (true) {
    eventfd_t wakes = 0;
    eventfd_read(wake_, &wakes);  // fails if there was none
    signalfd_siginfo signal = {};
    while (read(signals_, &signal, sizeof(signal)) == sizeof(signal)) {
      if (signal.ssi_signo != SIGCHLD && stop_signal_ == 0) {
        stop_signal_ = static_cast<int>(signal.ssi_signo);
      }
    }
    // Adopted orphans are reaped too.
    int status = 0;
    for (pid_t child = 0; (child = waitpid(-1, &status, WNOHANG)) > 0;) {
      if (child != process_) continue;
      process_ = 0;
      status_ = status;
    }
    const raft::Time now = net::Now();
    if (done() || now >= until) return;
    std::array<pollfd, 2> files = {
        {{.fd = signals_, .events = POLLIN}, {.fd = wake_, .events = POLLIN}}};
    const raft::Duration left =
        std::min(until, now + raft::Millis(60'000)) - now;
    poll(files.data(), files.size(), static_cast<int>(left.value() / 1000 + 1));
  }
}

}  // namespace raregistry::tools::registryctl
