// ForegroundProcess is the part of `registryctl run` and `lock` that stays in
// the original process, while the guard process holds the name and runs the
// command. It forwards signals, prints the guard's messages, and exits the way
// the command did.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_FOREGROUND_PROCESS_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_FOREGROUND_PROCESS_H_

#include <signal.h>
#include <sys/types.h>

#include <array>
#include <cstdint>
#include <vector>

#include "raft/base/types.h"
#include "tools/ctl/guard/guard.h"
#include "tools/ctl/guard/signal_monitor.h"

namespace raregistry::tools::registryctl {

// The signals to forward to the command, except those that are ignored, as
// under nohup.
sigset_t SignalsToPass();

struct Ending {
  int code = 0;
  int signal = 0;  // if not 0: the signal that killed the command
};
// Returns the command's exit code, or kills this process with the signal that
// killed the command. The difference matters: a shell aborts a script if a
// child died of SIGINT, but not for any exit code (bash(1), SIGNALS), and a
// service manager treats SIGTERM as a clean stop, but exit code 143 as a
// failure.
int EndLike(const Ending& ending);

class ForegroundProcess {
 public:
  // `signals` must be blocked. `news` is the pipe from the guard. Closing
  // `alive` without writing to it tells the guard to give up.
  ForegroundProcess(const sigset_t& signals, SignalMonitor* monitor,
                    raft::Duration drain_pause, int news, int alive);

  Ending Run();

 private:
  enum class State : uint8_t {
    kWaiting,    // for the name
    kWithdrawn,  // a signal has canceled the wait
    kRunning,    // the command runs
    kEnded,      // the command has ended, and the guard releases the name
  };
  struct Passing {
    int number = 0;
    raft::Time due;
  };

  void Wait() const;
  void OnHeard(int number);
  void OnSignal(int number);
  void PassOn(int number);
  // Returns true if there is nothing left to wait for.
  bool OnNews();

  SignalMonitor* const monitor_;
  const raft::Duration drain_pause_;
  const int news_;
  const int alive_;
  const int arrived_;  // signalfd(2)
  State state_ = State::kWaiting;
  raft::Time patience_ = raft::Time::Never();  // of kWithdrawn
  pid_t guard_ = 0;
  pid_t command_ = 0;
  Ending ending_;
  bool refused_ = false;  // it was told that the command cannot be signalled
  // When the SignalMonitor last got each signal.
  std::array<raft::Time, 65> heard_ = {};
  // To forward, unless the SignalMonitor gets them too.
  std::vector<Passing> passing_;
  bool drains_ = false;  // the next SIGTERM waits for the release of the name
  raft::Time drain_began_;
  raft::Time terminate_at_ = raft::Time::Never();  // forwards that SIGTERM
};

// Returns the exit code, or dies of the signal of which the command has died.
// Call it before there is any other thread.
int RunGuarded(const GuardedCommand& command);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_FOREGROUND_PROCESS_H_
