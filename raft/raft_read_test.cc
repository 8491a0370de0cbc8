// What a read costs in messages and in simulated time, and when a follower's
// request needs no round.
#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "raft/io/raft_io.h"
#include "raft/raft.h"
#include "raft/testing/raft_driver.h"

namespace raregistry::raft {
namespace {

constexpr Duration kNear = Micros(100);
constexpr Behavior kReadsAskAll(Release::k1_5);

// n1 leads. Each other node has its own round trip to n1.
class TimedCluster {
 public:
  struct Host {
    Raft raft;
    Duration round_trip;
    Duration sync = Micros(500);
    bool frozen = false;
  };
  struct Cost {
    Duration time;
    int messages = 0;
  };

  explicit TimedCluster(std::vector<Duration> round_trips,
                        Behavior behavior = {}) {
    round_trips.insert(round_trips.begin(), Duration(0));
    const auto voters = Voters(static_cast<int>(round_trips.size()));
    for (const NodeId id : voters) {
      const Config config{.self = id,
                          .members = Membership::OfVoters(voters),
                          .election = Millis(id == N(1) ? 300 : 60'000),
                          .behavior = behavior};
      hosts_.push_back({Raft(config, {}, now_), round_trips[id.slot - 1]});
    }
    Run(Millis(3'000));
    // Leaves 35 ms until the next regular heartbeat.
    Run(host(1).raft.NextDeadline() + Millis(15) - now_);
  }

  Host& host(int slot) { return hosts_[slot - 1]; }
  int messages() const { return messages_; }

  void Run(Duration length) {
    const Time end = now_ + length;
    while (now_ < end) Advance(end);
  }

  // Returns when the leader has committed the entry.
  void Write() {
    Turn(1, Propose{{Bytes("a")}});
    while (host(1).raft.commit() < host(1).raft.last_index()) Advance();
  }

  // Returns when the node can serve the read.
  Cost Read(int slot) {
    const Time begun = now_;
    const int before = messages_;
    ready_.reset();
    Turn(slot, ReadIndex{++last_read_});
    const auto served = [&] {
      return ready_.has_value() && host(slot).raft.commit() >= *ready_;
    };
    while (!served() && now_ < begun + Millis(1'000)) Advance();
    EXPECT_TRUE(served());
    return {now_ - begun, messages_ - before};
  }

 private:
  void Advance(Time next = Time::Never()) {
    next = std::min(next, host(1).raft.NextDeadline());
    if (inputs_.empty() || next < inputs_.begin()->first) {
      now_ = next;
      return Turn(1, Tick{now_});
    }
    const auto input = inputs_.extract(inputs_.begin());
    now_ = input.key();
    Turn(input.mapped().first, input.mapped().second);
  }

  void Turn(int slot, const Input& input) {
    Host& self = host(slot);
    if (self.frozen) return;
    Outputs outputs;
    self.raft.Step(Tick{now_}, &outputs);
    self.raft.Step(input, &outputs);
    self.raft.Step(Flush{}, &outputs);
    for (const Output& output : outputs) {
      if (const auto* send = std::get_if<Send>(&output)) {
        ++messages_;
        const int to = send->to.slot;
        const Duration delay(host(std::max(slot, to)).round_trip.value() / 2);
        inputs_.insert({now_ + delay, {to, Receive{N(slot), send->message}}});
      } else if (const auto* persist = std::get_if<Persist>(&output)) {
        inputs_.insert({now_ + self.sync, {slot, PersistDone{persist->token}}});
      } else if (const auto* ready = std::get_if<ReadReady>(&output)) {
        ready_ = ready->index;
      }
    }
  }

  Time now_;
  std::vector<Host> hosts_;
  std::multimap<Time, std::pair<int, Input>> inputs_;
  int messages_ = 0;
  ReadId last_read_;
  std::optional<Index> ready_;
};

int MessagesOfRead(TimedCluster cluster, int slot) {
  const int before = cluster.messages();
  cluster.Read(slot);
  cluster.Run(Millis(20));
  return cluster.messages() - before;
}

TEST(ReadCost, TwoMessagesAtEachOfThreeVoters) {
  for (const int slot : {1, 2, 3}) {
    EXPECT_EQ(MessagesOfRead(TimedCluster({kNear, kNear}), slot), 2);
    EXPECT_EQ(MessagesOfRead(TimedCluster({kNear, kNear}, kReadsAskAll), slot),
              slot == 1 ? 4 : 6);
  }
}

TEST(ReadCost, LargerClustersAskOnlyAMajority) {
  for (const size_t followers : {3, 4}) {
    const TimedCluster cluster(std::vector(followers, kNear));
    EXPECT_EQ(MessagesOfRead(cluster, 1), 4);
    EXPECT_EQ(MessagesOfRead(cluster, 2), 6);
  }
}

TEST(ReadCost, AReadBesideAnUnacknowledgedWriteAddsNoAppend) {
  TimedCluster cluster({kNear, Micros(200)});
  cluster.host(2).sync = Millis(40);
  cluster.Write();
  EXPECT_EQ(cluster.Read(1).messages, 2);
}

TEST(ReadCost, AFrozenFollowerDelaysOnlyOneRead) {
  for (const Duration pause : {Millis(0), Millis(70), Millis(2'500)}) {
    TimedCluster cluster({kNear, kNear});
    cluster.host(2).frozen = true;
    EXPECT_EQ(cluster.Read(1).time, Micros(1'300));
    for (int i = 0; i < 5; ++i) {
      cluster.Run(pause);
      EXPECT_EQ(cluster.Read(1).time, kNear);
      EXPECT_EQ(cluster.Read(3).time, kNear);
    }
  }
}

TEST(ReadCost, SparseReadsTakeTheShortestRoundTrip) {
  for (const Duration second : {kNear, Millis(2), Millis(30), Millis(120)}) {
    for (const Duration third : {kNear, Millis(2), Millis(80)}) {
      TimedCluster cluster({second, third});
      for (int i = 0; i < 5; ++i) {
        EXPECT_EQ(cluster.Read(1).time, std::min(second, third));
        cluster.Run(Millis(777));
      }
    }
  }
}

TEST(ReadCost, DistantFollowersAreAllAskedAtOnce) {
  TimedCluster cluster({Millis(10), Millis(12)});
  cluster.host(2).frozen = true;
  EXPECT_EQ(cluster.Read(1).time, Millis(12));
}

TEST(ReadCost, AReadAfterAWriteWaitsForNoDiskAndNoCommitNotice) {
  for (const Duration sync : {Micros(100), Millis(40)}) {
    for (const size_t followers : {2, 4}) {
      TimedCluster cluster(std::vector(followers, kNear));
      const int last = static_cast<int>(followers) + 1;
      cluster.host(last).sync = sync;
      cluster.Write();
      EXPECT_EQ(cluster.Read(last).time, Micros(followers == 2 ? 100 : 200));
    }
  }
}

TEST(ReadCost, WatchersAtAFollowerDoNotWaitForItsDisk) {
  TimedCluster cluster({kNear, kNear});
  cluster.host(3).sync = Millis(40);
  cluster.Write();
  cluster.Run(Millis(4));
  EXPECT_EQ(cluster.host(3).raft.commit(), cluster.host(1).raft.commit());
}

TEST(ReadCost, AnIdleLeaderKeepsMeasuringAllPeers) {
  TimedCluster cluster({Millis(8), kNear});
  const Raft& leader = cluster.host(1).raft;
  EXPECT_EQ(leader.RoundTripTo(leader.peers()[0]), Millis(8));
  EXPECT_EQ(leader.RoundTripTo(leader.peers()[1]), kNear);
  std::swap(cluster.host(2).round_trip, cluster.host(3).round_trip);
  cluster.Run(Millis(2'000));
  EXPECT_EQ(leader.RoundTripTo(leader.peers()[0]), kNear);
  EXPECT_EQ(leader.RoundTripTo(leader.peers()[1]), Millis(8));
  const Raft& follower = cluster.host(2).raft;
  EXPECT_EQ(follower.RoundTripTo(follower.peers()[0]), std::nullopt);
}

bool IsAnsweredAtOnce(Driver leader, int from) {
  const ReadIndexRequest request{leader.raft().term(), ReadId(1), 9};
  return std::ranges::any_of(leader.Get(from, request), [](const Send& send) {
    const auto* reply = std::get_if<ReadIndexReply>(&send.message);
    return reply != nullptr && reply->ok;
  });
}

TEST(ReadShortcut, NeedsAMajorityOfBothHalves) {
  Driver leader(4);
  leader.LeadAndCommit();
  EXPECT_FALSE(IsAnsweredAtOnce(leader, 2));
  leader.Do(ChangeMembers{{{.node = N(4), .to = Standing::kLearner}}});
  ASSERT_TRUE(leader.raft().members().joint());
  EXPECT_FALSE(IsAnsweredAtOnce(leader, 2));
  leader.Acknowledge(2);
  leader.Acknowledge(3);
  ASSERT_TRUE(leader.raft().changing());  // The last entry is uncommitted.
  EXPECT_TRUE(IsAnsweredAtOnce(leader, 2));
  EXPECT_FALSE(IsAnsweredAtOnce(leader, 4));
  EXPECT_FALSE(IsAnsweredAtOnce(leader, 9));
}

TEST(ReadShortcut, ALeaderThatLeavesDoesNotCountItself) {
  Driver leader(3);
  leader.LeadAndCommit();
  leader.Do(ChangeMembers{{{.node = N(1)}}});
  EXPECT_FALSE(IsAnsweredAtOnce(leader, 2));
}

TEST(ReadShortcut, ARequestConfirmsNoOtherRead) {
  Driver leader(3);
  leader.LeadAndCommit();
  leader.Do(TransferLeadership{N(3)});
  leader.Do(ReadIndex{ReadId(1)});
  const auto sends = leader.Get(2, ReadIndexRequest{Term(1), ReadId(1), 9});
  EXPECT_TRUE(TheReply<ReadIndexReply>(sends, 2).ok);
  EXPECT_TRUE(leader.All<ReadReady>().empty());
}

TEST(ReadShortcut, TheCommitIndexDoesNotWaitBehindLargeAppends) {
  Driver leader(3);
  leader.LeadAndCommit();
  leader.Do(Propose{{Bytes(std::string(100'000, 'x'))}});
  const auto sends = leader.Get(2, ReadIndexRequest{Term(1), ReadId(1), 9});
  EXPECT_EQ(TheReply<Heartbeat>(sends, 2).commit, leader.raft().commit());
}

}  // namespace
}  // namespace raregistry::raft
