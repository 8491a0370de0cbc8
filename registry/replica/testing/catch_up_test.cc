// Requests that wait at a follower while a snapshot replaces its state.
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

class CatchUpTest : public testing::Test {
 protected:
  void Boot(size_t i) {
    ReplicaOptions options = world.Options(i);
    options.limits.snapshot_bytes = 500;
    options.limits.snapshot_soonest_bytes = 500;
    ASSERT_TRUE(world.Boot(i, options).ok());
  }
  Revision Do(Operation operation) {
    const Sequence next(++sequence);
    return world
        .Do(client, {.session = session,
                     .sequence = next,
                     .acknowledged = next,
                     .operation = std::move(operation)})
        .revision;
  }

  ReplicaHarness world{3};
  ReplicaHarness::Outsider* client = nullptr;
  SessionId session;
  uint64_t sequence = 0;
};

TEST_F(CatchUpTest, NoWatchSkipsTheChangesInASnapshot) {
  for (size_t i = 0; i < 3; ++i) {
    Boot(i);
  }
  const size_t away = (world.Leader() + 1) % 3;
  world.Run(raft::Millis(500));
  client = world.Client(world.Leader());
  session = world.Do(client, {.operation = OpenSession{"catch-up"}}).session;
  const Revision seen = Do(CreateRegistry{"old"});
  world.Kill(away);
  Do(CreateRegistry{"new"});
  world.Run(raft::Millis(4'000));
  for (int i = 0; i < 100; ++i) {
    for (const char* registry : {"old", "new"}) {
      Do(Register{registry, std::to_string(i), std::string(100, 'v')});
    }
    world.Run(raft::Millis(10));
  }

  Boot(away);
  ReplicaHarness::Outsider* watcher = world.Dial(away, Listener::kClient);
  world.Write(watcher, ReplicaHarness::HelloFrame(raft::Hello{.boot = 1}));
  const raft::Duration wait = raft::Millis(30'000);
  const std::vector<Changes> watches = {
      {.registry = "old", .after = seen, .wait = wait},
      {.registry = "old",
       .range = KeyRange::OfKey("7"),
       .after = seen,
       .wait = wait},
      {.registry = "new", .after = seen, .wait = wait}};
  for (size_t i = 0; i < watches.size(); ++i) {
    world.Write(watcher,
                ReplicaHarness::RequestFrame(i + 1, ReadRequest{watches[i]}));
  }
  world.Run(raft::Millis(1'000));

  ASSERT_EQ(world.Counter(away, "snapshots_installed"), 1U);
  const auto responses = ReplicaHarness::TakeResponses(watcher);
  ASSERT_EQ(responses.size(), watches.size());
  for (const ClientResponse& response : responses) {
    const auto* reply = std::get_if<ReadReply>(&response.body);
    ASSERT_NE(reply, nullptr) << raft::Describe(response);
    EXPECT_EQ(reply->error, Error::kCompacted) << raft::Describe(response);
  }
}

}  // namespace
}  // namespace raregistry::registry
