#include "registry/names/names.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

using raft::Millis;
using raft::Time;

constexpr SessionId kSession{100};

// Names whose world is played by hand: what it starts is collected, what it is
// answered comes from the test.
class Hand {
 public:
  explicit Hand(bool judges = false) : names(Time(1), {judges, false}) {
    Step(SessionSeen{kSession, Time() + Millis(10'000)});
  }

  void Step(const NameEvent& event) {
    NameEffects effects;
    names.Step(event, &effects);
    for (NameEffect& effect : effects) {
      if (auto* start = std::get_if<StartCall>(&effect)) {
        calls.push_back(std::move(*start));
      } else if (!std::holds_alternative<NameQueued>(effect)) {
        told.push_back(std::move(effect));
      }
    }
  }
  void TickTo(Time time) { Step(raft::Tick{time}); }
  void Hold(uint64_t held, const std::string& key, Value value = int64_t{0},
            RegistryKind kind = RegistryKind::kUnique) {
    Step(HoldName{.held = HeldId(held),
                  .registry = "r",
                  .kind = kind,
                  .key = key,
                  .value = std::move(value),
                  .deadline = Time() + Millis(500)});
  }
  // The operation of the newest call, which must be the only one open.
  template <typename T>
  T Only() {
    EXPECT_EQ(calls.size(), 1u);
    const CallBody& body = calls.back().body;
    const auto* operation = std::get_if<Operation>(&body);
    if (operation == nullptr || !std::holds_alternative<T>(*operation)) {
      ADD_FAILURE() << raft::Describe(calls.back());
      return T();
    }
    return std::get<T>(*operation);
  }
  // Answers the oldest open call.
  void Answer(CallResult result) {
    ASSERT_FALSE(calls.empty());
    const CallId call = calls.front().call;
    calls.erase(calls.begin());
    Step(CallAnswered{call, std::move(result)});
  }
  // The registry that the name is in has the right kind.
  void AnswerRegistered(uint64_t revision, SessionId session = kSession,
                        RegistryKind kind = RegistryKind::kUnique) {
    Answer(
        CommandReply{.revision = Revision(revision),
                     .current = Registration{.pid = {session, 1},
                                             .revision = Revision(revision),
                                             .modified = Revision(revision)}});
    const auto asked = std::ranges::find(
        calls, CallBody(ReadOperation(ListRegistries{})), &StartCall::body);
    if (asked == calls.end()) return;
    const CallId call = asked->call;
    calls.erase(asked);
    Step(CallAnswered{
        call,
        ReadReply{.revision = Revision(revision),
                  .registries = {
                      {.name = "r", .kind = kind, .created = Revision(1)}}}});
  }
  // Holds a name whose registry is known.
  void HoldNow(uint64_t held, const std::string& key, uint64_t revision,
               RegistryKind kind = RegistryKind::kUnique) {
    Hold(held, key, int64_t{0}, kind);
    if (std::holds_alternative<CreateRegistry>(
            std::get<Operation>(calls.at(0).body))) {
      Answer(CommandReply{});
    }
    AnswerRegistered(revision, kSession, kind);
    ASSERT_EQ(told.size(), 1u);
    ASSERT_TRUE(std::holds_alternative<NameHeld>(told[0]));
    told.clear();
  }
  template <typename T>
  T Told() {
    EXPECT_EQ(told.size(), 1u);
    if (told.empty() || !std::holds_alternative<T>(told[0])) {
      ADD_FAILURE() << "something else was told, or nothing";
      return T();
    }
    T first = std::get<T>(told[0]);
    told.clear();
    return first;
  }

  Names names;
  std::vector<StartCall> calls;  // open
  std::vector<NameEffect> told;
};

TEST(NamesTest, ARegistryBeginsWithItsFirstName) {
  Hand hand;
  hand.Hold(1, "a");
  EXPECT_EQ(hand.Only<CreateRegistry>().registry, "r");
  hand.Answer(CommandReply{});
  EXPECT_EQ(hand.Only<Register>().key, "a");
  EXPECT_EQ(hand.Only<Register>().process, 1u);
  EXPECT_TRUE(hand.told.empty());
  hand.AnswerRegistered(7);
  const auto held = hand.Told<NameHeld>();
  EXPECT_EQ(held.session, kSession);
  EXPECT_EQ(held.token, Revision(7));
  hand.Hold(2, "b");
  EXPECT_EQ(hand.Only<Register>().process, 2u);
}

constexpr SessionId kEarlier{40};  // of another program

// "a" is refused: the session kEarlier has it.
void RefuseA(Hand* hand) {
  hand->Hold(1, "a");
  hand->Answer(CommandReply{});
  hand->Answer(CommandReply{.error = Error::kAlreadyRegistered,
                            .current = Registration{.pid = {kEarlier, 1}}});
  EXPECT_TRUE(hand->told.empty());
  ASSERT_EQ(hand->calls.size(), 1u);
  EXPECT_EQ(
      hand->calls[0].body,
      CallBody(ReadOperation(Sessions{.after = SessionId(39), .limit = 1})));
}

TEST(NamesTest, ANameOfAProgramThatIsGoneIsFreed) {
  Hand hand(/*judges=*/true);
  RefuseA(&hand);
  hand.Answer(
      ReadReply{.sessions = {{.session = kEarlier, .life = "some run"}}});
  EXPECT_EQ(hand.Told<JudgeProgram>(), (JudgeProgram{kEarlier, "some run"}));
  hand.Step(ProgramJudged{kEarlier, /*gone=*/true});
  EXPECT_EQ(hand.Only<EndSession>().target, kEarlier);
  hand.Answer(CommandReply{.removed = 1});
  EXPECT_EQ(hand.Only<Register>().key, "a");
  hand.AnswerRegistered(50);
  EXPECT_EQ(hand.Told<NameHeld>().token, Revision(50));
}

TEST(NamesTest, ANameOfAProgramThatLivesStaysItsOwn) {
  for (const std::string life : {"some run", ""}) {
    Hand hand(/*judges=*/true);
    RefuseA(&hand);
    hand.Answer(ReadReply{.sessions = {{.session = kEarlier, .life = life}}});
    if (!life.empty()) {
      hand.Told<JudgeProgram>();
      hand.Step(ProgramJudged{kEarlier, /*gone=*/false});
    }
    const auto lost = hand.Told<NameLost>();
    EXPECT_EQ(lost.error, Error::kAlreadyRegistered);
    EXPECT_EQ(lost.holder->pid.session, kEarlier);
    EXPECT_TRUE(hand.calls.empty());
  }
}

TEST(NamesTest, ACallerLearnsTheHolderInTime) {
  Hand hand(/*judges=*/true);
  RefuseA(&hand);
  hand.TickTo(Time() + Millis(500));
  EXPECT_EQ(hand.Told<NameLost>().error, Error::kAlreadyRegistered);
  hand.Answer(Failure{Error::kUnavailable, ""});
  EXPECT_EQ(hand.names.size(), 0u);
}

TEST(NamesTest, OfACallerThatGaveUpTheNameIsGivenBack) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Hold(2, "b");
  EXPECT_EQ(hand.Only<Register>().key, "b");
  EXPECT_EQ(hand.calls[0].deadline, Time::Never());
  const CallId open = hand.calls[0].call;
  EXPECT_EQ(hand.names.NextDeadline(), Time() + Millis(500));
  hand.TickTo(Time() + Millis(500));
  const auto lost = hand.Told<NameLost>();
  EXPECT_EQ(lost.error, Error::kUnavailable);
  EXPECT_EQ(lost.open, open);
  EXPECT_FALSE(lost.was_held);
  // Nothing overtakes it, and its late success is not told.
  EXPECT_EQ(hand.Only<Register>().key, "b");
  hand.AnswerRegistered(9);
  EXPECT_TRUE(hand.told.empty());
  EXPECT_EQ(hand.Only<EndProcess>().process, 2u);
  hand.Answer(CommandReply{});
  EXPECT_TRUE(hand.calls.empty());
  EXPECT_EQ(hand.names.size(), 1u);
}

TEST(NamesTest, TheNextHolderWaitsForTheReleaseOfTheLastOne) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(ReleaseName{HeldId(1)});
  hand.Hold(2, "a");
  EXPECT_EQ(hand.Only<EndProcess>().process, 1u);
  hand.Answer(CommandReply{});
  EXPECT_EQ(hand.Only<Register>().process, 2u);
}

TEST(NamesTest, WaitingForAReleaseTimesOutToo) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(ReleaseName{HeldId(1)});
  hand.Hold(2, "a");
  hand.TickTo(Time() + Millis(500));
  const auto lost = hand.Told<NameLost>();
  EXPECT_EQ(lost.detail, kNameIsBusy);
  EXPECT_EQ(lost.open, CallId());
  hand.Answer(CommandReply{});
  EXPECT_TRUE(hand.calls.empty());
  EXPECT_EQ(hand.names.size(), 0u);
}

TEST(NamesTest, OneUpdateAtATimeAndTheLastOneStands) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  for (int64_t i = 1; i <= 3; ++i) hand.Step(UpdateName{HeldId(1), i});
  EXPECT_EQ(hand.Only<UpdateValue>().change,
            (std::variant<SetValue, AddValue>(SetValue{int64_t{1}})));
  hand.AnswerRegistered(7);
  EXPECT_EQ(hand.Only<UpdateValue>().change,
            (std::variant<SetValue, AddValue>(SetValue{int64_t{3}})));
  hand.AnswerRegistered(7);
  EXPECT_TRUE(hand.calls.empty());
  EXPECT_TRUE(hand.told.empty());  // the token is the same
}

TEST(NamesTest, AnUpdateDuringAnOutageIsPartOfTheNewRegistration) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(SessionSeen{});  // lost
  EXPECT_EQ(hand.Only<Register>().value, Value(int64_t{0}));
  hand.Step(UpdateName{HeldId(1), int64_t{5}});
  EXPECT_EQ(hand.calls.size(), 1u);  // waits
  hand.Step(SessionSeen{SessionId(200), Time() + Millis(20'000)});
  hand.AnswerRegistered(17, SessionId(200));
  EXPECT_EQ(hand.Told<NameHeld>().token, Revision(17));
  EXPECT_EQ(hand.Only<UpdateValue>().change,
            (std::variant<SetValue, AddValue>(SetValue{int64_t{5}})));
}

// An update for a lost session reaches the next session, in which the name is
// not registered. That does not mean that an operator removed the name.
TEST(NamesTest, AnUpdateThatComesToTheNextSessionLosesNothing) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(UpdateName{HeldId(1), int64_t{5}});
  hand.Step(SessionSeen{});
  hand.Step(SessionSeen{SessionId(200), Time() + Millis(20'000)});
  hand.Answer(CommandReply{.error = Error::kNotFound, .detail = "key"});
  EXPECT_TRUE(hand.told.empty());
  EXPECT_EQ(hand.Only<Register>().value, Value(int64_t{5}));
}

TEST(NamesTest, AfterALostSessionAnotherProgramMayHaveBeenQuicker) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(SessionSeen{});
  hand.Step(SessionSeen{SessionId(200), Time() + Millis(20'000)});
  hand.Answer(CommandReply{
      .error = Error::kAlreadyRegistered,
      .current = Registration{.pid = {SessionId(150), 1}, .value = "other"}});
  const auto lost = hand.Told<NameLost>();
  EXPECT_TRUE(lost.was_held);
  EXPECT_EQ(lost.error, Error::kAlreadyRegistered);
  EXPECT_EQ(lost.holder->value, Value("other"));
  EXPECT_TRUE(hand.calls.empty());
  EXPECT_EQ(hand.names.size(), 0u);
}

// No leader for 12 s at the start: the registration is answered after the lease
// that counts from the first attempt.
TEST(NamesTest, ToldOnlyWhenAKeepAliveHasMadeItTrue) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(SessionSeen{kSession, Time() + Millis(100)});
  hand.TickTo(Time() + Millis(200));
  hand.Hold(2, "b");
  hand.AnswerRegistered(9);
  EXPECT_TRUE(hand.told.empty());
  hand.Step(SessionSeen{kSession, Time() + Millis(900)});
  EXPECT_EQ(hand.Told<NameHeld>().token, Revision(9));
}

TEST(NamesTest, AReleasedNameIsNotToldWhenItsLeaseIsKnown) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(SessionSeen{});
  hand.Step(SessionSeen{SessionId(200), Time(1)});
  hand.AnswerRegistered(9, SessionId(200));
  hand.Step(ReleaseName{HeldId(1)});  // the release gets no response yet
  hand.Step(SessionSeen{SessionId(200), Time() + Millis(900)});
  EXPECT_TRUE(hand.told.empty());
}

TEST(NamesTest, ADuplicateIsReplacedAndThenEnded) {
  Hand hand;
  hand.HoldNow(1, "a", 7, RegistryKind::kDuplicate);
  hand.Step(UpdateName{HeldId(1), int64_t{5}});
  EXPECT_EQ(hand.Only<Register>().process, 1 + kSecondProcess);
  EXPECT_EQ(hand.Only<Register>().value, Value(int64_t{5}));
  hand.AnswerRegistered(8);
  EXPECT_EQ(hand.Told<NameHeld>().token, Revision(8));
  EXPECT_EQ(hand.Only<EndProcess>().process, 1u);
  hand.Step(UpdateName{HeldId(1), int64_t{6}});
  hand.Answer(CommandReply{});
  EXPECT_EQ(hand.Only<Register>().process, 1u);
  hand.AnswerRegistered(10);
  EXPECT_EQ(hand.Only<EndProcess>().process, 1 + kSecondProcess);
  // Released between the two steps: both go.
  hand.Step(ReleaseName{HeldId(1)});
  hand.Answer(CommandReply{});
  EXPECT_EQ(hand.Only<EndProcess>().process, 1u);
}

TEST(NamesTest, ReadersSeeOnlyTheNewerOfTheTwo) {
  const auto one = [](uint64_t session, uint64_t process, uint64_t revision) {
    return Registration{.pid = {SessionId(session), process},
                        .revision = Revision(revision)};
  };
  const std::vector<Registration> found = {
      one(1, 1, 5), one(2, 1, 6), one(1, 1 + kSecondProcess, 7), one(1, 2, 8)};
  EXPECT_EQ(WithoutReplaced(found),
            (std::vector<Registration>{found[1], found[2], found[3]}));
  EXPECT_EQ(WithoutReplaced({found[0], found[3]}).size(), 2u);
}

TEST(NamesTest, AQuestionWaitsForWhatWasDoneToTheName) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(ReleaseName{HeldId(1)});
  AskAboutName ask{.question = QuestionId(1),
                   .registry = "r",
                   .key = "a",
                   .body = ReadOperation(Lookup{"r", "a"}),
                   .deadline = Time() + Millis(400)};
  hand.Step(ask);
  EXPECT_EQ(hand.calls.size(), 1u);
  hand.Answer(CommandReply{});
  ASSERT_EQ(hand.calls.size(), 1u);
  EXPECT_EQ(hand.calls[0].body, ask.body);
  hand.Answer(ReadReply{.error = Error::kNotFound, .detail = "key"});
  EXPECT_EQ(ErrorOf(hand.Told<RequestCompleted>().result), Error::kNotFound);
  EXPECT_EQ(hand.names.NextDeadline(), Time::Never());
}

// It waits for its own updates again when the name is there.
TEST(NamesTest, AQuestionDoesNotWaitForTheTurnOfAName) {
  Hand hand;
  hand.Step(SessionSeen{kSession, Time() + Millis(10'000), /*of_locks=*/true});
  hand.Step(HoldName{.held = HeldId(1),
                     .registry = "r",
                     .key = "a",
                     .value = int64_t{0},
                     .deadline = Time::Never(),
                     .lock = true,
                     .waits = true});
  hand.Answer(CommandReply{});
  EXPECT_EQ(hand.Only<Claim>().key, "a");
  hand.Answer(CommandReply{
      .revision = Revision(9),
      .current = Registration{.pid = {SessionId(150), 1}, .value = "other"}});
  const StartCall turn = hand.calls.at(0);
  hand.calls.clear();
  hand.Step(UpdateName{HeldId(1), int64_t{5}});
  AskAboutName ask{.question = QuestionId(1),
                   .registry = "r",
                   .key = "a",
                   .body = ReadOperation(Lookup{"r", "a"}),
                   .deadline = Time() + Millis(400)};
  hand.Step(ask);
  ASSERT_EQ(hand.calls.size(), 1u);
  EXPECT_EQ(hand.calls[0].body, ask.body);
  hand.Answer(ReadReply{});
  hand.Told<RequestCompleted>();

  hand.Step(CallAnswered{
      turn.call,
      ReadReply{.revision = Revision(12),
                .changes = {{.revision = Revision(12),
                             .key = "a",
                             .registration = {.pid = {kSession, 1},
                                              .value = int64_t{0},
                                              .revision = Revision(12)}}}}});
  EXPECT_EQ(hand.Told<NameHeld>().token, Revision(12));
  ask.question = QuestionId(2);
  hand.Step(ask);
  EXPECT_EQ(hand.Only<UpdateValue>().change,
            (std::variant<SetValue, AddValue>(SetValue{int64_t{5}})));
}

TEST(NamesTest, AQuestionThatWaitsTooLongIsAnswered) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(UpdateName{HeldId(1), int64_t{5}});
  hand.Step(AskAboutName{.question = QuestionId(1),
                         .registry = "r",
                         .key = "a",
                         .deadline = Time() + Millis(400)});
  hand.TickTo(Time() + Millis(400));
  EXPECT_EQ(ErrorOf(hand.Told<RequestCompleted>().result), Error::kUnavailable);
  hand.AnswerRegistered(7);
  EXPECT_TRUE(hand.calls.empty());
  EXPECT_TRUE(hand.told.empty());
}

TEST(NamesTest, TheKindOfARegistryIsAskedOnce) {
  Hand hand;
  AskAboutName ask{.question = QuestionId(1),
                   .registry = "d",
                   .key = "a",
                   .body = ReadOperation(Lookup{"d", "a"}),
                   .deadline = Time() + Millis(400)};
  hand.Step(ask);
  hand.Answer(ReadReply{.registries = {{"d", RegistryKind::kDuplicate}}});
  EXPECT_EQ(ErrorOf(hand.Told<RequestCompleted>().result),
            Error::kKindMismatch);
  ask.question = QuestionId(2);
  ask.kind = RegistryKind::kDuplicate;
  hand.Step(ask);
  ASSERT_EQ(hand.calls.size(), 1u);
  EXPECT_EQ(hand.calls[0].body, ask.body);
}

TEST(NamesTest, AFullDiskRefusesANewNameAndDelaysAnOldOne) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  Failure full{Error::kNoSpace, std::string(kDiskFull)};
  AppendShortage(Shortage::kDisk, &full.detail);
  hand.Hold(2, "b");
  hand.Answer(full);
  EXPECT_EQ(hand.Told<NameLost>().error, Error::kNoSpace);
  hand.Step(UpdateName{HeldId(1), int64_t{5}});
  hand.Answer(full);
  EXPECT_TRUE(hand.told.empty());
  EXPECT_TRUE(hand.calls.empty());
  hand.TickTo(hand.names.NextDeadline());
  EXPECT_EQ(hand.Only<UpdateValue>().key, "a");
}

AskAboutName LookupOfA(uint64_t question, raft::Duration timeout) {
  return {.question = QuestionId(question),
          .registry = "r",
          .key = "a",
          .body = ReadOperation(Lookup{"r", "a"}),
          .deadline = Time() + timeout};
}

TEST(NamesTest, ALookupWaitsForAnUpdateThatIsRetried) {
  for (const Error error :
       {Error::kNoSpace, Error::kUnavailable, Error::kOutcomeUnknown}) {
    Hand hand;
    hand.HoldNow(1, "a", 7);
    hand.Step(UpdateName{HeldId(1), int64_t{5}});
    hand.Step(LookupOfA(1, Millis(100)));
    hand.Answer(Failure{error, std::string(kDiskFull)});
    hand.Step(LookupOfA(2, Millis(5'000)));
    ASSERT_TRUE(hand.calls.empty());
    hand.TickTo(Time() + Millis(1'000));
    EXPECT_EQ(ErrorOf(hand.Told<RequestCompleted>().result),
              Error::kUnavailable);
    hand.Only<UpdateValue>();
    hand.AnswerRegistered(7);
    ASSERT_EQ(hand.calls.size(), 1u);
    EXPECT_EQ(hand.calls[0].body, CallBody(ReadOperation(Lookup{"r", "a"})));
  }
}

TEST(NamesTest, ALookupDoesNotWaitForSpaceToRegisterAgain) {
  Hand hand;
  hand.HoldNow(1, "a", 7);
  hand.Step(SessionSeen{SessionId(200), Time() + Millis(10'000)});
  hand.Step(LookupOfA(1, Millis(100)));
  hand.Answer(Failure{Error::kNoSpace, std::string(kDiskFull)});
  ASSERT_EQ(hand.calls.size(), 1u);
  EXPECT_EQ(hand.calls[0].body, CallBody(ReadOperation(Lookup{"r", "a"})));
}

TEST(NamesTest, ANameThatAnOperatorTookAwayIsFoundOut) {
  for (const bool taken : {true, false}) {
    Hand hand;
    hand.HoldNow(1, "a", 7);
    hand.Step(SessionSeen{kSession, Time() + Millis(20'000)});  // a keep-alive
    ASSERT_EQ(hand.calls.size(), 1u);
    EXPECT_TRUE(std::holds_alternative<ReadOperation>(hand.calls[0].body));
    hand.Answer(ReadReply{.keys = {"a"}});
    hand.Step(SessionSeen{kSession, Time() + Millis(30'000)});
    ASSERT_EQ(hand.calls.size(), 1u);
    hand.Answer(ReadReply{});
    EXPECT_EQ(hand.Only<Unregister>().process, 1u);
    EXPECT_TRUE(hand.told.empty());
    if (taken) {
      hand.Answer(CommandReply{.error = Error::kNotFound, .detail = "key"});
      const auto lost = hand.Told<NameLost>();
      EXPECT_TRUE(lost.was_held);
      EXPECT_EQ(lost.error, Error::kNotFound);
      EXPECT_EQ(hand.names.size(), 0u);
    } else {
      hand.Answer(Failure{Error::kSessionExpired, "the session was lost"});
      EXPECT_TRUE(hand.told.empty());
      EXPECT_EQ(hand.Only<Register>().key, "a");
    }
  }
}

TEST(NamesTest, WithoutTimeNothingBegins) {
  Hand hand;
  hand.TickTo(Time() + Millis(500));
  hand.Hold(1, "a");
  EXPECT_EQ(hand.Told<NameLost>().error, Error::kUnavailable);
  EXPECT_TRUE(hand.calls.empty());
}

}  // namespace
}  // namespace raregistry::registry
