// How much one account may ask of a member.
#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

TEST(QuotasTest, RequestsBeyondTheRateAreRefusedButNoKeepAlive) {
  NodeHarness world(1, {.requests_per_second = 2});
  world.Leader();
  const SessionId session = world.Open(0, raft::Millis(60'000));
  const Command create{.session = session,
                       .sequence = Sequence(1),
                       .operation = CreateRegistry{"jobs"}};
  for (int second = 0; second < 2; ++second) {
    EXPECT_EQ(world.Do(0, create).error, Error::kOk);
    EXPECT_EQ(world.Read(0, ListRegistries{}).error, Error::kOk);
    for (const uint64_t id :
         {world.Ask(0, create), world.Ask(0, ReadRequest{ListRegistries{}})}) {
      world.Settle();
      EXPECT_TRUE(world.As<Failure>(id).detail.starts_with(kTooManyRequests));
    }
    EXPECT_EQ(world.KeepAlive(0, session), Error::kOk);
    world.Run(raft::Millis(1'000));
  }
}

TEST(QuotasTest, TheLastSessionCanBeAskedForAgain) {
  NodeHarness world(1, {.sessions_per_account = 1});
  world.Leader();
  const Command first{.operation = OpenSession{"the first", raft::Millis(500)}};
  const Command second{.operation =
                           OpenSession{"the second", raft::Millis(500)}};
  const SessionId session = world.Do(0, first).session;
  EXPECT_EQ(world.Do(0, first).session, session);
  const uint64_t refused = world.Ask(0, second);
  world.Settle();
  EXPECT_EQ(world.As<Failure>(refused).error, Error::kNoSpace);
  world.Run(raft::Millis(1'000));  // the first one ends
  EXPECT_EQ(world.Do(0, second).error, Error::kOk);
}

}  // namespace
}  // namespace raregistry::registry
