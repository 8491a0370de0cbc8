// The queue of a background thread that has fallen behind. Each test fills the
// queue before the thread runs.
#include "net/library/background_queue.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::internal {
namespace {

class BackgroundQueueTest : public testing::Test {
 protected:
  // Returns how many of the calls were queued.
  size_t Call(size_t count, const registry::StartMessage& start) {
    const size_t before = refused_;
    for (size_t i = 0; i < count; ++i) {
      queue_.Call(start, [this](const registry::MessageDone& done) {
        refused_ += done.error == registry::Error::kUnavailable ? 1 : 0;
      });
    }
    return count - (refused_ - before);
  }
  void Turn() {
    queue_.BeginSlice();
    loop_.Turn(net::Now());
  }

  net::EventLoop loop_;
  BackgroundQueue queue_{
      &loop_, nullptr, {.messages_max = 16, .bytes_max = 80}};
  size_t refused_ = 0;
};

TEST_F(BackgroundQueueTest, RefusesCallsBeyondEitherLimit) {
  EXPECT_EQ(Call(100, {.text = std::string(30, 'x')}), 2U);
  EXPECT_EQ(Call(100, {}), 14U);
}

TEST_F(BackgroundQueueTest, AFloodForOneActorLeavesRoomForAnother) {
  EXPECT_EQ(Call(100, {.key = "hot", .method = "get"}), 17U);
  EXPECT_EQ(Call(100, {.key = "other", .method = "get"}), 1U);
  EXPECT_EQ(Call(100, {.key = "third", .method = "get"}), 0U);
}

TEST_F(BackgroundQueueTest, RunsABurstInOrderOverSeveralTurns) {
  constexpr size_t kSlice = BackgroundQueue::kSliceMax;
  size_t posted = 0;
  size_t run = 0;
  const auto post = [&] {
    queue_.Post([&run, i = posted++](Background*) { EXPECT_EQ(run++, i); });
  };
  while (posted < 5 * kSlice) post();
  for (const size_t turns : {1, 2}) {
    Turn();
    EXPECT_EQ(run, turns * kSlice);
    post();
  }
  queue_.Close();
  loop_.Turn(net::Now());
  EXPECT_EQ(run, posted);
}

TEST_F(BackgroundQueueTest, MergesUpdatesThatAlternateWithOtherWork) {
  constexpr size_t kNames = 3;
  for (size_t i = 0; i < 5 * BackgroundQueue::kSliceMax; ++i) {
    queue_.Update(registry::HeldId(1 + i % kNames), std::to_string(i));
    queue_.Post([](Background*) {});
  }
  EXPECT_EQ(queue_.queued_updates(), BackgroundQueue::kSliceMax + kNames);
}

TEST(OpenRequestsTest, AReleasedPlaceIsFreeAgain) {
  OpenRequests open(8, 80);
  for (int round = 0; round < 10; ++round) {
    const std::vector places{open.Admit(80), open.AdmitToReserve(10, 7)};
    EXPECT_FALSE(open.Admit(1).has_value());
    for (const auto& place : places) place.value().Release();
  }
}

}  // namespace
}  // namespace raregistry::internal
