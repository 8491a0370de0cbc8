#include "registry/calls/calls.h"

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

using raft::Millis;
using raft::Time;

constexpr char kHere[] = "here:1";
constexpr char kThere[] = "there:1";

// Calls whose world is played by hand: what it asks and sends is collected.
class Hand {
 public:
  explicit Hand(const CallsOptions& options = {}) : calls(Time(1), options) {}

  void Step(const CallsEvent& event) {
    CallsEffects effects;
    calls.Step(event, &effects);
    for (CallsEffect& effect : effects) {
      if (auto* done = std::get_if<MessageDone>(&effect)) {
        told.push_back(std::move(*done));
      } else if (auto* send = std::get_if<SendMessage>(&effect)) {
        sent.push_back(std::move(*send));
      } else if (auto* find = std::get_if<FindHolder>(&effect)) {
        finds.push_back(std::move(*find));
      } else if (auto* follow = std::get_if<FollowHolder>(&effect)) {
        follows.push_back(std::move(*follow));
      } else if (auto* open = std::get_if<OpenHost>(&effect)) {
        opened.push_back(open->address);
      }
    }
  }
  void Start(uint64_t message, int64_t deadline_ms = 5'000, Pid from = {}) {
    Step(StartMessage{.message = MessageId(message),
                      .registry = "r",
                      .key = "k",
                      .text = std::to_string(message),
                      .deadline = Time() + Millis(deadline_ms),
                      .from = from});
  }
  // After a long sleep, some deadlines take effect only in the second turn.
  void SleepUntil(int64_t ms) {
    for (int i = 0; i < 2; ++i) Step(raft::Tick{Time() + Millis(ms)});
  }
  // Responds to the only outstanding lookup.
  void Found(uint64_t session, const std::string& address) {
    ASSERT_EQ(finds.size(), 1u);
    const RouteId route = finds[0].route;
    finds.clear();
    const Pid pid{SessionId(session), 1};
    ReadReply reply{.revision = Revision(100)};
    reply.registrations.push_back(
        {.pid = pid, .revision = Revision(session + 1)});
    reply.hosts.push_back({pid.session, address});
    Step(HolderFound{route, reply});
  }
  void FoundNobody() {
    ASSERT_EQ(finds.size(), 1u);
    const RouteId route = finds[0].route;
    finds.clear();
    Step(HolderFound{route, ReadReply{.error = Error::kNotFound,
                                      .detail = "key",
                                      .revision = Revision(100)}});
  }
  void Answer(uint64_t message, CallOutcome outcome, std::string text = "",
              const std::string& address = kHere) {
    Step(
        MessageAnswered{address, MessageId(message), outcome, std::move(text)});
  }
  // Sets up a server at `address` that has received `messages` messages.
  void ServeAt(const std::string& address, int messages) {
    for (int i = 1; i <= messages; ++i) Start(i);
    Found(7, address);
    EXPECT_EQ(std::exchange(opened, {}), std::vector<std::string>{address});
    Step(HostOpened{address});
    EXPECT_EQ(Sent(), messages);
  }
  int Sent() { return static_cast<int>(std::exchange(sent, {}).size()); }

  Calls calls;
  std::vector<MessageDone> told;
  std::vector<SendMessage> sent;
  std::vector<FindHolder> finds;
  std::vector<FollowHolder> follows;
  std::vector<std::string> opened;
};

TEST(CallsTest, AReplyComesBack) {
  Hand hand;
  hand.ServeAt(kHere, 1);
  hand.Answer(1, CallOutcome::kReplied, "yes");
  ASSERT_EQ(hand.told.size(), 1u);
  EXPECT_EQ(hand.told[0].error, Error::kOk);
  EXPECT_EQ(hand.told[0].text, "yes");
  // The holder is remembered.
  hand.Start(2);
  EXPECT_TRUE(hand.finds.empty());
  EXPECT_EQ(hand.Sent(), 1);
}

// The kernel of a stopped program accepts the connection, and no hello comes.
TEST(CallsTest, AMessageThatWaitsForItsServerDoesNotBlameTheMembers) {
  Hand hand({.window_messages = 1});
  hand.Start(1, 500);
  hand.Found(7, kHere);
  hand.Step(raft::Tick{Time() + Millis(500)});
  hand.Step(HostOpened{kHere});
  hand.Start(2);
  hand.Start(3, 600);
  hand.Step(raft::Tick{Time() + Millis(600)});
  ASSERT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.told[0].text, std::string(kServerUnreachable) + kHere);
  EXPECT_EQ(hand.told[1].text, kServerIsFull);
}

TEST(CallsTest, ACallerThatWasPausedReadsItsRepliesFirst) {
  Hand hand;
  hand.ServeAt(kHere, 2);
  const raft::Tick late{Time() + Millis(60'000)};
  hand.Step(late);
  hand.Answer(1, CallOutcome::kReplied, "yes");
  EXPECT_LE(hand.calls.NextDeadline(), late.now);
  hand.Step(late);
  ASSERT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.told[0].text, "yes");
  EXPECT_EQ(hand.told[1].error, Error::kOutcomeUnknown);
}

TEST(CallsTest, ACallerThatWasPausedKeepsAHostThatHasAnsweredItsPing) {
  for (const bool answered : {true, false}) {
    Hand hand;
    hand.Start(1, 60'000);
    hand.Found(7, kHere);
    hand.Step(HostOpened{kHere});
    hand.SleepUntil(1'001);
    ASSERT_EQ(hand.Sent(), 2);  // the message and a ping
    const raft::Tick late{Time() + Millis(5'001)};
    hand.Step(late);
    if (answered) hand.Answer(0, CallOutcome::kNoProcess);
    EXPECT_LE(hand.calls.NextDeadline(), late.now);
    hand.Step(late);
    EXPECT_EQ(hand.told.empty(), answered);
  }
}

// The server that it went to has ended, but for this message, and since then
// another name was called.
TEST(CallsTest, AMessageMayOutliveTheMemoryOfItsName) {
  Hand hand({.routes_max = 1, .followed_max = 0});
  hand.ServeAt(kHere, 2);
  hand.Answer(2, CallOutcome::kNoProcess);
  hand.FoundNobody();
  hand.Step(StartMessage{.message = MessageId(3),
                         .registry = "r",
                         .key = "other",
                         .deadline = Time() + Millis(9'000)});
  hand.Step(raft::Tick{Time() + Millis(5'000)});
  ASSERT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.told[1].message, MessageId(1));
  EXPECT_EQ(hand.told[1].error, Error::kOutcomeUnknown);
}

// p has ended, and the refusals come back one by one. Were the first message
// sent on before the others are back, a later one could overtake it.
TEST(CallsTest, RefusedMessagesAreResentInOrder) {
  Hand hand;
  hand.ServeAt(kHere, 3);
  hand.Answer(2, CallOutcome::kNoProcess);
  hand.Start(4);
  EXPECT_TRUE(hand.finds.empty());
  EXPECT_EQ(hand.Sent(), 0);
  hand.Answer(3, CallOutcome::kNoProcess);
  hand.Found(8, kThere);
  hand.Step(HostOpened{kThere});
  ASSERT_EQ(hand.sent.size(), 3u);
  EXPECT_EQ(hand.sent[0].text, "2");
  EXPECT_EQ(hand.sent[1].text, "3");
  EXPECT_EQ(hand.sent[2].text, "4");
  EXPECT_EQ(hand.sent[0].process.session, SessionId(8));
  // The first message runs for a long time, and no other message waits for it.
  hand.Answer(1, CallOutcome::kReplied, "late");
  ASSERT_EQ(hand.told.size(), 1u);
  EXPECT_EQ(hand.told[0].text, "late");
}

TEST(CallsTest, ALostConnectionLeavesTheOutcomeUnknown) {
  Hand hand;
  hand.ServeAt(kHere, 2);
  hand.Step(HostClosed{kHere});
  ASSERT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.told[0].error, Error::kOutcomeUnknown);
  hand.Start(3);
  hand.Found(8, kThere);
  hand.Step(HostOpened{kThere});
  ASSERT_EQ(hand.sent.size(), 1u);
  EXPECT_EQ(hand.sent[0].text, "3");
}

TEST(CallsTest, TheWindowIsWholeAfterALostConnection) {
  for (const bool nothing_begun : {false, true}) {
    Hand hand({.window_bytes = 3});
    hand.ServeAt(kHere, 3);
    hand.Start(4);
    hand.Step(HostClosed{kHere, nothing_begun});
    for (int i = 5; i <= 9; ++i) hand.Start(i);
    hand.Found(8, kThere);
    hand.Step(HostOpened{kThere});
    EXPECT_EQ(hand.Sent(), 3);
  }
}

TEST(CallsTest, AProgramThatEndsInOrderLosesNothing) {
  Hand hand;
  hand.ServeAt(kHere, 2);
  hand.Answer(1, CallOutcome::kReplied);
  hand.Step(HostClosed{kHere, /*nothing_begun=*/true});
  EXPECT_EQ(hand.told.size(), 1u);
  hand.Found(8, kThere);
  hand.Step(HostOpened{kThere});
  ASSERT_EQ(hand.sent.size(), 1u);
  EXPECT_EQ(hand.sent[0].text, "2");
}

TEST(CallsTest, AnEndedHolderIsLeftWhenTheNameChanges) {
  Hand hand;
  hand.ServeAt(kHere, 1);
  hand.Answer(1, CallOutcome::kNoProcess);
  EXPECT_EQ(hand.finds.at(0).wait, Millis(0));
  hand.Found(7, kHere);  // it is still registered
  ASSERT_EQ(hand.finds.size(), 1u);
  EXPECT_GT(hand.finds[0].wait, Millis(0));
  EXPECT_EQ(hand.finds[0].after, Revision(100));
  hand.Found(8, kThere);
  EXPECT_EQ(hand.opened, std::vector<std::string>{kThere});
}

TEST(CallsTest, ADeadHolderIsTheCauseOnlyWhileItHoldsTheName) {
  Hand hand;
  hand.Start(1, 100);
  hand.Start(2, 200);
  hand.Start(3, 300);
  hand.Found(7, kHere);
  hand.Step(HostClosed{kHere});
  hand.Found(7, kHere);
  hand.SleepUntil(100);
  // The program has restarted at the same address.
  hand.Found(7, kHere);
  hand.Step(HostOpened{kHere});
  hand.Answer(2, CallOutcome::kNoProcess);
  hand.Answer(3, CallOutcome::kNoProcess);
  hand.Found(7, kHere);
  hand.SleepUntil(200);
  hand.FoundNobody();
  hand.Start(4, 400);  // No member responds to its lookup.
  hand.SleepUntil(400);
  ASSERT_EQ(hand.told.size(), 4u);
  EXPECT_EQ(hand.told[0].text, std::string(kServerUnreachable) + kHere);
  EXPECT_EQ(hand.told[1].text, kServerGone);
  EXPECT_EQ(hand.told[2].error, Error::kNotFound);
  EXPECT_EQ(hand.told[3].text, "");
}

TEST(CallsTest, ADeadHolderIsNotBlamedForALaterOutage) {
  Hand hand;
  hand.Start(1, 100);
  hand.Found(7, kHere);
  hand.Step(HostOpened{kHere});
  hand.Answer(1, CallOutcome::kNoProcess);
  hand.Found(7, kHere);
  hand.SleepUntil(100);
  hand.Found(7, kHere);
  hand.Step(HolderFollowed{hand.follows.at(0).route, /*changed=*/true});
  hand.Start(2, 200);
  hand.SleepUntil(200);
  ASSERT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.told[0].text, kServerGone);
  EXPECT_EQ(hand.told[1].text, "");
}

TEST(CallsTest, WithoutAHolderACallEnds) {
  Hand hand;
  hand.Start(1);
  ASSERT_EQ(hand.finds.size(), 1u);
  hand.Start(2);  // arrives after the lookup began
  hand.FoundNobody();
  ASSERT_EQ(hand.told.size(), 1u);
  EXPECT_EQ(hand.told[0].error, Error::kNotFound);
  hand.FoundNobody();
  EXPECT_EQ(hand.told.size(), 2u);
}

TEST(CallsTest, EachDeadlineIsKept) {
  Hand hand;
  hand.Start(1, 100);
  hand.Step(raft::Tick{Time() + Millis(100)});
  ASSERT_EQ(hand.told.size(), 1u);
  EXPECT_EQ(hand.told[0].error, Error::kUnavailable);
  hand.Start(2, 200);
  hand.Found(7, kHere);
  hand.Step(HostOpened{kHere});
  hand.Step(raft::Tick{Time() + Millis(200)});
  ASSERT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.told[1].error, Error::kOutcomeUnknown);
  hand.Answer(2, CallOutcome::kReplied);
  EXPECT_EQ(hand.told.size(), 2u);
  EXPECT_EQ(hand.calls.size(), 0u);
}

TEST(CallsTest, AServerDoesNotCallItself) {
  Hand hand;
  hand.Start(1, 5'000, Pid{SessionId(7), 1});
  hand.Found(7, kHere);
  ASSERT_EQ(hand.told.size(), 1u);
  EXPECT_EQ(hand.told[0].error, Error::kInvalid);
  hand.Start(2, 5'000, Pid{SessionId(7), 1});
  EXPECT_EQ(hand.told.size(), 2u);
}

// A message for a machine that has lost its power would be neither done nor
// certainly not done.
TEST(CallsTest, AProgramThatWasSilentIsAskedFirst) {
  Hand hand;
  hand.ServeAt(kHere, 1);
  hand.Answer(1, CallOutcome::kReplied);
  hand.Step(raft::Tick{Time() + Millis(3'000)});
  hand.Start(2, 60'000);
  ASSERT_EQ(hand.sent.size(), 1u);
  EXPECT_EQ(std::exchange(hand.sent, {})[0].message, MessageId());
  hand.SleepUntil(5'000);
  // Given up; the name may have another holder.
  hand.Found(8, kThere);
  hand.Step(HostOpened{kThere});
  EXPECT_EQ(hand.Sent(), 1);
  EXPECT_EQ(hand.told.size(), 1u);
}

TEST(CallsTest, AHolderThatHasChangedIsLookedUpAgain) {
  Hand hand;
  hand.ServeAt(kHere, 1);
  ASSERT_EQ(hand.follows.size(), 1u);
  const RouteId route = hand.follows[0].route;
  EXPECT_EQ(hand.follows[0].after, Revision(100));
  hand.Answer(1, CallOutcome::kReplied);
  hand.Step(HolderFollowed{.route = route, .revision = Revision(150)});
  ASSERT_EQ(hand.follows.size(), 2u);
  EXPECT_EQ(hand.follows[1].after, Revision(150));
  hand.Step(HolderFollowed{.route = route, .changed = true});
  hand.Start(2);
  hand.Found(8, kThere);
  hand.Step(HostOpened{kThere});
  EXPECT_EQ(hand.Sent(), 1);
}

TEST(CallsTest, AProgramThatSaysNoHelloIsGivenUp) {
  Hand hand;
  hand.Start(1);
  hand.Found(7, kHere);
  hand.SleepUntil(2'100);
  hand.Found(8, kThere);
  hand.Step(HostOpened{kThere});
  EXPECT_EQ(hand.Sent(), 1);
}

TEST(CallsTest, ASlowServerFillsItsWindowAndNoOther) {
  Hand hand;
  hand.ServeAt(kHere, 1);
  for (int i = 2; i <= 1'000; ++i) hand.Start(i);
  EXPECT_EQ(hand.Sent(), 255);
  hand.Step(StartMessage{.message = MessageId(5'000),
                         .registry = "r",
                         .key = "other",
                         .deadline = Time() + Millis(5'000)});
  hand.Found(7, kHere);
  EXPECT_EQ(hand.Sent(), 1);
  hand.Answer(1, CallOutcome::kReplied);
  EXPECT_EQ(hand.Sent(), 1);
}

TEST(CallsCodecTest, EverythingComesBack) {
  CallsHello hello{.cluster = raft::ClusterId(5),
                   .program = std::string("a\0b", 3),
                   .connection = 7};
  CallsHello hello_back;
  ASSERT_TRUE(DecodeCallsHello(EncodeCallsHello(hello), &hello_back));
  EXPECT_EQ(hello_back, hello);
  const CallRequest request{.id = 1, .process = {SessionId(2), 3}, .text = "x"};
  CallRequest request_back;
  ASSERT_TRUE(DecodeCallRequest(EncodeCallRequest(request), &request_back));
  EXPECT_EQ(request_back, request);
  const CallResponse response{
      .id = UINT64_MAX, .outcome = CallOutcome::kClosing, .text = "y"};
  CallResponse response_back;
  ASSERT_TRUE(DecodeCallResponse(EncodeCallResponse(response), &response_back));
  EXPECT_EQ(response_back, response);
}

TEST(CallsCodecTest, AShortageIsNotSentInTheText) {
  CallResponse response{.id = 1, .outcome = CallOutcome::kFull, .text = "no"};
  AppendShortage(Shortage::kMemory, &response.text);
  const std::string bytes = EncodeCallResponse(response);
  EXPECT_EQ(bytes.find("memory"), std::string::npos);
  CallResponse back;
  ASSERT_TRUE(DecodeCallResponse(bytes, &back));
  EXPECT_EQ(back, response);
}

TEST(CallsCodecTest, UnknownCallersAreRefused) {
  CallsHello hello;
  EXPECT_FALSE(DecodeCallsHello("", &hello));
  EXPECT_FALSE(DecodeCallsHello("GET / HTTP/1.1", &hello));
  CallResponse response;
  EXPECT_FALSE(DecodeCallResponse("", &response));  // no outcome
}

TEST(CallsTest, AFullWindowIsBlamedOnWhatTheCallerKnows) {
  Hand hand({.window_messages = 2});
  hand.Start(1, 100);
  hand.Start(2, 100);
  hand.Found(7, kHere);
  hand.Step(HostOpened{kHere});
  hand.Start(3, 200);
  hand.SleepUntil(100);
  hand.SleepUntil(200);
  EXPECT_EQ(hand.told.back().text, kServerIsSilent);
  hand.Start(4, 900);
  hand.Start(5, 300);
  hand.Answer(2, CallOutcome::kFull, std::string(kHandlerHangs));
  hand.SleepUntil(300);
  EXPECT_EQ(hand.told.back().message, MessageId(5));
  EXPECT_TRUE(hand.told.back().text.ends_with(kHandlerHangs));
}

TEST(CallsTest, AServerThatIsStoppingIsNotCalledGone) {
  Hand hand;
  hand.Start(1, 100);
  hand.Found(7, kHere);
  hand.Step(HostOpened{kHere});
  hand.Answer(1, CallOutcome::kNoProcess, std::string(kStopping));
  hand.Found(7, kHere);
  hand.SleepUntil(100);
  EXPECT_EQ(hand.told.at(0).text, kServerStops);
}

}  // namespace
}  // namespace raregistry::registry
