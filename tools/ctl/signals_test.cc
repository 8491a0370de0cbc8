// Tests signals to `registryctl run` and `lock`. The command receives each
// signal once, regardless of its sender and its target.
#include <pty.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/ctl/shell_lines.h"

namespace raregistry::tools {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

class SignalsTest : public ShellTest {
 protected:
  // The process, and all that it and they have started.
  static std::vector<pid_t> Tree(pid_t root) {
    std::vector<pid_t> tree = {root};
    for (size_t i = 0; i < tree.size(); ++i) {
      const std::string process = std::to_string(tree[i]);
      std::ifstream file(
          absl::StrCat("/proc/", process, "/task/", process, "/children"));
      for (pid_t child = 0; file >> child;) tree.push_back(child);
    }
    return tree;
  }
};

TEST_F(SignalsTest, WhatIsSentToRegistryctlIsForTheCommand) {
  const Child child = Start("exec registryctl lock job -- signal_teller");
  Await(child, "begun");
  for (const int number : {SIGWINCH, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGCONT,
                           SIGABRT, SIGINT}) {
    child->Signal(number);
    Await(child, std::string("SIG") + sigabbrev_np(number));
  }
  child->Signal(SIGTERM);
  EXPECT_EQ(child->ReadOutput(), "SIGTERM\n");
  EXPECT_EQ(child->Wait(), 0);
}

// Names find registryctl's own processes, and not the command.
TEST_F(SignalsTest, KillingByNameReachesTheCommand) {
  const Child child = Start("exec registryctl lock by-name -- signal_teller");
  Await(child, "begun");
  for (const pid_t process : Tree(child->pid())) {
    std::ifstream file("/proc/" + std::to_string(process) + "/cmdline");
    std::string line;
    std::getline(file, line);
    if (absl::StrContains(line, "by-name")) kill(process, SIGTERM);
  }
  EXPECT_EQ(child->ReadOutput(), "SIGTERM\n");
  EXPECT_EQ(child->Wait(), 0);
}

// registryctl is stopped meanwhile, so that a busy machine cannot pull the
// signals apart.
TEST_F(SignalsTest, WhatAllGetIsNotPassedOn) {
  for (const bool group : {true, false}) {
    const Child child = Start("exec registryctl lock job -- signal_teller");
    Await(child, "begun");
    child->Signal(SIGSTOP);
    if (group) {
      // As timeout(1) does it.
      child->Signal(SIGTERM);
      kill(-child->pid(), SIGTERM);
    } else {
      // As systemd stops a service.
      for (const pid_t process : Tree(child->pid())) kill(process, SIGTERM);
    }
    Await(child, "SIGTERM");
    child->Signal(SIGCONT);
    EXPECT_THAT(child->ReadOutput(), Not(HasSubstr("SIGTERM")));
    EXPECT_EQ(child->Wait(), 0);
  }
}

TEST_F(SignalsTest, CtrlCEndsTheLoopOfAScript) {
  const Child loop = Start(
      "exec bash -c 'for i in 1 2 3; do "
      "registryctl lock job -- sh -c \"echo begun; exec sleep 100\"; done'");
  Await(loop, "begun");
  kill(-loop->pid(), SIGINT);
  EXPECT_EQ(loop->ReadOutput(), "");
  EXPECT_EQ(loop->Wait(), 128 + SIGINT);
  // While it waits, too.
  const Child holder = Start("exec registryctl lock job -- signal_teller");
  Await(holder, "begun");
  const Child waiting = Start(
      "exec bash -c 'for i in 1 2 3; do "
      "registryctl lock job -- echo never 2>&1; done'");
  Await(waiting, "registryctl: waiting for job");
  kill(-waiting->pid(), SIGINT);
  EXPECT_EQ(waiting->ReadOutput(), "");
  EXPECT_EQ(waiting->Wait(), 128 + SIGINT);
}

// The kernel tells the session's first process alone: `ssh -t host registryctl
// lock job -- work`.
TEST_F(SignalsTest, AClosedTerminalEndsTheCommand) {
  int terminal = -1;
  const pid_t process = forkpty(&terminal, nullptr, nullptr, nullptr);
  if (process == 0) {
    execlp("registryctl", "registryctl", "lock", "job", "--", "sh", "-c",
           "echo begun; exec sleep 100", nullptr);
    _exit(1);
  }
  std::string said;
  std::array<char, 100> some = {};
  while (!absl::StrContains(said, "begun")) {
    const ssize_t size = read(terminal, some.data(), some.size());
    ASSERT_GT(size, 0) << said;
    said.append(some.data(), static_cast<size_t>(size));
  }
  close(terminal);
  int status = 0;
  ASSERT_EQ(waitpid(process, &status, 0), process);
  EXPECT_TRUE(WIFSIGNALED(status));
  EXPECT_EQ(WTERMSIG(status), SIGHUP);
  Run("registryctl lock job --timeout=0s -- true");
}

TEST_F(SignalsTest, TheCommandFindsSignalsAsTheyWere) {
  const std::string look = "grep -E \"^Sig(Blk|Ign|Cgt)\" /proc/self/status";
  for (const std::string before : {"", "trap \"\" HUP PIPE; "}) {
    EXPECT_EQ(Run(absl::StrCat(before, "exec registryctl lock job -- ", look)),
              Run(absl::StrCat(before, "exec ", look)));
  }
}

// A shell that stops a job with Ctrl-Z waits until registryctl is stopped.
TEST_F(SignalsTest, AStoppedJobResumes) {
  const Child child = Start("exec registryctl lock job -- signal_teller");
  Await(child, "begun");
  kill(-child->pid(), SIGTSTP);
  int status = 0;
  ASSERT_EQ(waitpid(child->pid(), &status, WUNTRACED), child->pid());
  EXPECT_TRUE(WIFSTOPPED(status));
  kill(-child->pid(), SIGCONT);
  Await(child, "SIGCONT");
  child->Signal(SIGTERM);
  EXPECT_THAT(child->ReadOutput(), EndsWith("SIGTERM\n"));
  EXPECT_EQ(child->Wait(), 0);
}

}  // namespace
}  // namespace raregistry::tools
