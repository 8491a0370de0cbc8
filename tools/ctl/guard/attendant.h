// Attendant: registryctl itself while a guard holds the name and runs the
// command. It passes signals on, prints what the guard says, and ends as the
// command does.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_ATTENDANT_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_ATTENDANT_H_

#include <signal.h>
#include <sys/types.h>

#include <array>
#include <cstdint>
#include <vector>

#include "raft/base/types.h"
#include "tools/ctl/guard/witness.h"

namespace raregistry::tools::registryctl {

// Those that somebody may send to a command, except what is ignored: nohup.
sigset_t SignalsToPass();

struct Ending {
  int code = 0;
  int signal = 0;  // if not 0: of which the command died
};
// The exit code. Or this process dies of the signal too: a shell ends a script
// when what it has waited for died of SIGINT, and goes on after every exit code
// (bash(1), SIGNALS); a service manager takes SIGTERM for a good end, and 143
// for a bad one.
int EndLike(const Ending& ending);

class Attendant {
 public:
  // `signals` are blocked. `news`: from the guard. `alive`: the guard withdraws
  // when it is closed.
  Attendant(const sigset_t& signals, Witness* witness, int news, int alive);

  Ending Run();

 private:
  enum class State : uint8_t {
    kWaiting,    // for the name
    kWithdrawn,  // a signal has ended that
    kRunning,    // the command
    kEnded,      // ... has, and the guard gives the name back
  };
  struct Passing {
    int number = 0;
    raft::Time due;
  };

  void Wait() const;
  void OnHeard(int number);
  void OnSignal(int number);
  void PassOn(int number);
  // True: nothing is left to wait for.
  bool OnNews();

  Witness* const witness_;
  const int news_;
  const int alive_;
  const int arrived_;  // signalfd(2)
  State state_ = State::kWaiting;
  raft::Time patience_ = raft::Time::Never();  // of kWithdrawn
  pid_t command_ = 0;
  Ending ending_;
  bool refused_ = false;  // it was told that the command cannot be signalled
  std::array<raft::Time, 65> heard_ = {};  // when the witness did, by signal
  std::vector<Passing> passing_;           // unless the witness hears them too
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_ATTENDANT_H_
