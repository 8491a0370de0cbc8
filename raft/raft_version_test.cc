// The cluster version: it rises when every member follows, never before; and a
// member that cannot follow is asked for nothing, and counts for nothing.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raft/testing/raft_driver.h"

namespace raregistry::raft {
namespace {

constexpr Versions kOld = {};
constexpr Versions kNew = kNewestVersions;
constexpr Versions kHeld = {kNewestVersion, kFirstVersion};

Entry SetsVersion(uint64_t index, uint64_t term) {
  return Entry{.index = Index(index),
               .term = Term(term),
               .kind = EntryKind::kVersion,
               .payload = Bytes(EncodeVersion(kNewestVersion))};
}

// n1 of three, leading. The others have acknowledged its log over connections
// that say so.
class LeaderTest : public testing::Test {
 protected:
  void LeadWith(Versions two, Versions three) {
    node.Lead();
    Acknowledge(2, two);
    Acknowledge(3, three);
  }
  void Acknowledge(int from, Versions versions) {
    sent = node.Get(from,
                    AppendReply{.term = node.raft().term(),
                                .accepted = true,
                                .match = node.raft().last_index()},
                    versions);
  }

  Driver node{3, {}, 1, {}, kNew};
  std::vector<Send> sent;
};

TEST_F(LeaderTest, RaisesTheVersionOnceAllFollow) {
  LeadWith(kNew, kNew);
  EXPECT_EQ(node.raft().needs(), kNewestVersion);
  EXPECT_EQ(node.raft().entry(node.raft().last_index()).kind,
            EntryKind::kVersion);
  const Index last = node.raft().last_index();
  Acknowledge(2, kNew);
  EXPECT_EQ(node.raft().last_index(), last);  // once
}

TEST_F(LeaderTest, WaitsForAnOlderMember) {
  LeadWith(kNew, kOld);
  EXPECT_EQ(node.raft().needs(), kFirstVersion);
  EXPECT_EQ(node.raft().version_held(),
            (std::vector<VersionHeld>{{N(3), kOld}}));
  // Upgraded, it answers over another connection.
  Acknowledge(3, kNew);
  EXPECT_EQ(node.raft().needs(), kNewestVersion);
  EXPECT_TRUE(node.raft().version_held().empty());
}

TEST_F(LeaderTest, CountsTheReleaseOfANodeThatWaitsToBeEnrolled) {
  node.Lead();
  Acknowledge(2, kNew);
  node.Do(PeerUnenrolled{N(3), kHeld});
  EXPECT_EQ(node.raft().needs(), kFirstVersion);
  node.Do(PeerUnenrolled{N(3), kNew});
  EXPECT_EQ(node.raft().needs(), kNewestVersion);
}

TEST_F(LeaderTest, WaitsForSilentAndHeldBackMembers) {
  node.Lead();
  Acknowledge(2, kHeld);
  EXPECT_EQ(node.raft().needs(), kFirstVersion);
  EXPECT_EQ(node.raft().version_held(),
            (std::vector<VersionHeld>{{N(2), kHeld},
                                      {N(3), {Version(0), Version(0)}}}));
}

// The leader ignores the response of n3, which does not support version 2. The
// leader must not advance to version 3, because n3 may return with a release
// that supports only version 2.
TEST_F(LeaderTest, WaitsForADowngradedMember) {
  constexpr Versions kSecond = {Version(2), Version(2)};
  LeadWith(kSecond, kNew);
  ASSERT_EQ(node.raft().needs(), Version(2));
  node.Get(3, HeartbeatReply{.term = node.raft().term()}, kOld);
  Acknowledge(2, kNew);
  EXPECT_EQ(node.raft().needs(), Version(2));
  EXPECT_EQ(node.raft().version_held(),
            (std::vector<VersionHeld>{{N(3), kOld}}));
  Acknowledge(3, kNew);
  EXPECT_EQ(node.raft().needs(), kNewestVersion);
}

// n2 and n3 were downgraded before the entry reached them. They respond to
// heartbeats but cannot accept the entry, so n1 must not lead forever.
TEST_F(LeaderTest, StepsDownWhenTheOthersWentBack) {
  LeadWith(kNew, kNew);
  ASSERT_EQ(node.raft().needs(), kNewestVersion);
  const Term term = node.raft().term();
  const Duration beat = node.raft().config().heartbeat;
  for (int i = 0; i < 20 && node.raft().role() == Role::kLeader; ++i) {
    node.Pass(beat);
    for (const int from : {2, 3}) {
      node.Get(from, HeartbeatReply{.term = term}, kOld);
    }
  }
  EXPECT_NE(node.raft().role(), Role::kLeader);
  // The deposed leader votes for one of the older members.
  const Term next = node.raft().term() + 1;
  const auto reply = TheReply<VoteReply>(
      node.Get(2,
               VoteRequest{.term = next,
                           .last_index = node.raft().last_index(),
                           .last_term = term},
               kOld),
      2);
  EXPECT_TRUE(reply.granted);
}

TEST_F(LeaderTest, AsksAnOldMemberNothingAndAnswersIt) {
  LeadWith(kNew, kNew);
  EXPECT_TRUE(node.raft().Withheld(AppendRequest{}, kOld));
  EXPECT_TRUE(node.raft().Withheld(Heartbeat{}, kOld));
  EXPECT_TRUE(node.raft().Withheld(VoteRequest{}, kOld));
  EXPECT_TRUE(node.raft().Withheld(TimeoutNow{}, kOld));
  EXPECT_FALSE(node.raft().Withheld(VoteReply{}, kOld));
  EXPECT_FALSE(node.raft().Withheld(AppendReply{}, kOld));
  EXPECT_FALSE(node.raft().Withheld(AppendRequest{}, kNew));
}

// The entry that raised the version is replaced by another leader's: the log
// needs it no more, and the older release can come back.
TEST(VersionTest, FallsWithItsEntry) {
  std::vector<Entry> log = MakeLog({1});
  log.push_back(SetsVersion(2, 1));
  Driver node(3, {.term = Term(1), .log = log}, 1, {}, kNew);
  ASSERT_EQ(node.raft().needs(), kNewestVersion);
  node.Get(2,
           AppendRequest{.term = Term(2),
                         .prev_index = Index(1),
                         .prev_term = Term(1),
                         .entries = {MakeEntry(2, 2)}},
           kOld);
  EXPECT_EQ(node.raft().needs(), kFirstVersion);
}

TEST(VersionTest, ASnapshotTellsItsVersion) {
  Driver node(3,
              {.term = Term(1),
               .base = {Index(5), Term(1)},
               .snapshot = {Index(5), Term(1)},
               .version = kNewestVersion},
              1, {}, kNew);
  EXPECT_EQ(node.raft().needs(), kNewestVersion);
}

}  // namespace
}  // namespace raregistry::raft
