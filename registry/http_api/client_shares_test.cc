#include "registry/http_api/client_shares.h"

#include <cstdint>
#include <iterator>
#include <map>
#include <optional>

#include "gtest/gtest.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

constexpr uint64_t kSharedLimit = 170'000;
constexpr uint64_t kGreedyClient = 1;
constexpr uint64_t kOtherClient = 2;

class ClientSharesTest : public testing::Test {
 protected:
  // Returns whether the holding was admitted.
  bool Add(uint64_t client, uint64_t size, bool pinned = false) {
    const uint64_t id = ++last_id_;
    shares_.Set(id, held_[id] = {client, size, /*revocable=*/true});
    Shed(id);
    if (!held_.contains(id)) return false;
    held_[id].revocable = !pinned;
    shares_.Set(id, held_[id]);
    return true;
  }
  void Fill(uint64_t client, uint64_t size, bool pinned = false) {
    while (Add(client, size, pinned)) {
    }
  }
  void Shed(uint64_t newcomer = 0) {
    while (const auto victim = shares_.ChooseVictim(newcomer)) {
      ASSERT_TRUE(held_.at(*victim).revocable);
      Remove(*victim);
    }
  }
  void Remove(uint64_t id) {
    shares_.Remove(id);
    held_.erase(id);
  }
  uint64_t HeldBy(uint64_t client) const {
    uint64_t sum = 0;
    for (const auto& [id, one] : held_) {
      sum += one.client == client ? one.size : 0;
    }
    return sum;
  }

  ClientShares shares_{kSharedLimit};
  std::map<uint64_t, ClientShares::Holding> held_;
  uint64_t last_id_ = 0;
};

TEST_F(ClientSharesTest, ALoneClientGetsNearlyAllAndKeepsWhatItHas) {
  Fill(kGreedyClient, 1'000);
  EXPECT_EQ(ClientShares::LimitForLoneClient(shares_.total()), kSharedLimit);
  EXPECT_FALSE(Add(kGreedyClient, 1'100));
  EXPECT_EQ(held_.rbegin()->first, 160U);
  EXPECT_EQ(held_.size(), 160U);
}

TEST_F(ClientSharesTest, ASecondGreedyClientGetsAboutHalf) {
  Fill(kGreedyClient, 1'000);
  Fill(kOtherClient, 1'000);
  // With 6,000 free, each may hold 96,000, but with 5,000 only 80,000.
  EXPECT_EQ(HeldBy(kGreedyClient), 84'000U);
  EXPECT_EQ(HeldBy(kOtherClient), 80'000U);
  EXPECT_GT(shares_.total(), kSharedLimit * 95 / 100);
}

TEST_F(ClientSharesTest, AModestClientFindsRoomBesideAnyGreedyOne) {
  for (const bool pinned : {false, true}) {
    for (const uint64_t modest : {kOtherClient, kGreedyClient}) {
      while (!held_.empty()) Remove(held_.begin()->first);
      Fill(kGreedyClient, 1'000, pinned);
      for (int i = 0; i < 30; ++i) {
        ASSERT_TRUE(Add(modest, 100)) << pinned << " " << i;
        Fill(kGreedyClient, 1'000, pinned);
      }
      EXPECT_EQ(shares_.total() % 1'000, 0U);  // no small holding was revoked
    }
  }
}

TEST_F(ClientSharesTest, SmallCallsOfAGreedyClientLeaveRoomToo) {
  Fill(kGreedyClient, 1'000, /*pinned=*/true);
  Fill(kGreedyClient, 10, /*pinned=*/true);
  EXPECT_TRUE(Add(kOtherClient, 1'000));
}

TEST_F(ClientSharesTest, ALowerLimitTakesFromTheLargestClient) {
  Add(kOtherClient, 10'000);
  Fill(kGreedyClient, 1'000);
  shares_.SetLimit(50'000);
  Shed();
  EXPECT_EQ(HeldBy(2), 10'000U);
  EXPECT_EQ(HeldBy(1), 37'000U);
}

TEST_F(ClientSharesTest, RandomLoadsFitAndSpareAModestClient) {
  uint64_t draws = 0;
  const auto draw = [&draws](uint64_t bound) {
    return raft::Mix(++draws) % bound;
  };
  ASSERT_TRUE(Add(9, 500));
  uint64_t refusals = 0;
  for (int step = 0; step < 20'000; ++step) {
    // Phases that empty the shares make them drop and rebuild their rankings.
    const bool drains = step / 1'000 % 3 == 2;
    if (held_.size() > 1 && draw(10) < (drains ? 9U : 3U)) {
      const auto index = static_cast<int64_t>(1 + draw(held_.size() - 1));
      Remove(std::next(held_.begin(), index)->first);
    } else {
      const uint64_t client = draw(3);
      const uint64_t size = 1 + draw(draw(2) == 0 ? 100 : 3'000);
      refusals += !Add(client, size, /*pinned=*/draw(8) == 0);
    }
    // The modest client keeps its holding, and gets each further one.
    ASSERT_TRUE(Add(9, 100));
    Remove(last_id_);
    ASSERT_EQ(shares_.total(), HeldBy(0) + HeldBy(1) + HeldBy(2) + 500);
    ASSERT_LE(shares_.total(), kSharedLimit);
  }
  EXPECT_GT(refusals, 100U);
}

}  // namespace
}  // namespace raregistry::registry
