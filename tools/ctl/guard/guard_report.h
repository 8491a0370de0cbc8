// The reports that the guard and the warden send to registryctl through a pipe.
#ifndef RAREGISTRY_TOOLS_CTL_GUARD_GUARD_REPORT_H_
#define RAREGISTRY_TOOLS_CTL_GUARD_GUARD_REPORT_H_

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "raft/base/types.h"

namespace raregistry::tools::registryctl {

// The longest wait for the release of a name before SIGTERM is forwarded.
inline constexpr raft::Duration kDrainWait = raft::Millis(1'000);
// Registryctl sends this signal to the guard when the name must be released.
// Unlike SIGTERM, no service manager sends it.
inline int DrainSignal() { return SIGRTMAX - 1; }

inline constexpr char kGuardKilled[] =
    "the helper process that held the name was killed";

struct GuardReport {
  enum class Kind : uint8_t {
    kSays,             // text, for people
    kDrained,          // the name is released, or the guard has stopped waiting
    kStarted,          // number: the command's process
    kStartedInstance,  // likewise; SIGTERM must wait for kDrained
    kEnded,            // number: the command's status, as of waitpid(2)
    kReturn,           // number: the exit code, or kAsCommand; and text
  };
  static constexpr int32_t kAsCommand = -1;

  Kind kind = Kind::kSays;
  pid_t sender = 0;
  int32_t number = 0;
  std::array<char, 1000> text = {};
};

inline void Tell(int to, GuardReport::Kind kind, int number,
                 std::string_view text = {}) {
  GuardReport news{.kind = kind, .sender = getpid(), .number = number};
  text = text.substr(0, news.text.size() - 1);
  std::ranges::copy(text, news.text.begin());
  // A write this small is atomic. Errors are ignored: the reader may be gone.
  static_cast<void>(!write(to, &news, sizeof(news)));
}

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_GUARD_GUARD_REPORT_H_
