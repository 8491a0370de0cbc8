// Tests of the rejoin world, and of relabeling on a simulated disk.
#include <map>
#include <string>

#include "gtest/gtest.h"
#include "raft/storage/relabel.h"
#include "raft/testing/long_suite.h"
#include "registry/enrollment/applicant.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/worlds.h"
#include "sim/simulation.h"

namespace raregistry::sim {
namespace {

SimulationResult SimulateRejoin(uint64_t seed) {
  return Simulate(DrawWorld("rejoin", {.seed = seed}));
}

TEST(RejoinWorldTest, SurvivesEveryKindOfFault) {
  std::map<std::string, uint64_t> counts;
  const uint64_t seeds = raft::Shortened(100, 4);
  for (uint64_t seed = 1; seed <= seeds; ++seed) {
    const SimulationResult result = SimulateRejoin(seed);
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation.text;
    }
    for (const auto& [name, count] : result.faults) counts[name] += count;
    for (const auto& [name, count] : result.counts) counts[name] += count;
  }
  for (const char* name :
       {"disk_wiped", "blank_image_restored", "old_disk_reattached",
        "disk_cloned", "configuration_cloned", "rejoin+partition",
        "number_removed", "majority_lost", "power_cut_in_setup"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
  EXPECT_GT(counts["enrollments"], seeds);
}

// Founders start over, restart and get late hellos. A clone follows the
// founding.
TEST(RejoinWorldTest, AnInterruptedFoundingCompletesOnce) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    Draws draws(seed, Stream::kFaults);
    const auto victim = [&] {
      return Victim{static_cast<uint32_t>(draws.Below(3))};
    };
    const auto time = [&] { return draws.Between(1, 1'000'000); };
    Scenario scenario{.seed = seed,
                      .config = {.first_voters = seed % 4 == 0 ? 1U : 0U,
                                 .clients = 1,
                                 .length_us = 2'000'000},
                      .plan = {.heal_at_us = 2'000'000},
                      .workloads = {{"rejoin"}}};
    for (const Fault& fault : std::vector<Fault>{
             WipeDisk{victim()}, Crash{victim()}, Crash{victim()},
             Partition{.with = victim(), .length_us = time()},
             CloneNode{{0}, false, time()}}) {
      AddFault(time(), fault, &scenario);
    }
    for (const Violation& violation : Simulate(scenario).violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation.text;
    }
  }
}

// The workload accepts a stalled run only if a node reports the stall.
TEST(RejoinWorldTest, ReportsAStallAfterADiskIsLostInTheFirstElection) {
  uint64_t stalled = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Scenario scenario{.seed = seed,
                      .config = {.clients = 1, .length_us = 1'000'000},
                      .plan = {.heal_at_us = 1'000'000},
                      .workloads = {{"rejoin"}}};
    scenario.config.links.delay_us = 20'000;
    AddFault(800'000, WipeDisk{.victim = {0}, .down_us = 1'000}, &scenario);
    const SimulationResult result = Simulate(scenario);
    for (const Violation& violation : result.violations) {
      ADD_FAILURE() << "seed " << seed << ": " << violation.text;
    }
    for (const auto& [name, count] : result.counts) {
      if (name == "stalled") stalled += count;
    }
  }
  EXPECT_GT(stalled, 0U);
}

TEST(RejoinWorldTest, IsDeterministic) {
  EXPECT_EQ(SimulateRejoin(7).digest, SimulateRejoin(7).digest);
}

class RelabelTest : public testing::Test {
 protected:
  RelabelTest() {
    after_.identity.node.incarnation = 2;
    after_.identity.version = raft::kFirstVersion;
    after_.disk = {.disk = raft::DiskId(8), .cluster = raft::FoundingId(9)};
    EXPECT_TRUE(Format(&disk_, "d", before_.identity, before_.disk).ok());
    EXPECT_TRUE(OpenDirectory(&disk_).ok());
  }
  static absl::StatusOr<raft::storage::OpenResult> OpenDirectory(
      SimDisk* disk) {
    return Open(disk, "d", raft::storage::StorageOptions::Tiny());
  }

  const registry::DirectoryLabel before_ =
      registry::UnenrolledLabel(raft::ClusterId(1), 3, raft::DiskId(7));
  registry::DirectoryLabel after_ = before_;
  SimDisk disk_;
};

TEST_F(RelabelTest, IsAtomicAtEveryPowerCut) {
  bool completed = false;
  for (uint64_t attempt = 0; !completed; ++attempt) {
    SimDisk disk = disk_;
    disk.set_hook([left = attempt / 16](const FileOperation&) mutable {
      return left-- == 0 ? absl::AbortedError("cut") : absl::OkStatus();
    });
    completed = Relabel(&disk, "d", after_.identity, after_.disk).ok();
    ASSERT_TRUE(completed || disk.dead());
    disk.set_hook(nullptr);
    disk.Crash(attempt);
    ASSERT_EQ(FinishRelabel(&disk, "d"), absl::OkStatus()) << attempt;
    const auto opened = OpenDirectory(&disk);
    ASSERT_EQ(opened.status(), absl::OkStatus()) << attempt;
    const auto& expected =
        completed || opened->recovered.identity.node == after_.identity.node
            ? after_
            : before_;
    EXPECT_EQ(opened->recovered.identity, expected.identity);
    EXPECT_EQ(opened->recovered.disk, expected.disk);
  }
}

TEST_F(RelabelTest, AReadErrorNeverLetsAStrayFileDeleteTheLog) {
  ASSERT_TRUE(
      OpenDirectory(&disk_)->storage->Append({{.term = raft::Term(1)}}).ok());
  ASSERT_TRUE(
      ReplaceFile(&disk_, "d", "identity.next", EncodeIdentity(after_.identity))
          .ok());
  for (const auto of : {OperationClass::kRead, OperationClass::kOther}) {
    for (uint32_t skip = 0; skip < 12; ++skip) {
      SimDisk disk = disk_;
      disk.FailLater({of, skip});
      EXPECT_FALSE(FinishRelabel(&disk, "d").ok());
      EXPECT_EQ(disk.StateDigest(), disk_.StateDigest());
    }
  }
}

TEST_F(RelabelTest, RefusesADirectoryWithAVote) {
  ASSERT_TRUE(OpenDirectory(&disk_)
                  ->storage
                  ->Append({{.token = raft::PersistToken(1),
                             .term = raft::Term(1),
                             .vote = {1, 1}}})
                  .ok());
  const uint64_t contents = disk_.StateDigest();
  EXPECT_TRUE(absl::IsFailedPrecondition(
      Relabel(&disk_, "d", after_.identity, after_.disk)));
  EXPECT_EQ(disk_.StateDigest(), contents);
}

}  // namespace

}  // namespace raregistry::sim
