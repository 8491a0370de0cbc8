// A majority of the disks is lost under load, and an operator follows
// docs/recovery.md. The history of the whole run must be linearizable. The
// leader's disk survives, because another disk may lack acknowledged writes.
#include <cstddef>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/server/posix_vfs.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/wal_recovery.h"
#include "registry/state/state_machine.h"
#include "tools/common/local_cluster.h"
#include "tools/load/judged_load.h"

namespace raregistry::tools {
namespace {

constexpr char kCurrent[] = "tools/registryd";

std::string OutputOf(const std::vector<std::string>& argv) {
  const auto process = ChildProcess::Start(argv);
  std::string output = process.value()->ReadOutput();
  EXPECT_EQ(process.value()->Wait(), 0) << output;
  return output;
}

uint64_t NumberAfter(const std::string& label, const std::string& text) {
  return std::stoull(text.substr(text.find(label) + label.size()));
}

class LostMajorityTest : public testing::Test {
 protected:
  void Run(size_t nodes) {
    cluster_ = LocalCluster::Create({.registryd = kCurrent,
                                     .folder = directory_.path(),
                                     .nodes = nodes})
                   .value();
    ASSERT_TRUE(cluster_->StartAll().ok());
    net::EventLoop loop;
    JudgedLoad load(&loop, {.endpoints = cluster_->endpoints()});
    load.Start();
    ASSERT_TRUE(load.WaitForAcks(1'000).ok());

    const size_t leader = cluster_->FindLeader();
    for (size_t i = 1; i <= nodes / 2 + 1; ++i) {
      cluster_->Kill((leader + i) % nodes);
      std::filesystem::remove_all(cluster_->data_dir((leader + i) % nodes));
    }
    loop.Turn(net::Now());  // writes that can no longer be committed
    const size_t survivor = StopAndChoose();
    // No session of this load has a lease.
    Registryd(survivor, {"recover", "--go", "--now"});
    ASSERT_TRUE(cluster_->Start(survivor).ok());
    for (size_t node = 0; node < nodes; ++node) {
      if (node != survivor) Join(node, survivor);
    }

    ASSERT_TRUE(load.WaitForAcks(1'000).ok());
    cluster_->Kill(survivor);  // the others have everything now
    ASSERT_TRUE(load.WaitForAcks(500).ok());
    ASSERT_TRUE(load.Finish().ok());
    EXPECT_EQ(load.Check(""), absl::OkStatus());
  }

 private:
  std::string Registryd(size_t node, const std::vector<std::string>& words) {
    std::vector<std::string> argv = cluster_->Command(node);
    argv.insert(argv.end(), words.begin(), words.end());
    return OutputOf(argv);
  }

  size_t StopAndChoose() {
    size_t best = 0;
    uint64_t highest = 0;
    for (size_t node = 0; node < cluster_->size(); ++node) {
      if (!cluster_->running(node)) continue;
      EXPECT_EQ(cluster_->Terminate(node), 0);
      const uint64_t rank =
          NumberAfter("  rank ", Registryd(node, {"recover"}));
      if (rank <= highest) continue;
      highest = rank;
      best = node;
    }
    return best;
  }

  void Join(size_t node, size_t survivor) {
    std::filesystem::remove_all(cluster_->data_dir(node));
    Registryd(node, {"format", "--incarnation=2"});
    ASSERT_TRUE(cluster_->Start(node).ok());
    OutputOf({"tools/registryctl",
              "--endpoints=" + cluster_->client_address(survivor), "member",
              "add",
              absl::StrCat(node + 1, ".2=", cluster_->peer_address(node), "/",
                           cluster_->client_address(node)),
              "--wait", "--timeout=60s"});
  }

  TemporaryFolder directory_{"lost-majority"};
  std::unique_ptr<LocalCluster> cluster_;
};

TEST_F(LostMajorityTest, TwoOfThree) { Run(3); }
TEST_F(LostMajorityTest, ThreeOfFive) { Run(5); }

// The member must be stopped, and its Raft log must begin with the first entry.
std::string DigestAt(const std::string& dir, raft::Index index) {
  net::PosixVfs vfs;
  const auto identity = raft::storage::ReadIdentity(&vfs, dir).value();
  const auto wal = raft::storage::RecoverWal(
      &vfs, dir + "/wal", {.cluster = identity.cluster, .node = identity.node},
      dir);
  registry::StateMachine state;
  for (const raft::Entry& entry : wal.value().log.entries) {
    if (entry.index <= index) state.Apply(entry);
  }
  EXPECT_EQ(state.applied(), index);
  return absl::StrFormat("%016x%016x", state.digest().high, state.digest().low);
}

TEST(BackupUnderLoadTest, IsRestoredAsTheStateThatAnotherMemberHad) {
  const TemporaryFolder directory("backup");
  const auto cluster =
      LocalCluster::Create({.registryd = kCurrent, .folder = directory.path()})
          .value();
  ASSERT_TRUE(cluster->StartAll().ok());
  const size_t leader = cluster->FindLeader();
  const size_t follower = (leader + 1) % 3;
  net::EventLoop loop;
  JudgedLoad load(&loop, {.endpoints = cluster->endpoints(), .in_flight = 64});
  load.Start();
  const raft::Time begun = net::Now();
  ASSERT_TRUE(load.WaitForAcks(20'000).ok());
  const std::string file = directory.path() + "/names.backup";
  const auto backup =
      ChildProcess::Start({"tools/registryctl",
                           "--endpoints=" + cluster->client_address(follower),
                           "backup", file})
          .value();
  ASSERT_TRUE(
      load.WaitUntil("no backup", [&] { return !backup->running(); }).ok());
  ASSERT_TRUE(load.WaitForAcks(1'000).ok());
  absl::PrintF("%d writes a second\n",
               load.acknowledged() * 1'000'000 / (net::Now() - begun).value());
  ASSERT_TRUE(load.Finish().ok());
  for (size_t node = 0; node < 3; ++node) cluster->Terminate(node);

  std::filesystem::remove_all(cluster->data_dir(follower));
  std::vector<std::string> restore = cluster->Command(follower);
  restore.insert(restore.end(), {"restore", file, "--now"});
  const raft::Index index(NumberAfter("at revision ", OutputOf(restore)));
  std::vector<std::string> look = cluster->Command(follower);
  look.emplace_back("recover");
  EXPECT_THAT(OutputOf(look),
              testing::HasSubstr(DigestAt(cluster->data_dir(leader), index)));
}

}  // namespace
}  // namespace raregistry::tools
