#include "registry/meters/node_meter.h"

#include <fstream>
#include <limits>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/meters/caller_reports.h"
#include "registry/meters/host_reports.h"
#include "registry/replica/replay.h"
#include "registry/replica/testing/replica_harness.h"
#include "registry/state/snapshot_loader.h"

namespace raregistry::registry {
namespace {

using raft::Millis;
using Outsider = ReplicaHarness::Outsider;

// Otherwise Intake's limit would differ from that in older traces.
static_assert(sizeof(StatusRequest) <= sizeof(ReadRequest));

// A cluster with one host of the actor type "accounts".
class NodeMeterTest : public testing::Test {
 protected:
  void Start(size_t nodes = 1, const Limits& limits = {}) {
    world = std::make_unique<ReplicaHarness>(nodes);
    meters.clear();
    if (nodes == 1) world->TraceFrom(0);
    for (size_t i = 0; i < nodes; ++i) {
      ReplicaOptions options = world->Options(i);
      options.limits = limits;
      options.storage.segment_bytes = 1 << 20;
      options.memory = 64 << 20;
      ASSERT_TRUE(world->Boot(i, options).ok());
      Replica& replica = world->replica(i);
      replica.SetAdminSecret(std::string(kSecretHashBytes, 'A'));
      meters.push_back(NodeMeter::Create(
          &replica.node(), {[](ConnectionId) { return "10.0.0.8"; }},
          world->now()));
      replica.SetMeter(meters.back().get());
    }
    leader = world->Leader();
    Pass(2'000);
    admin = Connect("bank@h1", 'A');
    session = Open(admin, 'a');
    sequence = {};
    Do(CreateRegistry{"accounts"});
    Do(CreateRegistry{"accounts.hosts", RegistryKind::kDuplicate});
    Do(Register{"accounts.hosts", "host"});
  }
  void Pass(int millis) {
    for (; millis > 0; millis -= 10) {
      world->Run(Millis(10));
      for (const auto& meter : meters) meter->OnTurnEnd(world->now());
    }
  }
  Outsider* Connect(const std::string& name, char secret) {
    Outsider* client = world->Dial(leader, Listener::kClient);
    world->Write(client,
                 ReplicaHarness::HelloFrame(
                     {.secret_sha256 = std::string(kSecretHashBytes, secret),
                      .client_name = name}));
    return client;
  }
  Outsider* ConnectWith(Right right, char secret) {
    Do(ChangeAccount{
        std::string(3, secret),
        CreateAccount{{{right}}, std::string(kSecretHashBytes, secret)}});
    return Connect("", secret);
  }
  SessionId Open(Outsider* client, char nonce) {
    return world
        ->Do(client,
             {.operation =
                  OpenSession{std::string(16, nonce), {}, {"h1", "bank"}}})
        .session;
  }
  CommandReply Do(Operation operation) {
    CommandReply reply =
        world->Do(admin, {session, ++sequence, {}, std::move(operation)});
    EXPECT_EQ(reply.error, Error::kOk) << reply.detail;
    return reply;
  }
  top::HostReport Sample() const {
    std::ostringstream bytes;
    bytes << std::ifstream("registry/meters/testdata/report_corpus/hot_key")
                 .rdbuf();
    top::HostReport report = HostReports::Parse(bytes.str()).value();
    report.set_session(session.value());
    report.set_refusal_cause("mailbox");
    report.mutable_keys(0)->set_caller_session(session.value());
    return report;
  }
  void Send(Outsider* client, const top::HostReport& report) {
    world->Ask<StatusReply>(
        client, StatusRequest{.host_report = report.SerializeAsString()});
  }
  top::NodeReport Top(Outsider* client = nullptr) {
    Pass(500);
    const auto status = world->Ask<StatusReply>(
        client != nullptr ? client : admin, StatusRequest{.top = true});
    top::NodeReport report;
    EXPECT_TRUE(report.ParseFromString(status.top));
    return report;
  }

  std::vector<std::unique_ptr<NodeMeter>> meters;
  std::unique_ptr<ReplicaHarness> world;
  size_t leader = 0;
  Outsider* admin = nullptr;
  SessionId session;
  Sequence sequence;
};

TEST_F(NodeMeterTest, AStatusNamesTheLatestReleaseOfEachPeer) {
  Start(3);
  const size_t peer = (leader + 1) % 3;
  world->replica(peer).SetMeter(nullptr);
  meters.erase(meters.begin() + static_cast<ptrdiff_t>(peer));
  const auto release_after = [&](raft::Release behavior, std::string release) {
    world->Kill(peer);
    ReplicaOptions options = world->Options(peer);
    options.behavior = raft::Behavior(behavior);
    options.release = std::move(release);
    EXPECT_TRUE(world->Boot(peer, options).ok());
    Pass(2'000);
    EXPECT_EQ(world->replica(peer).Status().release, options.release);
    const auto status = world->Ask<StatusReply>(admin, StatusRequest{});
    EXPECT_EQ(status.peer_releases.size(), 2U);
    const auto stated = std::ranges::find(
        status.peer_releases, ReplicaHarness::Id(peer), &PeerRelease::node);
    return stated != status.peer_releases.end() ? stated->release : "absent";
  };
  EXPECT_EQ(release_after(raft::Release::k2_0, "2.0.1"), "2.0.1");
  EXPECT_EQ(release_after(raft::Release::k1_8, "1.8.0"), "");
  EXPECT_EQ(release_after(raft::Release::k2_0, std::string(99, '2')),
            std::string(32, '2'));
}

TEST_F(NodeMeterTest, AReportLastsThreeIntervalsOrUntilItsSessionEnds) {
  Start();
  Send(admin, Sample());
  Pass(14'000);
  const top::NodeReport report = Top();
  ASSERT_EQ(report.hosts_size(), 1);
  ASSERT_EQ(report.hosts(0).report().keys_size(), 1);
  EXPECT_EQ(report.hosts(0).report().keys(0).key(), "a17");
  EXPECT_EQ(report.hosts(0).report().keys(0).caller(), "bank@h1");
  Pass(1'000);
  EXPECT_FALSE(Top().hosts().at(0).has_report());
  EXPECT_EQ(Top().hosts().at(0).name(), "bank@h1");
  Send(admin, Sample());
  Do(EndSession{});
  EXPECT_EQ(Top().hosts_size(), 0);
}

TEST_F(NodeMeterTest, DropsBadAndUnauthorizedReportsButResponds) {
  Start();
  std::vector<top::HostReport> bad(4, Sample());
  bad[0].set_type("unknown");
  bad[1].set_session(999);
  bad[2].set_calls_per_second(std::numeric_limits<float>::quiet_NaN());
  bad[3].set_refusal_cause(std::string(2048, 'x'));
  for (const top::HostReport& report : bad) Send(admin, report);
  world->Ask<StatusReply>(admin, StatusRequest{.host_report = "\xff"});
  Outsider* other = ConnectWith(Right::kWrite, 'w');
  Send(other, Sample());
  top::HostReport own = Sample();
  own.set_session(Open(other, 'w').value());
  Do(ChangeAccount{"www", AllowAccount{{{Right::kWrite, "elsewhere"}}}});
  Send(other, own);
  EXPECT_FALSE(Top().hosts().at(0).has_report());
  Do(ChangeAccount{"www", AllowAccount{{{Right::kWrite, "accounts.hosts"}}}});
  Send(other, own);
  EXPECT_TRUE(Top().hosts().at(0).has_report());
}

TEST_F(NodeMeterTest, AFollowerAlsoChecksWhoOwnsTheSession) {
  Start(3);
  ConnectWith(Right::kWrite, 'w');
  Pass(100);
  leader = (leader + 1) % 3;  // Connect dials this node.
  admin = Connect("", 'A');
  Send(Connect("", 'w'), Sample());
  EXPECT_FALSE(Top().hosts().at(0).has_report());
  Send(admin, Sample());
  EXPECT_TRUE(Top().hosts().at(0).has_report());
}

TEST_F(NodeMeterTest, ListsATypeWithoutHostsOnlyWhileCallersPoll) {
  Start();
  Outsider* guest = ConnectWith(Right::kAdmin, 'r');
  const auto repeat = [&](const ReadRequest& read, int pause = 200) {
    for (int i = 0; i < 15; ++i) {
      world->Ask<ReadReply>(admin, read);
      Pass(pause);
    }
  };
  const ReadRequest poll{Lookup{"accounts.hosts", "host"}};
  repeat(poll);
  Do(EndSession{});
  EXPECT_EQ(Top().hostless_types_size(), 0);
  repeat(poll, 1'000);
  EXPECT_EQ(Top().hostless_types_size(), 0);
  repeat(poll);
  EXPECT_EQ(Top().hostless_types().at(0), "accounts");
  EXPECT_EQ(Top().hosts_size(), 0);
  EXPECT_NE(Top(guest).hostless_types().at(0), "accounts");
  Pass(5'000);
  EXPECT_EQ(Top().hostless_types_size(), 0);
}

TEST_F(NodeMeterTest, KeepsACallersReportButOnlyAPermittedCallersText) {
  Start();
  top::CallerReport report;
  top::FailingCalls* calls = report.add_failing();
  calls->set_registry("accounts");
  calls->set_key("a17");
  calls->set_error_text("secret");
  report.add_hung()->set_registry("accounts");
  const StatusRequest request{.caller_report = report.SerializeAsString()};
  world->Ask<StatusReply>(admin, request);
  Outsider* guest = ConnectWith(Right::kRead, 'r');
  world->Ask<StatusReply>(guest, request);
  const auto callers = Top().callers();
  ASSERT_EQ(callers.size(), 2);
  EXPECT_EQ(callers[0].name(), "bank@h1");
  EXPECT_EQ(callers[0].failing().at(0).error_text(), "secret");
  EXPECT_EQ(callers[0].hung().at(0).registry(), "accounts");
  EXPECT_EQ(callers[1].hung().at(0).registry(), "");
  EXPECT_EQ(callers[1].account(), "rrr");
  EXPECT_EQ(callers[1].failing().at(0).registry(), "accounts");
  EXPECT_EQ(callers[1].failing(0).error_text(), "");
  const top::NodeReport redacted = Top(guest);
  EXPECT_EQ(redacted.callers_size(), 2);
  for (const char* text : {"accounts", "a17", "secret", "bank", "rrr"}) {
    EXPECT_EQ(redacted.SerializeAsString().find(text), std::string::npos);
  }
  Pass(12'000);
  EXPECT_EQ(Top().callers_size(), 0);
}

TEST_F(NodeMeterTest, NoAccountCrowdsOutTheReportsOfOtherCallers) {
  Start();
  const StatusRequest request{.caller_report = "\x28\x01"};
  for (size_t i = 0; i <= CallerReports::kReportsMax; ++i) {
    world->Ask<StatusReply>(Connect("many", 'A'), request);
  }
  world->Ask<StatusReply>(ConnectWith(Right::kCall, 'c'), request);
  const auto callers = Top().callers();
  ASSERT_EQ(callers.size(), int{CallerReports::kReportsMax});
  EXPECT_EQ(callers.rbegin()->account(), "ccc");
}

TEST_F(NodeMeterTest, AFormerLeaderKeepsReportingItsLinks) {
  Start(3);
  world->delay_to[leader] = Millis(60'000);
  Pass(10'000);
  ASSERT_NE(world->replica(leader).node().raft().role(), raft::Role::kLeader);
  StatusReply status;
  meters[leader]->AddTo(
      ClientReceived{ConnectionId(99), {1, StatusRequest{.top = true}}},
      &status);
  top::NodeReport report;
  ASSERT_TRUE(report.ParseFromString(status.top));
  ASSERT_EQ(report.peers_size(), 2);
  EXPECT_EQ(report.peers(0).round_trip_micros(), 0u);
}

TEST_F(NodeMeterTest, ANewLeaderKnowsHowLongAMemberHasBeenAway) {
  Start(3);
  EXPECT_EQ(Top().upkeep().absences_size(), 0);
  const size_t away = (leader + 1) % 3;
  const size_t heir = (leader + 2) % 3;
  world->delay_to[away] = Millis(60'000);
  Pass(12'000);
  EXPECT_GE(Top().upkeep().absences().at(0).micros(), 12'000'000U);
  world->replica(leader).HandOver(ReplicaHarness::Id(heir));
  Pass(1'000);
  ASSERT_EQ(world->Leader(), heir);
  leader = heir;
  const top::Upkeep upkeep = Top(Connect("viewer", 'A')).upkeep();
  ASSERT_EQ(upkeep.absences_size(), 1);
  EXPECT_EQ(upkeep.absences(0).node(), away + 1);
  EXPECT_GE(upkeep.absences(0).micros(), 12'000'000U);
  EXPECT_EQ(upkeep.leaderless_micros(), 0U);
}

TEST_F(NodeMeterTest, BoundsTheReportsOfOneTurn) {
  Start();
  top::HostReport host = Sample();
  for (const char nonce : {'x', 'y', 'z'}) {
    host.set_session(Open(admin, nonce).value());
    Send(admin, host);
  }
  const Event request =
      ClientReceived{ConnectionId(99), {1, StatusRequest{.top = true}}};
  StatusReply status;
  for (int i = 0; i < 100'000; ++i) meters[0]->AddTo(request, &status);
  top::NodeReport last;
  ASSERT_TRUE(last.ParseFromString(status.top));
  EXPECT_EQ(last.hosts_size(), 2);
  EXPECT_EQ(Top().hosts_size(), 4);
}

TEST_F(NodeMeterTest, OnlyTheClusterPermissionRevealsText) {
  Start();
  Send(admin, Sample());
  Outsider* other = ConnectWith(Right::kAdmin, 'r');
  const std::string all = Top().SerializeAsString();
  const std::string redacted =
      world->Ask<StatusReply>(other, StatusRequest{.top = true}).top;
  for (const char* text :
       {"accounts", "a17", "Deposit", "bank", "admin", "10.0.0.8", "mailbox"}) {
    EXPECT_NE(all.find(text), std::string::npos) << text;
    EXPECT_EQ(redacted.find(text), std::string::npos) << text;
  }
  EXPECT_EQ(Top(other).hosts().at(0).report().refused_per_second(), 208);
}

// A replay has no meter, and digests omit the new fields, as in release 1.5.
TEST_F(NodeMeterTest, NamesAFloodThatIsShedAndTheTraceReplays) {
  Start(1, {.request_bytes = 64 << 10});
  const StatusRequest request{.top = true,
                              .host_report = Sample().SerializeAsString()};
  EXPECT_EQ(raft::Describe(request), raft::Describe(StatusRequest{}));
  Outsider* flood = Connect("scan@h6", 'A');
  for (uint64_t id = 1; id <= 3'000; ++id) {
    world->Write(flood, ReplicaHarness::RequestFrame(id, request));
  }
  const top::NodeReport report = Top();
  EXPECT_EQ(report.clients().at(0).name(), "scan@h6");
  EXPECT_EQ(report.clients(0).account(), "admin");
  EXPECT_NEAR(3'000 * report.refused_per_second() /
                  report.clients(0).requests_per_second(),
              static_cast<double>(world->Counter(0, "requests_shed")), 1);
  Pass(10'000);
  EXPECT_EQ(Top().refused_per_second(), 0);
  const auto replay = ReplayTrace(world->trace(0).file);
  ASSERT_TRUE(replay.ok()) << replay.status();
  EXPECT_FALSE(replay->mismatch.has_value()) << replay->mismatch->what;
}

TEST_F(NodeMeterTest, RanksAndLabelsTheBusiestOfFiveThousandClients) {
  Start();
  NodeMeter& meter = *meters[0];
  const auto visit = [&](ConnectionId id, std::string_view name, int requests) {
    meter.OnConnected(id, name);
    ClientReceived received{id};
    for (; requests > 0; --requests) meter.OnRequest(&received);
    meter.OnClosed(id);
  };
  visit(ConnectionId(90), kHttpFrontEndName, 4'000);
  visit(ForwardedConnection(2, 1), "", 3'000);
  for (uint64_t i = 100; i < 5'100; ++i) {
    visit(ConnectionId(i), std::to_string(i), 1);
    visit(ConnectionId(i + 5'000), "", 1);
  }
  HttpLoad http{.requests = 2'000};
  http.clients.Add("10.0.0.9", 2'000, "web");
  meter.Add(http);
  EXPECT_EQ(meter.entries(), 1u);
  const auto clients = Top().clients();
  ASSERT_EQ(clients.size(), 20);
  EXPECT_EQ(clients[0].name(), "10.0.0.8");
  EXPECT_EQ(clients[2].name(), "forwarded by n2");
  EXPECT_TRUE(clients[1].indirect() && clients[2].indirect());
  EXPECT_TRUE(clients[3].http());
  EXPECT_EQ(clients[3].account(), "web");
  world->Close(admin);
  Pass(10);
  EXPECT_EQ(meter.entries(), 0u);
}

TEST_F(NodeMeterTest, KeepsTheTroubledOneOfFiveThousandHosts) {
  HostReports reports;
  top::HostReport report = Sample();
  report.mutable_keys(0)->set_key(std::string(1'900, 'k'));
  for (uint64_t i = 1; i <= 5'000; ++i) {
    report.set_session(i);
    report.set_troubled(i == 3'000);
    reports.Add(report, raft::Time());
  }
  EXPECT_EQ(reports.size(), HostReports::kReportsMax);
  top::NodeReport out;
  reports.AddTo(StateMachine(), raft::Time(), &out);
  EXPECT_EQ(out.hosts(0).session(), 3'000u);
  EXPECT_EQ(out.hosts(0).report().keys_size(), 1);
  EXPECT_EQ(out.hosts_size() + out.hosts_omitted(), reports.size());
  EXPECT_LT(out.ByteSizeLong(), 140u << 10);
}

TEST_F(NodeMeterTest, ShowsASyncWhileItHangsAndForgetsItLater) {
  Start();
  world->disk(0).held = true;
  const Command write{session, ++sequence, {}, Register{"accounts", "k"}};
  world->Write(
      admin, ReplicaHarness::RequestFrame(999, ReplicaHarness::Encoded(write)));
  EXPECT_GT(Top().pending_sync_micros(), 450'000u);
  world->disk(0).held = false;
  const top::NodeReport report = Top();
  EXPECT_EQ(report.pending_sync_micros(), 0u);
  EXPECT_GT(report.sync().mean_micros(), 450'000u);
  EXPECT_GT(report.commit().mean_micros(), 450'000u);
  Pass(10'000);
  EXPECT_EQ(Top().sync().count(), 0u);
}

TEST_F(NodeMeterTest, FollowsALinkOfAnIdleCluster) {
  for (const size_t nodes : {3, 5}) {
    Start(nodes);
    const size_t slow = (leader + 1) % nodes;
    for (const int delay : {80, 5}) {
      world->delay_to[slow] = Millis(delay);
      Pass(delay == 80 ? 6'000 : 2'000);
      const auto peers = Top().peers();
      ASSERT_EQ(peers.size() + 1u, nodes);
      for (const top::PeerLink& link : peers) {
        EXPECT_EQ(link.round_trip_micros(),
                  link.node() == slow + 1 ? delay * 1'000u : 0);
        EXPECT_EQ(link.usual_micros(), 0u);
      }
    }
  }
}

TEST_F(NodeMeterTest, MemoryFollowsChangesCopiesAndSnapshots) {
  Start();
  Do(CreateRegistry{"big"});
  const std::string value(3'000, 'v');
  const Revision token = Do(Register{"big", "k", value}).revision;
  Do(SaveRecord{"big", "k", token, std::string(9'000, 'r')});
  Do(SaveRecord{"big", "k", token, std::string(5'000, 'r')});
  EXPECT_EQ(Top().state_bytes_max(), 32u << 20);
  const top::RegistryMemory row = Top().registries().at(0);
  EXPECT_EQ(row.name(), "big");
  EXPECT_GT(row.name_bytes(), 3'000u);

  StateMachine copy = world->replica(0).node().state();
  EXPECT_EQ(row.record_bytes(), copy.records().record_bytes());
  std::string bytes;
  copy.BeginSnapshot();
  while (copy.snapshotting()) copy.TakeSlice(1 << 20, &bytes);
  SnapshotLoader loader;
  ASSERT_TRUE(loader.Add(bytes).ok());
  for (const StateMachine& state : {copy, loader.Finish().value()}) {
    EXPECT_EQ(StateMachine::MemoryOfNames(*state.FindRegistry("big")),
              row.name_bytes());
    EXPECT_EQ(state.records().RecordBytesOf(state.TypeOf("big")),
              row.record_bytes());
  }

  Do(UpdateValue{"big", "k", SetValue{value + value}});
  EXPECT_GT(Top().registries().at(0).name_bytes(), 6'000u);
  Do(SaveRecord{"big", "k", token, ""});
  Do(Unregister{"big", "k"});
  EXPECT_EQ(Top().registries_size(), 1);
  Do(DropRegistry{"big"});
  Do(EndSession{});
  EXPECT_EQ(Top().registries_size(), 0);
}

}  // namespace
}  // namespace raregistry::registry
