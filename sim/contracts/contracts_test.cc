#include <string>
#include <utility>

#include "gtest/gtest.h"
#include "registry/actors/batch_execution.h"
#include "registry/wire/command_codec.h"
#include "sim/contracts/call_service.h"
#include "sim/contracts/client_contract.h"
#include "sim/contracts/own_streams.h"

namespace raregistry::sim {
namespace {

using raft::Time;
using registry::CallId;
using registry::ConnectionId;
using registry::Error;

class ContractsTest : public testing::Test {
 protected:
  explicit ContractsTest(const Calm::Options& options = {})
      : calm_(&scheduler_, options) {}

  void Advance(int64_t us) {
    scheduler_.After(us, {SimEvent::Kind::kPhase});
    scheduler_.Pop();
  }
  std::string Violated() const {
    return violations_.empty() ? "" : violations_.list().front().checker;
  }

  Scheduler scheduler_;
  Violations violations_;
  Calm calm_;
};

class ClientContractTest : public ContractsTest {
 protected:
  static constexpr registry::SessionId kSession{7};

  void Step(const registry::ClientEvent& event,
            const registry::ClientEffects& effects = {}) {
    contract_.OnClientStep(client_, event, effects);
  }
  void Send(uint64_t id, int64_t now, registry::RequestBody body) {
    Step(raft::Tick{Time(now)},
         {registry::SendRequest{{}, {id, std::move(body)}}});
  }
  static registry::CommandRequest Encode(const registry::Command& command) {
    return {raft::Bytes(registry::EncodeCommand(command))};
  }
  // The first attempt is sent at 100, and the TTL is 800.
  void OpenSession() {
    const auto open = Encode(
        {.operation = registry::OpenSession{"a nonce", raft::Duration(800)}});
    Send(1, 100, open);
    Send(2, 150, open);
    Step(registry::ResponseReceived{{}, {2, registry::CommandReply{}}},
         {registry::SessionOpened{kSession}});
  }
  void Renew(uint64_t id, int64_t sent, Error error) {
    Send(id, sent, registry::KeepAliveRequest{kSession});
    Step(raft::Tick{Time(sent + 100)});
    Step(registry::ResponseReceived{{}, {id, registry::KeepAliveReply{error}}});
  }
  void StartRead(int64_t deadline_us) {
    Step(registry::StartCall{
        CallId(1), registry::ReadOperation(registry::Lookup{"a", "b"}),
        Time(deadline_us)});
  }
  void FailCall() {
    Step(raft::Tick{}, {registry::CallDone{
                           CallId(1), registry::Failure{Error::kUnavailable}}});
  }

  const registry::Client client_{{.endpoints = {"n1"}, .open_session = false},
                                 Time()};
  ClientContract contract_{3, Time(), &calm_, &violations_};
};

TEST_F(ClientContractTest, ALeaseCountsFromTheFirstAttemptToOpenIt) {
  OpenSession();
  contract_.CheckBelief(kSession, Time(860));
  EXPECT_EQ(Violated(), "");
  contract_.CheckBelief(kSession, Time(861));
  EXPECT_EQ(Violated(), "lease_belief");
}

TEST_F(ClientContractTest, ALeaseCountsFromSendingASuccessfulKeepAlive) {
  OpenSession();
  Renew(3, 300, Error::kOk);
  Renew(4, 500, Error::kSessionExpired);
  contract_.CheckBelief(kSession, Time(1060));
  EXPECT_EQ(Violated(), "");
  contract_.CheckBelief(kSession, Time(1061));
  EXPECT_EQ(Violated(), "lease_belief");
}

TEST_F(ClientContractTest, ASessionMustHaveBeenOpened) {
  contract_.CheckBelief(kSession, Time(9));
  EXPECT_EQ(Violated(), "lease_belief");
}

TEST_F(ClientContractTest, ACommandNeedsACall) {
  Send(1, 0,
       Encode({.session = kSession,
               .sequence = registry::Sequence(1),
               .operation = registry::EndSession{}}));
  EXPECT_EQ(Violated(), "client");
}

TEST_F(ClientContractTest, ACallHasOneResult) {
  StartRead(50);
  FailCall();
  EXPECT_EQ(Violated(), "");
  FailCall();
  EXPECT_EQ(Violated(), "client");
}

TEST_F(ClientContractTest, ACallEndsByItsDeadline) {
  StartRead(50);
  Step(raft::Tick{Time(49)});
  EXPECT_EQ(Violated(), "");
  Step(raft::Tick{Time(50)});
  EXPECT_EQ(Violated(), "client");
}

TEST_F(ClientContractTest, AFaultExcusesCallsOnlyForAWhile) {
  calm_.Begin();
  StartRead(kSecond);
  calm_.Disturb();
  FailCall();
  Advance(Calm::kClientsSettleUs - 1);
  StartRead(kSecond);
  FailCall();
  EXPECT_EQ(Violated(), "");
  Advance(1);
  StartRead(kSecond);
  FailCall();
  EXPECT_EQ(Violated(), "untouched_requests_succeed");
}

TEST_F(ClientContractTest, AnOverloadedNodeExcusesOnlyALongPollsExpiry) {
  calm_.Begin();
  const auto poll = [this](Time deadline, Time failure) {
    const registry::Changes changes{.wait = raft::Millis(5'000)};
    Step(registry::StartCall{CallId(1), registry::ReadOperation(changes),
                             deadline});
    Advance(1);
    const registry::Failure refusal{Error::kUnavailable,
                                    std::string(registry::kOverloaded)};
    Step(registry::ResponseReceived{{}, {9, refusal}});
    Step(raft::Tick{failure}, {registry::CallDone{CallId(1), refusal}});
    return Violated();
  };
  EXPECT_EQ(poll(Time(8 * kSecond), Time(8 * kSecond)), "");
  EXPECT_EQ(poll(Time(16 * kSecond), Time(15 * kSecond)),
            "untouched_requests_succeed");
}

class CallServiceTest : public ContractsTest {
 protected:
  static constexpr Process kCaller = 5;
  static constexpr registry::ActorHostId kHost{1};

  explicit CallServiceTest(const Calm::Options& options = {})
      : ContractsTest(options) {
    calm_.Begin();
    HostStep(registry::HostActors{.host = kHost, .type = "t", .methods = {"m"}},
             {registry::ActorHostChanged{
                 kHost, registry::ActorHostState::kAccepting}});
  }
  void HostStep(const registry::ProgramEvent& event,
                const registry::ProgramEffects& effects) {
    hosts_.OnStep(4, {}, Time(), event, effects);
  }
  void RunHandler(raft::Duration took) {
    HostStep(raft::Tick{},
             {registry::RunBatch{
                 .host = kHost, .key = "k", .requests = {{.method = "m"}}}});
    HostStep(registry::BatchRun{.results = {{.took = took}}}, {});
  }
  void Call(const std::string& method) {
    calls_.OnStart(kCaller,
                   {.registry = "t",
                    .key = "k",
                    .deadline = Time(4 * kSecond),
                    .method = method},
                   Time(), /*slots=*/1);
  }
  void FailCall() { calls_.OnDone(kCaller, {.error = Error::kUnavailable}); }

  HostTable hosts_{&calm_};
  CallService calls_{&calm_, &hosts_, &violations_};
};

TEST_F(CallServiceTest, OnlyLongHandlersOrAMissingMethodExcuseAFailure) {
  Call("other");
  FailCall();
  RunHandler(raft::Millis(2'000));
  Call("m");
  FailCall();
  EXPECT_EQ(Violated(), "");
  RunHandler(raft::Millis(1'999));
  Call("m");
  FailCall();
  EXPECT_EQ(Violated(), "untouched_calls_succeed");
}

TEST_F(CallServiceTest, ACallDoesNotWaitBesideAnIdleHost) {
  Call("m");
  Advance(kSecond);
  RunHandler(raft::Millis(1));
  Advance(kSecond);
  calls_.Examine();
  EXPECT_EQ(Violated(), "");
  Advance(1);
  calls_.Examine();
  EXPECT_EQ(Violated(), "calls_do_not_wait");
}

TEST_F(CallServiceTest, OnlyAHostThatHasJustStartedMayBeUnknown) {
  HostStep(
      registry::HostActors{
          .host = kHost, .type = "t", .durable = true, .methods = {"m"}},
      {registry::ActorHostChanged{kHost,
                                  registry::ActorHostState::kAccepting}});
  for (const char* violated : {"", "untouched_calls_succeed"}) {
    Advance(kSecond / 10);
    Call("m");
    calls_.OnDone(kCaller, {.error = Error::kInvalid,
                            .text = std::string(registry::kNoSuchMethod)});
    EXPECT_EQ(Violated(), violated);
  }
}

class DistantCallTest : public CallServiceTest {
 protected:
  DistantCallTest()
      : CallServiceTest(
            {.slack_us = 2 * kSecond, .distance_us = kSecond / 10}) {}

  // The call's timeout is 4 s.
  std::string Outcome(int moves, int seconds, Error error) {
    Call("m");
    for (int i = 0; i < seconds; ++i) {
      RunHandler(raft::Millis(1));
      Advance(kSecond);
      if (i < moves) {
        HostStep(raft::Tick{},
                 {registry::RunStop{
                     .host = kHost,
                     .key = "k",
                     .reason = registry::ActorStopReason::kRebalance}});
      }
    }
    calls_.OnDone(kCaller, {.error = error});
    return Violated();
  }
};

TEST_F(DistantCallTest, TwoMovesExcuseATimeout) {
  EXPECT_EQ(Outcome(2, 4, Error::kUnavailable), "");
}

TEST_F(DistantCallTest, OneMoveDoesNot) {
  EXPECT_EQ(Outcome(1, 4, Error::kUnavailable), "untouched_calls_succeed");
}

TEST_F(DistantCallTest, TwoMovesExcuseNoEarlyFailure) {
  EXPECT_EQ(Outcome(2, 3, Error::kUnavailable), "untouched_calls_succeed");
}

TEST_F(DistantCallTest, TwoMovesExcuseNoOtherError) {
  EXPECT_EQ(Outcome(2, 4, Error::kNotFound), "untouched_calls_succeed");
}

TEST(OwnStreamsTest, EachEndReceivesWhatTheOtherHasSent) {
  const ConnectionId dialed(1);
  const ConnectionId accepted(2);
  OwnStreams streams;
  streams.OnSent(dialed, "hello");
  streams.OnSocketBytes(accepted, "hello");
  streams.OnSent(accepted, "hi");
  streams.OnSocketBytes(dialed, "hi");
  streams.OnSent(dialed, "abcd");
  streams.OnSent(accepted, "xy");
  EXPECT_EQ(streams.OnMemoryBytes(accepted, "ab"), "");
  EXPECT_EQ(streams.OnMemoryBytes(dialed, "xy"), "");
  EXPECT_NE(streams.OnMemoryBytes(accepted, "bc"), "");
  EXPECT_NE(streams.OnMemoryBytes(dialed, "z"), "");
}

}  // namespace
}  // namespace raregistry::sim
