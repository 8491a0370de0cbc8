#include "tools/ctl/change_runner.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstring>
#include <random>
#include <utility>

namespace raregistry::tools::registryctl {
namespace {

constexpr std::chrono::seconds kRetryPause(5);

// Like waitpid, but reports a command that seems to hang. It does not kill the
// command, because half a reload can be worse than a late one.
pid_t AwaitRunCommand(pid_t process, int* status) {
  constexpr int kSlowSeconds = 30;
  constexpr std::chrono::milliseconds kExitCheckInterval(10);
  const auto slow_at =
      std::chrono::steady_clock::now() + std::chrono::seconds(kSlowSeconds);
  do {
    std::this_thread::sleep_for(kExitCheckInterval);
    const pid_t ended = waitpid(process, status, WNOHANG);
    if (ended != 0) return ended;
  } while (std::chrono::steady_clock::now() < slow_at);
  std::fprintf(stderr,
               "registryctl watch: --run: the command (process %d) is still "
               "running after %d s; the next run waits for it\n",
               process, kSlowSeconds);
  const pid_t ended = waitpid(process, status, 0);
  std::fputs("registryctl watch: --run: the slow command has ended\n", stderr);
  return ended;
}

}  // namespace

ChangeRunner::ChangeRunner(std::string command, raft::Duration spread,
                           bool retries)
    : command_(std::move(command)),
      spread_(spread),
      retries_(retries),
      thread_([this] { Work(); }) {}

ChangeRunner::~ChangeRunner() {
  {
    const std::lock_guard lock(mutex_);
    over_ = true;
  }
  told_.notify_one();
  thread_.join();
}

void ChangeRunner::Changed() {
  {
    const std::lock_guard lock(mutex_);
    changed_ = true;
  }
  told_.notify_one();
}

void ChangeRunner::Work() {
  std::mt19937_64 draws(std::random_device{}());
  std::unique_lock lock(mutex_);
  while (true) {
    told_.wait(lock, [this] { return changed_ || over_; });
    if (over_) return;
    const std::chrono::microseconds pause(
        std::uniform_int_distribution<int64_t>(0, spread_.value())(draws));
    if (told_.wait_for(lock, pause, [this] { return over_; })) return;
    changed_ = false;
    lock.unlock();
    const bool succeeded = RunOnce();
    lock.lock();
    if (!succeeded && retries_) {
      told_.wait_for(lock, kRetryPause, [this] { return changed_ || over_; });
      changed_ = true;
    }
  }
}

bool ChangeRunner::RunOnce() const {
  std::string shell = "/bin/sh";
  std::string option = "-c";
  std::string command = command_;
  char* const argv[] = {shell.data(), option.data(), command.data(), nullptr};
  pid_t process = 0;
  const int failed =
      posix_spawn(&process, shell.c_str(), nullptr, nullptr, argv, environ);
  int status = 0;
  if (failed != 0) {
    std::fprintf(stderr, "registryctl watch: --run: cannot start /bin/sh: %s\n",
                 std::strerror(failed));
  } else if (AwaitRunCommand(process, &status) == process && status != 0) {
    std::fprintf(
        stderr, "registryctl watch: --run: the command %s %d\n",
        WIFEXITED(status) ? "exited with code" : "was killed by signal",
        WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
  }
  return failed == 0 && status == 0;
}

}  // namespace raregistry::tools::registryctl
