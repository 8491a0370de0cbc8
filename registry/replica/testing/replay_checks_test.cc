// Two harnesses have the same cluster ID and founders. Their recordings
// therefore look like those of one cluster that has split in two.
#include "registry/replica/replay_checks.h"

#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/little_endian.h"
#include "registry/recovery/survivor.h"
#include "registry/replica/recording.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::Term;
using testing::Contains;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

CheckedRecording Checked(const std::string& name, const std::string& file) {
  absl::StatusOr<CheckedRecording> checked = ReplayAndCheck(name, file);
  EXPECT_TRUE(checked.ok()) << checked.status();
  if (!checked.ok()) return {};
  EXPECT_FALSE(checked->report.mismatch.has_value());
  return *std::move(checked);
}

// Three traced nodes that have elected a leader in term 1.
struct TracedCluster {
  TracedCluster() {
    for (size_t i = 0; i < 3; ++i) world.TraceFrom(i);
    world.BootAll();
    first = world.Leader();
  }
  size_t Other(size_t step) const { return (first + step) % 3; }
  void Write(const std::string& text) {
    world.Do(
        world.Client(world.Leader()),
        {.operation = OpenSession{"nonce of " + text, raft::Millis(60'000)}});
    world.Run(raft::Millis(100));
  }
  void HandOver(size_t to) {
    Replica& leader = world.replica(world.Leader());
    leader.OnTime(world.now());
    leader.HandOver(ReplicaHarness::Id(to));
    leader.OnTurnEnd();
    world.Run(raft::Millis(100));
  }
  // Kills the node, and adds its recording.
  void End(size_t i, std::vector<CheckedRecording>* all) {
    world.Kill(i);
    all->push_back(Checked(ToString(ReplicaHarness::Id(i)),
                           std::exchange(world.trace(i).file, "")));
    EXPECT_THAT(all->back().violations, IsEmpty());
  }

  ReplicaHarness world{3};
  size_t first = 0;
};

std::vector<std::string> Contradictions(TracedCluster* a, TracedCluster* b) {
  std::vector<CheckedRecording> all;
  a->End(a->first, &all);
  b->End(b->first, &all);
  return CompareRecordings(all).at(0).violations;
}

TEST(ReplayChecksTest, ReportsTheOverlapOfAHealthyCluster) {
  TracedCluster cluster;
  std::vector<CheckedRecording> all;
  cluster.Write("a");
  cluster.HandOver(cluster.Other(1));
  cluster.Write("b");
  const Index shared = cluster.world.replica(0).node().raft().commit();
  cluster.End(cluster.Other(2), &all);
  cluster.HandOver(cluster.first);
  cluster.Write("c");
  cluster.End(cluster.first, &all);
  const ClusterComparison result = CompareRecordings(all).at(0);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.terms, std::pair(Term(1), Term(2)));
  EXPECT_EQ(result.indexes, std::vector{std::pair(Index(1), shared)});
  EXPECT_THAT(result.alone, IsEmpty());
  all.pop_back();
  EXPECT_THAT(CompareRecordings(all).at(0).indexes, IsEmpty());
}

TEST(ReplayChecksTest, ReportsOnlyWhatItHasCompared) {
  const auto recording = [](const char* name, uint64_t first, uint64_t last) {
    CheckedRecording one{.name = name};
    for (Index i(first); i <= Index(last); ++i) {
      one.facts.entries.push_back({{i, Term(1)}, 0});
    }
    return one;
  };
  const std::vector all = {recording("a", 1, 3), recording("b", 2, 4),
                           recording("c", 6, 7), recording("d", 9, 9),
                           recording("e", 9, 12)};
  const ClusterComparison result = CompareRecordings(all).at(0);
  EXPECT_EQ(result.indexes, (std::vector{std::pair(Index(2), Index(3)),
                                         std::pair(Index(9), Index(9))}));
  EXPECT_EQ(result.alone, std::vector<std::string>{"c"});
}

TEST(ReplayChecksTest, AllowsUncommittedEntriesToBeReplaced) {
  TracedCluster cluster;
  ReplicaHarness& world = cluster.world;
  std::vector<CheckedRecording> all;
  ReplicaHarness::Outsider* client = world.Client(cluster.first);
  for (size_t step : {1, 2}) cluster.End(cluster.Other(step), &all);
  world.Write(client,
              ReplicaHarness::RequestFrame(
                  1, ReplicaHarness::Encoded(
                         {.operation = OpenSession{"never committed",
                                                   raft::Millis(9000)}})));
  world.Settle();
  cluster.End(cluster.first, &all);
  const auto lost = all.back().facts.entries.back().first;
  for (size_t step : {1, 2}) ASSERT_TRUE(world.Boot(cluster.Other(step)).ok());
  cluster.Write("kept");
  ASSERT_TRUE(world.Boot(cluster.first).ok());
  world.Run(raft::Millis(1000));
  EXPECT_NE(world.replica(cluster.first).node().raft().TermAt(lost.first),
            lost.second);
  for (size_t i = 0; i < 3; ++i) cluster.End(i, &all);
  EXPECT_THAT(CompareRecordings(all).at(0).violations, IsEmpty());
}

TEST(ReplayChecksTest, FindsTwoLeadersAndTwoVotesInATerm) {
  TracedCluster a;
  TracedCluster b;
  a.HandOver(a.Other(1));
  b.HandOver(b.Other(2));
  EXPECT_THAT(Contradictions(&a, &b),
              ElementsAre(ContainsRegex("term 2 has two leaders, n. and n."),
                          ContainsRegex("voted for both n. and n. in term 2")));
}

TEST(ReplayChecksTest, FindsDifferentEntriesAndStates) {
  TracedCluster a;
  TracedCluster b;
  a.Write("one");
  b.Write("another");
  EXPECT_THAT(Contradictions(&a, &b),
              ElementsAre(HasSubstr("both have an entry of term 1 at index"),
                          HasSubstr("the states differ after index")));
}

TEST(ReplayChecksTest, FindsACommittedEntryThatWasLost) {
  TracedCluster a;
  TracedCluster b;
  a.Write("lost");
  b.HandOver(b.Other(1));
  const std::vector<std::string> found = Contradictions(&a, &b);
  EXPECT_THAT(found,
              Contains(HasSubstr("terms 1 and 2 were both committed at")));
  EXPECT_THAT(found, Contains(HasSubstr("committed by term 1, but the leader "
                                        "of term 2 wrote another entry")));
}

TEST(ReplayChecksTest, DoesNotCompareAcrossARecovery) {
  TracedCluster cluster;
  ReplicaHarness& world = cluster.world;
  std::vector<CheckedRecording> all;
  const size_t survivor = cluster.Other(2);
  cluster.End(survivor, &all);
  cluster.HandOver(cluster.Other(1));
  cluster.HandOver(cluster.first);
  for (size_t step : {0, 1}) cluster.End(cluster.Other(step), &all);
  absl::StatusOr<Survivor> read = ReadSurvivor(&world.vfs(survivor), "data");
  ASSERT_TRUE(read.ok()) << read.status();
  ASSERT_TRUE(BeginAnew(&world.vfs(survivor), "data", *std::move(read),
                        {raft::DiskId(7), 1'800'000'000, "peer/client"})
                  .ok());
  ASSERT_TRUE(world.Boot(survivor).ok());
  cluster.Write("new");
  cluster.End(survivor, &all);
  const std::vector<ClusterComparison> results = CompareRecordings(all);
  ASSERT_EQ(results.size(), 2U);
  EXPECT_THAT(results[0].violations, IsEmpty());
  EXPECT_THAT(results[1].violations, IsEmpty());
  // The new cluster does reuse a term of the old cluster.
  all.back().facts.founding = all.front().facts.founding;
  EXPECT_THAT(CompareRecordings(all).at(0).violations,
              Contains(HasSubstr("has two leaders")));
}

TEST(ReplayChecksTest, TracesOfAnEarlierReleaseAgree) {
  std::vector<CheckedRecording> all;
  for (const std::string name : {"v2/n1", "v2/n2", "v2/n3"}) {
    std::ifstream file("testdata/traces/" + name + ".trace", std::ios::binary);
    all.push_back(Checked(name, {std::istreambuf_iterator<char>(file), {}}));
    EXPECT_THAT(all.back().violations, IsEmpty());
  }
  const ClusterComparison result = CompareRecordings(all).at(0);
  EXPECT_THAT(result.violations, IsEmpty());
  EXPECT_EQ(result.indexes, std::vector{std::pair(Index(1), Index(12))});
}

// Changes the vote in the checkpoint, as a flipped bit in memory would.
TEST(ReplayChecksTest, ChecksTheInvariantsFromTheCheckpointOn) {
  ReplicaHarness world(1);
  world.RecordTurnsOf(0);
  world.BootAll();
  world.Leader();
  for (int i = 0; i < 300; ++i) {  // until the first checkpoint is overwritten
    world.Write(world.Client(0), std::string(1000, 'x'));
  }
  MemoryTrace trace;
  ASSERT_TRUE(
      SaveRecording(world.RecorderMemory(0), &world.vfs(0), "data", &trace)
          .ok());
  EXPECT_THAT(Checked("n1", trace.file).violations, IsEmpty());

  std::string term_and_vote;
  raft::little_endian::Put(uint64_t{1}, &term_and_vote);
  raft::little_endian::Put(uint8_t{1}, &term_and_vote);
  raft::little_endian::Put(uint32_t{1}, &term_and_vote);
  std::string changed;
  TraceReader reader(trace.file);
  for (wire::TraceRecord record; *reader.Next(&record);) {
    if (record.has_checkpoint()) {
      std::string& fields = *record.mutable_checkpoint()->mutable_fields();
      fields.at(fields.find(term_and_vote) + sizeof(uint64_t)) = 3;
    }
    AppendTraceRecord(record.SerializeAsString(), &changed);
  }
  EXPECT_THAT(Checked("n1", changed).violations,
              ElementsAre(HasSubstr("n1: a leader has its own vote")));
}

TEST(ReplayChecksTest, ChecksEachStepAndEachMessage) {
  TracedCluster cluster;
  const raft::Raft& raft =
      cluster.world.replica(cluster.Other(1)).node().raft();
  raft::RaftSummary before = raft::Summarize(raft);
  before.term = Term(2);
  StepChecker checker(before);
  EXPECT_THAT(checker.OnStep(raft::Flush{}, raft),
              ElementsAre(HasSubstr("the term never falls")));
  EXPECT_THAT(checker.OnStep(raft::Flush{}, raft), IsEmpty());

  before = raft::Summarize(raft);
  before.vote = raft::kNobody;
  const raft::Receive heartbeat{.from = raft.leader(),
                                .message = raft::Heartbeat{.term = Term(1)}};
  EXPECT_THAT(StepChecker(before).OnStep(heartbeat, raft),
              ElementsAre(HasSubstr("a vote is an answer")));
}

}  // namespace
}  // namespace raregistry::registry
