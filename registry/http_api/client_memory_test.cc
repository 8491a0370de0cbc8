#include "registry/http_api/client_memory.h"

#include <cstdint>
#include <map>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/http_api/node_knowledge.h"

namespace raregistry::registry {
namespace {

MemoryClaim::Kind KindOfTestRequest(const char* method, const char* target,
                                    size_t bytes = 0) {
  return KindOfClaim({.method = method}, *ParseTarget(target), bytes);
}

TEST(MemoryClaimTest, OnlySmallRenewalsAndReleasesAreExempt) {
  const auto exempt = [](const char* method, const char* target,
                         size_t bytes = 0) {
    return KindOfTestRequest(method, target, bytes) ==
           MemoryClaim::Kind::kExempt;
  };
  EXPECT_TRUE(exempt("PUT", "/v1/sessions/s?ttl=5s"));
  EXPECT_TRUE(exempt("PUT", "/v1/sessions/s?hold=false"));
  EXPECT_TRUE(exempt("DELETE", "/v1/sessions/s"));
  EXPECT_TRUE(exempt("PUT", "/v1/names/r/k?session=s", 100));
  EXPECT_TRUE(exempt("DELETE", "/v1/names/r/k?session=s"));
  EXPECT_TRUE(exempt("PUT", "/v1/names/r/k?session=s&wait=30s"));
  EXPECT_FALSE(exempt("PUT", "/v1/sessions/s", 60'000));
  EXPECT_FALSE(exempt("PUT", "/v1/sessions/s?ttl=5s&hold"));
  EXPECT_FALSE(exempt("PUT", "/v1/names/r/k?hold"));
  EXPECT_FALSE(exempt("GET", "/v1/sessions"));
  EXPECT_TRUE(WaitsForChange(
      ReadRequest{.operation = Changes{.wait = raft::Millis(1)}}));
  EXPECT_FALSE(WaitsForChange(ReadRequest{.operation = Changes{}}));
}

TEST(MemoryClaimTest, AHoldOfANamedSessionHasARenewal) {
  const auto renewal = [](const char* target) {
    return RenewalOfHold({.method = "PUT", .target = target}).value_or("");
  };
  EXPECT_EQ(renewal("/v1/sessions/s?ttl=5s&hold"), "/v1/sessions/s");
  EXPECT_EQ(renewal("/v1/names/r/k?session=s&hold"), "/v1/sessions/s");
  EXPECT_EQ(renewal("/v1/names?registry=r&key=k&session=s&hold"),
            "/v1/sessions/s");
  EXPECT_EQ(renewal("/v1/sessions/s?%68old"), "/v1/sessions/s");
  EXPECT_EQ(renewal("/v1/sessions?hold"), "");
  EXPECT_EQ(renewal("/v1/names/r/k?hold"), "");
  EXPECT_EQ(renewal("/v1/names/r/hold?session=s"), "");
  EXPECT_TRUE(IsOutcomeOfRenewal(ErrorResponse(Error::kSessionExpired, "")));
  EXPECT_FALSE(IsOutcomeOfRenewal(ErrorResponse(Error::kPermissionDenied, "")));
}

TEST(ClientMemoryTest, HoldsOfManyClientsLeaveRoomForRequests) {
  constexpr uint64_t kLimit = 8 << 20;
  ClientMemory memory(kLimit);
  for (uint64_t id = 1; id < 2'000; ++id) {
    ConnectionUse use{.claim = {id, MemoryClaim::Kind::kHold},
                      .phase = ConnectionUse::Phase::kServing};
    memory.Set(id, use);
    const bool refused = memory.ChooseVictim(id) == id;
    use.phase = ConnectionUse::Phase::kHolding;
    memory.Set(id, use);
    if (refused) memory.Remove(id);
  }
  EXPECT_GT(memory.total(), kLimit / 3 * 2);
  EXPECT_LE(memory.total(), kLimit / 4 * 3);
  memory.Set(2'000, {.claim = {2'000, MemoryClaim::Kind::kOther},
                     .phase = ConnectionUse::Phase::kServing,
                     .result_bytes = 500'000});
  EXPECT_EQ(memory.ChooseVictim(2'000), std::nullopt);
}

TEST(ClientMemoryTest, ArrivingConnectionsMayExceedTheLimitByHalf) {
  ClientMemory memory(100 * kIdleConnectionBytes);
  for (uint64_t id = 1; id <= 150; ++id) {
    memory.Set(id, {.claim = {1}, .arriving = id > 100});
    ASSERT_EQ(memory.ChooseIdle(), std::nullopt);
  }
  memory.Set(151, {.claim = {1}, .arriving = true});
  EXPECT_EQ(memory.ChooseIdle(), 101U);
}

TEST(NodeKnowledgeTest, OnlyTheExcessIsTrimmedAndNoSessionStaysForever) {
  NodeKnowledge knowledge;
  knowledge.RememberSession("dead", {});
  for (int round = 0; round < 4; ++round) {
    for (const char* name : {"a", "b", "c"}) {
      knowledge.RememberSession(name, {});
    }
    knowledge.TrimSessions(3);
    EXPECT_EQ(knowledge.session_count(), 3U);
  }
  EXPECT_FALSE(knowledge.FindSession("dead", "").has_value());
}

// Drives ClientMemory as the front end does, for a greedy and a modest client.
class TwoClients {
 public:
  static constexpr uint64_t kAll = 8 << 20;  // the smallest share of a node
  static constexpr uint64_t kGreedy = 1;
  static constexpr uint64_t kModest = 2;
  using Phase = ConnectionUse::Phase;

  explicit TwoClients(uint64_t seed) : draws_(seed << 32) {
    tls_ = Draw(2) == 0;
    favorite_ = Draw(kMoves);
  }

  void Run() {
    const uint64_t kept = Connect(kModest);
    ASSERT_TRUE(Hold(Connect(kModest)));
    for (int step = 0; step < 4'000 && !testing::Test::HasFailure(); ++step) {
      MoveGreedily(Draw(4) == 0 ? Draw(kMoves) : favorite_);
      if (Draw(20) > 0) continue;
      // The greedy client also opens as many sessions as the cache takes.
      if (step > 2'000) memory_.SetLimit(kAll - memory_.CacheLimit(kAll));
      const uint64_t id = Connect(kModest);
      ASSERT_TRUE(Draw(2) == 0 ? Hold(id) : Ask(id, "GET", "/v1/names", 2'000));
      Close(id);
      Renew(kept);
    }
  }
  uint64_t refusals() const { return refusals_; }

 private:
  static constexpr uint64_t kMoves = 7;
  uint64_t Draw(uint64_t bound) { return raft::Mix(++draws_) % bound; }

  void MoveGreedily(uint64_t move) {
    const uint64_t id = Connect(kGreedy);  // Move 0 leaves it idle.
    if (move == 1) Hold(id);
    if (move == 2) Renew(id);
    if (move == 3) Ask(id, "GET", "/v1/changes/r?wait=60s", 0);
    if (move == 4 && Ask(id, "POST", "/v1/calls/t/k", Draw(200'000))) {
      open_.at(id).may_have_effect = true;
      Update(id);
    }
    if (move == 5 && Ask(id, "GET", "/v1/changes/r?wait=60s", 0)) {
      memory_.AddOrphan(id, open_.at(id));
      Close(id);
    }
    if (move == 6) {
      memory_.EndOrphan(Draw(id));
      const auto other = open_.lower_bound(Draw(id));
      if (other->second.claim.client == kGreedy) Close(other->first);
    }
  }

  uint64_t Connect(uint64_t client) {
    const uint64_t id = ++last_;
    open_[id] = {.claim = {client}, .encrypted = tls_};
    Update(id);
    EXPECT_TRUE(open_.contains(id)) << "a new connection was closed";
    return id;
  }
  bool Ask(uint64_t id, const char* method, const char* target, size_t bytes) {
    ConnectionUse& use = open_.at(id);
    use.claim.kind = KindOfTestRequest(method, target, bytes);
    use.phase = Phase::kServing;
    use.request_bytes = 50 + bytes;
    Update(id);
    return open_.contains(id);
  }
  bool Hold(uint64_t id) {
    if (!Ask(id, "PUT", "/v1/sessions/s?hold", 0)) return false;
    open_.at(id).phase = Phase::kHolding;
    Update(id);
    return true;
  }
  void Renew(uint64_t id) {
    ASSERT_TRUE(Ask(id, "PUT", "/v1/names/r/k?session=s", Draw(4'000)));
    open_.at(id).phase = Phase::kIdle;
    Update(id);
  }
  void Close(uint64_t id) {
    memory_.Remove(id);
    open_.erase(id);
  }

  void Update(uint64_t id) {
    memory_.Set(id, open_.at(id));
    while (const auto victim = memory_.ChooseVictim(id)) {
      const ConnectionUse& use = open_.at(*victim);
      EXPECT_EQ(use.phase, Phase::kServing);
      EXPECT_NE(use.claim.kind, MemoryClaim::Kind::kExempt);
      EXPECT_FALSE(use.may_have_effect);
      // The read of a revoked long poll goes on.
      if (*victim != id) memory_.AddOrphan(*victim, use);
      Refuse(*victim);
    }
    while (const auto idle = memory_.ChooseIdle()) {
      EXPECT_EQ(open_.at(*idle).phase, Phase::kIdle);
      Refuse(*idle);
    }
    EXPECT_LE(memory_.total(), memory_.limit());
    // Every connection is charged.
    EXPECT_GE(memory_.total(), open_.size() * (kIdleConnectionBytes +
                                               (tls_ ? kOpenTlsBytes : 0)));
  }
  void Refuse(uint64_t id) {
    EXPECT_EQ(open_.at(id).claim.client, kGreedy);
    ++refusals_;
    Close(id);
  }

  uint64_t draws_;
  bool tls_ = false;
  uint64_t favorite_ = 0;
  ClientMemory memory_{kAll};
  std::map<uint64_t, ConnectionUse> open_;
  uint64_t last_ = 0;
  uint64_t refusals_ = 0;
};

TEST(ClientMemoryTest, AGreedyClientHurtsOnlyItself) {
  for (uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TwoClients clients(seed);
    clients.Run();
    EXPECT_GT(clients.refusals(), 0U);
  }
}

}  // namespace
}  // namespace raregistry::registry
