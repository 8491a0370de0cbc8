#include "tools/app_simulation/stop_notice.h"

#include <signal.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <tuple>

namespace raregistry::tools::app {
namespace {

constexpr std::array<int, 2> kStopSignals = {SIGINT, SIGTERM};

constinit std::atomic<bool> notice_exists = false;
constinit std::array<char, 4'096> notice = {};
constinit std::atomic<size_t> notice_size = 0;
constinit std::array<struct sigaction, 2> former_actions = {};

void RestoreActions() {
  for (size_t i = 0; i < kStopSignals.size(); ++i) {
    sigaction(kStopSignals[i], &former_actions[i], nullptr);
  }
}

void OnStopSignal(int number) {
  std::ignore = write(STDERR_FILENO, notice.data(), notice_size);
  RestoreActions();
  raise(number);
}

}  // namespace

StopNotice::StopNotice() : active_(!notice_exists.exchange(true)) {
  for (size_t i = 0; active_ && i < kStopSignals.size(); ++i) {
    sigaction(kStopSignals[i], nullptr, &former_actions[i]);
    if (former_actions[i].sa_handler != SIG_IGN) {
      signal(kStopSignals[i], &OnStopSignal);
    }
  }
}

StopNotice::~StopNotice() {
  if (active_) {
    RestoreActions();
    notice_size = 0;
    notice_exists = false;
  }
}

void StopNotice::Set(std::string_view text) const {
  if (active_) {
    notice_size = 0;
    notice_size = text.copy(notice.data(), notice.size());
  }
}

}  // namespace raregistry::tools::app
