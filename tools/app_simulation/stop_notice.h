// StopNotice prints a text if SIGTERM or SIGINT ends the test, as a CI's time
// limit does. The signal then takes its former course.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_STOP_NOTICE_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_STOP_NOTICE_H_

#include <string_view>

namespace raregistry::tools::app {

// Of several at a time, only the first has an effect.
class StopNotice {
 public:
  StopNotice();
  StopNotice(const StopNotice&) = delete;
  StopNotice& operator=(const StopNotice&) = delete;
  ~StopNotice();

  void Set(std::string_view text) const;

 private:
  const bool active_;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_STOP_NOTICE_H_
