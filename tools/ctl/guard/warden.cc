#include "tools/ctl/guard/warden.h"

#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "net/runtime/event_loop.h"
#include "net/runtime/program_life.h"
#include "tools/ctl/guard/checker.h"
#include "tools/ctl/guard/descendants.h"
#include "tools/ctl/guard/guard_report.h"
#include "tools/ctl/guard/helper_process.h"

namespace raregistry::tools::registryctl {
namespace {

// Like fork, but both processes use one table of files, so the guard's
// connections stay open until the warden has exited too. Otherwise:
//   1. The guard of `run` is killed, and its connection closes.
//   2. The leader releases the name at once, and the next holder starts.
//   3. Only then does the warden get the processor, and kill the old command.
pid_t ForkGuard(int news) {
  constexpr uintptr_t kFlags = CLONE_FILES | SIGCHLD;
#ifdef __s390__
  auto guard = static_cast<pid_t>(syscall(SYS_clone, 0L, kFlags, 0L, 0L, 0L));
#else
  auto guard = static_cast<pid_t>(syscall(SYS_clone, kFlags, 0L, 0L, 0L, 0L));
#endif
  if (guard >= 0 || errno != EINVAL) return guard;
  // QEMU's emulation of other processors refuses the flag.
  guard = fork();
  if (guard > 0) KeepOnlyFile(news);
  return guard;
}

// Nothing renews the lease any longer, so the processes get no time to exit.
void KillRemainingProcesses(int news) {
  const raft::Time report_at = net::Now() + kStopPatience;
  bool reported = false;
  while (ReapChildren()) {
    const std::vector<pid_t> refused = Descendants().Signal(SIGKILL, 0);
    if (!reported && (!refused.empty() || net::Now() >= report_at)) {
      reported = true;
      Tell(news, GuardReport::Kind::kReturn, kNameLost,
           NotStoppedText(kGuardKilled,
                          refused.empty() ? Descendants().Find(0) : refused,
                          /*name_is_gone=*/true));
    }
    std::this_thread::sleep_for(
        std::chrono::milliseconds(reported ? 1'000 : 10));
  }
}

[[noreturn]] void FailToStart(int news, const std::string& what) {
  const int error = errno;
  Tell(news, GuardReport::Kind::kReturn, kNotStarted,
       what + ": " + std::strerror(error));
  _exit(0);
}

}  // namespace

void RunWarden(const GuardedCommand& command, const Origin& origin, int parent,
               int news) {
  LeaveSignalsToCommand();
  AdoptOrphans();
  std::optional<Checker> checker;
  if (command.check.has_value() && !checker.emplace(*command.check).ok()) {
    FailToStart(news, "cannot start the check");
  }
  // The warden must open no file while the guard lives, because the guard would
  // close it as an inherited one, and then reuse its number.
  const std::span<char> command_line = OwnCommandLine();
  const Warden warden = {.process = getpid(), .life = net::OwnLife()};
  const pid_t guard = ForkGuard(news);
  if (guard < 0) FailToStart(news, "cannot start a helper process");
  if (guard == 0) {
    RunGuard(command, origin, warden, parent, news,
             checker.has_value() ? &*checker : nullptr);
    _exit(0);
  }
  // `killall -9 registryctl` kills the guard and registryctl together.
  TakeAnotherName("command-warden", command_line);
  while (waitpid(guard, nullptr, 0) < 0 && errno == EINTR) {
  }
  KillRemainingProcesses(news);
  _exit(0);
}

}  // namespace raregistry::tools::registryctl
