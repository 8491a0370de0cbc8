// One replica whose peers the test plays: whom it dials, whom it believes.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/replica/replica.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

using raft::FrameType;
using raft::Millis;
using Outsider = ReplicaHarness::Outsider;

// One replica of a cluster whose other members are played by the test.
class DiallingTest : public testing::Test {
 protected:
  DiallingTest() : world(3) {}
  void Boot() {
    ASSERT_TRUE(world.Boot(0).ok());
    world.replica(0).SetObserver([this](const Event& event, const Effects&) {
      if (const auto* closed = std::get_if<raft::PeerClosed>(&event)) {
        closed_.push_back(closed->peer);
      }
    });
    world.Settle();
  }
  raft::Hello PeerHello(size_t i, uint64_t boot) const {
    return world.HelloOf(i, boot);
  }
  // Member `i` dials the replica.
  Outsider* DialAs(size_t i, uint64_t boot) {
    Outsider* peer = world.Dial(0, Listener::kPeer);
    world.Write(peer, ReplicaHarness::HelloFrame(PeerHello(i, boot)));
    world.Settle();
    return peer;
  }
  size_t PeerFramesTo(Outsider* peer) {
    size_t count = 0;
    for (const auto& [type, payload] : ReplicaHarness::TakeFrames(peer)) {
      count += type == FrameType::kPeer ? 1 : 0;
    }
    return count;
  }

  ReplicaHarness world;
  std::vector<raft::NodeId> closed_;  // by the node's events
};

// A leader counts on a copy that the disk has lost: the replica stops in the
// middle of the frames that it was given, and says what is to be done.
TEST_F(DiallingTest, ALostCopyEndsEverything) {
  Boot();
  Outsider* leader = DialAs(1, 7);
  const std::string heartbeat =
      ReplicaHarness::PeerFrame(raft::Heartbeat{.term = raft::Term(3),
                                                .commit = raft::Index(9),
                                                .commit_term = raft::Term(2)});
  world.Write(leader, heartbeat + heartbeat);
  world.Turn(0);
  ASSERT_TRUE(world.replica(0).halted());
  const std::string& reason = world.replica(0).halt_reason();
  EXPECT_NE(reason.find("index 9 of term 2"), std::string::npos) << reason;
  EXPECT_NE(reason.find("--incarnation=2"), std::string::npos) << reason;
  EXPECT_EQ(world.replica(0).NextDeadline(), raft::Time::Never());
  EXPECT_EQ(world.disk(0).waiting(), 0u) << "the term of 3 is not stored";
  EXPECT_EQ(PeerFramesTo(leader), 0u);
  // It does not vote after a restart either, even if the disk is full.
  world.vfs(0).capacity = 0;
  ASSERT_TRUE(world.replica(0).RecordHalt(&world.vfs(0)).ok());
  world.Kill(0);
  const absl::Status restart = world.Boot(0);
  EXPECT_TRUE(absl::IsDataLoss(restart)) << restart;
  EXPECT_NE(restart.message().find("rolled back"), std::string::npos);
}

// A machine was copied with its disk. The member at the known address goes on,
// and the copy hears why it must stop.
TEST_F(DiallingTest, ACopyOfAMemberIsRefused) {
  constexpr uint64_t kMember = 7, kCopy = 8;
  world.Listen("peer1");
  Boot();
  const auto answer = [&](uint64_t boot) {
    ASSERT_NE(world.Caller("peer1"), nullptr);
    world.Write(world.Caller("peer1"),
                ReplicaHarness::HelloFrame(PeerHello(1, boot)));
    world.Settle();
  };
  answer(kMember);
  DialAs(1, kMember);
  DialAs(1, kCopy);
  answer(kMember);  // asked anew
  Outsider* member = DialAs(1, kMember);
  Outsider* copy = DialAs(1, kCopy);
  EXPECT_FALSE(member->closed);
  EXPECT_FALSE(copy->closed) << "a last word of an earlier life";
  world.Write(copy, ReplicaHarness::PeerFrame(raft::Heartbeat{}));
  world.Settle();
  EXPECT_TRUE(copy->closed);
  copy = DialAs(1, kCopy);
  raft::Hello hello;
  for (const auto& [type, payload] : ReplicaHarness::TakeFrames(copy)) {
    EXPECT_EQ(raft::DecodeHello(payload, &hello), raft::FrameError::kNone);
  }
  EXPECT_EQ(hello.introduction.refusal, raft::Refusal::kRunsTwice);
  EXPECT_FALSE(member->closed);
}

TEST_F(DiallingTest, WhoRunsOnACopyStops) {
  world.Listen("peer1");
  Boot();
  raft::Hello hello = PeerHello(1, 7);
  hello.introduction.refusal = raft::Refusal::kRunsTwice;
  world.Write(world.Caller("peer1"), ReplicaHarness::HelloFrame(hello));
  world.Settle();
  EXPECT_TRUE(world.replica(0).halted());
  EXPECT_TRUE(world.replica(0).disk_refused());
}

// ReplicaTest.AFrameThatDoesNotEndIsGivenUp is about clients. Between members
// it is sooner: their votes and heartbeats wait behind it.
TEST_F(DiallingTest, AFrameThatDoesNotEndIsGivenUp) {
  Boot();
  Outsider* jammed = DialAs(1, 7);
  std::string endless = ReplicaHarness::PeerFrame(raft::Heartbeat{});
  endless[2] = 1;  // 64 KiB more
  world.Write(jammed, endless);
  world.Run(Millis(550));
  EXPECT_FALSE(jammed->closed);
  world.Run(Millis(150));  // two election timeouts are over
  EXPECT_TRUE(jammed->closed);
  EXPECT_EQ(world.Counter(0, "frames_refused.stalled"), 1u);
}

TEST_F(DiallingTest, ALargeFrameIsAwaitedWhileItAdvances) {
  Boot();
  Outsider* slow = DialAs(1, 7);
  const std::string frame = ReplicaHarness::Frame(raft::FrameType::kPeer,
                                                  std::string(256 << 10, 'x'));
  for (size_t at = 0; at < 200'000; at += 5'000) {
    world.Write(slow, frame.substr(at, 5'000));
    world.Run(Millis(100));
  }
  EXPECT_FALSE(slow->closed);
  // Heartbeats behind a corrupt length are no progress.
  for (int i = 0; i < 14; ++i) {
    world.Write(slow, ReplicaHarness::PeerFrame(raft::Heartbeat{}));
    world.Run(Millis(50));
  }
  EXPECT_TRUE(slow->closed);
}

TEST_F(DiallingTest, BacksOffWhenNobodyAnswers) {
  Boot();
  EXPECT_EQ(world.dials("peer1"), 2u);  // and once again at once
  world.Run(Millis(1000));
  EXPECT_GE(world.dials("peer1"), 6u);
  EXPECT_LE(world.dials("peer1"), 12u);
  world.Run(Millis(10'000));
  EXPECT_GE(world.dials("peer1"), 15u);
  EXPECT_LE(world.dials("peer1"), 33u);
  EXPECT_TRUE(closed_.empty());
}

TEST_F(DiallingTest, SaysNothingButHelloBeforeItKnowsWhoAnswers) {
  world.Listen("peer1");
  Boot();
  Outsider* peer = world.Caller("peer1");
  ASSERT_NE(peer, nullptr);
  world.Run(Millis(1000));  // elections are tried meanwhile
  const auto frames = ReplicaHarness::TakeFrames(peer);
  ASSERT_EQ(frames.size(), 1u);
  EXPECT_EQ(frames[0].first, FrameType::kHello);
  raft::Hello hello;
  EXPECT_EQ(raft::DecodeHello(frames[0].second, &hello),
            raft::FrameError::kNone);
  EXPECT_EQ(hello.node, ReplicaHarness::Id(0));
  EXPECT_EQ(hello.cluster, ReplicaHarness::kCluster);
  // Nobody answered for two election timeouts: another dial.
  EXPECT_TRUE(peer->closed);
  EXPECT_EQ(world.Counter(0, "handshakes_timed_out"), 1u);
  Outsider* second = world.Caller("peer1");
  ASSERT_NE(second, peer);
  world.Write(second, ReplicaHarness::HelloFrame(PeerHello(1, 9)));
  world.Run(Millis(1000));
  EXPECT_GT(PeerFramesTo(second), 0u);
  EXPECT_EQ(world.Counter(0, "peer_connects"), 1u);
}

TEST_F(DiallingTest, HangsUpOnTheWrongNode) {
  world.Listen("peer1");
  Boot();
  for (const raft::NodeId node :
       {raft::NodeId{3, 1}, raft::NodeId{2, 2}, raft::kNobody}) {
    Outsider* peer = world.Caller("peer1");
    ASSERT_FALSE(peer->closed);
    raft::Hello hello = PeerHello(1, 9);
    hello.node = node;
    world.Write(peer, ReplicaHarness::HelloFrame(hello));
    world.Settle();
    EXPECT_TRUE(peer->closed);
    EXPECT_EQ(PeerFramesTo(peer), 0u);
    world.Run(Millis(500));
  }
  EXPECT_EQ(world.Counter(0, "frames_refused.wrong_node"), 3u);
  EXPECT_TRUE(closed_.empty());
}

TEST_F(DiallingTest, ASilentAcceptorIsGivenUp) {
  world.Listen("peer1");
  Boot();
  Outsider* peer = world.Caller("peer1");
  world.Run(Millis(2100));
  EXPECT_TRUE(peer->closed);
  EXPECT_NE(world.Caller("peer1"), peer);
}

TEST_F(DiallingTest, OnlyTheNewestConnectionsEndIsAnEvent) {
  Boot();
  const raft::NodeId peer1 = ReplicaHarness::Id(1);
  Outsider* old = DialAs(1, 9);
  Outsider* newer = DialAs(1, 9);
  EXPECT_TRUE(old->closed);  // there is one in each direction
  EXPECT_FALSE(newer->closed);
  EXPECT_TRUE(closed_.empty());
  world.Close(newer);
  world.Settle();
  EXPECT_EQ(closed_, std::vector<raft::NodeId>{peer1});
}

TEST_F(DiallingTest, TheEndOfADialledConnectionIsAnEventAndIsRedialled) {
  world.Listen("peer1");
  Boot();
  Outsider* peer = world.Caller("peer1");
  world.Write(peer, ReplicaHarness::HelloFrame(PeerHello(1, 9)));
  world.Run(Millis(1500));
  world.Close(peer);
  world.Settle();
  EXPECT_EQ(closed_, std::vector<raft::NodeId>{ReplicaHarness::Id(1)});
  EXPECT_NE(world.Caller("peer1"), peer);  // at once
}

// After a power cut nobody refuses our bytes: the connection to the old life
// hangs. The new life's own dial tells.
TEST_F(DiallingTest, ANewLifeOfAPeerEndsTheConnectionToTheOldOne) {
  world.Listen("peer1");
  Boot();
  Outsider* to_old_life = world.Caller("peer1");
  world.Write(to_old_life, ReplicaHarness::HelloFrame(PeerHello(1, 9)));
  world.Settle();
  DialAs(1, 9);
  EXPECT_FALSE(to_old_life->closed);
  DialAs(1, 10);
  EXPECT_TRUE(to_old_life->closed);
  EXPECT_NE(world.Caller("peer1"), to_old_life);
}

// The same, when the old life died before it answered our hello (simulate
// seed 1318: the handshake's two seconds without a leader).
TEST_F(DiallingTest, ANewLifeOfAPeerEndsTheDialToTheOldOne) {
  world.Listen("peer1");
  Boot();
  Outsider* to_old_life = world.Caller("peer1");
  DialAs(1, 10);
  EXPECT_TRUE(to_old_life->closed);
  Outsider* to_new_life = world.Caller("peer1");
  EXPECT_NE(to_new_life, to_old_life);
  // Once: greeted again, it goes on waiting for the answer.
  DialAs(1, 10);
  EXPECT_FALSE(to_new_life->closed);
}

// A connection that breaks early is dialled again at once, however often the
// peer was dialled in vain before; one that breaks again and again is not
// (simulate seed 361).
TEST_F(DiallingTest, OldFailuresDoNotDelayARedial) {
  Boot();
  world.Run(Millis(5000));  // the pauses are long by now
  world.Listen("peer1");
  DialAs(1, 9);
  Outsider* peer = world.Caller("peer1");
  world.Write(peer, ReplicaHarness::HelloFrame(PeerHello(1, 9)));
  world.Run(Millis(100));
  world.Close(peer);
  world.Settle();
  Outsider* again = world.Caller("peer1");
  EXPECT_NE(again, peer);
  world.Write(again, ReplicaHarness::HelloFrame(PeerHello(1, 9)));
  world.Settle();
  world.Close(again);
  world.Settle();
  EXPECT_EQ(world.Caller("peer1"), again);  // not at once
}

TEST_F(DiallingTest, APeerThatDialsIsDialledAtOnce) {
  Boot();
  world.Run(Millis(5000));  // the pauses are long by now
  const size_t before = world.dials("peer1");
  DialAs(1, 9);
  EXPECT_GT(world.dials("peer1"), before);
}

// The link to the peer is broken and the one from it is not: each of its frames
// ends a long pause, and none makes the replica dial all the time.
TEST_F(DiallingTest, APeerThatSpeaksIsDialledSoon) {
  Boot();
  Outsider* peer = DialAs(1, 9);
  world.Run(Millis(5000));  // the pauses are long by now
  const std::string frame =
      ReplicaHarness::PeerFrame(raft::HeartbeatReply{.term = raft::Term(0)});
  const size_t before = world.dials("peer1");
  world.Write(peer, frame);
  world.Run(Millis(30));  // the shortest pause, and a little
  EXPECT_EQ(world.dials("peer1"), before + 1);
  for (int i = 0; i < 100; ++i) {
    world.Write(peer, frame);
    world.Run(Millis(1));
  }
  EXPECT_LE(world.dials("peer1"), before + 7);
}

TEST_F(DiallingTest, MessagesBeyondTheBoundAreDroppedUntilTheQueueShrinks) {
  ReplicaOptions options = world.Options(0);
  options.peer_queue_bytes_max = 100;
  world.Listen("peer1");
  ASSERT_TRUE(world.Boot(0, options).ok());
  world.Settle();
  Outsider* peer = world.Caller("peer1");
  world.Write(peer, ReplicaHarness::HelloFrame(PeerHello(1, 9)));
  world.Settle();
  world.Clog(peer->id, true);
  world.Run(Millis(10'000));
  const uint64_t dropped = world.Counter(0, "peer_messages_dropped");
  EXPECT_FALSE(peer->closed);
  world.Clog(peer->id, false);
  PeerFramesTo(peer);
  world.Run(Millis(3000));
  EXPECT_GT(PeerFramesTo(peer), 0u);
  EXPECT_GT(dropped, 0u);
}

// ----------------------------------------------------------------- members

raft::Membership MembersAt(ReplicaHarness* world, size_t i) {
  return world->replica(i).node().raft().members();
}

// The leader makes these of the members, and everything settles.
void ChangeMembers(ReplicaHarness* world,
                   std::vector<raft::MemberChange> changes) {
  Outsider* client = world->Client(world->Leader());
  const auto reply = world->Ask<ChangeMembersReply>(
      client, ChangeMembersRequest{std::move(changes)});
  EXPECT_FALSE(reply.members.empty());
  world->Run(Millis(500));
}

raft::MemberChange Joins(size_t i, raft::NodeId replaces = raft::kNobody) {
  const std::string number = std::to_string(i);
  return {.node = ReplicaHarness::Id(i),
          .to = raft::Standing::kLearner,
          .promote = true,
          .replaces = replaces,
          .contact = "peer" + number + "/client" + number};
}

// It knows nobody, and is reached by the leader alone, whose hello says where
// to answer.
TEST(ReplicaMembersTest, WhoJoinsIsReachedAndAnswers) {
  ReplicaHarness world(3, /*joiners=*/1);
  world.BootAll();
  ChangeMembers(&world, {Joins(3)});
  for (size_t i = 0; i < 4; ++i) {
    EXPECT_EQ(
        MembersAt(&world, i).Count(raft::Half::kAfter, raft::Standing::kVoter),
        4u);
  }
  // Also after a restart, from its own log.
  world.Kill(3);
  ASSERT_TRUE(world.Boot(3).ok());
  EXPECT_EQ(MembersAt(&world, 3).members.size(), 4u);
}

// Else it would stand for election until somebody stops it. The connections to
// who is no member any more end only after the word that it is none.
TEST(ReplicaMembersTest, WhoLeavesIsTold) {
  ReplicaHarness world(4);
  world.BootAll();
  const size_t leaves = (world.Leader() + 1) % 4;
  ChangeMembers(&world, {{.node = ReplicaHarness::Id(leaves)}});
  const raft::Raft& raft = world.replica(leaves).node().raft();
  EXPECT_EQ(raft.committed_members().Find(ReplicaHarness::Id(leaves)), nullptr);
  EXPECT_FALSE(raft.may_campaign());
}

// n3 is away while n4 and n5 take the places of n1 and n2. Only they can tell
// it so, and it knows neither.
TEST(ReplicaMembersTest, WhoWasAwayHearsMembersThatItDoesNotKnow) {
  ReplicaHarness world(3, /*joiners=*/2);
  world.BootAll();
  world.Leader();
  world.Kill(2);
  ChangeMembers(&world, {Joins(3, ReplicaHarness::Id(0))});
  ChangeMembers(&world, {Joins(4, ReplicaHarness::Id(1))});
  world.Kill(0);
  world.Kill(1);
  ASSERT_TRUE(world.Boot(2).ok());
  world.Run(Millis(3000));
  const size_t leader = world.Leader();
  EXPECT_GE(leader, 2u);
  EXPECT_EQ(MembersAt(&world, 2), MembersAt(&world, leader));
  EXPECT_EQ(MembersAt(&world, 2).Find(ReplicaHarness::Id(0)), nullptr);
}

}  // namespace
}  // namespace raregistry::registry
