// `registryctl top` collects and prints the members' load reports.
#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "absl/strings/str_join.h"
#include "net/runtime/event_loop.h"
#include "tools/ctl/ask_members.h"
#include "tools/ctl/registryctl_command.h"
#include "tools/ctl/top_screen.h"

namespace raregistry::tools::registryctl {
namespace {

// Owns the terminal. Signals stay blocked meanwhile, and take their usual
// effect once the terminal is restored.
class TopTerminal {
 public:
  TopTerminal() { Enter(); }
  ~TopTerminal() { Leave(); }
  TopTerminal(const TopTerminal&) = delete;
  TopTerminal& operator=(const TopTerminal&) = delete;

  static bool IsAvailable() {
    const char* type = std::getenv("TERM");
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    return isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) &&
           (foreground < 0 || foreground == getpgrp()) &&
           (type == nullptr || std::string_view(type) != "dumb");
  }

  void Draw(const registry::TopSummary& summary) const {
    winsize size = {};
    ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    if (size.ws_row == 0) size = {.ws_row = 24, .ws_col = 80};
    std::string frame = "\x1b[H";
    for (const auto& line : TopScreen(summary, size.ws_col, size.ws_row - 1)) {
      frame += "\x1b[K" + line + "\n";
    }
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
    Send("\x1b[?1049h\x1b[H\x1b[JAsking the members...");  // Alternate screen.
  }
  void Leave() {
    Send("\x1b[?1049l");
    tcsetattr(STDIN_FILENO, TCSANOW, &modes_);
    pthread_sigmask(SIG_SETMASK, &mask_, nullptr);
  }

  termios modes_ = {};
  sigset_t mask_ = {};
  bool quit_ = false;
};

// Remembers the members, so that the screen outlives the given endpoints.
class TopSurvey {
 public:
  explicit TopSurvey(const Invocation* ctl) : ctl_(ctl) {}

  // Returns nothing if no member has ever responded.
  std::optional<registry::TopSummary> Ask(const std::function<bool()>& cancel) {
    std::vector<std::string> endpoints = ctl_->endpoints();
    for (const auto& member : members_) {
      endpoints.push_back(member.client_address);
    }
    const FoundMembers found = FindMembers(
        endpoints, ctl_->timeout(raft::Millis(2000)), [](const auto&...) {},
        {.top = true}, cancel);
    std::map<raft::NodeId, std::optional<registry::StatusReply>> statuses;
    raft::Index newest;
    for (const registry::StatusReply& status : found.statuses) {
      if (!cluster_) cluster_ = status.cluster;
      if (status.cluster != cluster_) continue;
      statuses[status.node] = status;
      if (status.commit < newest || status.members.empty()) continue;
      newest = status.commit;
      members_ = status.members;
    }
    std::map<std::string, bool> denied;
    for (const auto& [endpoint, result] : found.failures) {
      denied[endpoint] =
          registry::ErrorOf(result) == registry::Error::kPermissionDenied;
      if (denied[endpoint]) failure_ = std::get<registry::Failure>(result);
    }
    if (members_.empty()) return std::nullopt;
    std::vector<registry::MemberReport> reports;
    for (const registry::MemberStatus& member : members_) {
      reports.push_back(
          {member, statuses[member.node], denied[member.client_address]});
    }
    return registry::SummarizeTop(reports);
  }
  int ReportFailure() const {
    return ctl_->Report(failure_.error, failure_.detail);
  }

 private:
  const Invocation* const ctl_;
  std::optional<raft::ClusterId> cluster_;
  std::vector<registry::MemberStatus> members_;
  registry::Failure failure_ = {
      .error = registry::Error::kUnavailable,
      .detail =
          "no member responded at " + absl::StrJoin(ctl_->endpoints(), ", ")};
};

// Returns false if the first survey reaches no member.
bool RefreshTop(TopSurvey* survey) {
  TopTerminal terminal;
  while (!terminal.quit()) {
    const raft::Time next = net::Now() + raft::Millis(1000);
    // A survey that spans a suspension would report false timeouts.
    bool canceled = false;
    const auto summary =
        survey->Ask([&] { return canceled = terminal.Interrupted(0); });
    if (canceled) continue;
    if (!summary) return false;
    terminal.Draw(*summary);
    while (net::Now() < next && !terminal.Interrupted(50)) {
    }
  }
  return true;
}

}  // namespace

int RunTop(Invocation* ctl) {
  if (auto code = ctl->Parse(0, 0)) return *code;
  TopSurvey survey(ctl);
  if (!ctl->json() && TopTerminal::IsAvailable()) {
    return RefreshTop(&survey) ? int{kDone} : survey.ReportFailure();
  }
  const auto summary = survey.Ask(nullptr);
  if (!summary) return survey.ReportFailure();
  if (ctl->json()) {
    JsonWriter json;
    WriteTop(*summary, &json);
    PrintJson(&json);
  } else {
    for (const auto& line : TopScreen(*summary, 100, SIZE_MAX)) {
      std::puts(line.c_str());
    }
  }
  return kDone;
}

}  // namespace raregistry::tools::registryctl
