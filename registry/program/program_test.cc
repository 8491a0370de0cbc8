// A Program whose members, callers and threads are played by hand. What it does
// under faults is tested in sim/workloads/names.
#include "registry/program/program.h"

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/types.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/client/trouble_text.h"
#include "registry/wire/command_codec.h"

namespace raregistry::registry {
namespace {

using raft::Millis;
using raft::Time;

constexpr HeldId kHeld(1);

ProgramOptions Options() {
  ProgramOptions options;
  options.client.endpoints = {"a:1"};
  options.client.nonce = "nonce-of-one-life";
  options.client.learn_members = false;
  return options;
}

// Members answer each request at once.
class ProgramTest : public testing::Test {
 protected:
  void Do(ProgramEvent event) {
    program_.Step(std::move(event), &effects_);
    for (size_t i = 0; i < effects_.size(); ++i) {
      const ProgramEffect effect = effects_[i];
      if (const auto* open = std::get_if<OpenLink>(&effect)) {
        program_.Step(LinkOpened{.link = open->link}, &effects_);
      } else if (const auto* send = std::get_if<SendRequest>(&effect)) {
        Answer(*send);
      } else if (std::holds_alternative<Listen>(effect)) {
        program_.Step(Listening{.address = address_}, &effects_);
      } else {
        told_.push_back(effect);
      }
    }
    effects_.clear();
  }
  void Answer(const SendRequest& send) {
    ClientResponse response{.id = send.request.id};
    if (const auto* alive = std::get_if<KeepAliveRequest>(&send.request.body)) {
      response.body = KeepAliveReply{
          alive->session == session_ ? Error::kOk : Error::kSessionExpired};
    } else if (const auto* command =
                   std::get_if<CommandRequest>(&send.request.body)) {
      const Command decoded = DecodeCommand(command->command.view()).value();
      if (const auto* host = std::get_if<SetHost>(&decoded.operation)) {
        hosts_.push_back(host->address);
      }
      response.body =
          CommandReply{.revision = Revision(9),
                       .session = session_,
                       .current = Registration{.pid = {session_, kHeld.value()},
                                               .revision = Revision(9)}};
      if (std::holds_alternative<SendToActor>(decoded.operation)) {
        ++sends_;
        response.body = CommandReply{.error = send_result_};
      }
      if (no_sessions_) {
        response.body = Failure{Error::kNoSpace, std::string(kTooManySessions)};
      }
    } else if (const auto* status =
                   std::get_if<StatusRequest>(&send.request.body)) {
      EXPECT_TRUE(report_.ParseFromString(status->caller_report));
      response.body = StatusReply{};
    } else {
      response.body = ReadReply{
          .revision = Revision(9),
          .registries = {{.name = "r", .kind = RegistryKind::kUnique}}};
    }
    program_.Step(ResponseReceived{send.link, std::move(response)}, &effects_);
  }
  template <typename T>
  std::vector<T> Told() {
    std::vector<T> found;
    for (const ProgramEffect& effect : told_) {
      if (const auto* one = std::get_if<T>(&effect)) found.push_back(*one);
    }
    return found;
  }
  void StartServer() {
    Do(raft::Tick{Time(1)});
    Do(HoldName{.held = kHeld,
                .registry = "r",
                .key = "k",
                .deadline = Time(1) + Millis(5'000),
                .serves = true});
    ASSERT_EQ(Told<NameHeld>().size(), 1u);
  }
  void Receive(uint64_t id) {
    Do(MessageReceived{.ticket = {ConnectionId(5), id},
                       .process = {SessionId(7), kHeld.value()},
                       .text = "m"});
  }

  // Sends a durable message whose deadline is at 1 s.
  void Send() {
    Do(StoreMessage{QuestionId(1), {"t", "k", "m"}, Time(0) + Millis(1'000)});
  }
  void RunUntil(raft::Duration time) {
    while (program_.NextDeadline() <= Time(0) + time) {
      Do(raft::Tick{program_.NextDeadline()});
    }
  }
  std::vector<Error> SendResults() {
    std::vector<Error> errors;
    for (const auto& done : Told<RequestCompleted>()) {
      errors.push_back(ErrorOf(done.result));
    }
    return errors;
  }

  SessionId session_{7};
  bool no_sessions_ = false;  // the quota of the account is used up
  Error send_result_ = Error::kNotFound;
  int sends_ = 0;
  top::CallerReport report_;  // the last one
  std::string address_ = "here:1";
  std::vector<std::string> hosts_;  // as the cluster was told
  Program program_{Options(), Time(0)};
  ProgramEffects effects_;
  std::vector<ProgramEffect> told_;
};

TEST(ProgramViewTest, AViewOutlastsATimeoutThatIsShorterThanARoundTrip) {
  ProgramOptions options = Options();
  options.client.deadline = Millis(1);
  Program program(options, Time(0));
  ProgramEffects effects;
  program.Step(WatchNames{.view = ViewId(1), .registry = "r"}, &effects);
  bool listed = false;
  for (int round = 1; round < 10 && !listed; ++round) {
    const ProgramEffects earlier = std::exchange(effects, {});
    program.Step(raft::Tick{Time(0) + Millis(int64_t{20} * round)}, &effects);
    for (const ProgramEffect& effect : earlier) {
      listed |= std::holds_alternative<ViewResponse>(effect);
      if (const auto* open = std::get_if<OpenLink>(&effect)) {
        program.Step(LinkOpened{.link = open->link}, &effects);
      } else if (const auto* send = std::get_if<SendRequest>(&effect)) {
        const ClientResponse response{
            .id = send->request.id, .body = ReadReply{.revision = Revision(9)}};
        program.Step(ResponseReceived{send->link, response}, &effects);
      }
    }
  }
  EXPECT_TRUE(listed);
}

TEST_F(ProgramTest, ASendWaitsForItsTypeToBeHosted) {
  Send();
  RunUntil(Millis(120));
  EXPECT_EQ(sends_, 3);
  EXPECT_TRUE(SendResults().empty());
  send_result_ = Error::kOk;
  RunUntil(Millis(2'000));
  EXPECT_EQ(sends_, 4);
  EXPECT_EQ(SendResults(), std::vector{Error::kOk});
}

TEST_F(ProgramTest, ASendEndsWithItsRefusalBeforeTheDeadlineCutsItShort) {
  Send();
  RunUntil(Millis(750));
  EXPECT_EQ(SendResults(), std::vector{Error::kNotFound});
  EXPECT_EQ(program_.entries(), 0U);
}

TEST_F(ProgramTest, OtherRefusalsOfASendAreFinal) {
  send_result_ = Error::kPermissionDenied;
  Send();
  RunUntil(Millis(2'000));
  EXPECT_EQ(sends_, 1);
  EXPECT_EQ(SendResults(), std::vector{Error::kPermissionDenied});
}

// Repeating a send with an unknown outcome could store its message twice.
TEST(PendingSendsTest, RepeatsOnlyASendThatCertainlyHadNoEffect) {
  PendingSends sends;
  const StoreMessage store{
      QuestionId(1), {"t", "k", "m"}, Time(0) + Millis(1'000)};
  sends.Add(store);
  EXPECT_FALSE(
      sends.OnResult(store.question, Failure{Error::kSessionExpired}, Time(0)));
  EXPECT_EQ(sends.NextDue(Time(0)), nullptr);
  EXPECT_EQ(*sends.NextDue(sends.NextDeadline()), store);
  EXPECT_TRUE(sends.OnResult(store.question, Failure{Error::kOutcomeUnknown},
                             Time(0) + Millis(60)));
  EXPECT_EQ(sends.size(), 0U);
}

TEST_F(ProgramTest, APausedSendEndsWithoutEffectWhenTheProgramEnds) {
  Send();
  RunUntil(Millis(10));
  Do(EndProgram{});
  RunUntil(Millis(2'000));
  EXPECT_EQ(sends_, 1);
  EXPECT_EQ(SendResults(), std::vector{Error::kUnavailable});
}

// One of its messages still runs, although its thread has returned.
TEST_F(ProgramTest, AReleasedServerIsNotAskedWhenItsSessionEnds) {
  StartServer();
  Receive(1);
  Do(ReleaseName{kHeld});
  ASSERT_EQ(Told<TakeBack>().size(), 1u);
  Do(TakenBack{.held = kHeld});
  session_ = SessionId(8);
  Do(raft::Tick{Time(1) + Millis(60'000)});
  ASSERT_EQ(program_.client().session(1), SessionId(8));
  EXPECT_EQ(Told<TakeBack>().size(), 1u);
  EXPECT_EQ(program_.running(), 1u);
  Do(MessageRun{.held = kHeld, .ticket = {ConnectionId(5), 1}});
  EXPECT_EQ(program_.running(), 0u);
}

// Callers have found a name that an operator took away before the program knew.
TEST(ServersTest, WhatWaitsForAProcessThatIsOverGoesOnElsewhere) {
  Servers servers;
  ProgramEffects effects;
  servers.OnSession(SessionId(7), &effects);
  servers.Add({.held = kHeld});
  const MessageReceived message{.ticket = {ConnectionId(5), 1},
                                .process = {SessionId(7), kHeld.value()},
                                .text = "m"};
  servers.OnReceived(message, /*stands=*/true, &effects);
  servers.OnQueued(kHeld, &effects);
  ASSERT_EQ(effects.size(), 2u);
  EXPECT_TRUE(std::holds_alternative<TakeBack>(effects[1]));
  servers.OnTakenBack({kHeld, {message.ticket}}, &effects);
  servers.OnReceived(message, /*stands=*/false, &effects);
  ASSERT_EQ(effects.size(), 4u);
  EXPECT_EQ(std::get<AnswerMessage>(effects[3]).outcome,
            CallOutcome::kNoProcess);
}

// Its machine has another address than before.
TEST_F(ProgramTest, SaysWhereItIsOnEachNewConnection) {
  StartServer();
  EXPECT_EQ(hosts_, std::vector<std::string>{"here:1"});
  address_ = "there:2";
  Do(LinkClosed{program_.client().session_link()});
  Do(raft::Tick{Time(1) + Millis(2'000)});
  EXPECT_EQ(hosts_, (std::vector<std::string>{"here:1", "there:2"}));
}

// Found by simulate --world=names --seed=9701998 --profile=clock.
TEST_F(ProgramTest, AStandbyBeginsWhenItsAccountHasRoomForASession) {
  no_sessions_ = true;
  Do(raft::Tick{Time(1)});
  Do(HoldName{.held = kHeld,
              .registry = "r",
              .key = "k",
              .deadline = Time::Never(),
              .waits = true,
              .serves = true});
  Do(raft::Tick{Time(1) + Millis(2'000)});
  EXPECT_TRUE(Told<NameLost>().empty());
  no_sessions_ = false;
  Do(raft::Tick{Time(1) + Millis(4'000)});
  EXPECT_EQ(Told<NameHeld>().size(), 1u);
}

TEST_F(ProgramTest, AServerIsToldWhyItGetsNoSession) {
  no_sessions_ = true;
  Do(raft::Tick{Time(1)});
  Do(HoldName{.held = kHeld,
              .registry = "r",
              .key = "k",
              .deadline = Time(1) + Millis(5'000),
              .serves = true});
  ASSERT_EQ(Told<NameLost>().size(), 1u);
  EXPECT_TRUE(Told<NameLost>()[0].detail.ends_with(kTooManySessions));
}

TEST_F(ProgramTest, ANameIsReleasedAfterItsServerIsDestroyed) {
  StartServer();
  Do(ReleaseName{kHeld});
  EXPECT_EQ(program_.names().size(), 1u);
  Do(ServerStopped{kHeld});
  EXPECT_EQ(program_.names().size(), 0u);
}

TEST_F(ProgramTest, EndsAfterItsServersAreDestroyed) {
  StartServer();
  Do(EndProgram{Time(1) + Millis(5'000)});
  EXPECT_TRUE(Told<ProgramLeaves>().empty());
  Do(ServerStopped{kHeld});
  EXPECT_EQ(Told<ProgramEnded>().size(), 1u);
}

TEST_F(ProgramTest, EndsAfterWhatRunsAndIsRefusedFromThenOn) {
  StartServer();
  Receive(1);
  Do(EndWaits{});
  Do(TakenBack{.held = kHeld});
  Do(ServerStopped{kHeld});
  Do(EndProgram{Time(1) + Millis(5'000)});
  EXPECT_TRUE(Told<ProgramLeaves>().empty());
  Receive(2);
  ASSERT_EQ(Told<AnswerMessage>().size(), 1u);
  EXPECT_EQ(Told<AnswerMessage>()[0].outcome, CallOutcome::kNoProcess);
  Do(MessageRun{.held = kHeld, .ticket = {ConnectionId(5), 1}});
  EXPECT_EQ(Told<ProgramEnded>().size(), 1u);
  Do(HoldName{.held = HeldId(2), .registry = "r", .key = "k"});
  ASSERT_EQ(Told<NameLost>().size(), 1u);
  EXPECT_EQ(Told<NameLost>()[0].detail, kProgramEnds);
}

// A successor can get the name only if the program does not keep it.
class OwnServerAtExitTest : public ProgramTest {
 protected:
  bool IsFinalWhenRefused(SessionId session, bool released) {
    StartServer();
    Do(StartMessage{.message = MessageId(1),
                    .only = ProcessAt{{session, kHeld.value()}, address_},
                    .deadline = Time(1) + Millis(5'000)});
    Do(HostOpened{address_});
    EXPECT_EQ(Told<SendMessage>().size(), 1U);
    if (released) Do(ReleaseName{kHeld});
    Do(EndWaits{});
    Do(MessageAnswered{address_, MessageId(1), CallOutcome::kNoProcess});
    const std::vector<MessageDone> done = Told<MessageDone>();
    return !done.empty() && done[0].text.ends_with(kProgramEnds);
  }
};

TEST_F(OwnServerAtExitTest, AMessageDoesNotWaitForANameThatIsKept) {
  EXPECT_TRUE(IsFinalWhenRefused(session_, /*released=*/false));
}

TEST_F(OwnServerAtExitTest, AReleasedServerMayHaveASuccessor) {
  EXPECT_FALSE(IsFinalWhenRefused(session_, /*released=*/true));
}

TEST_F(OwnServerAtExitTest, AServerOfAnEarlierSessionMayHaveASuccessor) {
  EXPECT_FALSE(IsFinalWhenRefused(SessionId(6), /*released=*/false));
}

TEST_F(ProgramTest, ALookupBypassesNamesUnlessItMustWait) {
  StartServer();
  uint64_t question = 0;
  const auto bypasses = [&](const std::string& registry, const char* key) {
    const size_t before = program_.names().entries();
    program_.Step(AskAboutName{.question = QuestionId(++question),
                               .registry = registry,
                               .key = key,
                               .body = ReadOperation(Lookup{registry, key}),
                               .deadline = Time::Never()},
                  &effects_);
    return program_.names().entries() == before;
  };
  EXPECT_TRUE(bypasses("r", "k"));
  EXPECT_FALSE(bypasses("of-unknown-kind", "k"));
  program_.Step(UpdateName{kHeld, "new"}, &effects_);
  EXPECT_FALSE(bypasses("r", "k"));
  EXPECT_TRUE(bypasses("r", "other"));
  Do(raft::Tick{Time(2)});
  EXPECT_EQ(Told<RequestCompleted>().size(), question);
}

TEST(ViewsTest, AResponseThatKeepsBreakingOffEndsOnlyAList) {
  for (const bool once : {true, false}) {
    Views views(Millis(1'000));
    ViewsEffects effects;
    views.Begin({.view = ViewId(1), .registry = "r", .once = once}, &effects);
    const auto ends = [&](std::string_view detail) {
      effects.clear();
      views.OnAnswer(ViewId(1), Failure{.detail = std::string(detail)},
                     &effects);
      return std::holds_alternative<ViewOver>(effects.at(0));
    };
    EXPECT_FALSE(ends("no answer before the deadline"));
    EXPECT_EQ(ends(kResponseBreaks), once);
  }
}

TEST_F(ProgramTest, AHungServerIsReportedOnceAndKeepsItsName) {
  ProgramOptions options = Options();
  options.actors.reports = true;
  program_ = Program(options, Time(0));
  StartServer();
  Receive(1);
  Receive(2);
  RunUntil(Millis(6'000));
  ASSERT_EQ(Told<InspectServers>().back().servers, std::vector{kHeld});
  Do(ServersSeen{{{kHeld, Time(1), true, {{ConnectionId(5), 2}}}}});
  EXPECT_EQ(Told<AnswerMessage>().at(0).text, kHandlerHangs);
  Do(EndWaits{});
  Do(TakenBack{kHeld});
  Do(ServersSeen{{{kHeld, Time(1), true}}});
  Receive(3);
  EXPECT_EQ(Told<AnswerMessage>().at(1).text, kStopping);
  RunUntil(Millis(20'000));
  EXPECT_EQ(Told<ServerHangs>().size(), 1U);
  EXPECT_TRUE(Told<NameLost>().empty());
  EXPECT_EQ(report_.hung().at(0).key(), "k");
  EXPECT_GE(report_.hung(0).micros(), 15'000'000U);
}

TEST_F(ProgramTest, AServerIsInspectedOnlyWhileItIsBusy) {
  StartServer();
  RunUntil(Millis(600));
  Do(ServersSeen{{{kHeld, Time(1)}}});  // Its start takes long.
  RunUntil(Millis(3'000));
  EXPECT_EQ(Told<InspectServers>().size(), 2U);
}

}  // namespace
}  // namespace raregistry::registry
