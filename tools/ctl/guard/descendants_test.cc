#include "tools/ctl/guard/descendants.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/common/child_process.h"

namespace raregistry::tools::registryctl {
namespace {

using testing::ElementsAre;
using testing::UnorderedElementsAre;

TEST(DescendantsTest, ReturnsProcessesThatCannotBeSignaled) {
  const TemporaryFolder proc("proc-");
  const auto add = [&proc](pid_t process, pid_t parent, char state) {
    const std::string directory = proc.path() + "/" + std::to_string(process);
    std::filesystem::create_directory(directory);
    std::ofstream(directory + "/stat")
        << process << " (a) S 1 (b)) " << state << " " << parent << " 1 1";
  };
  const pid_t self = getpid();
  add(self, 1, 'R');
  add(self + 1, self, 'S');
  add(self + 2, self + 1, 'T');
  add(self + 3, self, 'Z');
  add(self + 4, 1, 'S');
  std::map<pid_t, int> signals;
  const Descendants descendants(proc.path(),
                                [&signals, self](pid_t process, int signal) {
                                  signals[process] = signal;
                                  errno = process == self + 2 ? EPERM : ESRCH;
                                  return process == self + 1 ? 0 : -1;
                                });
  EXPECT_THAT(descendants.Signal(SIGTERM, self + 1), ElementsAre(self + 2));
  EXPECT_THAT(signals, UnorderedElementsAre(std::pair(self + 1, SIGTERM),
                                            std::pair(self + 2, SIGTERM)));
  // One that /proc hides.
  EXPECT_THAT(descendants.Find(self + 9),
              ElementsAre(self + 9, self + 1, self + 2));
}

TEST(DescendantsTest, ChildrenAreFoundWithoutProc) {
  const pid_t child = fork();
  if (child == 0) {
    pause();
    _exit(0);
  }
  const Descendants descendants("/nowhere");
  EXPECT_THAT(descendants.Find(0), ElementsAre(child));
  EXPECT_THAT(descendants.Signal(SIGKILL, 0), ElementsAre());
  EXPECT_EQ(waitpid(child, nullptr, 0), child);
  EXPECT_THAT(descendants.Find(0), ElementsAre());
}

}  // namespace
}  // namespace raregistry::tools::registryctl
