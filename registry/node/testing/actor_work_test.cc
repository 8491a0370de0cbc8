// Which requests of a host count toward the quota of its account.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/access_fixture.h"

namespace raregistry::registry {
namespace {

// The client `who` hosts the type "r", and has used up its quota on all nodes.
class HostQuotaTest : public AccessTest {
 protected:
  static constexpr int kQuota = 12;
  static constexpr uint64_t kEntry = 1;
  static constexpr uint64_t kActor = 2;
  static constexpr uint64_t kLock = 3;

  void StartHost(ConnectionId client = kProgram, raft::Behavior behavior = {}) {
    who = client;
    Start({.requests_per_second = kQuota}, raft::kNewestVersions, behavior);
    Administer(CreateRegistry{"r.hosts", RegistryKind::kDuplicate});
    Administer(CreateRegistry{"other.hosts", RegistryKind::kDuplicate});
    CreateProgram({{Right::kWrite}});
    host = OpenWithAddress();
    second = OpenWithAddress();
    Require(host, Register{"r.hosts", "host", "entry", kEntry});
    token = Require(host, Activation("a", kActor));
    lock_token = Require(host, Register{"r", "lock", "mine", kLock});
    UseUpQuota();
  }
  void UseUpQuota() {
    for (int i = 0; i < kQuota; ++i) {
      for (size_t node = 0; node < 3; ++node) Ask(node, who, Stale());
    }
  }
  // Another account hosts the type "other", which also has a plain name.
  void StartOtherHost() {
    Administer(SetHost{"10.0.0.3:80"});
    Administer(Register{"other.hosts", "host", "entry", kEntry});
    Administer(Register{"other", "active", std::string(kActorValue), kActor});
    Administer(Register{"other", "lock", "mine", kLock});
  }
  void Allow(std::vector<Grant> grants) {
    Administer(ChangeAccount{"program", AllowAccount{std::move(grants)}});
    world->Run(raft::Millis(100));  // The follower applies the change.
  }
  void Administer(Operation operation) {
    ASSERT_EQ(Do(kAdmin, admin, std::move(operation)), Error::kOk);
  }
  Revision Require(SessionId session, Operation operation) {
    const auto reply = world->As<CommandReply>(
        Ask(leader, who, Encoded(session, std::move(operation))));
    EXPECT_EQ(reply.error, Error::kOk);
    return reply.revision;
  }
  SessionId OpenWithAddress() {
    const SessionId session = Open(who);
    Require(session, SetHost{"10.0.0.1:80"});
    return session;
  }
  static Register Activation(const std::string& key, uint64_t process = 9) {
    return {"r", key, std::string(kActorValue), process};
  }
  SaveRecord Save() const { return {"r", "a", token, "state"}; }

  bool IsLimited(uint64_t id) const {
    return world->answered(id) &&
           world->RefusalOf(id).starts_with(kTooManyRequests);
  }
  bool Refuses(SessionId session, Operation operation) {
    return IsLimited(Ask(leader, who, Encoded(session, std::move(operation))));
  }
  bool RefusesRead(ReadOperation read) {
    return IsLimited(Ask(follower, who, ReadRequest{std::move(read)}));
  }

  ConnectionId who;
  SessionId host;
  SessionId second;  // has an address but no entry, as for volatile actors
  Revision token;
  Revision lock_token;
};

TEST_F(HostQuotaTest, ActorWorkIsNeverRefused) {
  StartHost();
  Require(host, Save());
  Require(host, Activation("b"));
  Require(second, Activation("c"));
  EXPECT_FALSE(Refuses(host, TakeMessages{"r", {{"d", 10}}}));
  EXPECT_FALSE(RefusesRead(ListRecords{"r", KeyRange::OfKey("a")}));
  EXPECT_FALSE(RefusesRead(Lookup{"r", "a"}));
  EXPECT_FALSE(RefusesRead(Lookup{"r", "free"}));
  EXPECT_FALSE(RefusesRead(Lookup{"r.hosts", "host"}));
  EXPECT_FALSE(RefusesRead(List{"r.hosts", KeyRange::OfKey("host")}));
  EXPECT_FALSE(RefusesRead(Changes{"r.hosts", KeyRange::OfKey("host")}));
  EXPECT_FALSE(RefusesRead(CountHeld{"r", host, {{"a", token}}}));
  EXPECT_FALSE(RefusesRead(DueActors{"r", host}));
  EXPECT_FALSE(RefusesRead(ListMessages{
      .registry = "r", .range = KeyRange::OfKey("a"), .token = token}));
  Require(second, EndProcess{9});
  Require(second, Register{"r.hosts", "host", "a sibling", kEntry});
  Require(host, Register{"r.hosts", "host", "another health", 11});
  Require(host, EndProcess{kEntry});

  Administer(Unregister{.registry = "r", .key = "a", .any_owner = true});
  EXPECT_EQ(Do(who, host, Save()), Error::kNotOwner);
  Require(host, EndProcess{kActor});
}

TEST_F(HostQuotaTest, AHostFindsTheActorsThatItsHandlersCall) {
  StartHost();
  StartOtherHost();
  Allow({{Right::kWrite, "r"},
         {Right::kWrite, "r.hosts"},
         {Right::kCall, "other", "a"},
         {Right::kCall, "other", "l"},
         {Right::kRead, "other"},
         {Right::kCall, "other.hosts"}});
  const std::vector<ReadOperation> routing = {
      Lookup{"other", "active"}, Lookup{"other", "absent"},
      Lookup{"other.hosts", "host"},
      List{"other.hosts", KeyRange::OfKey("host")},
      Changes{"other.hosts", KeyRange::OfKey("host")}};
  for (const ReadOperation& read : routing) {
    EXPECT_FALSE(RefusesRead(read)) << raft::Describe(read);
  }
  for (const ReadOperation& read : std::vector<ReadOperation>{
           Lookup{"other", "lock"}, Lookup{"other", "only-readable"},
           List{"other"}, Changes{"other.hosts"}}) {
    EXPECT_TRUE(RefusesRead(read)) << raft::Describe(read);
  }

  // Without a host, the account is an ordinary caller.
  Require(host, EndProcess{kEntry});
  world->Run(raft::Millis(100));
  for (const ReadOperation& read : routing) {
    EXPECT_TRUE(RefusesRead(read)) << raft::Describe(read);
  }
}

TEST_F(HostQuotaTest, AHostStartsAndReturnsWhileTheQuotaIsUsedUp) {
  StartHost();
  const SessionId sibling = Open(who);
  EXPECT_FALSE(Refuses(sibling, CreateRegistry{"r"}));
  EXPECT_FALSE(
      Refuses(sibling, CreateRegistry{"r.hosts", RegistryKind::kDuplicate}));

  // The account's only host loses its session.
  Require(host, EndSession{host});
  EXPECT_TRUE(Refuses(sibling, CreateRegistry{"r"}));
  host = OpenWithAddress();
  Require(host, Register{"r.hosts", "host", "entry", kEntry});
  Require(host, Activation("a"));
  EXPECT_TRUE(Refuses(host, Register{"r", "plain"}));
}

TEST_F(HostQuotaTest, ActorWorkLeavesTheQuotaToOtherRequests) {
  StartHost();
  world->Run(raft::Millis(1'000));
  const SessionId caller = Open(kAnonymousClient);
  for (uint32_t slot = 0; slot < 2 * kQuota; ++slot) {
    SaveRecord save = Save();
    save.calls.push_back({caller, slot, Sequence(1)});
    Require(host, save);
    EXPECT_FALSE(RefusesRead(Lookup{"r", "a"}));
  }
  Require(host, Register{"other", "k"});
  EXPECT_FALSE(RefusesRead(Lookup{"other", "k"}));
  // Otherwise a host could spend the quota of any session that it has seen.
  EXPECT_EQ(Do(kAnonymousClient, caller, Register{"other", "c"}), Error::kOk);
}

TEST_F(HostQuotaTest, AHostsOtherRequestsStayLimited) {
  StartHost();
  for (const Operation& operation : std::vector<Operation>{
           Register{"r", "k", "value"},
           Register{"other", "k", std::string(kActorValue)},
           Register{"missing.hosts", "host"}, Register{"r.hosts", "k"},
           CreateRegistry{"new"}, SetHost{"10.0.0.2:80"},
           Claim{"r", "k", std::string(kActorValue)},
           SaveRecord{"r", "lock", lock_token, "state"},
           SaveRecord{"r", "free", Revision(), "state"},
           SendToActor{"r", "a", "method"}, EndProcess{kLock},
           ActFor{.nonce = "of-a-client",
           .ttl = kLongLease,
           .what = Activation("k")}}) {
    EXPECT_TRUE(Refuses(host, operation)) << raft::Describe(operation);
  }
  EXPECT_TRUE(Refuses(second, EndProcess{99}));
  for (const ReadOperation& read : std::vector<ReadOperation>{
           Lookup{"other", "a"}, Lookup{"missing", "a"}, Changes{"r"},
           Lookup{"other.hosts", "host"}, List{"r.hosts"}, List{"r"},
           ListRecords{"r"}, ListMessages{"r"},
           ListRecords{"other", KeyRange::OfKey("a")}}) {
    EXPECT_TRUE(RefusesRead(read)) << raft::Describe(read);
  }
}

TEST_F(HostQuotaTest, AWriterCannotPoseAsAHost) {
  StartHost();
  const SessionId fresh = Open(who);
  EXPECT_TRUE(Refuses(fresh, Activation("without-address")));
  for (const std::vector<Grant>& grants : std::vector<std::vector<Grant>>{
           {{Right::kWrite, "r"}, {Right::kCall, "r.hosts"}},
           {{Right::kWrite, "r", "a"}, {Right::kWrite, "r.hosts"}},
           {}}) {
    Allow(grants);
    EXPECT_TRUE(Refuses(fresh, SetHost{"10.0.0.2:80"}));
    EXPECT_TRUE(Refuses(second, Register{"r.hosts", "host"}));
    EXPECT_TRUE(Refuses(second, CreateRegistry{"r"}));
    EXPECT_TRUE(Refuses(host, Save()));
    EXPECT_TRUE(Refuses(host, Activation("a2")));
    EXPECT_TRUE(Refuses(host, EndProcess{kActor}));
    EXPECT_TRUE(RefusesRead(Lookup{"r", "a"}));
  }
}

TEST_F(HostQuotaTest, AnotherAccountGainsNothingFromAHost) {
  StartHost();
  who = kAnonymousClient;
  const SessionId own = OpenWithAddress();
  UseUpQuota();
  EXPECT_TRUE(Refuses(Open(who), SetHost{"10.0.0.2:80"}));
  EXPECT_TRUE(Refuses(own, Register{"r.hosts", "host"}));
  EXPECT_TRUE(Refuses(own, Activation("b")));
  EXPECT_TRUE(Refuses(host, Save()));
  EXPECT_TRUE(RefusesRead(CountHeld{"r", host, {{"a", token}}}));
}

TEST_F(HostQuotaTest, AHostThatHasLeftTheListFinishesItsActors) {
  StartHost();
  Require(host, EndProcess{kEntry});
  Require(host, Save());
  EXPECT_FALSE(RefusesRead(Lookup{"r", "a"}));
  EXPECT_FALSE(RefusesRead(CountHeld{"r", host, {{"a", token}}}));
  EXPECT_TRUE(Refuses(host, Activation("b")));
  EXPECT_TRUE(Refuses(host, TakeMessages{"r", {{"b", 10}}}));
  EXPECT_TRUE(Refuses(host, SaveRecord{"r", "b", token, "state"}));
  EXPECT_TRUE(RefusesRead(Lookup{"r", "lock"}));
  Require(host, EndProcess{kActor});
}

TEST_F(HostQuotaTest, AnAnonymousHostExemptsNoReaderAndNeedsOtherAccounts) {
  StartHost(kAnonymousClient);
  Require(host, Save());
  EXPECT_FALSE(RefusesRead(ListRecords{"r", KeyRange::OfKey("a")}));
  for (const ReadOperation& read :
       std::vector<ReadOperation>{Lookup{"r", "a"}, Lookup{"r.hosts", "host"},
                                  ListRecords{"r", KeyRange::OfKey("free")},
                                  CountHeld{"r", host, {{"free", token}}}}) {
    EXPECT_TRUE(RefusesRead(read)) << raft::Describe(read);
  }

  world = std::make_unique<NodeHarness>(1, Limits{.requests_per_second = 4},
                                        raft::kNewestVersions);
  leader = world->Leader();
  world->Run(raft::Millis(500));
  host = OpenWithAddress();
  Require(host, CreateRegistry{"r"});
  Require(host, CreateRegistry{"r.hosts", RegistryKind::kDuplicate});
  Require(host, Register{"r.hosts", "host", "entry", kEntry});
  EXPECT_TRUE(Refuses(host, Activation("a")));
}

TEST_F(HostQuotaTest, Release16ChargedTheHost) {
  StartHost(kProgram, raft::Behavior(raft::Release::k1_6));
  EXPECT_TRUE(Refuses(host, Save()));
  EXPECT_TRUE(RefusesRead(Lookup{"r", "a"}));
}

}  // namespace
}  // namespace raregistry::registry
