// Three replicas whose links to each other have little bandwidth.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/client/client.h"
#include "registry/replica/replay.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

class SlowPeersTest : public testing::Test {
 protected:
  static constexpr size_t kTwoMegabits = 250'000;  // in bytes per second
  static constexpr raft::Duration kLease = raft::Millis(9'000);

  struct Program {
    ReplicaHarness::Outsider* link = nullptr;
    raft::Term forward_term;
    SessionId session;
    uint64_t requests = 0;
  };

  void Boot(size_t i) {
    ReplicaOptions options = world.Options(i);
    options.storage.segment_bytes = 1 << 20;
    options.limits.snapshot_bytes = snapshot_bytes;
    options.limits.snapshot_soonest_bytes = snapshot_bytes;
    ASSERT_TRUE(world.Boot(i, options).ok());
  }
  void Start() {
    for (size_t i = 0; i < 3; ++i) Boot(i);
    leader = world.Leader();
    follower = (leader + 1) % 3;
    world.Run(raft::Millis(500));
    term = RaftOf(leader).term();
    writer = Open("the-writer", raft::Millis(60'000));
    bystander = Open("the-bystander", kLease);
    Submit(&writer, CreateRegistry{"r"});
    ASSERT_EQ(Successes(writer), 1U);
  }
  const raft::Raft& RaftOf(size_t i) { return world.replica(i).node().raft(); }
  Program Open(const std::string& nonce, raft::Duration lease) {
    ReplicaHarness::Outsider* link = world.Client(leader);
    const Command open{.operation = OpenSession{nonce, lease}};
    return {.link = link, .session = world.Do(link, open).session};
  }
  void UseForwarding() {
    for (Program* program : {&writer, &bystander}) {
      program->link = world.Client(follower);
      program->forward_term = term;
    }
  }
  void Send(Program* program, decltype(ClientRequest::body) body) {
    const ClientRequest request{++program->requests, std::move(body),
                                program->forward_term};
    world.Write(program->link,
                ReplicaHarness::Frame(raft::FrameType::kClientRequest,
                                      EncodeClientRequest(request)));
    world.Settle();
  }
  void Submit(Program* program, Operation operation) {
    Send(program,
         ReplicaHarness::Encoded({.session = program->session,
                                  .sequence = Sequence(program->requests + 1),
                                  .operation = std::move(operation)}));
  }
  void WriteValues(int count, size_t bytes = 30'000) {
    for (int i = 0; i < count; ++i) {
      Submit(&writer,
             Register{"r", std::to_string(i), std::string(bytes, 'v')});
    }
  }
  static size_t Successes(const Program& program) {
    size_t count = 0;
    for (const auto& response : ReplicaHarness::TakeResponses(program.link)) {
      count += ErrorOf(response.body) == Error::kOk ? 1 : 0;
    }
    return count;
  }
  // Each keep-alive must be confirmed before the next is due.
  void ExpectRenewals(int count) {
    for (int i = 0; i < count; ++i) {
      Send(&bystander, KeepAliveRequest{bystander.session});
      world.Run(raft::Duration(kLease.value() / 3));
      EXPECT_EQ(Successes(bystander), 1U) << "keep-alive " << i;
    }
    EXPECT_EQ(RaftOf(leader).term(), term);
    EXPECT_EQ(RaftOf(leader).role(), raft::Role::kLeader);
  }
  void BeginCatchUp() {
    Start();
    world.Kill(follower);
    world.Run(raft::Millis(2'000));
    WriteValues(60);
    ExpectRenewals(1);
    world.peer_bytes_per_second = kTwoMegabits;
    Boot(follower);
    world.Run(raft::Millis(200));
    world.Kill((leader + 2) % 3);
  }
  void CatchUpWhileNeeded() {
    BeginCatchUp();
    ExpectRenewals(6);
    EXPECT_EQ(RaftOf(follower).commit(), RaftOf(leader).last_index());
  }

  ReplicaHarness world{3};
  uint64_t snapshot_bytes = kSnapshotEveryBytes;
  size_t leader = 0;
  size_t follower = 0;
  raft::Term term;
  Program writer;
  Program bystander;
};

TEST_F(SlowPeersTest, ABurstOfWritesWaitsOutsideTheLog) {
  for (size_t i = 0; i < 3; ++i) world.TraceFrom(i);
  Start();
  world.peer_bytes_per_second = kTwoMegabits;
  WriteValues(60);
  Submit(&bystander, Register{"r", "small", "v"});
  world.Run(raft::Millis(1'000));
  EXPECT_EQ(Successes(bystander), 1U);
  ExpectRenewals(3);
  EXPECT_EQ(Successes(writer), 60U);
  const auto replayed = ReplayTrace(world.trace(leader).file);
  ASSERT_TRUE(replayed.ok()) << replayed.status();
  EXPECT_FALSE(replayed->mismatch.has_value());
}

TEST_F(SlowPeersTest, SmallWritesPassABurstOfLargeWrites) {
  Start();
  world.peer_bytes_per_second = kTwoMegabits;
  WriteValues(100, 60'000);
  for (int i = 0; i < 5; ++i) {
    Submit(&bystander, Register{"r", "small" + std::to_string(i)});
    world.Run(raft::Millis(1'500));
    EXPECT_EQ(Successes(bystander), 1U) << i;
  }
  EXPECT_GT(Successes(writer), 5U);
}

TEST(PeerOutputTest, ALinkKeepsUpBetweenTwoLumpsButNotWhenFrozen) {
  const raft::Time start(1'000'000);
  PeerOutput output(32 << 10, 0);
  output.OnSent(200'000, 136'000, start);
  output.OnSent(0, 136'000, start + raft::Millis(1'500));
  EXPECT_TRUE(output.KeepsUp());
  output.OnSent(0, 136'000, start + raft::Millis(4'000));
  EXPECT_FALSE(output.KeepsUp());
}

TEST(PeerOutputTest, WhatTheKernelTakesAtOnceEarnsNoRoom) {
  constexpr uint64_t kEntry = 60'000;
  PeerOutput output(32 << 10, 0);
  raft::Time now = raft::Time() + raft::Millis(1'000);
  output.OnSent(kEntry, 0, now);
  EXPECT_EQ(output.RoomForLargeEntries(/*unacknowledged=*/kEntry), 0U);
  EXPECT_GT(output.RoomForLargeEntries(/*unacknowledged=*/0), 0U);
  now = now + raft::Millis(100);
  output.OnSent(0, 0, now);
  EXPECT_GT(output.RoomForLargeEntries(kEntry), 0U) << "for a slow disk";
  output.OnSent(20 * kEntry, 0, now);
  EXPECT_GT(output.RoomForLargeEntries(21 * kEntry), 10 * kEntry);
}

TEST_F(SlowPeersTest, AFollowerCatchesUpFromTheLog) {
  CatchUpWhileNeeded();
  EXPECT_EQ(world.Counter(follower, "snapshots_installed"), 0U);
}

TEST_F(SlowPeersTest, AFollowerCatchesUpFromASnapshot) {
  snapshot_bytes = 100'000;
  CatchUpWhileNeeded();
  EXPECT_EQ(world.Counter(follower, "snapshots_installed"), 1U);
}

TEST_F(SlowPeersTest, TheAppendsOfALostTermDoNotCostTheNextTerm) {
  BeginCatchUp();
  world.peer_bytes_per_second = 0;
  world.Run(raft::Millis(350));
  ASSERT_NE(RaftOf(leader).role(), raft::Role::kLeader);
  world.peer_bytes_per_second = kTwoMegabits;
  world.Run(raft::Millis(12'000));
  EXPECT_EQ(RaftOf(leader).term(), term + 1);
  EXPECT_EQ(RaftOf(follower).commit(), RaftOf(leader).last_index());
}

TEST_F(SlowPeersTest, AKeepAliveOvertakesForwardedRequests) {
  Start();
  UseForwarding();
  world.peer_bytes_per_second = kTwoMegabits;
  WriteValues(60);
  ExpectRenewals(6);
  EXPECT_EQ(Successes(writer), 60U);
}

TEST_F(SlowPeersTest, AKeepAliveOvertakesForwardedResponses) {
  Start();
  WriteValues(1);
  UseForwarding();
  world.peer_bytes_per_second = kTwoMegabits;
  // Each refusal contains the holder's value.
  for (int i = 0; i < 60; ++i) {
    Submit(&writer, Register{"r", "0", "v", /*process=*/7});
  }
  world.Run(raft::Millis(200));
  ExpectRenewals(3);
  EXPECT_GT(writer.link->received.size(), 60U * 30'000);
}

TEST_F(SlowPeersTest, AForwardedRequestMayOutlastTheElectionTimeout) {
  Start();
  UseForwarding();
  world.Kill((leader + 2) % 3);
  world.peer_bytes_per_second = kTwoMegabits / 2;
  WriteValues(1, 60'000);
  ExpectRenewals(1);
  EXPECT_EQ(Successes(writer), 1U);
}

TEST_F(SlowPeersTest, ManySmallForwardedRequestsKeepTheLeader) {
  Start();
  UseForwarding();
  world.Kill((leader + 2) % 3);
  world.peer_bytes_per_second = kTwoMegabits / 4;
  WriteValues(100, 3'000);
  ExpectRenewals(4);  // The appends and responses need 10 s.
  EXPECT_EQ(Successes(writer), 100U);
}

TEST_F(SlowPeersTest, AFrameThatStopsIsNoSignOfLife) {
  Start();
  world.peer_bytes_per_second = kTwoMegabits;
  WriteValues(1, 60'000);
  world.Run(raft::Millis(150));
  world.peer_bytes_per_second = 0;
  world.Run(RaftOf(leader).config().election);
  EXPECT_NE(RaftOf(leader).role(), raft::Role::kLeader);
}

TEST_F(SlowPeersTest, SlowDisksHoldNothingBack) {
  Start();
  for (size_t i = 0; i < 3; ++i) world.disk(i).held = true;
  const raft::Index before = RaftOf(follower).last_index();
  WriteValues(50);
  // Without acknowledgments, a link earns its first mebibyte in a few steps.
  world.Run(raft::Millis(600));
  ASSERT_EQ(RaftOf(follower).last_index(), before + 50);
  WriteValues(20);
  EXPECT_EQ(RaftOf(follower).last_index(), before + 70);
}

}  // namespace
}  // namespace raregistry::registry
