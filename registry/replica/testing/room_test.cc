// A disk that is full: what goes on, what is refused, and that it passes
// without anybody's help.
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/client/client_test_hand.h"
#include "registry/node/testing/node_harness.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

using raft::Millis;

Command InTurn(SessionId session, uint64_t sequence, Operation operation) {
  return {.session = session,
          .sequence = Sequence(sequence),
          .acknowledged = Sequence(sequence),
          .operation = std::move(operation)};
}

const Failure kRefused{.error = Error::kNoSpace,
                       .detail = std::string(kDiskFull),
                       .short_of = Shortage::kDisk};

// ---------------------------------------------------------------- the node

class RoomTest : public testing::Test {
 protected:
  RoomTest() : cluster(3), leader(cluster.Leader()) {
    session = cluster.Open(leader, Millis(1000));
    EXPECT_EQ(Do(CreateRegistry{"names", RegistryKind::kUnique}), Error::kOk);
    EXPECT_EQ(Do(Register{.registry = "names", .key = "here"}), Error::kOk);
  }
  uint64_t Ask(Operation operation) {
    return cluster.Ask(leader,
                       InTurn(session, ++sequence, std::move(operation)));
  }
  Error Do(Operation operation) {
    const uint64_t id = Ask(std::move(operation));
    cluster.Settle();
    return cluster.As<CommandReply>(id).error;
  }
  Failure RefusalOf(Operation operation) {
    const uint64_t id = Ask(std::move(operation));
    return cluster.As<Failure>(id);  // without a turn's end
  }
  void Tell(Room room) { cluster.Step(leader, RoomTried{room}); }

  NodeHarness cluster;
  size_t leader;
  SessionId session;
  uint64_t sequence = 0;
};

TEST_F(RoomTest, WhatGrowsIsRefusedBeforeTheLog) {
  Tell(Room::kShort);
  const raft::Index last = cluster.node(leader).raft().last_index();
  EXPECT_EQ(RefusalOf(CreateRegistry{"more", RegistryKind::kUnique}), kRefused);
  EXPECT_EQ(RefusalOf(Register{.registry = "names", .key = "new"}), kRefused);
  EXPECT_EQ(RefusalOf(UpdateValue{
                .registry = "names", .key = "here", .change = AddValue{1}}),
            kRefused);
  cluster.Settle();
  EXPECT_EQ(cluster.node(leader).raft().last_index(), last);
  EXPECT_EQ(cluster.node(leader).Status().room, Room::kShort);
  Tell(Room::kEnough);
  EXPECT_EQ(Do(Register{.registry = "names", .key = "new"}), Error::kOk);
  EXPECT_EQ(cluster.node(leader).Status().room, Room::kEnough);
}

TEST_F(RoomTest, WhatMakesRoomGoesOn) {
  Tell(Room::kShort);
  EXPECT_EQ(cluster.Read(leader, Lookup{"names", "here"}).error, Error::kOk);
  EXPECT_EQ(cluster.KeepAlive(leader, session), Error::kOk);
  EXPECT_EQ(Do(Unregister{.registry = "names", .key = "here"}), Error::kOk);
  EXPECT_EQ(Do(EndProcess{}), Error::kOk);
  // Whoever wants to remove something may need a session for it.
  const SessionId other = cluster.Open(leader, raft::Duration(0));
  EXPECT_EQ(Do(EndSession{other}), Error::kOk);
  cluster.Run(Millis(2000));
  EXPECT_FALSE(cluster.node(leader).state().HasSession(session)) << "expiry";
}

// The first answer was lost with its link. That it is not done would be a lie.
TEST_F(RoomTest, ARetryOfWhatWasAppliedGetsItsAnswer) {
  const Command command =
      InTurn(session, ++sequence, Register{.registry = "names", .key = "new"});
  const CommandReply first = cluster.Do(leader, command);
  ASSERT_EQ(first.error, Error::kOk);
  Tell(Room::kShort);
  EXPECT_EQ(cluster.Do(leader, command), first);
}

TEST_F(RoomTest, ALeaderWhoseLogWaitsHandsOver) {
  Tell(Room::kNone);
  const Failure refusal = RefusalOf(Unregister{"names", "here"});
  EXPECT_EQ(refusal.error, Error::kUnavailable) << "another member may do it";
  cluster.Settle();
  const size_t next = cluster.Leader();
  EXPECT_NE(next, leader);
  leader = next;
  EXPECT_EQ(Do(Register{.registry = "names", .key = "new"}), Error::kOk);
}

// -------------------------------------------------------------- the client

// Refused is not undone: an attempt before may be in the log.
TEST(RoomClientTest, AfterALostAttemptNoSpaceIsNoAnswer) {
  ClientOptions options = client_test::Options();
  options.appends_shortage = true;
  client_test::Hand hand(options);
  hand.OpenSessionNow();
  hand.Start(1, client_test::Put("new"));
  hand.Answer(hand.last(), kRefused);
  EXPECT_EQ(hand.ResultOf(1), Error::kNoSpace);

  hand.Start(2, client_test::Put("new"));
  hand.Cut();
  const size_t dials = hand.dials.size();
  hand.RunTo(hand.now + Millis(1000));
  ASSERT_GT(hand.dials.size(), dials);
  const size_t sent = hand.requests.size();
  hand.Open();
  ASSERT_GT(hand.requests.size(), sent);
  hand.Answer(hand.last(), kRefused);
  EXPECT_EQ(hand.ResultOf(2), Error::kOutcomeUnknown);
  // Both details carry the cause.
  for (const uint64_t call : {1, 2}) {
    std::string_view detail = std::get<Failure>(hand.done.at(call)).detail;
    EXPECT_EQ(TakeShortage(&detail), Shortage::kDisk);
    EXPECT_EQ(detail, call == 1 ? kDiskFull : kDiskOrMemoryFull);
  }
}

// Released programs compare the detail with kDiskFull.
TEST(RoomClientTest, ByDefaultTheDetailIsUnchanged) {
  client_test::Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, client_test::Put("new"));
  hand.Answer(hand.last(), kRefused);
  EXPECT_EQ(std::get<Failure>(hand.done.at(1)), kRefused);
}

// ------------------------------------------------------------- the replica

// One member alone, whose disk has room for a few segments of 16 KiB.
class FullDiskTest : public testing::Test {
 protected:
  FullDiskTest() : cluster(1) {
    cluster.BootAll();
    cluster.Leader();
    client = cluster.Client(0);
    session = cluster
                  .Do(client, {.operation = OpenSession{"a-nonce-of-the-test",
                                                        raft::Duration(0)}})
                  .session;
    EXPECT_EQ(ErrorOf(Try(CreateRegistry{"names", RegistryKind::kUnique})),
              Error::kOk);
  }
  // Failure or CommandReply; kOutcomeUnknown: there is none yet.
  CallResult Try(Operation operation) {
    ++sequence;
    const Command command = InTurn(session, sequence, std::move(operation));
    cluster.Write(client, ReplicaHarness::RequestFrame(
                              sequence, ReplicaHarness::Encoded(command)));
    cluster.Settle();
    for (const ClientResponse& response :
         ReplicaHarness::TakeResponses(client)) {
      if (response.id != sequence) continue;
      if (const auto* reply = std::get_if<CommandReply>(&response.body)) {
        return *reply;
      }
      return std::get<Failure>(response.body);
    }
    return Failure{.error = Error::kOutcomeUnknown};
  }
  Error TryToRegister(const std::string& key) {
    return ErrorOf(Try(Register{
        .registry = "names", .key = key, .value = std::string(1000, 'v')}));
  }
  Room room() { return cluster.replica(0).Status().room; }

  ReplicaHarness cluster;
  ReplicaHarness::Outsider* client;
  SessionId session;
  uint64_t sequence = 0;
};

TEST_F(FullDiskTest, IsToldInTimeAndPassesByItself) {
  cluster.vfs(0).capacity = cluster.vfs(0).used();
  int names = 0;
  while (TryToRegister(std::to_string(names)) == Error::kOk) {
    ASSERT_LT(++names, 100);
  }
  EXPECT_EQ(room(), Room::kShort);
  EXPECT_EQ(TryToRegister("another"), Error::kNoSpace);
  EXPECT_EQ(ErrorOf(Try(Unregister{"names", "0"})), Error::kOk);
  cluster.Run(Millis(5000));
  EXPECT_EQ(TryToRegister("another"), Error::kNoSpace);
  const uint64_t tries = cluster.Counter(0, "room_tries");
  EXPECT_GE(tries, 5u);
  EXPECT_LE(tries, 12u) << "busy";

  cluster.vfs(0).capacity = SIZE_MAX;
  cluster.Run(Millis(1000));
  EXPECT_EQ(room(), Room::kEnough);
  EXPECT_EQ(TryToRegister("another"), Error::kOk);
}

// The log takes what makes room until it is full itself. Then nothing is
// acknowledged, and nothing is lost: what waited is done when there is room.
TEST_F(FullDiskTest, ALogWithoutRoomWaits) {
  cluster.vfs(0).capacity = cluster.vfs(0).used();
  int commands = 0;
  while (ErrorOf(Try(Unregister{"names", "none"})) == Error::kNotFound) {
    ASSERT_LT(++commands, 1000);
  }
  const uint64_t waiting = sequence;
  EXPECT_GT(commands, 30);
  EXPECT_EQ(room(), Room::kNone);
  EXPECT_EQ(ErrorOf(Try(Unregister{"names", "none"})), Error::kUnavailable);
  cluster.Run(Millis(5000));
  EXPECT_FALSE(cluster.replica(0).halted());
  EXPECT_TRUE(ReplicaHarness::TakeResponses(client).empty());

  cluster.vfs(0).capacity = SIZE_MAX;
  cluster.Run(Millis(1000));
  const auto responses = ReplicaHarness::TakeResponses(client);
  ASSERT_EQ(responses.size(), 1u);
  EXPECT_EQ(responses[0].id, waiting);
  EXPECT_EQ(std::get<CommandReply>(responses[0].body).error, Error::kNotFound);
  EXPECT_EQ(TryToRegister("another"), Error::kOk);
}

// Where the log itself has filled the disk, a snapshot gives the room back
// before it would be due.
TEST_F(FullDiskTest, ASnapshotComesEarlyAndMakesRoom) {
  cluster.vfs(0).capacity = cluster.vfs(0).used() + (22 << 10);
  for (int i = 0; i < 300; ++i) {
    Error error = TryToRegister("the same");
    if (error == Error::kNoSpace) {
      cluster.Run(Millis(1000));
      error = TryToRegister("the same");
    }
    ASSERT_EQ(error, Error::kOk) << i;
  }
  EXPECT_GT(cluster.Counter(0, "snapshots_taken"), 5u);
  EXPECT_GT(cluster.Counter(0, "log_releases"), 5u);
}

TEST_F(FullDiskTest, ANodeComesBackOnAFullDisk) {
  cluster.vfs(0).capacity = cluster.vfs(0).used();
  int names = 0;
  while (TryToRegister(std::to_string(names)) == Error::kOk) ++names;
  for (int boot = 0; boot < 3; ++boot) {
    cluster.vfs(0).capacity = cluster.vfs(0).used();
    cluster.Kill(0);
    const absl::Status booted = cluster.Boot(0);
    ASSERT_TRUE(booted.ok()) << booted;
    cluster.Leader();
    client = cluster.Client(0);
    EXPECT_EQ(ErrorOf(Try(Unregister{"names", std::to_string(boot)})),
              Error::kOk);
  }
}

}  // namespace
}  // namespace raregistry::registry
