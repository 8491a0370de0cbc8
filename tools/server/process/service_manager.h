// What a node tells the service manager that started it (sd_notify(3)): one
// datagram each. Without one, nothing is sent.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_SERVICE_MANAGER_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_SERVICE_MANAGER_H_

#include <functional>
#include <string_view>
#include <thread>

namespace raregistry::tools {

// "READY=1", "STATUS=...", one a line.
void TellServiceManager(std::string_view state);

// Null: nobody watches. Else to be called at least once a second, by the loop
// that serves: a node whose loop stands is killed, one whose disk hangs is not.
std::function<void()> WatchdogSign();

// While it lives, the manager waits for the node: to read a large log takes
// longer than any time-out that could be written into a unit.
class LongStart {
 public:
  LongStart();
  ~LongStart();

 private:
  std::jthread thread_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_SERVICE_MANAGER_H_
