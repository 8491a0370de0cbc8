// The scripts of examples/scripts, each as it stands, against a real cluster
// whose leader is killed in between.
#include <signal.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"
#include "tools/ctl/shell_lines.h"

namespace raregistry::tools {
namespace {

using testing::HasSubstr;

class ScriptsTest : public ShellTest {
 protected:
  ScriptsTest() : ShellTest(3) {}
  void SetUp() override {
    ShellTest::SetUp();
    Run("registryctl create services --kind=unique");
  }

  void KillTheLeader() {
    const size_t leader = cluster_->FindLeader();
    cluster_->Kill(leader);
    ASSERT_TRUE(cluster_->Start(leader).ok());
  }
  std::string ReadFile(const std::string& path) const {
    std::ifstream file(path);
    std::stringstream text;
    text << file.rdbuf();
    return text.str();
  }
};

TEST_F(ScriptsTest, JobsDeploymentsAndElections) {
  const std::string here = "examples/scripts/";
  const auto first =
      Start(here + "run-once.sh report sh -c 'echo begun; sleep 100'");
  ASSERT_TRUE(first->WaitForLine("begun", raft::Millis(20'000)).ok());
  EXPECT_EQ(Run(here + "run-once.sh report echo again"), "");
  KillTheLeader();

  const auto deployment = Start(here + "deploy.sh echo migrates");
  Run("registryctl register services db 10.0.0.9:5432 --ttl=60s");
  EXPECT_EQ(deployment->ReadOutput(), "migrates 10.0.0.9:5432\n");

  const auto leader =
      Start(here + "elect.sh scheduler sh -c 'echo leads; exec sleep 100'");
  ASSERT_TRUE(leader->WaitForLine("leads", raft::Millis(20'000)).ok());
  KillTheLeader();
  Run("registryctl unregister locks scheduler --force");
  ASSERT_TRUE(leader->WaitForLine("leads", raft::Millis(60'000)).ok());
}

TEST_F(ScriptsTest, AJobRunsOnceInEachPeriod) {
  const std::string script = "examples/scripts/run-once.sh ";
  const std::string century = script + "--period=36500d 'a job' ";
  Run(century + "no-such-command", 125);
  Run(century + "sh -c 'registryctl records put locks \"a job\" 1; kill -9 $$'",
      128 + SIGKILL);
  EXPECT_EQ(Run(century + "echo again"), "");
  EXPECT_EQ(Run(script + "'a job' echo without"), "without\n");
  const std::string second = script + "--period 1s 'a job' echo 'two  words'";
  EXPECT_EQ(Run(second + " && sleep 1 && " + second),
            "two  words\ntwo  words\n");
  Run("registryctl records put locks early.period 99999999999");
  Run(script + "--period=1h early true", 125);
  for (const char* period : {"", "0s", "10", "30mins", "1h30m"}) {
    Run(absl::StrCat(script, "--period=", period, " job true"), 125);
  }
}

TEST_F(ScriptsTest, AServiceAndItsProxy) {
  const std::string here = "examples/scripts/";
  const std::string config = folder_.path() + "/web.conf";
  const auto proxy = Start("exec " + here + "proxy-config.sh " + config);
  // The line that systemd would run, with another program.
  std::istringstream unit(ReadFile(here + "web.service"));
  std::string start;
  for (std::string line; std::getline(unit, line);) {
    if (line.starts_with("ExecStart=")) start = line.substr(10);
  }
  const std::string words = start.substr(0, start.find(" nginx"));
  const auto service = Start(absl::StrCat(
      "exec ",
      absl::StrReplaceAll(words, {{"127.0.0.1:8080", cluster_->endpoints()[0]},
                                  {"=3s", "=10ms"}}),
      " sleep 100"));
  KillTheLeader();
  while (ReadFile(config) != "server 10.0.0.7:8080;\n") {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_THAT(Run(here + "clean-up.sh 10.0.0.7"), HasSubstr("removed 1"));
  // As systemd stops it: a good end.
  service->Signal(SIGTERM);
  EXPECT_EQ(service->Wait(), 128 + SIGTERM);
}

TEST_F(ScriptsTest, BackupsCountersAndHealth) {
  const std::string here = "examples/scripts/";
  const std::string saved = folder_.path() + "/names.jsonl";
  EXPECT_EQ(Run(here + "next-number.sh builds"), "1\n");
  KillTheLeader();
  EXPECT_EQ(Run(here + "next-number.sh builds"), "2\n");
  Run(here + "backup.sh " + saved);
  EXPECT_THAT(ReadFile(saved), HasSubstr("\"key\":\"builds\",\"value\":2}"));
  Run("registryctl unregister counters builds --force");
  Run(here + "restore.sh " + saved);
  EXPECT_EQ(Run(here + "next-number.sh builds"), "3\n");
  EXPECT_EQ(Run(here + "ready.sh"), "registry: ready\n");
  EXPECT_THAT(Run(here + "dashboard.sh"), HasSubstr("counters"));
  cluster_->Kill(0);
  cluster_->Kill(1);
  EXPECT_EQ(Run(here + "ready.sh", 1), "registry: nobody leads\n");
}

}  // namespace
}  // namespace raregistry::tools
