// CrashLoop decides whether a program keeps exiting without a cause.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_CRASH_LOOP_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_CRASH_LOOP_H_

#include <algorithm>
#include <cstdint>

namespace raregistry::tools::app {

class CrashLoop {
 public:
  // An exit with an error that no fault explains.
  void OnUnexplainedExit(int64_t lifetime) {
    ++exits_;
    longest_life_ = std::max(longest_life_, lifetime);
  }
  // Any other life. One that succeeds, or outlasts the failed ones, has left
  // the loop.
  void OnOtherLife(int64_t lifetime, bool succeeded) {
    if (succeeded || lifetime > longest_life_ + kSlack) {
      *this = CrashLoop();
    }
  }
  bool is_looping() const { return exits_ >= kExitsMin; }

 private:
  static constexpr int kExitsMin = 3;
  static constexpr int64_t kSlack = 50'000;  // for the scheduler's delays

  int exits_ = 0;
  int64_t longest_life_ = 0;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_CRASH_LOOP_H_
