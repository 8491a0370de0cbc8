#include "tools/debugger/process_snapshots.h"

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>

namespace raregistry::tools {

std::optional<std::string> ProcessSnapshots::Keep() {
  std::array<int, 2> ends{};
  std::fflush(nullptr);  // else both write what is buffered
  if (pipe(ends.data()) != 0) return std::nullopt;
  const pid_t child_pid = fork();
  if (child_pid <= 0) {
    close(ends[0]);
    if (child_pid == 0) {
      // An earlier copy waits until all write ends of its pipe are closed.
      if (to_copy_ >= 0) close(to_copy_);
      to_copy_ = ends[1];
    } else {
      close(ends[1]);
    }
    return std::nullopt;
  }
  close(ends[1]);
  std::string word;
  std::array<char, 4096> piece{};
  while (true) {
    const ssize_t got = read(ends[0], piece.data(), piece.size());
    if (got <= 0) break;
    word.append(piece.data(), static_cast<size_t>(got));
  }
  close(ends[0]);
  waitpid(child_pid, nullptr, 0);
  return word;
}

void ProcessSnapshots::GoBack(const std::string& word) const {
  if (to_copy_ < 0) return;
  std::fflush(nullptr);
  for (size_t done = 0; done < word.size();) {
    const ssize_t wrote =
        write(to_copy_, word.data() + done, word.size() - done);
    if (wrote <= 0) break;
    done += static_cast<size_t>(wrote);
  }
  _exit(0);
}

}  // namespace raregistry::tools
