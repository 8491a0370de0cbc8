// Clients that reach only a follower, and followers that have stalled.
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/client/client.h"
#include "registry/replica/replay.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

class ForwardingTest : public testing::Test {
 protected:
  void Start() {
    cluster.BootAll();
    leader = cluster.Leader();
    follower = (leader + 1) % 3;
    cluster.Run(raft::Millis(500));
    client = cluster.Client(follower);
    offer = Ask(KeepAliveRequest{}).forward_term;
  }
  void Send(decltype(ClientRequest::body) body) {
    cluster.Write(client,
                  ReplicaHarness::Frame(
                      raft::FrameType::kClientRequest,
                      EncodeClientRequest({++id, std::move(body), offer})));
    cluster.Settle();
  }
  ClientResponse Ask(decltype(ClientRequest::body) body) {
    Send(std::move(body));
    const auto responses = ReplicaHarness::TakeResponses(client);
    EXPECT_EQ(responses.size(), 1U);
    return responses.empty() ? ClientResponse() : responses[0];
  }
  Error Do(SessionId session, Operation operation) {
    return ErrorOf(
        Ask(ReplicaHarness::Encoded({.session = session,
                                     .sequence = Sequence(id),
                                     .operation = std::move(operation)}))
            .body);
  }
  SessionId Open() {
    const OpenSession open{"nonce-of-" + std::to_string(id),
                           raft::Millis(60'000)};
    return std::get<CommandReply>(
               Ask(ReplicaHarness::Encoded({.operation = open})).body)
        .session;
  }
  // The node whose status the client gets when it asks for member `i`.
  raft::NodeId RelayedStatusOf(size_t i) {
    const StatusRequest request{.member = ReplicaHarness::Id(i)};
    return cluster.Ask<StatusReply>(client, request).node;
  }

  ReplicaHarness cluster{3};
  size_t leader = 0;
  size_t follower = 0;
  ReplicaHarness::Outsider* client = nullptr;
  raft::Term offer;
  uint64_t id = 0;
};

TEST_F(ForwardingTest, NothingIsForwardedBelowVersion5) {
  cluster.allows = raft::Version(4);
  Start();
  EXPECT_EQ(offer, raft::Term());
  offer = cluster.replica(leader).node().raft().term();
  EXPECT_EQ(ErrorOf(Ask(KeepAliveRequest{}).body), Error::kNotLeader);
}

TEST_F(ForwardingTest, TheFollowersDeathIsNotTheClients) {
  Start();
  const SessionId session = Open();
  const KeepAliveRequest alive{.session = session, .grace = raft::Millis(0)};
  EXPECT_EQ(ErrorOf(Ask(alive).body), Error::kOk);
  EXPECT_EQ(cluster.Counter(leader, "keep_alives"), 1U);
  cluster.Kill(follower);
  cluster.Run(raft::Millis(1'000));
  EXPECT_TRUE(cluster.replica(leader).node().state().HasSession(session));
}

TEST_F(ForwardingTest, TheClientLearnsThatItsRequestsMayBeLost) {
  Start();
  Open();
  cluster.Kill(leader);
  cluster.Settle();
  EXPECT_TRUE(client->closed);
}

TEST_F(ForwardingTest, TheLeaderChecksTheClientsOwnCredentials) {
  Start();
  const std::string hash(kSecretHashBytes, 'A');
  cluster.replica(leader).SetAdminSecret(hash);
  cluster.Run(raft::Millis(100));
  const ChangeAccount close{"anonymous", AllowAccount{}};
  EXPECT_EQ(Do(Open(), close), Error::kPermissionDenied);
  ReplicaHarness::Outsider* anonymous = client;
  client = cluster.Dial(follower, Listener::kClient);
  cluster.Write(client, ReplicaHarness::HelloFrame({.secret_sha256 = hash}));
  const SessionId session = Open();
  EXPECT_EQ(Do(session, close), Error::kOk);
  client = anonymous;
  EXPECT_EQ(ErrorOf(Ask(KeepAliveRequest{session}).body),
            Error::kPermissionDenied);
}

TEST_F(ForwardingTest, KeepAlivesHaveRoomAfterWritesAreRefused) {
  Start();
  const SessionId session = Open();
  for (uint64_t connection = 1; connection < 100; ++connection) {
    cluster.Clog(ConnectionId(connection),
                 ConnectionId(connection) != client->id);
  }
  std::vector<ClientResponse> refusals;
  while (refusals.empty() && id < 10'000) {
    Send(ReplicaHarness::Encoded(
        {.session = session,
         .sequence = Sequence(id),
         .operation = Register{"r", "k", std::string(60'000, 'v')}}));
    refusals = ReplicaHarness::TakeResponses(client);
  }
  ASSERT_EQ(ErrorOf(refusals.at(0).body), Error::kUnavailable);
  const uint64_t before = cluster.Counter(follower, "requests_forwarded");
  Send(KeepAliveRequest{session});
  EXPECT_EQ(cluster.Counter(follower, "requests_forwarded"), before + 1);
}

TEST_F(ForwardingTest, AClientCannotActAsAForwarder) {
  Start();
  std::string payload;
  EncodeForwarded({}, &payload);
  cluster.Write(client,
                ReplicaHarness::Frame(raft::FrameType::kForwarded, payload));
  cluster.Settle();
  EXPECT_TRUE(client->closed);
}

TEST_F(ForwardingTest, ATransferIsAnsweredAndEndsTheOffer) {
  Start();
  EXPECT_EQ(ErrorOf(Ask(TransferRequest{ReplicaHarness::Id(follower)}).body),
            Error::kOk);
  const ClientResponse refusal = Ask(KeepAliveRequest{});
  EXPECT_EQ(ErrorOf(refusal.body), Error::kNotLeader);
  EXPECT_EQ(refusal.forward_term, raft::Term());
}

TEST_F(ForwardingTest, AStalledFollowerSendsWatchersAwayOrForwardsThem) {
  Start();
  const SessionId session = Open();
  cluster.disk(follower).held = true;
  ASSERT_EQ(Do(session, CreateRegistry{"r"}), Error::kOk);
  const ReadRequest watch{
      Changes{.registry = "r", .wait = raft::Millis(60'000)}};
  Send(watch);
  cluster.Run(raft::Millis(10'100));
  EXPECT_EQ(ErrorOf(ReplicaHarness::TakeResponses(client).at(0).body),
            Error::kNotLeader);
  EXPECT_EQ(cluster.Counter(follower, "disk_stalled"), 1U);
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(cluster.replica(i).node().raft().StalledMembers(),
              std::vector{ReplicaHarness::Id(follower)});
  }
  Send(watch);
  EXPECT_EQ(cluster.Counter(leader, "watchers"), 1U);
  cluster.Close(client);
  cluster.disk(follower).held = false;
  cluster.Run(raft::Millis(500));
  EXPECT_EQ(cluster.Counter(leader, "watchers"), 0U);
  EXPECT_TRUE(cluster.replica(leader).node().raft().StalledMembers().empty());
}

TEST_F(ForwardingTest, ANodeRelaysEachStatusOnceWithoutALeaderAndReplays) {
  for (size_t i = 0; i < 3; ++i) cluster.TraceFrom(i);
  cluster.describe_host = [](StatusReply* status) {
    status->top = std::string(128 << 10, 'x');
  };
  Start();
  const size_t other = (leader + 2) % 3;
  EXPECT_EQ(RelayedStatusOf(leader), ReplicaHarness::Id(leader));
  for (const size_t declined : {leader, follower, size_t{7}}) {
    EXPECT_EQ(RelayedStatusOf(declined), ReplicaHarness::Id(follower));
  }
  cluster.Kill(leader);
  cluster.Settle();
  client = cluster.Client(follower);
  EXPECT_EQ(RelayedStatusOf(other), ReplicaHarness::Id(other));
  EXPECT_EQ(RelayedStatusOf(leader), ReplicaHarness::Id(follower));
  for (size_t i = 0; i < 3; ++i) {
    const auto report = ReplayTrace(cluster.trace(i).file);
    ASSERT_TRUE(report.ok()) << report.status();
    EXPECT_FALSE(report->mismatch.has_value()) << report->mismatch->what;
  }
}

TEST_F(ForwardingTest, ARelayedStatusNeedsTheClientsOwnCredentials) {
  Start();
  const std::string hash(kSecretHashBytes, 'A');
  cluster.replica(leader).SetAdminSecret(hash);
  cluster.Run(raft::Millis(100));
  client = cluster.Dial(follower, Listener::kClient);
  cluster.Write(client, ReplicaHarness::HelloFrame({.secret_sha256 = hash}));
  // The third member misses that `anonymous` loses its permissions.
  const size_t other = (leader + 2) % 3;
  cluster.delay_to[other] = raft::Millis(60'000);
  ASSERT_EQ(Do(Open(), ChangeAccount{"anonymous", AllowAccount{}}), Error::kOk);
  cluster.Run(raft::Millis(200));
  client = cluster.Client(follower);
  EXPECT_EQ(
      ErrorOf(Ask(StatusRequest{.member = ReplicaHarness::Id(other)}).body),
      Error::kPermissionDenied);
  client = cluster.Dial(follower, Listener::kClient);
  cluster.Write(client, ReplicaHarness::HelloFrame({.secret_sha256 = hash}));
  EXPECT_EQ(RelayedStatusOf(leader), ReplicaHarness::Id(leader));
}

TEST_F(ForwardingTest, Release16RelaysNoStatus) {
  for (size_t i = 0; i < 3; ++i) {
    ReplicaOptions options = cluster.Options(i);
    options.behavior = raft::Behavior(raft::Release::k1_6);
    ASSERT_TRUE(cluster.Boot(i, options).ok());
  }
  leader = cluster.Leader();
  client = cluster.Client(leader);
  EXPECT_EQ(RelayedStatusOf((leader + 1) % 3), ReplicaHarness::Id(leader));
}

}  // namespace
}  // namespace raregistry::registry
