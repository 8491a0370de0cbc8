// When a node takes a snapshot. How bytes become one: snapshot_test.cc,
// snapshot_worker_test.cc.
#include <algorithm>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

using raft::Millis;

// A node on its own, whose snapshots are written at once.
class SnapshotDueTest : public testing::Test {
 protected:
  SnapshotDueTest() { world.Leader(); }

  // Snapshots written by what follows from an event and the end of its turn.
  int Step(const Event& event) {
    int taken = 0;
    Effects effects;
    world.node(0).Step(event, &effects);
    world.node(0).Step(raft::Flush{}, &effects);
    for (size_t i = 0; i < effects.size(); ++i) {
      const auto* write = std::get_if<WriteSnapshot>(&effects[i]);
      if (write == nullptr) continue;
      taken += write->end;
      const SnapshotWritten written{.snapshot = write->snapshot};
      world.node(0).Step(written, &effects);
    }
    return taken;
  }

  NodeHarness world{1};
};

// A disk that can read nothing is not written to all day; one bad place of it
// costs one snapshot.
TEST_F(SnapshotDueTest, AnUnreadableOneIsReplacedAtOnceThenRarely) {
  const raft::SnapshotRead failed{.to = NodeHarness::Id(1), .failed = true};
  EXPECT_EQ(Step(failed), 1);
  raft::Time now = world.now();
  int taken = 0;
  // An hour of followers that ask every two heartbeats.
  for (int i = 0; i < 36'000; ++i) {
    now = now + Millis(100);
    taken += Step(raft::Tick{now});
    taken += Step(failed);
  }
  EXPECT_GT(taken, 10);
  EXPECT_LT(taken, 20);
  // One was read to its end: the next trouble is a new one.
  Step(raft::SnapshotRead{.to = NodeHarness::Id(1), .piece = {.last = true}});
  now = now + Millis(600'000);
  EXPECT_EQ(Step(raft::Tick{now}), 1) << "that was due still";
  EXPECT_EQ(Step(failed), 0);
  now = now + Millis(3'000);
  EXPECT_EQ(Step(raft::Tick{now}), 1);
}

// A lone leader whose snapshots take many slices, each of them a millisecond.
class SlicePauseTest : public testing::Test {
 protected:
  static constexpr uint64_t kEvery = 20'000;

  SlicePauseTest() {
    world.Leader();
    session = world.Open(0, raft::Duration(0));
    Write({CreateRegistry{"r", RegistryKind::kUnique}});
    while (world.slices().empty()) Register();
  }

  void Write(const Operation& operation) {
    world.Do(0, {.session = session,
                 .sequence = ++sequence,
                 .acknowledged = sequence - 1,
                 .operation = operation});
  }
  void Register() {
    Write({registry::Register{"r", "key" + std::to_string(sequence.value()),
                              std::string(100, 'v')}});
  }
  // Time until there is one slice more, up to a heartbeat.
  raft::Duration NextSlice() {
    const size_t before = world.slices().size();
    world.Run(Millis(1));
    world.Step(0, SnapshotWritten{.snapshot = world.slices()[0].snapshot});
    const raft::Time written = world.now();
    world.Flush(0);
    while (world.slices().size() == before &&
           world.now() - written < Millis(60)) {
      world.Run(Millis(1));
    }
    EXPECT_EQ(world.slices().size(), before + 1);
    return world.now() - written;
  }

  NodeHarness world{1, {.snapshot_bytes = kEvery, .snapshot_slice_bytes = 100}};
  SessionId session;
  Sequence sequence;
};

// What a snapshot takes from the writes is a small part; but it has to be there
// before the log gets long.
TEST_F(SlicePauseTest, GetsShorterAsTheLogGrows) {
  EXPECT_GE(NextSlice(), Millis(kSlicePauseMax - 1));
  EXPECT_LE(NextSlice(), Millis(kSlicePauseMax));
  for (uint64_t bytes = 0; bytes < kEvery / 4; bytes += 150) Register();
  EXPECT_GT(NextSlice(), Millis(0));
  EXPECT_LT(NextSlice(), Millis(kSlicePauseMax - 2));
  for (uint64_t bytes = 0; bytes < kEvery / 4; bytes += 100) Register();
  EXPECT_EQ(NextSlice(), Millis(0));
}

// Each turn applies three times as much log as a slice usually has.
TEST_F(SlicePauseTest, SlicesGrowWhereTheLogOutrunsThem) {
  const raft::Index begun = world.node(0).raft().last_index();
  uint64_t largest = 0;
  while (!world.slices().back().end) {
    Register();
    Register();
    NextSlice();
    largest = std::max<uint64_t>(largest, world.slices().back().slice.size());
  }
  const raft::Raft& raft = world.node(0).raft();
  uint64_t grown = 0;
  for (raft::Index i = begun + 1; i <= raft.last_index(); ++i) {
    grown += raft::EntryBytes(raft.entry(i));
  }
  EXPECT_LT(grown, kEvery);
  EXPECT_EQ(largest, kSliceGrowthMax * 100);
  EXPECT_EQ(world.slices()[5].slice.size(), 100u);
}

TEST_F(SlicePauseTest, IsNoneWhereTheSnapshotMakesRoom) {
  world.Step(0, RoomTried{Room::kShort});
  EXPECT_EQ(NextSlice(), Millis(0));
}

// Three members, whose snapshots are one slice each.
class KeptLogTest : public testing::Test {
 protected:
  static constexpr uint64_t kEvery = 8'000;

  KeptLogTest() { Write(CreateRegistry{"r", RegistryKind::kUnique}); }

  void Write(const Operation& operation) {
    world.Do(leader, {.session = session,
                      .sequence = ++sequence,
                      .acknowledged = sequence - 1,
                      .operation = operation});
    for (; written < world.slices().size(); ++written) {
      const raft::SnapshotName name = world.slices()[written].snapshot;
      world.Step(name.origin.slot - size_t{1}, SnapshotWritten{name});
    }
  }
  // Writes until the leader has taken another snapshot; its index.
  raft::Index NextSnapshot() {
    const raft::Index before = RaftOf(leader).snapshot().index;
    while (RaftOf(leader).snapshot().index == before) {
      Write(Register{"r", "key", std::string(120, 'v')});
    }
    world.Run(Millis(100));
    Write(Register{"r", "key", "v"});
    return RaftOf(leader).snapshot().index;
  }
  const raft::Raft& RaftOf(size_t i) { return world.node(i).raft(); }

  NodeHarness world{
      3, {.snapshot_bytes = kEvery, .catch_up_bytes = 9 * kEvery / 2}};
  const size_t leader = world.Leader();
  const SessionId session = world.Open(leader, raft::Duration(0));
  Sequence sequence;
  size_t written = 0;
};

TEST_F(KeptLogTest, ReachesBackToThePreviousSnapshot) {
  for (int round = 0; round < 3; ++round) {
    const raft::Index before = RaftOf(leader).snapshot().index;
    const raft::Index taken = NextSnapshot();
    for (size_t i = 0; i < 3; ++i) {
      EXPECT_EQ(RaftOf(i).snapshot().index, taken) << i;
      EXPECT_EQ(RaftOf(i).base().index, before) << i;
    }
  }
}

TEST_F(KeptLogTest, HasWhatAFollowerLacksBackToTheSnapshotBefore) {
  const raft::Index first = NextSnapshot();
  const size_t away = (leader + 1) % 3;
  world.CutOff(away);
  const raft::Index second = NextSnapshot();
  EXPECT_EQ(RaftOf(leader).base().index, first);
  world.Run(RaftOf(leader).config().election);
  NextSnapshot();
  EXPECT_EQ(RaftOf(leader).base().index, second);
}

// The leader has begun to send the snapshot `sent` to a follower.
class CatchUpLogTest : public KeptLogTest {
 protected:
  CatchUpLogTest() {
    world.CutOff((leader + 1) % 3);
    sent = NextSnapshot();
    Send(sent, kPiece);
  }
  void Send(raft::Index snapshot, raft::SnapshotPlace at) {
    const raft::EntryId last{snapshot, RaftOf(leader).term()};
    world.Step(leader, raft::SnapshotRead{
                           .to = slow,
                           .piece = {.snapshot = {.last = last}, .at = at}});
  }
  void Acknowledge(raft::Index match) {
    world.Step(leader, raft::Receive{slow, raft::SnapshotReply{
                                               .term = RaftOf(leader).term(),
                                               .installed = true,
                                               .match = match}});
  }
  raft::Index BaseAfterSnapshots(int count) {
    for (int i = 0; i < count; ++i) NextSnapshot();
    return RaftOf(leader).base().index;
  }
  const CatchUpLog& Log() { return world.node(leader).catch_up_log(); }

  static constexpr raft::SnapshotPlace kPiece{.offset = 100};
  const raft::NodeId slow = NodeHarness::Id((leader + 1) % 3);
  raft::Index sent;
};

TEST_F(CatchUpLogTest, KeepsWhatTheFollowerLacksAfterItsSnapshot) {
  EXPECT_EQ(BaseAfterSnapshots(4), sent);
  Acknowledge(sent + 100);
  EXPECT_EQ(BaseAfterSnapshots(1), sent + 100);
  EXPECT_EQ(Log().abandoned(), 0u);
}

TEST_F(CatchUpLogTest, FollowsANewerSnapshotOnlyWhenTheFollowerTakesIt) {
  const raft::Index newer = NextSnapshot();
  Send(newer, raft::SnapshotPlace());
  EXPECT_EQ(BaseAfterSnapshots(2), sent);
  Send(newer, kPiece);
  EXPECT_EQ(BaseAfterSnapshots(1), newer);
}

TEST_F(CatchUpLogTest, AbandonsATransferOnceBeyondTheBound) {
  EXPECT_EQ(BaseAfterSnapshots(4), sent);
  EXPECT_GT(BaseAfterSnapshots(1), sent);
  EXPECT_EQ(Log().last_abandoned(), std::vector{slow});
  Send(sent, kPiece);
  NextSnapshot();
  EXPECT_EQ(Log().abandoned(), 1u);
  // The next transfer has the whole bound again.
  const raft::Index next = RaftOf(leader).snapshot().index;
  Send(next, raft::SnapshotPlace());
  EXPECT_EQ(BaseAfterSnapshots(4), next);
}

TEST_F(CatchUpLogTest, KeepsNothingForAFollowerThatIsGone) {
  world.Step(leader, raft::PeerClosed{slow});
  EXPECT_EQ(BaseAfterSnapshots(2), sent);
  world.Run(raft::Duration(kCatchUpPatience *
                           RaftOf(leader).config().election.value()));
  EXPECT_GT(BaseAfterSnapshots(1), sent);
  EXPECT_EQ(Log().abandoned(), 0u);
}

}  // namespace
}  // namespace raregistry::registry
