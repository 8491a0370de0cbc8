// Tests single decisions on both sides of subscriptions.
#include "registry/actors/subscriptions.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/actor_hosting.h"
#include "registry/protocol/counters.h"

namespace raregistry::registry {
namespace {

// Node 1 responds, and reaches the voters up to `reached`.
StatusReply StatusOfThree(uint8_t reached) {
  StatusReply status{.node = raft::NodeId{1}};
  for (uint8_t slot = 1; slot <= 3; ++slot) {
    const raft::NodeId node{slot};
    status.members.push_back({node});
    if (slot == 1) continue;
    AddCounter(&status, counters::kPeerReached, slot <= reached ? 1 : 0,
               ToString(node));
  }
  return status;
}

class PollTest : public testing::Test {
 protected:
  using Kind = SubscriptionChanged::Kind;

  PollTest() {
    env_.sessions.ids = {SessionId(1), SessionId(3), SessionId(3)};
    env_.sessions.valid_until.fill(raft::Time::Never());
    hosting_.OnTick(&env_);
  }

  template <typename Effect>
  std::vector<Effect> Take() {
    subscriptions_.Settle(&env_);
    hosting_.Settle(&env_);
    std::vector<Effect> taken;
    std::erase_if(env_.effects, [&](const ActorEffect& effect) {
      const auto* one = std::get_if<Effect>(&effect);
      if (one != nullptr) taken.push_back(*one);
      return one != nullptr;
    });
    return taken;
  }
  ClusterResponse Respond(CallResult result) {
    return {Take<ClusterRequest>().at(0).tag, std::move(result)};
  }
  void Pass(int64_t ms) {
    env_.now = env_.now + raft::Millis(ms);
    subscriptions_.OnTick(&env_);
    hosting_.OnTick(&env_);
  }

  // The hosting side.
  void Activate(bool durable, uint64_t max_active = 100) {
    hosting_.AddHost({.host = ActorHostId(1),
                      .type = "rooms",
                      .durable = durable,
                      .reads = {"get"},
                      .idle = raft::Millis(max_active == 1 ? 60'000 : 1),
                      .max_active = max_active,
                      .methods = {"add"}});
    hosting_.OnHostList(ActorHostId(1), {}, {}, &env_);
    hosting_.Activate(ActorHostId(1), {"r"}, {}, &env_);
    hosting_.OnResponse(Respond(CommandReply{.current = holder_}), &env_);
    if (durable) hosting_.OnResponse(Respond(ReadReply{}), &env_);
    Take<AnswerMessage>();
  }
  void Receive(uint64_t id, const char* method, std::optional<PollHeader> poll,
               std::string request = "") {
    hosting_.OnRequest({ConnectionId(1), id}, holder_.pid,
                       {.method = method,
                        .timeout = raft::Millis(1'000),
                        .session = SessionId(id),
                        .sequence = Sequence(id),
                        .poll = poll},
                       std::move(request), &env_);
  }
  static PollHeader Having(const char* response) {
    return {DigestOfResponse(false, response), raft::Millis(9'000)};
  }
  // Runs the next batch, and returns its size.
  size_t Run(const char* response, int64_t ms = 0) {
    const RunBatch batch = Take<RunBatch>().at(0);
    const size_t size = batch.requests.size();
    hosting_.OnBatchRun({batch.activation,
                         {size, {.text = response, .took = raft::Millis(ms)}}},
                        &env_);
    return size;
  }

  // The calling side.
  void Watch(uint64_t id) {
    subscriptions_.Add({SubscriptionId(id), "rooms", "r", "get"}, &env_);
  }
  void FindHolder(const char* address = "a") {
    const ReadReply found{.registrations = {holder_},
                          .hosts = {{SessionId(3), address}}};
    subscriptions_.polls().OnResponse(Respond(found), &env_);
    Take<SetActorLink>();
    subscriptions_.polls().OnLink(HostOpened{address}, &env_);
  }
  SendActorRequest Sent() {
    std::vector<SendActorRequest> sent = Take<SendActorRequest>();
    std::erase_if(sent, [](const auto& one) { return !one.request.actor; });
    EXPECT_EQ(sent.size(), 1U);
    return sent.at(0);
  }
  void Reply(const SendActorRequest& sent, const char* text,
             CallOutcome outcome = CallOutcome::kReplied) {
    subscriptions_.polls().OnLink(
        MessageAnswered{sent.address, MessageId(sent.request.id), outcome,
                        text},
        &env_);
  }
  // The actor moves to a new host with the number `crash`.
  void Kill(const SendActorRequest& sent, int crash) {
    Registration next = holder_;
    subscriptions_.polls().OnLink(HostClosed{sent.address}, &env_);
    next.pid.session = SessionId(10 + crash);
    const std::string address = std::to_string(crash);
    const ReadReply moved{.registrations = {next},
                          .hosts = {{next.pid.session, address}}};
    for (int round = 0; round < 6; ++round) {
      Pass(100);
      for (const ClusterRequest& request : Take<ClusterRequest>()) {
        subscriptions_.polls().OnResponse({request.tag, moved}, &env_);
      }
    }
    subscriptions_.polls().OnLink(HostOpened{address}, &env_);
  }
  // Responds to the requests that precede a guarded poll.
  void ShowCluster(const CallResult& status = StatusOfThree(3),
                   const CallResult& hosts = ReadReply{}) {
    subscriptions_.OnGuardResponse(Respond(hosts), &env_);
    subscriptions_.OnGuardResponse(Respond(status), &env_);
    for (const ClusterRequest& history : Take<ClusterRequest>()) {
      subscriptions_.OnGuardResponse({history.tag, ReadReply{}}, &env_);
    }
  }
  std::vector<uint64_t> Told(Kind kind) {
    std::vector<uint64_t> told;
    for (const SubscriptionChanged& changed : Take<SubscriptionChanged>()) {
      EXPECT_EQ(changed.kind, kind) << changed.result.text;
      for (const auto id : changed.subscriptions) told.push_back(id.value());
    }
    return told;
  }

  const Registration holder_{{SessionId(3), kFirstActorProcess + 1},
                             std::string(kActorValue),
                             Revision(7)};
  ActorEnvironment env_;
  ActorHosting hosting_;
  Subscriptions subscriptions_;
};

using Subscribers = std::vector<uint64_t>;

TEST_F(PollTest, AResponseThatKeepsArrivingOutlastsTheTimeout) {
  Watch(1);
  FindHolder();
  const SendActorRequest poll = Sent();
  for (int i = 0; i < 16; ++i) {
    Pass(500);
    Reply({.address = poll.address, .request = {.id = kProgressId}}, "",
          CallOutcome::kNoProcess);
  }
  Reply(poll, "x");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{1});
}

TEST_F(PollTest, ANewcomerWaitsForAPollThatBeginsAfterIt) {
  Watch(1);
  FindHolder();
  const SendActorRequest first = Sent();
  Watch(2);
  Reply(first, "x");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{1});
  const SendActorRequest second = Sent();
  EXPECT_EQ(second.request.actor->poll, PollHeader());
  Reply(second, "x");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{2});
  Pass(10);
  Reply(Sent(), "y");
  EXPECT_EQ(Told(Kind::kResponse), (Subscribers{1, 2}));
}

TEST_F(PollTest, ManySubscribersPollLessOften) {
  Watch(1);
  FindHolder();
  const SendActorRequest first = Sent();
  for (uint64_t id = 2; id <= 1'000; ++id) Watch(id);
  Reply(first, "x");
  Reply(Sent(), "x");
  Pass(69);
  EXPECT_TRUE(Take<SendActorRequest>().empty());
  Pass(1);
  Sent();
}

TEST_F(PollTest, TheCurrentResponseFollowsARefusal) {
  Watch(1);
  FindHolder();
  Reply(Sent(), "x");
  Told(Kind::kResponse);
  for (int outage = 0; outage < 3; ++outage) {
    for (const Subscribers& told : {Subscribers{1}, Subscribers{}}) {
      Pass(100);
      Reply(Sent(), "overloaded", CallOutcome::kFull);
      EXPECT_EQ(Told(Kind::kWaiting), told);
    }
    Pass(100);
    Reply(Sent(), "x");
    EXPECT_EQ(Told(Kind::kResponse), Subscribers{1});
  }
}

TEST_F(PollTest, OnlyConsecutiveCrashesEndASubscription) {
  Watch(1);
  FindHolder();
  for (int crash = 1; crash <= 6; ++crash) {
    SCOPED_TRACE(crash);
    SendActorRequest sent = Sent();
    if (crash == 3) {  // The next poll is parked, so this crash does not count.
      Reply(sent, "x");
      EXPECT_EQ(Told(Kind::kResponse), Subscribers{1});
      Pass(10);
      sent = Sent();
    }
    Kill(sent, crash);
    EXPECT_EQ(Told(Kind::kEnded), crash == 6 ? Subscribers{1} : Subscribers{});
  }
}

TEST_F(PollTest, RepeatedDeathsDuringParkedPollsCauseAPause) {
  env_.options.host_crashes_max = 1;
  Watch(1);
  FindHolder();
  Reply(Sent(), "x");
  Told(Kind::kResponse);
  for (int crash = 1; crash <= 3; ++crash) {
    Pass(10);
    Kill(Sent(), crash);
    ShowCluster();
    Reply(Sent(), "x");
    EXPECT_EQ(Told(Kind::kWaiting).size(), crash == 3 ? 1U : 0U);
  }
}

TEST_F(PollTest, DeathsThatAreSecondsApartCauseNoPause) {
  env_.calls.silence = raft::Millis(5'000);
  Watch(1);
  FindHolder();
  Reply(Sent(), "x");
  Told(Kind::kResponse);
  for (int crash = 1; crash <= 5; ++crash) {
    Pass(10);
    const SendActorRequest parked = Sent();
    Pass(2'000);
    Kill(parked, crash);
    Reply(Sent(), "x");
    EXPECT_EQ(Told(Kind::kWaiting), Subscribers{});
  }
}

TEST_F(PollTest, AKillDuringAChangeOfTheRequestDoesNotCount) {
  env_.options.host_crashes_max = 1;
  Watch(1);
  FindHolder();
  Reply(Sent(), "x");
  Told(Kind::kResponse);
  subscriptions_.Add(
      {SubscriptionId(2), "rooms", "r", "get", "after x", SubscriptionId(1)},
      &env_);
  subscriptions_.Remove(SubscriptionId(1), &env_);
  Kill(Sent(), 1);
  ShowCluster();
  Reply(Sent(), "y");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{2});
}

// The subscriber has a limit of one crash, and its host has been killed.
class GuardedPollTest : public PollTest {
 protected:
  GuardedPollTest() {
    env_.options.host_crashes_max = 1;
    env_.options.route_lifetime = env_.calls.silence = raft::Millis(60'000);
    Watch(1);
    FindHolder();
    Reply(Sent(), "x");
    Told(Kind::kResponse);
    Pass(10);
    Kill(Sent(), 1);
  }
  void ExpectNoPoll() {
    for (const auto& sent : Take<SendActorRequest>()) {
      EXPECT_FALSE(sent.request.actor.has_value());
    }
  }
};

TEST_F(GuardedPollTest, OnlyAStatusWithAllVotersLetsItResume) {
  StatusReply stalled = StatusOfThree(3);
  AddCounter(&stalled, counters::kStalled, 1, ToString(raft::NodeId{2}));
  const Failure denied{Error::kPermissionDenied};
  for (const CallResult& status : std::vector<CallResult>{
           StatusOfThree(2), stalled, StatusReply{}, Failure{}, denied}) {
    ShowCluster(status);
    ExpectNoPoll();
    Pass(1'000);
  }
  EXPECT_EQ(Told(Kind::kWaiting), Subscribers{1});
  StatusReply with_learner = StatusOfThree(2);
  with_learner.members.back().after = raft::Standing::kLearner;
  ShowCluster(with_learner, /*hosts=*/denied);
  Reply(Sent(), "x");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{1});
}

TEST_F(GuardedPollTest, AnApprovalHoldsForOneHostOnly) {
  ShowCluster();
  Reply(Sent(), "", CallOutcome::kNoProcess);
  Pass(10);
  FindHolder("b");
  ShowCluster(StatusOfThree(2));
  EXPECT_EQ(Told(Kind::kWaiting), Subscribers{1});
}

TEST_F(GuardedPollTest, NewcomersAndChangedRequestsWaitToo) {
  Watch(2);
  subscriptions_.Add(
      {SubscriptionId(3), "rooms", "r", "get", "after x", SubscriptionId(1)},
      &env_);
  ShowCluster(StatusOfThree(2));
  ExpectNoPoll();
  EXPECT_EQ(Told(Kind::kWaiting), (Subscribers{1, 2, 3}));
}

TEST_F(GuardedPollTest, ASubscriberWithAnotherLimitDoesNotWait) {
  subscriptions_.Add({.subscription = SubscriptionId(2),
                      .type = "rooms",
                      .key = "r",
                      .method = "get",
                      .host_crashes_max = 3},
                     &env_);
  Reply(Sent(), "x");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{2});
}

// With embedded nodes, the crash itself may cost the majority.
TEST_F(PollTest, ACrashCountsAlthoughNoLookupSucceedsForLong) {
  env_.options.host_crashes_max = 1;
  Watch(1);
  FindHolder();
  subscriptions_.polls().OnLink(HostClosed{Sent().address}, &env_);
  const auto respond_for_long = [&](const CallResult& result) {
    for (int round = 0; round < 200; ++round) {
      Pass(100);
      for (const ClusterRequest& request : Take<ClusterRequest>()) {
        subscriptions_.polls().OnResponse({request.tag, result}, &env_);
      }
    }
  };
  respond_for_long(Failure{Error::kUnavailable});
  EXPECT_EQ(Told(Kind::kWaiting), Subscribers{1});
  respond_for_long(ReadReply{});
  EXPECT_EQ(Told(Kind::kEnded), Subscribers{1});
}

TEST_F(PollTest, OnlyTheHostListShowsThatAMissingAddressIsADenial) {
  const auto entry = [&](uint64_t session, const char* value) {
    Registration host = holder_;
    host.pid.session = SessionId(session);
    host.value = std::string(value);
    return host;
  };
  const Registration own = entry(3, "a durable");
  const Registration other = entry(4, "b durable");
  const std::pair<CallResult, bool> cases[] = {
      {ReadReply{}, false},
      {ReadReply{.registrations = {other}, .hosts = {{SessionId(4), "b"}}},
       false},
      {ReadReply{.registrations = {own, other}, .hosts = {{SessionId(4), "b"}}},
       false},
      {ReadReply{.registrations = {own}, .hosts = {{SessionId(3), "a"}}}, true},
      {ReadReply{.registrations = {entry(4, "b volatile")},
                 .hosts = {{SessionId(4), "b"}}},
       true},
      {ReadReply{.registrations = {own, other}}, true},
      {Failure{Error::kPermissionDenied}, true}};
  const CallResult found = ReadReply{.registrations = {holder_}};
  for (const auto& [list, denied] : cases) {
    Watch(1);
    for (int round = 0; round < (denied ? 60 : 400); ++round) {
      Pass(10);
      for (const ClusterRequest& request : Take<ClusterRequest>()) {
        const bool lists =
            request.tag.purpose == ActorEnvironment::Purpose::kListHosts;
        subscriptions_.polls().OnResponse({request.tag, lists ? list : found},
                                          &env_);
      }
    }
    EXPECT_EQ(Told(Kind::kEnded), denied ? Subscribers{1} : Subscribers{});
    subscriptions_.Remove(SubscriptionId(1), &env_);
  }
}

TEST_F(PollTest, AMethodThatHasRespondedIsAwaited) {
  Watch(1);
  FindHolder();
  Reply(Sent(), "x");
  Told(Kind::kResponse);
  Pass(10);
  Reply(Sent(), "there is no method \"get\"", CallOutcome::kRejected);
  EXPECT_EQ(Told(Kind::kWaiting), Subscribers{1});
  Pass(100);
  Reply(Sent(), "x");
  EXPECT_EQ(Told(Kind::kResponse), Subscribers{1});
}

TEST_F(PollTest, WithoutAChangeAReadRunsOncePerSecond) {
  Activate(/*durable=*/false);
  Receive(1, "get", PollHeader());
  Run("time 1");
  Take<AnswerMessage>();
  Receive(1, "get", Having("time 1"));
  Pass(999);
  EXPECT_TRUE(Take<RunBatch>().empty());
  Pass(1);
  Run("time 2");
  EXPECT_EQ(Take<AnswerMessage>().at(0).text, "time 2");
  Receive(2, "add", std::nullopt);
  Run("");
  Receive(1, "get", Having("time 2"));
  Pass(20);
  EXPECT_EQ(Run("time 3"), 1U);
}

TEST_F(PollTest, ASubscriberDisplacesOnlyAnUnwatchedActor) {
  Activate(/*durable=*/true, /*max_active=*/1);
  Receive(1, "get", PollHeader());
  Run("x");
  hosting_.OnResponse(Respond(ReadReply{.registrations = {holder_}}), &env_);
  for (const size_t stops : {0, 1}) {
    Take<AnswerMessage>();
    hosting_.Activate(ActorHostId(1), {.activate = "s", .poll = PollHeader()},
                      {}, &env_);
    EXPECT_EQ(Take<RunStop>().size(), stops);
    Pass(2'000);
  }
}

TEST_F(PollTest, NewcomersDoNotTakeThePlaceOfASubscriber) {
  Activate(/*durable=*/false);
  for (uint64_t i = 1; i <= kWatchedRequestsMax; ++i) {
    Receive(i, "get", PollHeader(), std::to_string(i));
  }
  Receive(1'000, "get", Having("x"));
  EXPECT_TRUE(Take<AnswerMessage>().empty());
}

TEST_F(PollTest, EqualPollsShareARead) {
  Activate(/*durable=*/true);
  Receive(1, "get", PollHeader());
  Receive(2, "get", Having("x"));
  Receive(3, "get", Having("old"));
  EXPECT_EQ(Run("x"), 1U);
  EXPECT_TRUE(Take<AnswerMessage>().empty()) << "before the confirmation";
  hosting_.OnResponse(Respond(ReadReply{.registrations = {holder_}}), &env_);
  EXPECT_EQ(Take<AnswerMessage>().size(), 2U);
  EXPECT_EQ(hosting_.CountsOf(ActorHostId(1)).back().polls, 1U);
  Pass(8'999);
  EXPECT_TRUE(Take<AnswerMessage>().empty());
  Pass(100);
  EXPECT_EQ(Take<AnswerMessage>().at(0).outcome, CallOutcome::kUnchanged);
  EXPECT_TRUE(Take<RunStop>().empty());
  for (int i = 0; i < 2; ++i) {
    Pass(2'000);
    Take<AnswerMessage>();
  }
  EXPECT_EQ(Take<RunStop>().size(), 1U) << "it is idle";
}

TEST_F(PollTest, PollsOfAnIdleActorWriteNothing) {
  Activate(/*durable=*/true);
  for (uint64_t id = 1; id <= 10; ++id) {
    Receive(id, "get", Having("x"));
    Run("x");
    for (int second = 0; second < 10; ++second) {
      for (const ClusterRequest& request : Take<ClusterRequest>()) {
        ASSERT_TRUE(std::holds_alternative<ReadOperation>(request.body));
        hosting_.OnResponse(
            {request.tag, ReadReply{.registrations = {holder_}}}, &env_);
      }
      Pass(1'000);
    }
    EXPECT_EQ(Take<AnswerMessage>().at(0).outcome, CallOutcome::kUnchanged);
  }
}

TEST_F(PollTest, AVolatileWriteRunsTheReadAgain) {
  Activate(/*durable=*/false);
  Receive(1, "get", Having("x"));
  Run("x");
  Receive(2, "add", std::nullopt);
  Run("");
  EXPECT_EQ(Take<AnswerMessage>().at(0).ticket.id, 2U);
  Pass(20);
  Run("y");
  EXPECT_EQ(Take<AnswerMessage>().at(0).text, "y");
}

TEST_F(PollTest, SlowReadsTakeTurnsWithWrites) {
  Activate(/*durable=*/false);
  for (uint64_t i = 1; i <= 3; ++i) {
    Receive(i, "get", Having("x"), std::to_string(i));
    Pass(20);
    Run("x", 30);
  }
  for (uint64_t i = 1; i <= 3; ++i) {
    Receive(10 + i, "add", std::nullopt);
    Run("");
    Take<AnswerMessage>();
    Pass(20);
    EXPECT_EQ(Run("y", 30), 1U);
    EXPECT_TRUE(Take<RunBatch>().empty());
    EXPECT_EQ(Take<AnswerMessage>().at(0).ticket.id, i);
  }
}

TEST_F(PollTest, ACongestedCallerGetsNoResponse) {
  Activate(/*durable=*/false);
  Receive(1, "get", Having("old"));
  hosting_.OnCongestion({ConnectionId(1), true}, &env_);
  Run("x");
  EXPECT_EQ(Take<AnswerMessage>().at(0).text, kCallerCongested);
}

TEST_F(PollTest, AbandonedPollsMakeRoom) {
  Activate(/*durable=*/false);
  for (uint64_t i = 1; i <= kWatchedRequestsMax; ++i) {
    Receive(i, "get", Having("x"), std::to_string(i));
    Pass(20);
    Run("x");
  }
  EXPECT_TRUE(Take<AnswerMessage>().empty());
  Receive(1'000, "get", PollHeader());
  EXPECT_EQ(Take<AnswerMessage>().size(), 1 + kWatchedRequestsMax);
  Receive(1'001, "get", PollHeader());
  Run("x");
  EXPECT_EQ(Take<AnswerMessage>().at(0).text, "x");
}

TEST_F(PollTest, AHostRefusesWritesExcessAndCongestion) {
  Activate(/*durable=*/true);
  Receive(1, "add", PollHeader());
  EXPECT_EQ(Take<AnswerMessage>().at(0).text, kNotWatchable);
  for (uint64_t i = 0; i <= kWatchedRequestsMax; ++i) {
    Receive(2 + i, "get", PollHeader(), std::to_string(i));
  }
  Receive(1'000, "get", PollHeader(), "0");
  const std::vector<AnswerMessage> refused = Take<AnswerMessage>();
  ASSERT_EQ(refused.size(), 1U);
  EXPECT_EQ(refused[0].ticket.id, 2 + kWatchedRequestsMax);
  hosting_.OnCongestion({ConnectionId(1), true}, &env_);
  Receive(1'001, "get", PollHeader(), "0");
  EXPECT_EQ(Take<AnswerMessage>().at(0).text, kCallerCongested);
  hosting_.Drain(ActorHostId(1));
  EXPECT_EQ(Take<AnswerMessage>().size(), kWatchedRequestsMax + 1);
}

}  // namespace
}  // namespace raregistry::registry
