// `registryctl top` collects and prints the members' load reports.
#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>

#include "absl/strings/str_cat.h"
#include "net/runtime/event_loop.h"
#include "tools/ctl/registryctl_command.h"
#include "tools/ctl/top_screen.h"
#include "tools/ctl/top_survey.h"

namespace raregistry::tools::registryctl {
namespace {

bool WritesToCapableTerminal() {
  const char* type = std::getenv("TERM");
  return isatty(STDOUT_FILENO) &&
         (type == nullptr || std::string_view(type) != "dumb");
}

TopWindow WindowOfOutput() {
  if (!isatty(STDOUT_FILENO)) return {};
  winsize size = {};
  ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
  if (size.ws_row == 0 || size.ws_col == 0) size = {.ws_row = 24, .ws_col = 80};
  const char* no_color = std::getenv("NO_COLOR");
  return {.width = size.ws_col,
          .height = size.ws_row,
          .color = WritesToCapableTerminal() &&
                   (no_color == nullptr || *no_color == '\0')};
}

std::string LocalTimeOfDay() {
  const time_t now = std::time(nullptr);
  tm local = {};
  localtime_r(&now, &local);
  char text[32];
  return {text, std::strftime(text, sizeof(text), "%H:%M:%S %Z", &local)};
}

// The founding ID tells even clusters with the same token apart.
std::string TopTitle(const registry::ClusterIds& ids,
                     const std::vector<std::string>& endpoints) {
  const uint64_t id = ids.founding != raft::FoundingId() ? ids.founding.value()
                                                         : ids.cluster.value();
  return absl::StrCat("Cluster ", absl::Hex(id, absl::kZeroPad16), " at ",
                      Shown(endpoints.front()),
                      endpoints.size() > 1 ? ", ..." : "");
}

// Owns the terminal. Signals stay blocked meanwhile, and take their usual
// effect once the terminal is restored.
class TopTerminal {
 public:
  TopTerminal() { Enter(); }
  ~TopTerminal() { Leave(); }
  TopTerminal(const TopTerminal&) = delete;
  TopTerminal& operator=(const TopTerminal&) = delete;

  static bool IsAvailable() {
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return isatty(STDIN_FILENO) && WritesToCapableTerminal() &&
           (foreground < 0 || foreground == getpgrp());
  }

  void Draw(const registry::TopSummary& summary, std::string title) const {
    TopWindow window = WindowOfOutput();
    --window.height;  // for the footer
    window.title = std::move(title);
    window.time = LocalTimeOfDay();
    std::vector<std::string> lines = TopScreen(summary, window);
    lines.resize(window.height);
    std::string frame = "\x1b[H";
    for (const std::string& line : lines) frame += "\x1b[K" + line + "\n";
    Send(frame + "\x1b[JPress q to quit.");
  }

  // Handles keys and signals. Returns true after `q` or a suspension.
  bool Interrupted(int wait_ms) {
    pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    if (char key = 0; !quit_ && poll(&input, 1, wait_ms) > 0) {
      quit_ = read(STDIN_FILENO, &key, 1) <= 0 || key == 'q' || key == 'Q';
    }
    sigset_t pending;
    sigpending(&pending);
    for (const int number : kSignals) {
      if (!sigismember(&pending, number) || sigismember(&mask_, number)) {
        continue;
      }
      Leave();
      Enter();
      return true;
    }
    return quit_;
  }
  bool quit() const { return quit_; }

 private:
  static constexpr int kSignals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP};

  static void Send(const std::string& text) {
    std::fputs(text.c_str(), stdout);
    std::fflush(stdout);
  }
  void Enter() {
    tcdrain(STDIN_FILENO);  // After `bg`, this stops the process until `fg`.
    sigset_t blocked;
    sigemptyset(&blocked);
    for (const int number : kSignals) sigaddset(&blocked, number);
    pthread_sigmask(SIG_BLOCK, &blocked, &mask_);
    tcgetattr(STDIN_FILENO, &modes_);
    termios modes = modes_;
    modes.c_lflag &= ~tcflag_t{ICANON | ECHO};
    modes.c_cc[VMIN] = 1;
    tcsetattr(STDIN_FILENO, TCSANOW, &modes);
    // The alternate screen, without wrapping: a terminal that draws some
    // character wider than expected must not scroll the warnings away.
    Send("\x1b[?1049h\x1b[?7l\x1b[H\x1b[JAsking the members...");
  }
  void Leave() {
    Send("\x1b[?7h\x1b[?1049l");
    tcsetattr(STDIN_FILENO, TCSANOW, &modes_);
    pthread_sigmask(SIG_SETMASK, &mask_, nullptr);
  }

  termios modes_ = {};
  sigset_t mask_ = {};
  bool quit_ = false;
};

// Returns false if the first survey reaches no member.
bool RefreshTop(TopSurvey* survey, const std::vector<std::string>& endpoints) {
  TopTerminal terminal;
  while (!terminal.quit()) {
    const raft::Time next = net::Now() + raft::Millis(1000);
    // A survey that spans a suspension would report false timeouts.
    bool canceled = false;
    const auto summary =
        survey->Ask([&] { return canceled = terminal.Interrupted(0); });
    if (canceled) continue;
    if (!summary) return false;
    terminal.Draw(*summary, TopTitle(survey->ids(), endpoints));
    while (net::Now() < next && !terminal.Interrupted(50)) {
    }
  }
  return true;
}

}  // namespace

int RunTop(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 0)) return *code;
  TopSurvey survey(ctl->endpoints(), ctl->timeout(raft::Millis(2000)));
  const auto fail = [&] {
    return ctl->Report(survey.failure().error, survey.failure().detail);
  };
  if (!ctl->json() && TopTerminal::IsAvailable()) {
    return RefreshTop(&survey, ctl->endpoints()) ? int{kDone} : fail();
  }
  const auto summary = survey.Ask(nullptr);
  if (!summary) return fail();
  if (ctl->json()) {
    JsonWriter json;
    WriteTop(*summary, &json);
    PrintJson(&json);
  } else {
    TopWindow window = WindowOfOutput();
    window.height = SIZE_MAX;
    for (const auto& line : TopScreen(*summary, window)) {
      std::puts(line.c_str());
    }
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl
