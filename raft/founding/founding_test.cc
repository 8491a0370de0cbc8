// Initial members found a cluster while messages are lost, processes die and
// disks are replaced. There must never be two clusters, or a cluster that has
// forgotten what another acknowledged. If all nodes are present, a cluster must
// eventually form.
#include "raft/founding/founding.h"

#include <array>
#include <memory>
#include <optional>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "raft/parts/quorum.h"

namespace raregistry::raft {
namespace {

constexpr size_t kNodes = 3;

NodeId Node(size_t i) { return {static_cast<uint8_t>(i + 1), 1}; }

class World {
 public:
  explicit World(uint64_t seed) : seed_(seed) {
    for (size_t i = 0; i < kNodes; ++i) Format(i);
  }

  void Format(size_t i) {
    disks_[i] = {.record = {.disk = DiskId(100 * (i + 1) + ++formats_)}};
    Boot(i);
  }
  void Boot(size_t i) {
    std::vector<NodeId> list;
    for (size_t j = 0; j < kNodes; ++j) list.push_back(Node(j));
    nodes_[i] = std::make_unique<Founding>(
        Founding::Options{
            .self = Node(i), .list = list, .absent = absent_, .boot = ++boots_},
        disks_[i].record);
    if (disks_[i].has_entry) nodes_[i]->End();
    for (auto& other : nodes_) {
      if (other != nullptr) other->Lose(Node(i));
    }
  }
  void Store(size_t i) {
    if (nodes_[i]->to_store() == nullptr) return;
    disks_[i].record = *nodes_[i]->to_store();
    nodes_[i]->Stored();
  }
  void Tell(size_t from, size_t to) {
    if (from != to && !nodes_[from]->ended()) {
      nodes_[to]->Hear(Node(from), nodes_[from]->Say());
    }
  }

  // Node i starts an election, and the running nodes that hold its set vote for
  // it. A write may then be acknowledged, so no other set may ever elect a
  // leader.
  void Elect(size_t i) {
    const Founders& founders = disks_[i].record.founders;
    if (!nodes_[i]->founded()) return;
    std::vector<size_t> voters;
    for (size_t j = 0; j < kNodes; ++j) {
      const bool holds = disks_[j].record.founders == founders &&
                         nodes_[j]->to_store() == nullptr;
      if (holds && (j == i || Draw(4) > 0)) voters.push_back(j);
    }
    if (voters.size() < MajorityOf(founders.size())) return;
    for (const size_t j : voters) {
      nodes_[j]->HearFounded(IdOf(founders));
      Store(j);
      disks_[j].has_entry = true;
      nodes_[j]->End();
    }
    if (served_.empty()) served_ = founders;
    ASSERT_EQ(served_, founders) << "a second cluster, seed " << seed_;
  }
  size_t Living() const {
    size_t living = 0;
    for (size_t i = 0; i < kNodes; ++i) {
      const Founder* founder = FindFounder(served_, Node(i));
      living += founder != nullptr && founder->disk == disks_[i].record.disk;
    }
    return living;
  }
  // Once a cluster serves, a majority of its disks must live on.
  bool MayLose(size_t i) const {
    if (served_.empty()) return true;
    const Founder* founder = FindFounder(served_, Node(i));
    const bool counts =
        founder != nullptr && founder->disk == disks_[i].record.disk;
    return Living() - counts >= MajorityOf(kNodes);
  }

  void Settle() {
    for (int round = 0; round < 60; ++round) {
      for (size_t i = 0; i < kNodes; ++i) {
        for (size_t j = 0; j < kNodes; ++j) Tell(i, j);
        Store(i);
      }
    }
  }

  uint64_t Draw(uint64_t below) { return Mix(seed_, ++draws_) % below; }
  Founding& node(size_t i) { return *nodes_[i]; }
  const DiskRecord& disk(size_t i) const { return disks_[i].record; }
  const Founders& served() const { return served_; }
  std::vector<NodeId> absent_;

 private:
  struct Disk {
    DiskRecord record;
    bool has_entry = false;
  };

  const uint64_t seed_;
  uint64_t draws_ = 0;
  uint64_t formats_ = 0;
  uint64_t boots_ = 0;
  std::array<Disk, kNodes> disks_;
  std::array<std::unique_ptr<Founding>, kNodes> nodes_;
  Founders served_;
};

TEST(FoundingTest, AllAgreeOnTheirDisks) {
  World world(1);
  world.Settle();
  for (size_t i = 0; i < kNodes; ++i) {
    EXPECT_TRUE(world.disk(i).founded);
    EXPECT_EQ(world.disk(i).founders, world.disk(0).founders);
    EXPECT_EQ(world.disk(i).founders.size(), kNodes);
  }
}

TEST(FoundingTest, NobodyVotesWhileOneIsMissing) {
  World world(1);
  for (int round = 0; round < 9; ++round) {
    world.Tell(0, 1);
    world.Tell(1, 0);
    world.Store(0);
    world.Store(1);
  }
  EXPECT_FALSE(world.node(0).founded());
  EXPECT_EQ(world.node(0).waits().silent, std::vector<NodeId>{Node(2)});
}

TEST(FoundingTest, TheOperatorCanDoWithoutOne) {
  World world(1);
  world.absent_ = {Node(2)};
  world.Boot(0);
  const auto talk = [&world] {
    for (int round = 0; round < 9; ++round) {
      world.Tell(0, 1);
      world.Tell(1, 0);
      world.Store(0);
      world.Store(1);
    }
  };
  talk();
  EXPECT_FALSE(world.node(0).founded()) << "it may be there";
  world.node(0).Miss(Node(2));
  talk();
  EXPECT_TRUE(world.node(0).founded());
  EXPECT_TRUE(world.node(1).founded());
  EXPECT_EQ(FindFounder(world.disk(1).founders, Node(2)), nullptr);
}

TEST(FoundingTest, NobodyFoundsBesideAClusterThatStands) {
  World world(1);
  world.node(0).HearStanding();
  world.Settle();
  for (size_t i = 0; i < kNodes; ++i) EXPECT_FALSE(world.node(i).founded());
}

// A node that was formatted for other members is named, and never agrees.
TEST(FoundingTest, ListsThatDifferFoundNothing) {
  Founding one({.self = Node(0), .list = {Node(0), Node(1)}, .boot = 1},
               {.disk = DiskId(1)});
  Founding two(
      {.self = Node(1), .list = {Node(0), Node(1), Node(2)}, .boot = 2},
      {.disk = DiskId(2)});
  for (int round = 0; round < 9; ++round) {
    one.Hear(Node(1), two.Say());
    two.Hear(Node(0), one.Say());
  }
  EXPECT_EQ(one.to_store(), nullptr);
  EXPECT_EQ(one.waits().other_list, std::vector<NodeId>{Node(1)});
}

TEST(FoundingTest, NoScheduleFoundsTwoClusters) {
  constexpr uint64_t kSeeds = 20'000;
  size_t early = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    World world(seed);
    const uint64_t steps = 20 + world.Draw(300);
    for (uint64_t step = 0; step < steps; ++step) {
      const size_t i = world.Draw(kNodes);
      const uint64_t what = world.Draw(100);
      if (what < 64) {
        world.Tell(i, world.Draw(kNodes));
      } else if (what < 84) {
        world.Store(i);
      } else if (what < 94) {
        world.Elect(i);
      } else if (what < 97) {
        world.Boot(i);
      } else if (world.MayLose(i)) {
        world.Format(i);
      }
      if (HasFatalFailure()) return;
    }
    early += !world.served().empty();
    // Once the faults stop, some node must be able to win an election.
    for (int round = 0; round < 9; ++round) {
      world.Settle();
      for (size_t i = 0; i < kNodes; ++i) world.Elect(i);
      if (HasFatalFailure()) return;
    }
    ASSERT_FALSE(world.served().empty()) << "nobody leads, seed " << seed;
  }
  EXPECT_GT(early, kSeeds / 20);
  EXPECT_LT(early, kSeeds - kSeeds / 20);
}

}  // namespace
}  // namespace raregistry::raft
