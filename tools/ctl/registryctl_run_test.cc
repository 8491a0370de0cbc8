// registryctl run and lock, as processes against a real cluster that loses its
// leader meanwhile. RAREGISTRY_LOCKS: how many commands want one lock (200 in a
// long run).
#include <signal.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"

namespace raregistry::tools {
namespace {

using Child = std::unique_ptr<ChildProcess>;

class RunTest : public testing::Test {
 protected:
  void SetUp() override {
    auto cluster = LocalCluster::Create(
        {.registryd = "tools/registryd", .folder = folder_.path()});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    ASSERT_TRUE(cluster_->StartAll().ok());
    setenv("RAREGISTRY_ENDPOINTS",
           absl::StrJoin(cluster_->endpoints(), ",").c_str(), 1);
  }
  Child Start(const std::vector<std::string>& words) {
    std::vector<std::string> argv = {"tools/registryctl"};
    argv.insert(argv.end(), words.begin(), words.end());
    auto child =
        ChildProcess::Start(argv, {.stderr_path = folder_.path() + "/errors"});
    EXPECT_TRUE(child.ok()) << child.status();
    return *std::move(child);
  }
  int Run(const std::vector<std::string>& words, std::string* out = nullptr) {
    const Child child = Start(words);
    const std::string said = child->ReadOutput();
    if (out != nullptr) *out = said;
    return child->Wait();
  }
  std::string Read(const std::string& name) const {
    std::ifstream file(folder_.path() + "/" + name);
    std::stringstream text;
    text << file.rdbuf();
    return text.str();
  }

  TemporaryFolder folder_{"run-test-"};
  std::unique_ptr<LocalCluster> cluster_;
};

TEST_F(RunTest, TheNameIsThereWhileTheCommandRuns) {
  std::string out;
  EXPECT_EQ(Run({"run", "services", "web", "here", "--", "tools/registryctl",
                 "wait", "services", "web", "--output=value"},
                &out),
            0);
  EXPECT_EQ(out, "here\n");
  EXPECT_EQ(Run({"wait", "services", "web", "--timeout=0s"}), 1);
  EXPECT_EQ(Run({"wait", "services", "web", "--gone"}), 0);
  EXPECT_EQ(Run({"run", "services", "web", "x", "--", "sh", "-c", "exit 7"}),
            7);
  EXPECT_EQ(Run({"run", "services", "web", "x", "--", "no-such-program"}), 127);
  EXPECT_EQ(Run({"run", "services", "web", "x"}), 125);
}

TEST_F(RunTest, AWaitThatLosesTheClusterDoesNotClaimThatTheNameIsFree) {
  const Child wait = Start({"wait", "missing", "web", "--timeout=3s"});
  sleep(1);
  cluster_.reset();
  EXPECT_EQ(wait->Wait(), 3);
}

TEST_F(RunTest, ReplicasShareANameOfADuplicateRegistry) {
  ASSERT_EQ(Run({"create", "pool", "--kind=duplicate"}), 0);
  std::string out;
  EXPECT_EQ(Run({"run", "pool", "api", "one", "--", "tools/registryctl", "run",
                 "pool", "api", "two", "--", "tools/registryctl", "count",
                 "pool", "api", "--output=value"},
                &out),
            0);
  EXPECT_EQ(out, "2\n");
  EXPECT_EQ(Run({"wait", "pool", "api", "--gone"}), 0);
}

TEST_F(RunTest, ALockThatIsTakenIsNotWaitedForIfAsked) {
  const Child first =
      Start({"lock", "job", "--", "sh", "-c", "echo begun; exec sleep 100"});
  ASSERT_TRUE(first->WaitForLine("begun", raft::Millis(20'000)).ok());
  EXPECT_EQ(Run({"lock", "job", "--timeout=0s", "--", "echo", "never"}), 124);
  // Nothing of the command is left when the next one begins.
  first->Kill();
  std::string out;
  EXPECT_EQ(Run({"lock", "job", "--", "sh", "-c", "echo next"}, &out), 0);
  EXPECT_EQ(out, "next\n");
  // Removing the name stops the command.
  const Child last = Start({"lock", "job", "--ttl=600ms", "--", "sh", "-c",
                            "echo begun; sleep 100"});
  ASSERT_TRUE(last->WaitForLine("begun", raft::Millis(20'000)).ok());
  EXPECT_EQ(Run({"unregister", "locks", "job", "--force"}), 0);
  EXPECT_EQ(last->Wait(), 123);
}

// Nothing closes its connections: machines that lose their power are like that.
TEST_F(RunTest, ALeaderThatHangsCostsNoLock) {
  const Child job = Start({"lock", "job", "--ttl=3s", "--", "sh", "-c",
                           "echo begun; sleep 4; echo finished"});
  ASSERT_TRUE(job->WaitForLine("begun", raft::Millis(20'000)).ok());
  kill(cluster_->pid(cluster_->FindLeader()), SIGSTOP);
  EXPECT_EQ(job->ReadOutput(), "finished\n") << Read("errors");
  EXPECT_EQ(job->Wait(), 0);
}

// The output of the commands shows whether two of them ever overlapped.
TEST_F(RunTest, CommandsOfOneLockNeverOverlap) {
  const char* many = std::getenv("RAREGISTRY_LOCKS");
  const int locks = many == nullptr ? 20 : std::atoi(many);
  const std::string log = folder_.path() + "/log";
  const std::string script =
      absl::StrCat("echo + $0 >>", log, "; sleep 0.02; echo - $0 >>", log);
  std::vector<Child> children;
  std::set<std::string> killed;
  for (int i = 0; i < locks; ++i) {
    children.push_back(
        Start({"lock", "job", "--", "sh", "-c", script, std::to_string(i)}));
  }
  // Kill some registryctl processes, and occasionally the leader.
  for (int i = 0; i < locks; i += 5) {
    std::this_thread::sleep_for(std::chrono::milliseconds(40));
    const auto victim =
        raft::Mix(static_cast<uint64_t>(i)) % static_cast<uint64_t>(locks);
    children[victim]->Kill();
    killed.insert(std::to_string(victim));
    if (i % 20 == 0) {
      const size_t node = static_cast<size_t>(i / 20) % 3;
      cluster_->Kill(node);
      ASSERT_TRUE(cluster_->Start(node).ok());
    }
  }
  for (int i = 0; i < locks; ++i) {
    const int code = children[static_cast<size_t>(i)]->Wait();
    if (!killed.contains(std::to_string(i))) {
      EXPECT_EQ(code, 0) << i << "\n" << Read("errors");
    }
  }
  std::istringstream lines(Read("log"));
  std::string active;
  std::set<std::string> had_their_turn;
  for (std::string sign, name; lines >> sign >> name;) {
    if (sign == "+") {
      EXPECT_TRUE(active.empty() || killed.contains(active))
          << name << " begins while " << active << " runs";
      active = name;
    } else {
      EXPECT_EQ(name, active) << "it wrote after another had begun";
      had_their_turn.insert(name);
      active.clear();
    }
  }
  for (int i = 0; i < locks; ++i) {
    const std::string name = std::to_string(i);
    EXPECT_TRUE(killed.contains(name) || had_their_turn.contains(name)) << name;
  }
}

}  // namespace
}  // namespace raregistry::tools
