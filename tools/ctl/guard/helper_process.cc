#include "tools/ctl/guard/helper_process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <sstream>
#include <string>

namespace raregistry::tools::registryctl {

std::span<char> OwnCommandLine() {
  std::ifstream file("/proc/self/stat");
  std::string stat;
  std::getline(file, stat);
  const size_t name_end = stat.rfind(')');
  if (name_end == std::string::npos) return {};
  // proc(5): the state is the third field, and the 48th and the 49th tell where
  // the command line is.
  std::istringstream fields(stat.substr(name_end + 2));
  std::string skipped;
  for (int field = 3; field < 48; ++field) fields >> skipped;
  uintptr_t begin = 0;
  uintptr_t end = 0;
  if (!(fields >> begin >> end)) return {};
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel tells it as a number.
  return {reinterpret_cast<char*>(begin), end - begin};
}

void TakeAnotherName(const char* name, std::span<char> command_line) {
  prctl(PR_SET_NAME, name);
  const size_t size = std::strlen(name) + 1;
  if (command_line.size() <= size) return;
  std::ranges::fill(command_line, '\0');
  std::memcpy(command_line.data(), name, size);
}

void LeaveSignalsToCommand() {
  setpgid(0, 0);
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, nullptr);
}

void KeepOnlyFile(int kept) {
  const int nothing = open("/dev/null", O_RDWR);
  constexpr int kFilesMax = 1024;
  for (int file = 0; file <= STDERR_FILENO; ++file) {
    if (file != kept) {
      dup2(nothing, file);
    }
  }
  for (int file = STDERR_FILENO + 1; file < kFilesMax; ++file) {
    if (file != kept) {
      close(file);
    }
  }
}

}  // namespace raregistry::tools::registryctl
