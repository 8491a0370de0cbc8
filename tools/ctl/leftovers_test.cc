// No process is left behind when registryctl or one of its helper processes is
// killed, or is told to stop.
#include <signal.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/testing/skip.h"
#include "tools/ctl/shell_lines.h"

namespace raregistry::tools {
namespace {

using testing::HasSubstr;

constexpr char kRunJob[] = "registryctl run locks job v ";
constexpr char kLockJob[] = "registryctl lock job --ttl=2s ";

class LeftoversTest : public ShellTest {
 protected:
  struct Job {
    Child registryctl;
    pid_t guard = 0;
    pid_t worker = 0;
  };

  void SetUp() override {
    ShellTest::SetUp();
    setenv("D", folder_.path().c_str(), 1);
  }

  // The command is a script with a worker in another session.
  static Job StartJob(const std::string& holder,
                      const std::string& then = "wait") {
    Job job{.registryctl = Start(absl::StrCat(
                "exec ", holder, "2>&1 -- sh -c 'setsid sh -c \"echo begun ",
                "$PPID \\$\\$; exec sleep 100\" & ", then, "'"))};
    std::istringstream(Await(job.registryctl, "begun ")) >> job.guard >>
        job.worker;
    return job;
  }

  // Fields of /proc/PID/stat.
  struct Stat {
    char state = 'X';  // dead
    pid_t parent = 0;
    std::string name;
  };
  static Stat StatOf(pid_t process) {
    Stat stat;
    std::ifstream(absl::StrCat("/proc/", process, "/stat")) >> process >>
        stat.name >> stat.state >> stat.parent;
    return stat;
  }
  static bool IsRunning(pid_t process) {
    const char state = StatOf(process).state;
    return state != 'X' && state != 'Z';
  }
  // Waits until the shell condition holds.
  static void Until(const std::string& condition) {
    Run("timeout 30 sh -c 'until " + condition + "; do sleep 0.02; done'");
  }
  static void UntilEnded(pid_t process) {
    Until(absl::StrCat("! grep -qs \") [^Z]\" /proc/", process, "/stat"));
  }
  // Returns 0 if the guard's parent is not the warden.
  static pid_t WardenOf(const Job& job) {
    const pid_t parent = StatOf(job.guard).parent;
    return StatOf(parent).parent == job.registryctl->pid() ? parent : 0;
  }
  static void Kill(pid_t process, int signal = SIGKILL) {
    ASSERT_GT(process, 1);
    EXPECT_EQ(kill(process, signal), 0);
  }

  static void ExpectNextHolderToBeAlone(const Job& job) {
    Run(absl::StrCat(kRunJob, "--timeout=30s -- test ! -e /proc/", job.worker));
  }
};

TEST_F(LeftoversTest, AKilledGuardLeavesNoProcess) {
  for (const char* holder : {kRunJob, kLockJob}) {
    const Job job = StartJob(holder);
    Kill(job.guard);
    EXPECT_THAT(Await(job.registryctl, "registryctl: the helper process"),
                HasSubstr("the command was stopped too"));
    EXPECT_EQ(job.registryctl->Wait(), 123);
    EXPECT_FALSE(IsRunning(job.worker)) << holder;
    ExpectNextHolderToBeAlone(job);
  }
}

// The stopped warden stands for a busy machine. Neither the guard's connection
// nor its exited process may give the name away.
TEST_F(LeftoversTest, TheNameOfAKilledGuardIsHeldUntilNoProcessIsLeft) {
  const Job job = StartJob(absl::StrCat(kRunJob, "--ttl=1h "));
  const pid_t warden = WardenOf(job);
  Kill(warden, SIGSTOP);
  Kill(job.guard);
  UntilEnded(job.guard);
  Run(absl::StrCat(kRunJob, "--timeout=0s -- true"), 124);
  Kill(warden, SIGCONT);
  EXPECT_EQ(job.registryctl->Wait(), 123);
  EXPECT_FALSE(IsRunning(job.worker));
}

// No leader sees the connection close, and the lease outlasts the test.
TEST_F(LeftoversTest, TheNameIsTakenOverWhenBothHelpersDiedWithTheLeader) {
  const Job job = StartJob(absl::StrCat(kRunJob, "--ttl=1h "));
  const pid_t warden = WardenOf(job);
  cluster_->Kill(0);
  Kill(job.guard);
  UntilEnded(job.guard);
  UntilEnded(warden);
  ASSERT_TRUE(cluster_->StartAll().ok());
  ExpectNextHolderToBeAlone(job);
}

TEST_F(LeftoversTest, AKilledWardenLeavesNoProcess) {
  const Job job = StartJob(kLockJob);
  Kill(WardenOf(job));
  EXPECT_THAT(Await(job.registryctl, "registryctl: the helper process"),
              HasSubstr("the command was stopped too"));
  EXPECT_EQ(job.registryctl->Wait(), 123);
  ExpectNextHolderToBeAlone(job);
}

// As `timeout -s KILL` does it. The command dies first, and the stopped guard
// sees that only when registryctl is dead too.
TEST_F(LeftoversTest, AKilledProcessGroupLeavesNoProcess) {
  const Job job = StartJob(kRunJob);
  Kill(job.guard, SIGSTOP);
  const pid_t command = StatOf(job.worker).parent;
  Kill(command);
  UntilEnded(command);
  kill(-job.registryctl->pid(), SIGKILL);
  job.registryctl->Wait();
  kill(job.guard, SIGCONT);
  ExpectNextHolderToBeAlone(job);
}

TEST_F(LeftoversTest, KillingByNameLeavesNoProcess) {
  const Job job = StartJob(kRunJob);
  const pid_t warden = WardenOf(job);
  Until(absl::StrCat("! grep -q registryctl /proc/", warden, "/comm /proc/",
                     warden, "/cmdline"));
  Kill(job.guard, SIGSTOP);
  job.registryctl->Kill();
  Kill(job.guard);
  ExpectNextHolderToBeAlone(job);
}

TEST_F(LeftoversTest, ADaemonEndsWithTheGuardThatHoldsItsName) {
  const Job job = StartJob(kRunJob, "true");
  EXPECT_EQ(job.registryctl->Wait(), 0);
  Run(absl::StrCat(kRunJob, "--timeout=0s -- true"), 124);
  EXPECT_TRUE(IsRunning(job.worker));
  Kill(job.guard);
  ExpectNextHolderToBeAlone(job);
}

TEST_F(LeftoversTest, AChildFromBeforeExecIsNotTheCommands) {
  const Child script = Start(absl::StrCat("sleep 100 & echo other $!; exec ",
                                          kRunJob, "-- sh -c 'kill -9 $PPID'"));
  const pid_t other = std::stoi(Await(script, "other "));
  script->Wait();
  EXPECT_TRUE(IsRunning(other));
  Kill(other);
}

TEST_F(LeftoversTest, AKilledCheckerLeavesNoProcess) {
  Run("registryctl run pool web v --own-key --check='sleep 100 & "
      "echo $! >$D/check; kill -9 $PPID; wait' -- sleep 100",
      123);
  UntilEnded(std::stoi(Run("cat $D/check")));
}

// A process enters the container, as with `kubectl exec`, and leaves a child.
TEST_F(LeftoversTest, TheFirstProcessOfAContainerReapsOrphans) {
  const std::string container = "unshare -p -f --kill-child --mount-proc ";
  TEST_NEEDS(Works(container + "true"), "a PID namespace");
  Run("registryctl create services --kind=unique");
  for (const auto& [command, ready] :
       {std::pair("run services web v -- sh -c 'echo begun; exec sleep 100'",
                  "begun"),
        {"register services db v --hold", "held until"},
        {"watch services --run='exit 7'",
         "registryctl watch: --run: the command exited with code 7"}}) {
    const Child outer =
        Start(absl::StrCat("exec ", container, "registryctl 2>&1 ", command));
    Await(outer, ready);
    pid_t first = 0;
    std::ifstream(absl::StrCat("/proc/", outer->pid(), "/task/", outer->pid(),
                               "/children")) >>
        first;
    const std::string enter = absl::StrCat("nsenter -p -t ", first, " ");
    const int orphan =
        std::stoi(Run(enter + "sh -c 'sleep 100 >/dev/null & echo $!'"));
    Run(absl::StrCat(enter, "sh -c 'kill ", orphan, "'"));
    Until(absl::StrCat("test ! -e /proc/", first, "/root/proc/", orphan));
  }
}

TEST_F(LeftoversTest, AStoppedWatchWaitsForItsCommand) {
  Run("registryctl create services --kind=unique; mkfifo $D/go");
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) {
    const Child watch = Start(
        "exec registryctl watch services 2>&1 "
        "--run='echo begun; read line <$D/go; echo finished'");
    Await(watch, "begun");
    watch->Signal(number);
    Await(watch, "registryctl watch: --run: received SIG");
    EXPECT_TRUE(watch->running());
    Run("echo >$D/go");
    EXPECT_EQ(watch->ReadOutput(), "finished\n");
    EXPECT_EQ(watch->Wait(), 128 + number);
  }
}

// The worker ignores SIGTERM, and is in another session.
TEST_F(LeftoversTest, AStoppedWatchKillsAHungCommandButNoDaemon) {
  Run("registryctl create services --kind=unique");
  const Child watch = Start(
      "exec registryctl watch services --run='(setsid sleep 100 & "
      "echo daemon $!); (trap \"\" TERM; exec setsid sleep 100) & "
      "echo worker $!; wait'");
  const pid_t daemon = std::stoi(Await(watch, "daemon "));
  const pid_t worker = std::stoi(Await(watch, "worker "));
  watch->Signal(SIGTERM);
  EXPECT_EQ(watch->Wait(), 128 + SIGTERM);
  UntilEnded(worker);
  EXPECT_TRUE(IsRunning(daemon));
  Kill(daemon);
}

// As with Ctrl-C, which ends the shell but not its background processes.
TEST_F(LeftoversTest, AGroupSignalEndsTheOrphansOfOnlyTheCurrentRun) {
  Run("registryctl create services --kind=unique");
  const Child watch = Start(
      "exec registryctl watch services --run='sh -c \"echo child \\$\\$; "
      "exec sleep 100\" & test ! -e $D/ran || wait; touch $D/ran'");
  const pid_t earlier = std::stoi(Await(watch, "child "));
  Run("registryctl register services web v --ttl=1h");
  const pid_t current = std::stoi(Await(watch, "child "));
  EXPECT_EQ(kill(-watch->pid(), SIGINT), 0);
  EXPECT_EQ(watch->Wait(), 128 + SIGINT);
  EXPECT_FALSE(IsRunning(current));
  EXPECT_TRUE(IsRunning(earlier));
  Kill(earlier);
}

TEST_F(LeftoversTest, TheCommandOfAStoppedWatchCanCleanUp) {
  Run("registryctl create services --kind=unique");
  std::ofstream(folder_.path() + "/job")
      << "trap 'echo cleaned; exit' TERM; sleep 100 & echo begun; wait";
  const Child watch = Start(
      "exec registryctl watch services "
      "--run='registryctl lock job --ttl=1h -- sh $D/job; true'");
  Await(watch, "begun");
  watch->Signal(SIGTERM);
  Await(watch, "cleaned");
  EXPECT_EQ(watch->Wait(), 128 + SIGTERM);
  Run("registryctl lock job --timeout=30s -- true");
}

TEST_F(LeftoversTest, TheCommandOfAWatchFindsSignalsAsTheyWere) {
  Run("registryctl create services --kind=unique");
  const Child watch = Start(
      "trap '' HUP; exec registryctl watch services "
      "--run='exec grep SigBlk /proc/self/status'");
  EXPECT_EQ(Await(watch, "SigBlk") + "\n",
            Run("grep SigBlk /proc/self/status").substr(6));
  watch->Signal(SIGHUP);
  watch->Signal(SIGTERM);
  EXPECT_EQ(watch->Wait(), 128 + SIGTERM);
}

}  // namespace
}  // namespace raregistry::tools
