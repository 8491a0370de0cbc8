#include "net/runtime/program_life.h"

#include <signal.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <fstream>
#include <iterator>
#include <optional>
#include <sstream>

#include "absl/strings/escaping.h"
#include "raft/base/digest.h"
#include "raft/base/little_endian.h"

namespace raregistry::net {
namespace {

using raft::little_endian::Get;
using raft::little_endian::Put;

std::string ReadAll(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Identifies the current boot and container, outside which a process ID has no
// meaning. The host name distinguishes machines that were cloned with their
// memory. Returns 0 if the system cannot be identified.
uint64_t ThisSystem() {
  const std::string start = ReadAll("/proc/sys/kernel/random/boot_id");
  std::array<char, 64> container{};
  const ssize_t size =
      readlink("/proc/self/ns/pid", container.data(), container.size());
  utsname name{};
  if (start.empty() || size <= 0 || uname(&name) != 0) return 0;
  raft::Digest system;
  system.AddText(start);
  system.AddText({container.data(), static_cast<size_t>(size)});
  system.AddText(name.nodename);
  return system.value();
}

struct Process {
  char state = '?';
  int64_t threads = 0;
  uint32_t started = 0;  // the low 32 bits of the ticks since boot
};

// Parses /proc/PID/stat; see proc(5). The program's name is in parentheses, and
// may itself contain parentheses.
std::optional<Process> Look(pid_t pid) {
  const std::string text = ReadAll("/proc/" + std::to_string(pid) + "/stat");
  const size_t name_end = text.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  constexpr int kThreads = 20, kStarted = 22;  // fields, counted from 1
  std::istringstream fields(text.substr(name_end + 1));
  Process process;
  fields >> process.state;
  int64_t field = 0;
  for (int number = 4; number <= kStarted && fields >> field; ++number) {
    if (number == kThreads) process.threads = field;
    if (number == kStarted) process.started = static_cast<uint32_t>(field);
  }
  if (!fields) return std::nullopt;
  return process;
}

bool HasExited(pid_t pid, uint32_t started) {
  if (pid <= 0) return false;
  // /proc may hide the processes of other users, but kill() does not.
  if (kill(pid, 0) != 0 && errno == ESRCH) return true;
  const std::optional<Process> now = Look(pid);
  if (!now.has_value()) return false;
  // The process is gone if its ID has been reused, or if it is a zombie. A
  // process also looks like a zombie when only its main thread has exited, so
  // the threads are counted.
  return now->started != started || (now->state == 'Z' && now->threads <= 1);
}

}  // namespace

// FORMAT: u64 system, u32 process, u32 started; in 22 characters. The last two
// fields may follow again for a second process (tools/ctl/guard/guard.cc). Such
// a life is gone when both processes are. Releases up to 1.8 count it as alive.
std::string OwnLife() {
  const uint64_t system = ThisSystem();
  const std::optional<Process> self = Look(getpid());
  if (system == 0 || !self.has_value()) return "";
  std::string life;
  Put(system, &life);
  Put(static_cast<uint32_t>(getpid()), &life);
  Put(self->started, &life);
  return absl::WebSafeBase64Escape(life);
}

bool IsGone(std::string_view life) {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape(std::string(life), &bytes) ||
      (bytes.size() != 16 && bytes.size() != 24) ||
      Get<uint64_t>(bytes, 0) != ThisSystem()) {
    return false;
  }
  for (size_t at = 8; at < bytes.size(); at += 8) {
    if (!HasExited(static_cast<pid_t>(Get<uint32_t>(bytes, at)),
                   Get<uint32_t>(bytes, at + 4))) {
      return false;
    }
  }
  return true;
}

}  // namespace raregistry::net
