// `registryctl run`, `lock` and `watch` where a command is not alone: other
// users, containers, service managers, daemons, operators.
#include <signal.h>
#include <unistd.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/testing/skip.h"
#include "tools/ctl/shell_lines.h"

namespace raregistry::tools {
namespace {

using testing::EndsWith;
using testing::HasSubstr;

class ProcessEnvironmentTest : public ShellTest {};

TEST_F(ProcessEnvironmentTest, AMisspelledVariableGetsAWarning) {
  const std::string status = "RAREGISTRY_TSL=private registryctl status";
  EXPECT_EQ(Run(status + " 2>&1 >/dev/null"),
            "registryctl: warning: the environment variable \"RAREGISTRY_TSL\" "
            "is not a setting and is ignored; did you mean RAREGISTRY_TLS?\n");
}

// As sudo runs it: the guard may not signal it.
TEST_F(ProcessEnvironmentTest, AnUnkillableProcessIsNamed) {
  const std::string as_other = "setpriv --reuid=65534 --clear-groups ";
  const std::string powerless = "setpriv --bounding-set=-kill ";
  // Bazel's sandbox may have only one user, so CI allows this skip.
  if (!Works(powerless + as_other + "true")) {
    GTEST_SKIP() << "SKIPPED: needs root, to run a program as another user";
  }
  const Child child =
      Start("exec " + powerless + "registryctl lock job --ttl=600ms -- " +
            as_other + "sh -c 'echo begun $$; exec sleep 100' 2>&1");
  const std::string process = Await(child, "begun ");
  child->Signal(SIGUSR1);
  EXPECT_THAT(Await(child, "registryctl: cannot forward SIGUSR1"),
              HasSubstr(process));
  Run("registryctl unregister locks job --force");
  EXPECT_THAT(Await(child, "registryctl: the name job was lost"),
              HasSubstr("could not stop process " + process));
  EXPECT_EQ(child->Wait(), 123);
  kill(std::stoi(process), SIGKILL);

  Run("registryctl create pool --kind=duplicate");
  const Child instance = Start(
      "exec " + powerless +
      "registryctl run pool web v --check='sleep 0.5; kill -9 $PPID' -- " +
      as_other + "sh -c 'echo begun $$; exec sleep 100' 2>&1");
  const std::string server = Await(instance, "begun ");
  EXPECT_THAT(Await(instance, "registryctl: the helper process"),
              HasSubstr("could not stop process " + server));
  EXPECT_EQ(instance->Wait(), 123);
  kill(std::stoi(server), SIGKILL);

  const Child unguarded =
      Start("exec " + powerless + "registryctl lock other -- " + as_other +
            "sh -c 'echo begun $$ $PPID; exec sleep 100' 2>&1");
  const std::string job_and_guard = Await(unguarded, "begun ");
  const pid_t job = std::stoi(job_and_guard);
  kill(std::stoi(job_and_guard.substr(job_and_guard.find(' '))), SIGKILL);
  EXPECT_THAT(Await(unguarded, "registryctl: the helper process"),
              HasSubstr(absl::StrCat("could not stop process ", job)));
  EXPECT_EQ(unguarded->Wait(), 123);
  kill(job, SIGKILL);

  const Child watch =
      Start("exec " + powerless + "registryctl watch pool --run='exec " +
            as_other + "sh -c \"echo begun \\$\\$; exec sleep 100\"' 2>&1");
  const std::string reload = Await(watch, "begun ");
  watch->Signal(SIGTERM);
  EXPECT_THAT(Await(watch, "registryctl watch: --run: the command did not"),
              HasSubstr("could not stop process " + reload));
  EXPECT_EQ(watch->Wait(), 128 + SIGTERM);
  kill(std::stoi(reload), SIGKILL);
}

TEST_F(ProcessEnvironmentTest, ACommandEndsWithItsLockWithoutProc) {
  std::string no_proc = "unshare -m sh -c 'mount -t tmpfs none /proc && ";
#ifdef RAREGISTRY_SANITIZED
  // LeakSanitizer fails without /proc, and also reads its options from there.
  no_proc +=
      "mkdir /proc/self && printf \"ASAN_OPTIONS=detect_leaks=0\\0\" "
      ">/proc/self/environ && ";
#endif
  TEST_NEEDS(Works(no_proc + "true'"), "a mount namespace");
  const Child child =
      Start("exec " + no_proc +
            "exec registryctl lock job --ttl=600ms -- sh -c \"sleep 100 & "
            "echo begun \\$!; wait\"'");
  const pid_t left = std::stoi(Await(child, "begun "));
  Run("registryctl unregister locks job --force");
  EXPECT_EQ(child->Wait(), 123);
  EXPECT_EQ(kill(left, 0), -1);
}

// The kernel kills all processes of a container with its first one.
TEST_F(ProcessEnvironmentTest, AContainerGivesItsLockBack) {
  const std::string container = "unshare -p -f --mount-proc ";
  TEST_NEEDS(Works(container + "true"), "a PID namespace");
  const std::string free = "registryctl lock job --timeout=0s -- true";
  for (int i = 0; i < 5; ++i) {
    Run(container + "registryctl lock job -- true");
    Run(free);
  }
  // Processes that the command left behind end as well.
  Run(container + "registryctl lock job -- sh -c 'sleep 100 >&- & exit 7'", 7);
  Run(free);
}

TEST_F(ProcessEnvironmentTest, TheCommandIsTheOneThatAServiceManagerMeans) {
  const std::string show =
      "registryctl lock job -- sh -c 'echo $LISTEN_PID $WATCHDOG_PID $$'";
  const std::string out =
      Run("LISTEN_PID=$$ LISTEN_FDS=1 WATCHDOG_PID=$$ exec " + show);
  const std::string process = out.substr(0, out.find(' '));
  EXPECT_EQ(out, absl::StrCat(process, " ", process, " ", process, "\n"));
  EXPECT_THAT(Run("LISTEN_PID=1 WATCHDOG_PID=1 exec " + show),
              testing::StartsWith("1 1 "));
}

// A daemon keeps the lock, but keeps the caller's pipe only until it closes it.
TEST_F(ProcessEnvironmentTest, ADaemonThatIsLeftIsNamed) {
  const std::string daemon = std::string(
      absl::StripSuffix(Run("exec 3>&1; exec registryctl lock job -- sh -c "
                            "'sleep 100 >&- 2>&- 3>&- & echo $!'"),
                        "\n"));
  const Child next = Start("exec registryctl lock job -- echo next 2>&1");
  EXPECT_THAT(Await(next, "registryctl: waiting for job, held by process "),
              EndsWith(":" + daemon + "\""));
  kill(std::stoi(daemon), SIGKILL);
  Await(next, "next");
}

TEST_F(ProcessEnvironmentTest, ALockInItselfIsRefused) {
  EXPECT_THAT(
      Run("registryctl lock a -- registryctl lock b -- "
          "registryctl lock a -- echo never 2>&1",
          125),
      HasSubstr("a is already held by an enclosing `registryctl lock`"));
  EXPECT_EQ(Run("registryctl lock a -- registryctl lock b -- echo both"),
            "both\n");
}

// An operator takes a service out of rotation: it may finish its work.
TEST_F(ProcessEnvironmentTest, ARemovedNameEndsNoService) {
  const std::string service =
      "exec registryctl run services web here --ttl=600ms -- signal_teller "
      "2>&1";
  const Child drained = Start(service);
  Await(drained, "begun");
  Run("registryctl unregister services web --force");
  Await(drained, "registryctl: web was unregistered by an operator");
  drained->Signal(SIGTERM);
  EXPECT_EQ(drained->ReadOutput(), "SIGTERM\n");
  EXPECT_EQ(drained->Wait(), 0);

  const Child replaced = Start(service);
  Await(replaced, "begun");
  Run("registryctl unregister services web --force");
  const Child other =
      Start("exec registryctl run services web there -- signal_teller");
  Await(other, "begun");
  EXPECT_THAT(replaced->ReadOutput(), HasSubstr("SIGTERM\n"));
  EXPECT_EQ(replaced->Wait(), 123);
}

TEST_F(ProcessEnvironmentTest, AHolderNoticesTheRemovalOfItsNameAndRegistry) {
  for (const std::string more : {"true", "registryctl drop services"}) {
    Run("registryctl create services --kind=unique");
    const Child holder =
        Start("exec registryctl register services web 1 --hold --ttl=3s 2>&1");
    Await(holder, "held until");
    Run("registryctl unregister services web --force && " + more);
    EXPECT_THAT(holder->ReadOutput(), HasSubstr("not_found"));
    EXPECT_NE(holder->Wait(), 0);
  }
}

TEST_F(ProcessEnvironmentTest, HoldersStopWhenTheirLeaseExpires) {
  const Child locker = Start(
      "exec registryctl lock job --ttl=2s -- sh -c 'echo begun; exec sleep "
      "1000'");
  Await(locker, "begun");
  const Child holder =
      Start("exec registryctl register locks web 1 --hold --ttl=2s 2>&1");
  Await(holder, "held until");
  cluster_->Kill(0);
  EXPECT_EQ(locker->Wait(), 123);
  EXPECT_THAT(holder->ReadOutput(), HasSubstr("session_expired"));
  EXPECT_NE(holder->Wait(), 0);
}

// The new cluster counts its revisions from 1, below what the watch knows.
TEST_F(ProcessEnvironmentTest, AWatchContinuesInAReformattedCluster) {
  const std::string create = "registryctl create services --kind=unique; ";
  Run(create + create + create +
      "registryctl register services old 1 --ttl=1m");
  const Child watch = Start(
      "registryctl watch services | while read -r _ rest; do echo $rest; done");
  Await(watch, "complete");
  cluster_->Kill(0);
  std::vector<std::string> format = cluster_->Command(0);
  format.insert(format.begin() + 1, "format");
  Run("rm -r " + cluster_->data_dir(0) + "; " + absl::StrJoin(format, " "));
  ASSERT_TRUE(cluster_->Start(0).ok());
  Run(create + "registryctl register services new 2 --ttl=1m");
  Await(watch, "registered new");
  kill(-watch->pid(), SIGKILL);
}

TEST_F(ProcessEnvironmentTest, AConflictNamesTheHoldersProgramAndMachine) {
  const Child holder = Start(
      "RAREGISTRY_PROGRAM=nightly RAREGISTRY_MACHINE=host-a exec registryctl "
      "lock job -- sh -c 'echo begun; exec sleep 100'");
  Await(holder, "begun");
  const auto names_holder = HasSubstr(" (nightly on host-a) ");
  EXPECT_THAT(Run("registryctl register locks job v --ttl=1s 2>&1", 1),
              names_holder);
  for (const char* command : {"lock job", "run locks job v"}) {
    for (const char* timeout : {"0s", "500ms"}) {
      EXPECT_THAT(Run(absl::StrCat("registryctl ", command,
                                   " --timeout=", timeout, " -- true 2>&1"),
                      124),
                  names_holder)
          << command << " " << timeout;
    }
  }
}

}  // namespace
}  // namespace raregistry::tools
