#include "registry/replica/replica.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/replica/testing/replica_harness.h"

namespace raregistry::registry {
namespace {

using raft::FrameType;
using raft::Millis;
using Outsider = ReplicaHarness::Outsider;

Command OpenPermanent() {
  return Command{.operation = OpenSession{"replica-test", raft::Duration(0)}};
}
Command In(SessionId session, uint64_t sequence, Operation operation) {
  return Command{.session = session,
                 .sequence = Sequence(sequence),
                 .operation = std::move(operation)};
}

// Three replicas with a leader, and a client of it.
class ReplicaTest : public testing::Test {
 protected:
  ReplicaTest() : world(3) {
    world.BootAll();
    leader = world.Leader();
    client = world.Client(leader);
  }
  size_t Other() const { return (leader + 1) % 3; }
  raft::Hello PeerHello(size_t i) const { return world.HelloOf(i, 1); }
  // Writes raw bytes on a new connection; whether the replica closed it.
  bool Refused(Listener door, const std::string& bytes,
               const std::string& reason) {
    const uint64_t before = world.Counter(leader, "frames_refused." + reason);
    Outsider* outsider = world.Dial(leader, door);
    world.Write(outsider, bytes);
    world.Settle();
    const uint64_t after = world.Counter(leader, "frames_refused." + reason);
    return outsider->closed && after == before + 1;
  }
  // The client of before is served as if nothing had happened.
  bool Unharmed() {
    return world.Ask<ReadReply>(client, ReadRequest{ListRegistries{}}).error ==
           Error::kOk;
  }

  ReplicaHarness world;
  size_t leader;
  Outsider* client;
};

// ------------------------------------------------------------- the service

TEST_F(ReplicaTest, AWriteComesBackFromEveryMemberAndFromDisk) {
  const SessionId session = world.Do(client, OpenPermanent()).session;
  EXPECT_EQ(world.Do(client, In(session, 1, CreateRegistry{"r"})).error,
            Error::kOk);
  const CommandReply write =
      world.Do(client, In(session, 2, Register{"r", "k", "v"}));
  EXPECT_EQ(write.error, Error::kOk);
  for (size_t i = 0; i < 3; ++i) {
    const ReadReply read =
        world.Ask<ReadReply>(world.Client(i), ReadRequest{Lookup{"r", "k"}});
    ASSERT_EQ(read.registrations.size(), 1u);
    EXPECT_EQ(read.registrations[0].revision, write.revision);
  }
  const StateDigest digest = world.replica(leader).node().state().digest();
  for (size_t i = 0; i < 3; ++i) world.Kill(i);
  world.BootAll();
  leader = world.Leader();
  world.Run(Millis(200));
  for (size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(world.replica(i).node().state().digest(), digest) << i;
  }
  const ReadReply read =
      world.Ask<ReadReply>(world.Client(leader), ReadRequest{Lookup{"r", "k"}});
  EXPECT_EQ(read.registrations.size(), 1u);
}

TEST_F(ReplicaTest, EachConnectionIsWrittenOnceATurn) {
  const SessionId session = world.Do(client, OpenPermanent()).session;
  world.Do(client, In(session, 1, CreateRegistry{"r"}));
  std::string requests;
  for (uint64_t i = 0; i < 100; ++i) {
    requests += ReplicaHarness::RequestFrame(
        i, ReplicaHarness::Encoded(
               In(session, 2 + i, Register{"r", std::to_string(i), "v"})));
  }
  world.sends_.clear();
  world.Write(client, requests);
  world.Settle();
  EXPECT_EQ(ReplicaHarness::TakeResponses(client).size(), 100u);
  EXPECT_EQ(world.sends_[client->id], 1u);
}

TEST_F(ReplicaTest, PersistsBehindABusyDiskShareOneSync) {
  const SessionId session = world.Do(client, OpenPermanent()).session;
  world.disk(leader).held = true;
  const uint64_t syncs = world.Counter(leader, "syncs");
  const uint64_t records = world.Counter(leader, "wal_records");
  for (uint64_t i = 0; i < 10; ++i) {
    world.Write(client, ReplicaHarness::RequestFrame(
                            i, ReplicaHarness::Encoded(
                                   In(session, 1 + i, CreateRegistry{"r"}))));
    world.Settle();
  }
  EXPECT_EQ(world.disk(leader).waiting(), 1u);
  // The followers alone are a quorum: nobody waits for the slow disk.
  EXPECT_EQ(ReplicaHarness::TakeResponses(client).size(), 10u);
  world.disk(leader).held = false;
  world.Settle();
  EXPECT_EQ(world.Counter(leader, "syncs"), syncs + 2);
  EXPECT_EQ(world.Counter(leader, "wal_records"), records + 10);
}

// A snapshot stands for many segments, and each takes the disk milliseconds to
// remove: no write waits for more than one of them.
TEST(ReplicaLogTest, GivesItsRoomBackInTurnsWithWrites) {
  ReplicaHarness cluster(1);
  ReplicaOptions options = cluster.Options(0);
  options.limits.snapshot_bytes = 100 << 10;
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Leader();
  ReplicaHarness::Outsider* client = cluster.Client(0);
  const SessionId session = cluster.Do(client, OpenPermanent()).session;
  cluster.Do(client, In(session, 1, CreateRegistry{"r"}));
  uint64_t releases = 0;
  bool released = false;  // in the turn before
  for (uint64_t i = 2; i < 500; ++i) {
    const Register write{
        .registry = "r", .key = "k", .value = std::string(1000, 'v')};
    cluster.Write(client,
                  ReplicaHarness::RequestFrame(
                      i, ReplicaHarness::Encoded(In(session, i, write))));
    cluster.Turn(0);
    const uint64_t now = cluster.Counter(0, "log_releases");
    EXPECT_FALSE(released && now > releases) << "while write " << i << " waits";
    released = now > releases;
    releases = now;
  }
  EXPECT_GE(releases, 10u);
  EXPECT_GE(releases, 4 * cluster.Counter(0, "snapshots_taken"));
}

// The disk has the log from the snapshot before the newest one.
TEST(ReplicaLogTest, ABootLeavesMostOfWhatTheSnapshotCoversOnTheDisk) {
  ReplicaHarness cluster(1);
  ReplicaOptions options = cluster.Options(0);
  options.limits.snapshot_bytes = 80 << 10;
  options.raft_limits.cache_bytes = 4 * options.limits.snapshot_bytes;
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Leader();
  ReplicaHarness::Outsider* client = cluster.Client(0);
  const SessionId session = cluster.Do(client, OpenPermanent()).session;
  cluster.Do(client, In(session, 1, CreateRegistry{"r"}));
  for (uint64_t i = 2; cluster.Counter(0, "snapshots_taken") < 2; ++i) {
    const Register write{
        .registry = "r", .key = "k", .value = std::string(1000, 'v')};
    cluster.Do(client, In(session, i, write));
  }
  const StateDigest digest = cluster.replica(0).node().state().digest();
  cluster.Kill(0);
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  const raft::Raft& raft = cluster.replica(0).node().raft();
  cluster.Leader();
  EXPECT_GT(raft.snapshot().index - raft.base().index, 70u);
  EXPECT_LE(raft.snapshot().index - raft.evicted(), 10u);
  EXPECT_EQ(cluster.replica(0).node().state().digest(), digest);
}

TEST_F(ReplicaTest, AFailedDiskEndsEverything) {
  const SessionId session = world.Do(client, OpenPermanent()).session;
  world.disk(leader).verdict = absl::DataLossError("sync of wal/7: EIO");
  world.sends_.clear();
  world.Write(
      client,
      ReplicaHarness::RequestFrame(
          1, ReplicaHarness::Encoded(In(session, 1, CreateRegistry{"r"}))));
  world.Turn(leader);  // submits the job, sends to the followers
  const std::map<ConnectionId, size_t> sends = world.sends_;
  world.Turn(leader);  // the job fails
  EXPECT_TRUE(world.replica(leader).halted());
  EXPECT_NE(world.replica(leader).halt_reason().find("sync of wal/7: EIO"),
            std::string::npos);
  EXPECT_EQ(world.replica(leader).NextDeadline(), raft::Time::Never());
  for (int i = 0; i < 10; ++i) world.Turn(leader);
  EXPECT_EQ(world.sends_, sends);
  EXPECT_TRUE(ReplicaHarness::TakeResponses(client).empty());
  EXPECT_EQ(world.disk(leader).waiting(), 0u);
}

// ---------------------------------------------------------------- bad input

TEST_F(ReplicaTest, BadFramesCloseTheirConnectionAndNothingElse) {
  const std::string hello = ReplicaHarness::HelloFrame(raft::Hello{.boot = 1});
  std::string damaged = ReplicaHarness::RequestFrame(1, StatusRequest{});
  damaged.back() = static_cast<char>(damaged.back() ^ 0x40);
  std::string flags = ReplicaHarness::Frame(FrameType::kClientRequest, "");
  flags[10] = 1;
  std::string group = ReplicaHarness::Frame(FrameType::kClientRequest, "");
  group[12] = 1;
  std::string type = ReplicaHarness::Frame(FrameType::kClientRequest, "");
  type[8] = 99;
  const Listener door = Listener::kClient;
  EXPECT_TRUE(Refused(door, hello + damaged, "checksum"));
  EXPECT_TRUE(
      Refused(door, hello + std::string(100, '\xff'), "frame_too_large"));
  EXPECT_TRUE(Refused(door, hello + flags, "bad_flags"));
  EXPECT_TRUE(Refused(door, hello + group, "bad_group"));
  EXPECT_TRUE(Refused(door, hello + type, "unknown_type"));
  EXPECT_TRUE(Refused(
      door, hello + ReplicaHarness::Frame(FrameType::kClientRequest, "\xff"),
      "undecodable"));
  EXPECT_TRUE(Refused(door, "SSH-2.0-OpenSSH_9.2\r\n", "frame_too_large"));
  // Before the hello, even a frame of 2 KiB is too much to listen to.
  EXPECT_TRUE(Refused(
      door, ReplicaHarness::Frame(FrameType::kHello, std::string(2048, 'x')),
      "frame_too_large"));
  EXPECT_TRUE(Unharmed());
}

TEST_F(ReplicaTest, TheNamesOfACertificateMayMakeAHelloLong) {
  raft::Hello hello{.boot = 1};
  hello.certificates.assign(40, "orders.orders.default.svc.cluster.local");
  Outsider* certified = world.Dial(leader, Listener::kClient);
  world.Settle();
  // In one piece, as SecretHider passes it on.
  Replica& replica = world.replica(leader);
  replica.OnTime(world.now());
  replica.OnBytes(certified->id, ReplicaHarness::HelloFrame(hello));
  replica.OnTurnEnd();
  world.Settle();
  EXPECT_FALSE(certified->closed);
  EXPECT_FALSE(certified->received.empty());
}

// Ports are easily mixed up: the answer is one that curl can show.
TEST_F(ReplicaTest, WhoAsksInHttpIsToldWhereThatIsSpoken) {
  for (const Listener door : {Listener::kClient, Listener::kPeer}) {
    Outsider* outsider = world.Dial(leader, door);
    world.Write(outsider, "GET /v1/registries HTTP/1.1\r\n\r\n");
    world.Settle();
    world.Write(outsider, "GET /again HTTP/1.1\r\n\r\n");
    world.Settle();
    EXPECT_FALSE(outsider->closed);
    EXPECT_TRUE(outsider->received.starts_with("HTTP/1.1 400 "));
    const size_t body = outsider->received.find("\r\n\r\n") + 4;
    EXPECT_EQ(outsider->received.size() - body, 85u);  // as Content-Length says
  }
  EXPECT_TRUE(Unharmed());
}

TEST_F(ReplicaTest, FramesOutOfPlaceAreRefused) {
  const std::string client_hello =
      ReplicaHarness::HelloFrame(raft::Hello{.boot = 1});
  const std::string peer_hello = ReplicaHarness::HelloFrame(PeerHello(Other()));
  const std::string request = ReplicaHarness::RequestFrame(1, StatusRequest{});
  const std::string message =
      ReplicaHarness::PeerFrame(raft::Heartbeat{.term = raft::Term(99)});
  EXPECT_TRUE(Refused(Listener::kClient, request, "bad_hello"));
  EXPECT_TRUE(Refused(Listener::kPeer, message, "bad_hello"));
  EXPECT_TRUE(
      Refused(Listener::kClient, client_hello + client_hello, "bad_hello"));
  EXPECT_TRUE(Refused(Listener::kClient, client_hello + message, "unexpected"));
  EXPECT_TRUE(Refused(Listener::kPeer, peer_hello + request, "unexpected"));
  EXPECT_TRUE(
      Refused(Listener::kPeer,
              peer_hello + ReplicaHarness::Frame(FrameType::kPeer, "\xff"),
              "undecodable"));
  EXPECT_LT(world.replica(leader).node().raft().term(), raft::Term(99));
  EXPECT_TRUE(Unharmed());
}

TEST_F(ReplicaTest, HelloDecidesWhoMaySpeak) {
  const auto refused = [this](Listener door, const raft::Hello& hello,
                              const std::string& reason) {
    return Refused(door, ReplicaHarness::HelloFrame(hello), reason);
  };
  raft::Hello hello = PeerHello(Other());
  hello.cluster = raft::ClusterId(1);
  EXPECT_TRUE(refused(Listener::kPeer, hello, "cluster"));
  hello = PeerHello(Other());
  hello.cluster = raft::ClusterId(0);
  EXPECT_TRUE(refused(Listener::kPeer, hello, "cluster"));
  hello = PeerHello(Other());
  hello.node.incarnation = 2;  // its disk was wiped
  EXPECT_TRUE(refused(Listener::kPeer, hello, "wrong_node"));
  EXPECT_TRUE(refused(Listener::kPeer, PeerHello(7), "wrong_node"));
  EXPECT_TRUE(refused(Listener::kPeer, PeerHello(leader), "wrong_node"));
  hello = PeerHello(Other());
  hello.version_min = hello.version_max = raft::kProtocolVersionMax + 1;
  EXPECT_TRUE(refused(Listener::kPeer, hello, "version"));
  EXPECT_TRUE(refused(Listener::kClient, PeerHello(Other()), "wrong_node"));
  hello = raft::Hello{.cluster = raft::ClusterId(1)};
  EXPECT_TRUE(refused(Listener::kClient, hello, "cluster"));
  EXPECT_TRUE(Unharmed());
}

TEST_F(ReplicaTest, WhoNeverSaysHelloIsClosed) {
  Outsider* silent = world.Dial(leader, Listener::kClient);
  world.Run(Millis(1500));
  EXPECT_FALSE(silent->closed);
  world.Run(Millis(600));
  EXPECT_TRUE(silent->closed);
  EXPECT_EQ(world.Counter(leader, "handshakes_timed_out"), 1u);
  EXPECT_FALSE(client->closed);
}

// A length that was corrupted upwards makes every later frame a part of one
// that never ends.
TEST_F(ReplicaTest, AFrameThatDoesNotEndIsGivenUp) {
  const std::string hello = ReplicaHarness::HelloFrame(raft::Hello{.boot = 1});
  const std::string request = ReplicaHarness::RequestFrame(1, StatusRequest{});
  std::string endless = request;
  endless[2] = 1;  // 64 KiB more
  Outsider* jammed = world.Dial(leader, Listener::kClient);
  world.Write(jammed, hello + endless);
  Outsider* slow = world.Dial(leader, Listener::kClient);
  world.Write(slow, hello + request + request.substr(0, 9));
  for (int i = 0; i < 4; ++i) {
    world.Run(Millis(1000));
    world.Write(jammed, request);
  }
  EXPECT_FALSE(jammed->closed);
  world.Write(slow, request.substr(9) + request.substr(0, 9));
  world.Run(Millis(2000));
  EXPECT_TRUE(jammed->closed);
  EXPECT_FALSE(slow->closed);
  EXPECT_EQ(world.Counter(leader, "frames_refused.stalled"), 1u);
  world.Write(slow, request.substr(9));
  world.Run(Millis(10'000));
  EXPECT_FALSE(slow->closed);
  EXPECT_TRUE(Unharmed());
}

// ------------------------------------------------------------ output bounds

TEST_F(ReplicaTest, AClientThatDoesNotReadIsClosed) {
  const SessionId session = world.Do(client, OpenPermanent()).session;
  world.Do(client, In(session, 1, CreateRegistry{"r"}));
  world.Do(client,
           In(session, 2, Register{"r", "k", std::string(60'000, 'v')}));
  Outsider* slow = world.Client(leader);
  world.Clog(slow->id, true);
  for (uint64_t i = 0; i < 400 && !slow->closed; ++i) {
    world.Write(slow,
                ReplicaHarness::RequestFrame(i, ReadRequest{Lookup{"r", "k"}}));
    world.Settle();
  }
  // Its further reads wait, so it holds little memory meanwhile.
  EXPECT_LT(world.replica(leader).sizes().connections.queued_to_client,
            2u << 20);
  // A tunnel in front of a slow link may pause for this long.
  world.Run(raft::Millis(29'900));
  EXPECT_FALSE(slow->closed);
  world.Run(raft::Millis(200));
  EXPECT_TRUE(slow->closed);
  // One that asks for more than a queue holds, and reads, gets it all.
  Outsider* greedy = world.Client(leader);
  std::string requests;
  for (uint64_t i = 0; i < 400; ++i) {
    requests += ReplicaHarness::RequestFrame(i, ReadRequest{Lookup{"r", "k"}});
  }
  world.Write(greedy, requests);
  world.Settle();
  EXPECT_EQ(ReplicaHarness::TakeResponses(greedy).size(), 400u);
  EXPECT_EQ(world.Counter(leader, "clients_overrun"), 1u);
  EXPECT_TRUE(Unharmed());
}

TEST(ReplicaQueuesTest, ClientsThatDoNotReadHoldUpOthersOnlyBriefly) {
  ReplicaHarness cluster(1);
  ReplicaOptions options = cluster.Options(0);
  options.all_client_queues_bytes_max = 1'000'000;
  options.limits.reserved_response_bytes = 50'000;  // less than a lookup
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Leader();
  Outsider* reader = cluster.Client(0);
  const SessionId session = cluster.Do(reader, OpenPermanent()).session;
  cluster.Do(reader, In(session, 1, CreateRegistry{"r"}));
  cluster.Do(reader,
             In(session, 2, Register{"r", "k", std::string(60'000, 'v')}));
  const auto look_up = [&](Outsider* client, uint64_t times) {
    for (uint64_t i = 0; i < times; ++i) {
      cluster.Write(client, ReplicaHarness::RequestFrame(
                                i, ReadRequest{Lookup{"r", "k"}}));
      cluster.Settle();
    }
  };
  Outsider* much = cluster.Client(0);
  Outsider* little = cluster.Client(0);
  cluster.Clog(much->id, true);
  cluster.Clog(little->id, true);
  look_up(much, 6);
  cluster.Run(raft::Millis(10));
  look_up(little, 3);
  look_up(reader, 40);
  EXPECT_EQ(ReplicaHarness::TakeResponses(reader).size(), 0u);
  EXPECT_EQ(cluster.Ask<ReadReply>(reader, ReadRequest{Count{"r"}}).count, 1u);
  cluster.Run(raft::Millis(600));
  EXPECT_TRUE(much->closed);
  EXPECT_EQ(ReplicaHarness::TakeResponses(reader).size(), 40u);
  EXPECT_FALSE(little->closed);
  EXPECT_FALSE(reader->closed);
}

TEST(ReplicaQueuesTest, SlowReadersLeaveAReserveForOrdinaryRequests) {
  ReplicaHarness cluster(1);
  ReplicaOptions options = cluster.Options(0);
  options.all_client_queues_bytes_max = 1'000'000;
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Leader();
  Outsider* local = cluster.Client(0);
  const SessionId session = cluster.Do(local, OpenPermanent()).session;
  const std::string value(60'000, 'v');
  cluster.Do(local, In(session, 1, CreateRegistry{"r"}));
  const Revision first =
      cluster.Do(local, In(session, 2, Register{"r", "k", value})).revision;
  const ReadRequest lookup{Lookup{"r", "k"}};
  const auto is_answered = [&](Outsider* client, const ReadRequest& read) {
    cluster.Write(client, ReplicaHarness::RequestFrame(0, read));
    cluster.Run(Millis(1));
    return !ReplicaHarness::TakeResponses(client).empty();
  };
  std::vector<Outsider*> slow;
  const auto add_slow_reader = [&] {
    slow.push_back(cluster.Client(0));
    cluster.Clog(slow.back()->id, true);
    for (int i = 0; i < 12; ++i) is_answered(slow.back(), lookup);
  };
  add_slow_reader();  // fills the queues
  add_slow_reader();  // gets only one response from the reserve
  EXPECT_EQ(cluster.Do(local, In(session, 3, Register{"r", "l", value})).error,
            Error::kOk);
  EXPECT_FALSE(is_answered(local, {List{"r"}}));
  EXPECT_TRUE(is_answered(local, lookup));
  EXPECT_TRUE(is_answered(local, {Changes{.registry = "r", .after = first}}));
  for (int i = 0; i < 3; ++i) add_slow_reader();  // The reserve is bounded.
  EXPECT_FALSE(is_answered(local, lookup));
  for (Outsider* reader : slow) cluster.Clog(reader->id, false);
  cluster.Run(Millis(100));
  EXPECT_EQ(ReplicaHarness::TakeResponses(local).size(), 2u);
  EXPECT_EQ(cluster.Counter(0, "clients_overrun"), 0u);
}

TEST(ReplicaQueuesTest, ABurstOfCommandsSlowsOnlyItsSenders) {
  ReplicaHarness cluster(1);
  ReplicaOptions options = cluster.Options(0);
  options.limits.work_per_turn = 80'000;
  options.limits.request_bytes = 100'000;
  ASSERT_TRUE(cluster.Boot(0, options).ok());
  cluster.Leader();
  Outsider* burst = cluster.Client(0);
  Outsider* modest = cluster.Client(0);
  const SessionId session = cluster.Do(burst, OpenPermanent()).session;
  cluster.Do(burst, In(session, 1, CreateRegistry{"r"}));
  const auto send = [&](Outsider* client, uint64_t sequence, size_t bytes) {
    const Register name{"r", std::to_string(sequence), std::string(bytes, 'v')};
    cluster.Write(
        client,
        ReplicaHarness::RequestFrame(
            sequence, ReplicaHarness::Encoded(In(session, sequence, name))));
  };
  for (uint64_t sequence = 2; sequence < 102; ++sequence)
    send(burst, sequence, 2'000);
  send(modest, 102, 1);
  cluster.Settle();
  std::vector<Revision> accepted;
  for (const ClientResponse& response : ReplicaHarness::TakeResponses(burst)) {
    if (const auto* reply = std::get_if<CommandReply>(&response.body)) {
      accepted.push_back(reply->revision);
    } else {
      EXPECT_EQ(std::get<Failure>(response.body).detail, kOverloaded);
    }
  }
  // A refused command has not entered the log.
  EXPECT_EQ(cluster.Counter(0, "requests_shed"), 100 - accepted.size());
  EXPECT_EQ(cluster.replica(0).node().state().registration_count(),
            accepted.size() + 1);
  ASSERT_GT(accepted.size(), 40u);
  ASSERT_LT(accepted.size(), 60u);
  const ClientResponse own = ReplicaHarness::TakeResponses(modest).at(0);
  EXPECT_LT(std::get<CommandReply>(own.body).revision, accepted[5]);
}

// -------------------------------------------------------------------- boot

TEST(ReplicaBootTest, RefusesADirectoryOfSomebodyElse) {
  ReplicaHarness world(3);
  ReplicaOptions options = world.Options(0);
  options.cluster = raft::ClusterId(1);
  EXPECT_EQ(world.Boot(0, options).code(),
            absl::StatusCode::kFailedPrecondition);
  options = world.Options(0);
  options.members[0].node.incarnation = 2;
  EXPECT_EQ(world.Boot(0, options).code(),
            absl::StatusCode::kFailedPrecondition);
  options = world.Options(0);
  options.members.pop_back();
  EXPECT_EQ(world.Boot(0, options).code(),
            absl::StatusCode::kFailedPrecondition);
  options = world.Options(0);
  options.members[1].node.slot = 1;
  EXPECT_EQ(world.Boot(0, options).code(), absl::StatusCode::kInvalidArgument);
  options = world.Options(0);
  options.election = options.heartbeat;
  EXPECT_EQ(world.Boot(0, options).code(), absl::StatusCode::kInvalidArgument);
  options = world.Options(0);
  options.data_dir = "elsewhere";
  EXPECT_EQ(world.Boot(0, options).code(), absl::StatusCode::kNotFound);
  options = world.Options(0);
  options.cluster = raft::ClusterId(0);  // whatever the directory holds
  EXPECT_TRUE(world.Boot(0, options).ok());
}

}  // namespace
}  // namespace raregistry::registry
