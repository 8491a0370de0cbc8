// A host with many actors, and a type with many hosts.
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/actor_hosting.h"
#include "registry/actors/host_list_reader.h"

namespace raregistry::registry {
namespace {

class LargeHostTest : public testing::Test {
 protected:
  static constexpr uint64_t kActors = 2'000;
  static constexpr ActorHostId kHost{1};

  // Each actor has run a call, so it has an object and needs its stop hook.
  LargeHostTest() {
    env_.sessions.ids = {SessionId(1), SessionId(2), SessionId(3)};
    env_.sessions.valid_until.fill(raft::Time::Never());
    hosting_.OnTick(&env_);
    hosting_.AddHost({kHost, "rooms", /*durable=*/true, {"get"}});
    for (uint64_t i = 1; i <= kActors; ++i) {
      hosting_.Activate(kHost, {std::to_string(10'000 + i)}, {}, &env_);
      Respond(
          CommandReply{.current = Registration{ProcessOf(i), "", Revision(7)}});
      Respond(ReadReply{});
      Call(i);
      const RunBatch batch = Take<RunBatch>().at(0);
      hosting_.OnBatchRun({batch.activation, {ActorResult()}, "changed"},
                          &env_);
      Respond(CommandReply{});
    }
  }

  static Pid ProcessOf(uint64_t actor) {
    return {SessionId(3), kFirstActorProcess + actor};
  }
  // Returns the effects of this type, and discards all effects.
  template <typename Effect>
  std::vector<Effect> Take() {
    hosting_.Settle(&env_);
    std::vector<Effect> taken;
    for (const ActorEffect& effect : std::exchange(env_.effects, {})) {
      if (const auto* one = std::get_if<Effect>(&effect)) taken.push_back(*one);
    }
    return taken;
  }
  void Respond(CallResult result) {
    hosting_.OnResponse({Take<ClusterRequest>().at(0).tag, std::move(result)},
                        &env_);
  }
  void Call(uint64_t actor) {
    hosting_.OnRequest({ConnectionId(1), actor}, ProcessOf(actor),
                       {.method = "add",
                        .timeout = raft::Millis(1'000),
                        .session = SessionId(9),
                        .sequence = Sequence(actor)},
                       "", &env_);
  }
  void LoseLease() {
    env_.sessions.valid_until.fill(env_.now);
    hosting_.OnTick(&env_);
  }
  // Runs all stop hooks, and returns the releases that have been sent.
  std::vector<ClusterRequest> RunStopHooks() {
    std::vector<ClusterRequest> releases;
    for (hosting_.Settle(&env_); !env_.effects.empty();
         hosting_.Settle(&env_)) {
      for (const ActorEffect& effect : std::exchange(env_.effects, {})) {
        if (const auto* stop = std::get_if<RunStop>(&effect)) {
          hosting_.OnStopRun(stop->activation);
        } else if (const auto* request = std::get_if<ClusterRequest>(&effect)) {
          releases.push_back(*request);
        }
      }
    }
    return releases;
  }

  ActorEnvironment env_;
  ActorHosting hosting_;
};

TEST_F(LargeHostTest, TheStopHookOfACalledActorPassesTheOthers) {
  LoseLease();
  EXPECT_LT(Take<RunStop>().size(), kActors / 4);
  Call(kActors);
  const std::vector<RunStop> stops = Take<RunStop>();
  ASSERT_EQ(stops.size(), 1U);
  EXPECT_EQ(stops[0].activation.value(), ProcessOf(kActors).local);
}

TEST_F(LargeHostTest, ACalledActorIsReleasedFirstAndEveryActorOnce) {
  env_.sessions.pipeline = 15;
  LoseLease();
  std::vector<ClusterRequest> releases = RunStopHooks();
  EXPECT_EQ(releases.size(), 768U);
  Call(kActors);
  for (size_t i = 0; i < releases.size(); ++i) {
    hosting_.OnResponse({releases[i].tag, CommandReply{}}, &env_);
    for (const ClusterRequest& next : Take<ClusterRequest>()) {
      releases.push_back(next);
    }
  }
  ASSERT_EQ(releases.size(), kActors);
  EXPECT_EQ(releases[768].tag.id, ProcessOf(kActors).local);
  EXPECT_TRUE(hosting_.activations().keys(kHost).empty());
}

TEST(HostListReaderTest, ReadsOnlyWhatHasChanged) {
  using enum HostListReader::Outcome;
  const auto entry = [](uint64_t host) {
    return Registration{
        {SessionId(host), 1}, std::to_string(host), Revision(host)};
  };
  HostListReader reader;
  const auto next = [&] { return reader.Next("t", raft::Millis(1)); };
  ASSERT_TRUE(std::holds_alternative<Lookup>(next()));
  EXPECT_EQ(reader.Take(ReadReply{.revision = Revision(5),
                                  .registrations = {entry(1), entry(2)}}),
            kChanged);
  ASSERT_EQ(std::get<Changes>(next()).after, Revision(5));
  EXPECT_EQ(reader.Take(ReadReply{.revision = Revision(6)}), kUnchanged);
  ASSERT_EQ(std::get<Changes>(next()).after, Revision(6));
  EXPECT_EQ(
      reader.Take(ReadReply{
          .revision = Revision(8),
          .changes = {{Revision(7), "host", entry(1), {}, Reason::kLeaseRanOut},
                      {Revision(8), "host", entry(8)}}}),
      kPartial);
  EXPECT_EQ(std::get<List>(next()).after, (Place{"host", Revision(2)}));
  EXPECT_EQ(reader.Take(ReadReply{.revision = Revision(9),
                                  .registrations = {entry(8)},
                                  .hosts = {{SessionId(8), "h8"}}}),
            kChanged);
  ASSERT_EQ(reader.hosts().size(), 2U);
  EXPECT_EQ(reader.hosts()[0].identity, "2");
  EXPECT_EQ(reader.hosts()[1].address, "h8");

  ASSERT_EQ(std::get<Changes>(next()).after, Revision(8));
  EXPECT_EQ(reader.Take(ReadReply{.error = Error::kCompacted}), kPartial);
  EXPECT_TRUE(std::holds_alternative<Lookup>(next()));
}

}  // namespace
}  // namespace raregistry::registry
