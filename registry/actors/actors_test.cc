// Tests single decisions of the actor machines. sim/workloads/actors tests them
// together.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/actor_calls.h"
#include "registry/actors/actor_hosting.h"
#include "registry/actors/batch_execution.h"
#include "registry/actors/eviction.h"
#include "registry/actors/host_entry.h"
#include "registry/actors/placement.h"
#include "registry/protocol/records.h"

namespace raregistry::registry {
namespace {

using enum CallOutcome;
using Outcomes = std::vector<std::pair<uint64_t, CallOutcome>>;

class ActorsTest : public testing::Test {
 protected:
  ActorsTest() {
    env_.sessions.ids = {SessionId(1), SessionId(2), SessionId(3)};
    env_.sessions.valid_until.fill(raft::Time::Never());
    hosting_.OnTick(&env_);
  }

  template <typename Effect>
  std::vector<Effect> Take() {
    calls_.Settle(&env_);
    hosting_.Settle(&env_);
    std::vector<Effect> taken;
    for (ActorEffect& effect : std::exchange(env_.effects, {})) {
      if (auto* one = std::get_if<Effect>(&effect)) {
        taken.push_back(*one);
      } else {
        env_.Emit(std::move(effect));
      }
    }
    return taken;
  }
  ClusterResponse Respond(CallResult result) {
    return {Take<ClusterRequest>().at(0).tag, std::move(result)};
  }
  Outcomes Answers() {
    Outcomes outcomes;
    for (const auto& answer : Take<AnswerMessage>()) {
      outcomes.emplace_back(answer.ticket.id, answer.outcome);
    }
    return outcomes;
  }

  void Activate() {
    hosting_.AddHost({ActorHostId(1), "rooms", /*durable=*/true, {"get"}});
    hosting_.Activate(ActorHostId(1), {"r"}, {}, &env_);
    hosting_.OnResponse(Respond(CommandReply{.current = holder_}), &env_);
    hosting_.OnResponse(Respond(ReadReply{}), &env_);
    Answers();
  }
  void Receive(uint32_t id, uint64_t round, const char* method = "add") {
    hosting_.OnRequest({ConnectionId(1), id}, holder_.pid,
                       {.method = method,
                        .timeout = raft::Millis(1'000),
                        .session = SessionId(9),
                        .slot = id,
                        .sequence = Sequence(id),
                        .round = round},
                       "", &env_);
  }
  RunBatch RunAndSave(CallResult result) {
    RunBatch batch = Take<RunBatch>().at(0);
    hosting_.OnBatchRun(
        {batch.activation, std::vector<ActorResult>(batch.requests.size()),
         "changed"},
        &env_);
    hosting_.OnResponse(Respond(std::move(result)), &env_);
    return batch;
  }

  void Call(uint64_t id, const std::string& key, Pid from = {}) {
    calls_.Start({.message = MessageId(id),
                  .registry = "rooms",
                  .key = key,
                  .text = key,
                  .deadline = raft::Time(1'000),
                  .from = from,
                  .method = "add"},
                 &env_);
  }
  void FindHolder() {
    calls_.OnResponse(Respond(ReadReply{.registrations = {holder_},
                                        .hosts = {{SessionId(3), "a"}}}),
                      &env_);
    if (!Take<SetActorLink>().empty()) calls_.OnLink(HostOpened{"a"}, &env_);
  }
  void Reply(const SendActorRequest& sent, CallOutcome outcome) {
    calls_.OnLink(MessageAnswered{"a", MessageId(sent.request.id), outcome},
                  &env_);
  }

  const Registration holder_{{SessionId(3), kFirstActorProcess + 1},
                             std::string(kActorValue),
                             Revision(7)};
  ActorEnvironment env_;
  ActorHosting hosting_;
  ActorCalls calls_;
};

TEST_F(ActorsTest, RefusedSaveRollsBackAndRefusesTheRestOfTheRound) {
  Activate();
  Receive(1, 1);
  Receive(2, 1);
  RunAndSave(Failure{Error::kNoSpace});
  Receive(3, 1);
  Receive(4, 2);
  const RunBatch next = RunAndSave(CommandReply{});
  EXPECT_TRUE(next.reload);
  EXPECT_EQ(next.state, nullptr);
  EXPECT_EQ(
      Answers(),
      (Outcomes{{1, kFull}, {2, kNoProcess}, {3, kNoProcess}, {4, kReplied}}));
}

TEST_F(ActorsTest, ACallWaitsWhileItsActorIsRestored) {
  Call(1, "r");
  const Registration tool{{SessionId(8), 1}, std::string(kUndoHolderValue)};
  calls_.OnResponse(Respond(ReadReply{.registrations = {tool}}), &env_);
  ASSERT_TRUE(Take<MessageDone>().empty());
  FindHolder();
  EXPECT_EQ(Take<SendActorRequest>().size(), 1U);
}

TEST_F(ActorsTest, AReadRunsAgainAfterARefusedSave) {
  Activate();
  Receive(1, 1);
  Receive(2, 1, "get");
  Receive(3, 1);
  RunAndSave(CommandReply{});
  RunAndSave(Failure{Error::kNoSpace});
  EXPECT_TRUE(RunAndSave(ReadReply{.registrations = {holder_}}).reload);
  EXPECT_EQ(Answers(), (Outcomes{{1, kReplied}, {3, kFull}, {2, kReplied}}));
}

// Durable actors that each run one read.
class ConfirmationTest : public ActorsTest {
 protected:
  ConfirmationTest() {
    hosting_.AddHost({ActorHostId(1), "rooms", /*durable=*/true, {"get"}});
  }

  static Registration Holder(uint64_t n) {
    return {{SessionId(3), kFirstActorProcess + n}, {}, Revision(100 + n)};
  }
  void Start(uint64_t actors, size_t key_bytes = 4) {
    for (uint64_t n = 1; n <= actors; ++n) {
      std::string key = std::to_string(n);
      key.resize(key_bytes, '.');
      hosting_.Activate(ActorHostId(1), {key}, {}, &env_);
      hosting_.OnResponse(Respond(CommandReply{.current = Holder(n)}), &env_);
      hosting_.OnResponse(Respond(ReadReply{}), &env_);
    }
    Answers();
  }
  // Runs a read in each actor, and returns the requests sent in this turn.
  std::vector<ClusterRequest> Read(uint64_t first, uint64_t last) {
    for (uint64_t n = first; n <= last; ++n) {
      hosting_.OnRequest({ConnectionId(1), n}, Holder(n).pid,
                         {.method = "get",
                          .timeout = raft::Millis(1'000),
                          .session = SessionId(9),
                          .sequence = Sequence(n)},
                         "", &env_);
      hosting_.OnBatchRun({Take<RunBatch>().at(0).activation, {{}}}, &env_);
    }
    return Take<ClusterRequest>();
  }
  std::vector<ClusterRequest> NextTurn() {
    env_.now = env_.now + env_.options.confirm_interval;
    return Take<ClusterRequest>();
  }
  static const CountHeld* Joint(const ClusterRequest& request) {
    return std::get_if<CountHeld>(&std::get<ReadOperation>(request.body));
  }
};

TEST_F(ConfirmationTest, TheFirstReadGoesAtOnceAndTheOthersTogether) {
  Start(4);
  EXPECT_EQ(Read(1, 3).size(), 1U);
  EXPECT_EQ(hosting_.NextDeadline(env_), raft::Time(1));
  const ClusterRequest joint = NextTurn().at(0);
  EXPECT_EQ(*Joint(joint),
            (CountHeld{"rooms",
                       SessionId(3),
                       {{"2...", Revision(102)}, {"3...", Revision(103)}}}));
  EXPECT_TRUE(Read(4, 4).empty());  // It ran after the request was sent.
  hosting_.OnResponse({joint.tag, ReadReply{.count = 2}}, &env_);
  EXPECT_EQ(Answers(), (Outcomes{{2, kReplied}, {3, kReplied}}));
}

TEST_F(ConfirmationTest, OnlyTheActorThatLostItsNameIsRefused) {
  Start(3);
  Read(1, 3);
  hosting_.OnResponse({NextTurn().at(0).tag, ReadReply{.count = 1}}, &env_);
  EXPECT_EQ(Answers(), Outcomes());
  const std::vector<ClusterRequest> lookups = Take<ClusterRequest>();
  hosting_.OnResponse({lookups.at(0).tag, ReadReply{Error::kNotFound}}, &env_);
  hosting_.OnResponse(
      {lookups.at(1).tag, ReadReply{.registrations = {Holder(3)}}}, &env_);
  EXPECT_EQ(Answers(), (Outcomes{{2, kNoProcess}, {3, kReplied}}));
}

TEST_F(ConfirmationTest, AGroupHasFewNames) {
  Start(68);
  Read(1, 68);
  const std::vector<ClusterRequest> joint = NextTurn();
  EXPECT_EQ(Joint(joint.at(0))->names.size(), CountHeld::kNamesMax);
  EXPECT_EQ(Joint(joint.at(1))->names.size(), 3U);
}

TEST_F(ConfirmationTest, AGroupHasFewLongKeys) {
  Start(6, kKeyBytesMax);
  Read(1, 6);
  const std::vector<ClusterRequest> joint = NextTurn();
  EXPECT_EQ(Joint(joint.at(0))->names.size(), 4U);
  EXPECT_EQ(Joint(joint.at(1)), nullptr);
}

TEST_F(ActorsTest, ARevokedCallIsRefusedWithTheRestOfItsRound) {
  Activate();
  Receive(1, 1);
  Receive(2, 1);
  RunAndSave(CommandReply{.error = Error::kConflict,
                          .conflicts = {{.kind = CallConflict::Kind::kNoSession,
                                         .response = "no"}}});
  EXPECT_EQ(Answers(), (Outcomes{{1, kFull}, {2, kNoProcess}}));
}

TEST_F(ActorsTest, ADurableHostWaitsForClusterVersion6) {
  HostEntry entry({.type = "rooms", .durable = true});
  const auto report = [&](uint32_t version) {
    entry.Advance(&env_);
    entry.OnResponse(StatusReply{.version = raft::Version(version)}, &env_);
    return Take<ClusterRequest>();
  };
  for (int i = 0; i < 10; ++i) {
    EXPECT_FALSE(std::holds_alternative<Operation>(report(5).at(0).body));
    env_.now = entry.NextDeadline();
  }
  EXPECT_EQ(entry.trouble().detail,
            "durable actors need cluster version 6, and the cluster has "
            "version 5; `registryctl status` names the members to start or "
            "upgrade");
  report(6);
  entry.Advance(&env_);
  EXPECT_TRUE(
      std::holds_alternative<Operation>(Take<ClusterRequest>().at(0).body));
  entry.OnResponse(CommandReply{}, &env_);
  entry.OnClusterReplaced();
  EXPECT_TRUE(std::holds_alternative<StatusRequest>(report(5).at(0).body));
}

TEST_F(ActorsTest, FailedConnectionsDoNotMakeANewClusterLookOld) {
  HostEntry entry({.type = "rooms", .durable = true});
  for (int i = 0; i <= 20; ++i) {
    entry.Advance(&env_);
    entry.OnResponse(i < 20 ? CallResult(Failure{}) : StatusReply{}, &env_);
    env_.now = entry.NextDeadline();
  }
  EXPECT_EQ(entry.trouble().error, Error::kUnavailable);
}

TEST(HostListTest, RanksLikeRelease13AndExcludesNoUnmarkedHost) {
  const std::string marked = "a" + HostMarks(true, {"add"}) + " future";
  const HostList hosts =
      HostListIn({.registrations = {{.value = marked + " stuck"},
                                    {.value = std::string("b")}},
                  .hosts = {{SessionId(), "x"}}});
  EXPECT_TRUE(hosts[0].Offers("add") && hosts[0].Lacks("get"));
  EXPECT_FALSE(TakesActors(hosts[0], true));
  EXPECT_TRUE(TakesActors(hosts[1], true) && !hosts[1].Lacks("get"));
  const HostList old = {{marked}, {"b"}};
  const auto any = [](const ListedHost&) { return true; };
  for (std::string key = "k"; key.size() < 50; key += "k") {
    EXPECT_EQ(BestHost(hosts, key, any) - hosts.data(),
              BestHost(old, key, any) - old.data());
  }
}

TEST_F(ActorsTest, OneConflictDropsAllCallsOfAnEndedSession) {
  Activate();
  for (uint32_t id = 1; id <= 200; ++id) Receive(id, 1);
  RunAndSave(CommandReply{.error = Error::kConflict,
                          .conflicts = {{0, CallConflict::Kind::kNoSession}}});
  EXPECT_EQ(Answers().size(), 200u);
  EXPECT_TRUE(Take<RunBatch>().empty());
}

TEST_F(ActorsTest, NameOfARegistrationWithUnknownResultIsReleasedWhenCalled) {
  hosting_.AddHost({ActorHostId(1), "rooms", /*durable=*/true});
  hosting_.Activate(ActorHostId(1), {"r"}, {}, &env_);
  hosting_.OnResponse(Respond(Failure{Error::kOutcomeUnknown}), &env_);
  hosting_.OnResponse(Respond(CommandReply{}), &env_);
  Receive(1, 1);
  EXPECT_TRUE(std::get<Operation>(Take<ClusterRequest>().at(0).body) ==
              Operation(EndProcess{holder_.pid.local}));
}

TEST_F(ActorsTest, IdleActorMakesRoomInAFullCluster) {
  Activate();
  Receive(1, 1);
  RunAndSave(CommandReply{});
  hosting_.Activate(ActorHostId(1), {"other"}, {}, &env_);
  hosting_.OnResponse(Respond(Failure{Error::kNoSpace}), &env_);
  EXPECT_EQ(Take<RunStop>().at(0).key, "r");
}

TEST_F(ActorsTest, CallerResendsInOrderAfterAllAttemptsHaveEnded) {
  Call(1, "r");
  Call(2, "r");
  FindHolder();
  auto sent = Take<SendActorRequest>();
  Reply(sent.at(1), kNoProcess);
  EXPECT_TRUE(Take<ClusterRequest>().empty());
  Reply(sent.at(0), kRetry);
  FindHolder();
  const ActorHeader first = *sent.at(0).request.actor;
  sent = Take<SendActorRequest>();
  const ActorHeader& again = *sent.at(0).request.actor;
  EXPECT_TRUE(again.retry && again.session == first.session &&
              again.slot == first.slot && again.sequence == first.sequence);
  Reply(sent.at(0), kFull);
  Reply(sent.at(1), kFull);
  EXPECT_EQ(Take<MessageDone>(),
            (std::vector<MessageDone>{{MessageId(1), Error::kOutcomeUnknown},
                                      {MessageId(2), Error::kUnavailable}}));
}

TEST_F(ActorsTest, ARefusedSessionLeavesRelayedCallsAlone) {
  env_.sessions.ids[kCallerSession] = SessionId();
  calls_.Start({.registry = "rooms",
                .key = "r",
                .deadline = raft::Time(1'000),
                .method = "add",
                .relayed = RelayedCall{SessionId(9), 0, Sequence(1)}},
               &env_);
  Call(2, "r");
  FindHolder();
  calls_.OnResponse(Respond(Failure{Error::kPermissionDenied}), &env_);
  EXPECT_EQ(Take<MessageDone>().at(0).message, MessageId(2));
  EXPECT_EQ(calls_.size(), 1U);
}

TEST_F(ActorsTest, ABusyRouteSendsUntilItsRenewalIsDenied) {
  env_.options.route_lifetime = raft::Micros(512);
  Call(1, "r");
  FindHolder();
  env_.now = raft::Time(600);
  Call(2, "r");
  calls_.OnResponse(Respond(Failure{Error::kPermissionDenied}), &env_);
  Call(3, "r");
  EXPECT_EQ(Take<SendActorRequest>().size(), 2U);
}

// The host has not accepted the connection yet, and the actor is gone.
class SilentHostTest : public ActorsTest {
 protected:
  bool ClosesLinkIfHostsAre(ReadReply hosts) {
    calls_.Start({.message = MessageId(1),
                  .registry = "rooms",
                  .key = "r",
                  .deadline = env_.now + raft::Millis(1'000),
                  .method = "add"},
                 &env_);
    calls_.OnResponse(Respond(ReadReply{.registrations = {holder_},
                                        .hosts = {{SessionId(3), "a"}}}),
                      &env_);
    EXPECT_EQ(Take<SetActorLink>().size(), 1U);
    env_.now = env_.now + raft::Millis(100);
    calls_.OnTick(&env_);
    calls_.OnResponse(Respond(ReadReply{}), &env_);
    calls_.OnResponse(Respond(std::move(hosts)), &env_);
    return !Take<SetActorLink>().empty();
  }
};

TEST_F(SilentHostTest, AStoppedActorDoesNotCountAgainstItsHost) {
  EXPECT_FALSE(ClosesLinkIfHostsAre(
      {.registrations = {{{SessionId(4), 1}, {}, Revision(5)}},
       .hosts = {{SessionId(4), "a"}}}));
}

TEST_F(SilentHostTest, AHostThatHasLeftTheListIsGivenUp) {
  EXPECT_TRUE(ClosesLinkIfHostsAre({}));
}

TEST_F(ActorsTest, KeysTakeSlotsInTurn) {
  env_.options.slots = 1;
  for (uint64_t id = 1; id <= 4; ++id) Call(id, "a");
  FindHolder();
  Call(5, "b");
  FindHolder();
  std::string order;
  while (order.size() < 5) {
    const SendActorRequest sent = Take<SendActorRequest>().at(0);
    order += sent.request.text;
    Reply(sent, kReplied);
  }
  EXPECT_EQ(order, "abaaa");
}

TEST_F(ActorsTest, NestedCallGetsAReservedSlot) {
  Activate();
  env_.options.slots = 4;
  for (uint64_t id = 1; id <= 8; ++id) Call(id, "outer");
  FindHolder();
  EXPECT_EQ(Take<SendActorRequest>().size(), 3u);
  Call(9, "inner", holder_.pid);
  FindHolder();
  EXPECT_EQ(Take<SendActorRequest>().at(0).request.text, "inner");
}

TEST_F(ActorsTest, LocationsOfAReplacedClusterAreNotUsed) {
  Call(1, "r");
  FindHolder();
  Reply(Take<SendActorRequest>().at(0), kReplied);
  calls_.ForgetLocations(&env_);
  Call(2, "r");
  EXPECT_TRUE(Take<SendActorRequest>().empty());
  EXPECT_EQ(Take<ClusterRequest>().size(), 1u);
}

TEST_F(ActorsTest, SuspendedCallerReadsItsResponseBeforeItTimesOut) {
  Call(1, "r");
  FindHolder();
  env_.now = env_.now + raft::Millis(6'000);
  calls_.OnTick(&env_);
  Reply(Take<SendActorRequest>().at(0), kReplied);
  EXPECT_EQ(Take<MessageDone>().at(0).error, Error::kOk);
}

TEST_F(ActorsTest, SuspendedCallerKeepsAHostThatHasAnsweredItsPing) {
  calls_.Start({.message = MessageId(1),
                .registry = "rooms",
                .key = "r",
                .deadline = env_.now + raft::Millis(60'000),
                .method = "add"},
               &env_);
  FindHolder();
  env_.now = env_.now + env_.calls.silence;
  for (int i = 0; i < 2; ++i) calls_.OnTick(&env_);
  const SendActorRequest ping = Take<SendActorRequest>().at(1);
  env_.now = env_.now + raft::Millis(4'000);
  calls_.OnTick(&env_);
  Reply(ping, kNoProcess);
  calls_.OnTick(&env_);
  EXPECT_TRUE(Take<SetActorLink>().empty());
}

TEST_F(ActorsTest, ActorServesUntilTheDrainReachesIt) {
  Activate();
  for (int i = 0; i < 1'000; ++i) {
    hosting_.Activate(ActorHostId(1), {std::to_string(i)}, {}, &env_);
    hosting_.OnResponse(Respond(CommandReply{.current = holder_}), &env_);
    hosting_.OnResponse(Respond(ReadReply{}), &env_);
    Answers();
  }
  hosting_.Drain(ActorHostId(1));
  EXPECT_EQ(Take<ClusterRequest>().size(), 192u);
  EXPECT_FALSE(hosting_.HasStopped(ActorHostId(1)));
  Receive(1, 1);
  RunAndSave(CommandReply{});
  EXPECT_EQ(Answers(), (Outcomes{{1, kReplied}}));
}

TEST_F(ActorsTest, EvictionNeedsAnEarlierAnswerAndProofOfAbsence) {
  Eviction eviction;
  const auto dial_gives = [&](const auto& event) {
    env_.now = env_.now + raft::Millis(5'000);
    eviction.OnTick(&env_);
    eviction.OnLink(event, &env_);
    return Take<ClusterRequest>().size();
  };
  for (const uint64_t session : {8, 9}) {
    eviction.Monitor({{"peer", {SessionId(session), 1}, "a"}}, &env_);
    EXPECT_EQ(dial_gives(HostClosed{.address = "a", .refused = true}), 0u);
    EXPECT_EQ(dial_gives(HostOpened{"a", "other"}), 0u);
    EXPECT_EQ(dial_gives(HostOpened{"a", "peer", /*indirect=*/true}), 0u);
    EXPECT_EQ(dial_gives(HostClosed{.address = "a", .refused = true}), 0u);
    EXPECT_EQ(dial_gives(HostOpened{"a", "peer"}), 0u);
    EXPECT_EQ(dial_gives(HostClosed{"a"}), 0u);
    EXPECT_EQ(dial_gives(HostClosed{"a"}), 0u);
    EXPECT_EQ(session == 8
                  ? dial_gives(HostOpened{"a", "other"})
                  : dial_gives(HostClosed{.address = "a", .refused = true}),
              1u);
  }
}

TEST_F(ActorsTest, AnEvictionWaitsUntilTheLeaderAllowsIt) {
  Eviction eviction;
  eviction.Monitor({{"peer", {SessionId(8), 1}, "a"}}, &env_);
  eviction.OnLink(HostOpened{"a", "peer"}, &env_);
  for (const bool allowed : {false, true}) {
    env_.sessions.may_evict = allowed;
    eviction.OnLink(HostClosed{.address = "a", .refused = true}, &env_);
    EXPECT_EQ(Take<ClusterRequest>().size(), allowed ? 1u : 0u);
    EXPECT_EQ(eviction.NextDeadline() == raft::Time::Never(), allowed);
  }
}

TEST_F(ActorsTest, AnEvictionIsRepeatedAfterEveryTransientFailure) {
  for (const Error error : {Error::kUnavailable, Error::kOutcomeUnknown,
                            Error::kPermissionDenied, Error::kOk}) {
    Eviction eviction;
    eviction.Monitor({{"peer", {SessionId(8), 1}, "a"}}, &env_);
    eviction.OnLink(HostOpened{"a", "peer"}, &env_);
    eviction.OnLink(HostClosed{.address = "a", .refused = true}, &env_);
    eviction.OnResponse(Respond(Failure{error}), &env_);
    EXPECT_EQ(eviction.NextDeadline() != raft::Time::Never(),
              error == Error::kUnavailable || error == Error::kOutcomeUnknown)
        << ToString(error);
  }
}

TEST_F(ActorsTest, RebalancingMakesOnePassAtItsRate) {
  env_.identity = "a";
  ReadReply list{.registrations = {{holder_.pid, "a"},
                                   {holder_.pid, "b"},
                                   {holder_.pid, "c"}},
                 .hosts = {{SessionId(3), "address"}}};
  Activations::Keys keys;
  for (uint64_t i = 0; i < 9'000; ++i) keys.emplace("r" + std::to_string(i), i);
  Placement placement({.durable = true}, holder_.pid, env_.now);
  placement.OnTick(keys, &env_);
  ASSERT_EQ(placement.OnResponse(list, &env_), Placement::News::kListChanged);
  double moves = 0;
  while (placement.NextDeadline() != raft::Time::Never()) {
    env_.now = placement.NextDeadline();
    moves += static_cast<double>(placement.OnTick(keys, &env_).size());
  }
  EXPECT_NEAR(moves, 6'000, 200);
  EXPECT_NEAR(static_cast<double>(env_.now.micros()) / 1e6, 10 + moves / 100,
              0.1);
}

// Appends each request to its state, and responds with the state. A state that
// ends in '?' cannot be loaded, the request "!" throws, and ">" sends an
// invalid message.
struct Appender : ActorObject {
  static ActorResult FailIf(bool fails, const std::string& text) {
    return {fails ? ActorResult::Status::kThrew : ActorResult::Status::kOk,
            text};
  }
  ActorResult Load(std::string_view bytes) override {
    state = bytes;
    return FailIf(state.ends_with('?'), "");
  }
  ActorResult Encode() override { return {.text = state}; }
  ActorResult Start() override { return {}; }
  ActorResult Handle(const ActorRequest& request) override {
    ActorResult result = FailIf(*request.text == "!", state += *request.text);
    if (*request.text == ">") result.outgoing.emplace_back();
    return result;
  }
  void Stop(ActorStopReason) override {}
  raft::Time Now() override { return {}; }
  std::string state;
};

TEST(BatchExecutionTest, UndoesFailedWritesAndEndsAtTheResponseLimit) {
  RunBatch batch{.durable = true, .first = true};
  const std::string rest(kValueBytesMax - 1, 'x');
  for (const std::string& text :
       std::vector<std::string>{"a", "!", "?", rest + "x", ">", rest, ""}) {
    batch.requests.push_back(
        {.text = std::make_shared<const std::string>(text)});
  }
  Appender object;
  const BatchRun run = ExecuteBatch(batch, &object);
  std::string results;
  for (const ActorResult& result : run.results) {
    results += result.ok() ? '+' : '-';
  }
  EXPECT_EQ(results, "+----+");
  EXPECT_TRUE(run.state == "a" + rest);
}

}  // namespace

}  // namespace raregistry::registry
