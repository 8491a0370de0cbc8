#include "tools/ctl/guard/descendants.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <system_error>

#include "raft/base/check.h"

namespace raregistry::tools::registryctl {
namespace {

// The kernel numbers processes one after another, and begins again above its
// own ones. So those of a command stand near the guard's number, or there.
constexpr pid_t kNear = 30'000;
constexpr pid_t kFirst = 300;

// Without /proc: waitid(2) tells of any number whether it is a child's.
std::vector<pid_t> ChildrenByNumber() {
  std::set<pid_t> children;
  for (const pid_t first : {getpid() + 1, kFirst}) {
    for (pid_t process = first; process < first + kNear; ++process) {
      siginfo_t info = {};
      if (waitid(P_PID, static_cast<id_t>(process), &info,
                 WEXITED | WNOHANG | WNOWAIT) == 0 &&
          info.si_pid == 0) {
        children.insert(process);
      }
    }
  }
  return {children.begin(), children.end()};
}

}  // namespace

void AdoptOrphans() { CHECK_EQ(prctl(PR_SET_CHILD_SUBREAPER, 1), 0); }

bool ReapChildren() {
  pid_t reaped = 0;
  do {
    reaped = waitpid(-1, nullptr, WNOHANG);
  } while (reaped > 0);
  return reaped == 0;
}

void ReapOrphansIfFirstProcess() {
  if (getpid() != 1) return;
  // Unlike SIG_IGN, the flag does not survive exec.
  struct sigaction action = {};
  CHECK_EQ(sigaction(SIGCHLD, nullptr, &action), 0);
  action.sa_flags |= SA_NOCLDWAIT;
  CHECK_EQ(sigaction(SIGCHLD, &action, nullptr), 0);
  ReapChildren();  // of the script that has executed this program
}

std::string NotStoppedText(std::string_view cause,
                           const std::vector<pid_t>& left, bool name_is_gone) {
  std::string text(cause);
  text += ", but registryctl could not stop ";
  text += left.empty() ? "processes that are not visible in /proc" : "process";
  for (const pid_t process : left) text += " " + std::to_string(process);
  if (name_is_gone) {
    text += "; the command may now overlap with the next holder's command";
  }
  return text;
}

// 0: it has ended.
pid_t Descendants::ParentOf(const std::string& process) const {
  std::ifstream file(proc_ + "/" + process + "/stat");
  std::string stat;
  std::getline(file, stat);
  // "12 (name) S 11 ...", and a name may have blanks and brackets.
  const size_t name_end = stat.rfind(')');
  if (name_end == std::string::npos || name_end + 4 > stat.size()) return 0;
  if (stat[name_end + 2] == 'Z') return 0;
  pid_t parent = 0;
  std::from_chars(stat.data() + name_end + 4, stat.data() + stat.size(),
                  parent);
  return parent;
}

std::vector<pid_t> Descendants::FindChosen(pid_t child,
                                           const Choice& chosen) const {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(proc_, error)) {
    const std::string name = entry.path().filename();
    pid_t process = 0;
    const auto [end, wrong] =
        std::from_chars(name.data(), name.data() + name.size(), process);
    if (wrong != std::errc() || end != name.data() + name.size()) continue;
    children.emplace(ParentOf(name), process);
  }
  std::vector<pid_t> found;
  const auto [own, own_end] = children.equal_range(getpid());
  for (auto it = own; it != own_end; ++it) {
    if (it->second == child || chosen(it->second)) found.push_back(it->second);
  }
  for (size_t i = 0; i < found.size(); ++i) {
    const auto [first, last] = children.equal_range(found[i]);
    for (auto it = first; it != last; ++it) found.push_back(it->second);
  }
  if (child != 0 && !std::ranges::contains(found, child)) {
    found.insert(found.begin(), child);
  }
  return found;
}

std::vector<pid_t> Descendants::Find(pid_t child) const {
  std::vector<pid_t> found = FindChosen(child, [](pid_t) { return true; });
  return found.empty() ? ChildrenByNumber() : found;
}

std::vector<pid_t> Descendants::Signal(int signal, pid_t child) const {
  std::vector<pid_t> refused;
  for (const pid_t process : Find(child)) {
    if (kill_(process, signal) != 0 && errno == EPERM) {
      refused.push_back(process);
    }
  }
  return refused;
}

// All processes are stopped first. Otherwise one of them could start a child
// just before it is killed, and that orphan would no longer be in the tree.
std::set<pid_t> Descendants::KillChosen(pid_t child,
                                        const Choice& chosen) const {
  std::set<pid_t> tree;
  for (bool grew = true; std::exchange(grew, false);) {
    for (const pid_t process : FindChosen(child, chosen)) {
      if (tree.insert(process).second && kill_(process, SIGSTOP) == 0) {
        grew = true;
      }
    }
  }
  for (const pid_t process : tree) kill_(process, SIGKILL);
  return tree;
}

}  // namespace raregistry::tools::registryctl
