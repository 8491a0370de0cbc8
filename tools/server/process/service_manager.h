// Sends notifications to the service manager that started the node
// (sd_notify(3)), one datagram each. Without a service manager, nothing is
// sent.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_SERVICE_MANAGER_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_SERVICE_MANAGER_H_

#include <functional>
#include <string_view>
#include <thread>

namespace raregistry::tools {

bool HasServiceManager();

// "READY=1", "STATUS=...", one a line.
void TellServiceManager(std::string_view state);

// Returns the watchdog's keep-alive function, or null if there is no watchdog.
// The event loop must call it at least once a second. So a node is killed if
// its loop hangs, but not if only its disk does.
std::function<void()> WatchdogSign();

// Extends the service manager's startup timeout for as long as this object
// exists, because reading a large log can take longer than any fixed timeout.
// Like the watchdog, it tolerates a hung disk, which no restart would repair.
class StartupTimeoutExtender {
 public:
  StartupTimeoutExtender();
  ~StartupTimeoutExtender();

 private:
  std::jthread thread_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_SERVICE_MANAGER_H_
