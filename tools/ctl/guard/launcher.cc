#include "tools/ctl/guard/launcher.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::tools::registryctl {
namespace {

std::string ReadAll(int file) {
  std::string all;
  std::array<char, 4096> some = {};
  while (true) {
    const ssize_t size = read(file, some.data(), some.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) return all;
    all.append(some.data(), static_cast<size_t>(size));
  }
}

// A service manager names the process that it has started, and a program that
// is another one leaves the sockets alone (sd_listen_fds(3)), and sends no
// signs of life (sd_watchdog_enabled(3)).
void TakeWhatIsFor(pid_t registryctl) {
  for (const char* name : {"LISTEN_PID", "WATCHDOG_PID", "SYSTEMD_EXEC_PID"}) {
    const char* process = std::getenv(name);
    if (process == nullptr || process != std::to_string(registryctl)) continue;
    setenv(name, std::to_string(getpid()).c_str(), 1);
    // It names the same process in another way.
    if (std::string_view(name) == "LISTEN_PID") unsetenv("LISTEN_PIDFDID");
  }
}

// The errno of exec.
int Become(const std::vector<std::string>& command, const Origin& origin,
           std::string_view variables) {
  while (!variables.empty()) {
    const std::string variable(variables.substr(0, variables.find('\0')));
    variables.remove_prefix(variable.size() + 1);
    const size_t equals = variable.find('=');
    if (equals == std::string::npos) {
      unsetenv(variable.c_str());
    } else {
      setenv(variable.substr(0, equals).c_str(),
             variable.substr(equals + 1).c_str(), 1);
    }
  }
  TakeWhatIsFor(origin.process);
  std::vector<char*> argv;
  for (const std::string& word : command) {
    argv.push_back(const_cast<char*>(word.c_str()));
  }
  argv.push_back(nullptr);
  sigprocmask(SIG_SETMASK, &origin.mask, nullptr);
  execvp(argv[0], argv.data());
  return errno;
}

}  // namespace

Launcher::Launcher(const std::vector<std::string>& argv, const Origin& origin)
    : group_(origin.group) {
  std::array<int, 2> begin = {};
  std::array<int, 2> failed = {};
  CHECK_EQ(pipe2(begin.data(), O_CLOEXEC), 0);
  CHECK_EQ(pipe2(failed.data(), O_CLOEXEC), 0);
  const pid_t guard = getpid();
  const pid_t process = fork();
  if (process == 0) {
    close(begin[1]);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != guard) _exit(0);
    const std::string variables = ReadAll(begin[0]);
    if (variables.empty()) _exit(0);
    const int error = Become(argv, origin, variables);
    static_cast<void>(!write(failed[1], &error, sizeof(error)));
    _exit(0);
  }
  if (process < 0) error_ = errno;
  process_ = std::max(process, 0);
  close(begin[0]);
  close(failed[1]);
  begin_ = begin[1];
  failed_ = failed[0];
}

Launcher::~Launcher() {
  if (begin_ >= 0) close(begin_);
  close(failed_);
}

// Fails if registryctl was killed just now. Then the guard ends the process.
void Launcher::JoinGroup() const { setpgid(process_, group_); }

int Launcher::Begin(const std::vector<std::string>& variables) {
  if (error_ != 0) return error_;
  std::string text;
  for (const std::string& variable : variables) text += variable + '\0';
  // It reads until the end.
  for (std::string_view rest = text; !rest.empty();) {
    const ssize_t size = write(begin_, rest.data(), rest.size());
    if (size < 0) return errno;
    rest.remove_prefix(static_cast<size_t>(size));
  }
  close(std::exchange(begin_, -1));
  int error = 0;
  static_cast<void>(!read(failed_, &error, sizeof(error)));
  return error;
}

}  // namespace raregistry::tools::registryctl
