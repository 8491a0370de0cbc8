// SignalRelay remembers signals across a restart of the server within one
// process. Without it, a signal between two servers would be lost, or would
// kill the process.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_SIGNAL_RELAY_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_SIGNAL_RELAY_H_

#include <csignal>

#include "net/runtime/event_loop.h"

namespace raregistry::tools {

class SignalRelay {
 public:
  struct Received {
    bool stop = false;
    bool hangup = false;
  };

  // Every event loop that waits for a signal receives it, so this takes nothing
  // away from the server.
  SignalRelay() {
    loop_.OnSignals({SIGTERM, SIGINT, SIGHUP}, [this](int number) {
      (number == SIGHUP ? received_.hangup : received_.stop) = true;
    });
  }

  // The signals since the construction.
  Received Poll() {
    loop_.Turn(net::Now());
    return received_;
  }

 private:
  net::EventLoop loop_;
  Received received_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_SIGNAL_RELAY_H_
