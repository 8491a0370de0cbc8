#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "registry/client/client.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

TEST(ClientSessionTest, OpeningIsRetriedUnderOneNonce) {
  Hand hand;
  hand.TickTo(Time(0));
  hand.Open();
  const Command first = Hand::CommandOf(hand.last());
  hand.RunTo(Time(400'000));
  hand.Cut();
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  hand.Open();
  EXPECT_EQ(Hand::CommandOf(hand.last()), first);
  hand.Answer(hand.last(), CommandReply{.session = SessionId(7)});
  EXPECT_EQ(hand.opened, std::vector<SessionId>{SessionId(7)});
  // Perhaps the first attempt opened it: the lease is counted from there.
  EXPECT_EQ(hand.client.session_valid_until(), Time(9'000'000 * 19 / 20));
}

TEST(ClientSessionTest, TheLeaseIsCountedFromSending) {
  Hand hand;
  hand.OpenSessionNow();
  hand.RunTo(Time(2'999'999));
  EXPECT_TRUE(hand.requests.empty());
  hand.RunTo(Time(3'000'000));
  ASSERT_EQ(hand.requests.size(), 1u);
  EXPECT_EQ(std::get<KeepAliveRequest>(hand.last().body).session,
            SessionId(100));
  const Time before = hand.client.session_valid_until();
  hand.RunTo(Time(3'900'000));
  EXPECT_EQ(hand.client.session_valid_until(), before);
  hand.Answer(hand.last(), KeepAliveReply{});
  EXPECT_EQ(hand.client.session_valid_until(), Time(3'000'000 + 8'550'000));
  hand.RunTo(Time(6'000'000));
  EXPECT_EQ(hand.requests.size(), 2u);
}

// The command of a lock is ended when a third of its lease is left, at 1.85 s.
TEST(ClientSessionTest, AMemberThatHangsIsLeftInTime) {
  ClientOptions options = Options();
  options.session_ttl = Millis(3000);
  options.keep_alives = 6;
  Hand hand(options);
  hand.OpenSessionNow();
  hand.RunTo(Time(500'000));
  ASSERT_EQ(hand.requests.size(), 1u);  // and it is never answered
  hand.RunTo(Time(1'050'000));
  ASSERT_EQ(hand.dials.size(), 2u);
  EXPECT_NE(hand.dials[1].address, hand.dials[0].address);
  hand.Open();
  hand.Answer(hand.last(), KeepAliveReply{});
  EXPECT_GT(hand.client.session_valid_until(), Time(3'850'000));
}

// So that a new leader hears of the client before its patience ends.
TEST(ClientSessionTest, AKeepAliveOpensEachNewConnection) {
  Hand hand;
  hand.OpenSessionNow();
  hand.RunTo(Time(100'000));
  EXPECT_TRUE(hand.requests.empty());
  hand.Cut();
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  hand.Open();
  ASSERT_EQ(hand.requests.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<KeepAliveRequest>(hand.last().body));
}

// The answers to the commands may be what breaks each link.
TEST(ClientSessionTest, AnAnsweredKeepAliveDoesNotProveALinkSound) {
  Hand hand;
  hand.OpenSessionNow();
  for (uint64_t call = 1; call <= 8; ++call) hand.Start(call, Put("k"));
  hand.RunTo(Time(100'000));
  hand.Reconnect();
  ASSERT_EQ(hand.requests.size(), 9u);
  ASSERT_TRUE(std::holds_alternative<KeepAliveRequest>(hand.requests[0].body));
  hand.Answer(hand.requests[0], KeepAliveReply{});
  hand.Reconnect();
  EXPECT_EQ(hand.requests.size(), 4u);
}

// What the cluster keeps for retries is of no use any more, though no further
// command says so.
TEST(ClientSessionTest, AKeepAliveAcknowledgesWhatWasAnswered) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Put("k"));
  hand.Answer(hand.last(), CommandReply{});
  hand.Start(2, Put("l"), Time(9'000'000));
  hand.Answer(hand.last(), CommandReply{});
  hand.RunTo(Time(3'000'000));
  EXPECT_EQ(std::get<KeepAliveRequest>(hand.last().body).acknowledged,
            Sequence(3));
}

TEST(ClientSessionTest, AKeepAliveIsRetriedElsewhere) {
  Hand hand;
  hand.OpenSessionNow();
  hand.RunTo(Time(3'000'000));
  hand.Answer(hand.last(), NotLeader("n:9"));
  EXPECT_EQ(hand.dials.back().address, "n:9");
  hand.Open();
  EXPECT_EQ(hand.requests.size(), 2u);
  EXPECT_TRUE(std::holds_alternative<KeepAliveRequest>(hand.last().body));
}

TEST(ClientSessionTest, APermanentSessionIsNotKeptAlive) {
  ClientOptions options = Options();
  options.session_ttl = raft::Duration(0);
  Hand hand(options);
  hand.OpenSessionNow();
  EXPECT_EQ(hand.client.session_valid_until(), Time::Never());
  EXPECT_EQ(hand.client.NextDeadline(), Time::Never());
}

// What each call is told when the session turns out to be gone.
TEST(ClientSessionTest, ALostSessionAnswersByWhatIsKnown) {
  ClientOptions options = Options();
  options.in_flight_max = 3;
  Hand hand(options);
  hand.OpenSessionNow();
  for (uint64_t call = 1; call <= 4; ++call) hand.Start(call, Put("k"));
  const auto requests = hand.requests;
  ASSERT_EQ(requests.size(), 3u);
  hand.Answer(requests[0], CommandReply{.error = Error::kSessionExpired});
  EXPECT_EQ(hand.lost, std::vector<SessionId>{SessionId(100)});
  EXPECT_EQ(hand.client.session(), SessionId(0));
  EXPECT_EQ(hand.ResultOf(1), Error::kSessionExpired);  // its only attempt
  EXPECT_EQ(hand.ResultOf(4), Error::kSessionExpired);  // never sent
  EXPECT_EQ(hand.done.size(), 2u);
  hand.Answer(requests[1], CommandReply{});  // applied before the end
  EXPECT_EQ(hand.ResultOf(2), Error::kOk);
  hand.Cut();  // the third one's fate stays unknown
  EXPECT_EQ(hand.ResultOf(3), Error::kOutcomeUnknown);
  hand.Start(5, Put("k"));
  EXPECT_EQ(hand.ResultOf(5), Error::kSessionExpired);
  EXPECT_EQ(hand.lost.size(), 1u);
}

// An attempt that was cut off may have been applied while the session lived;
// "expired" in answer to a later one says nothing about it.
TEST(ClientSessionTest, ExpiredInAnswerToARetryIsUnknown) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Put("k"));
  hand.Cut();
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  hand.Open();
  hand.Answer(hand.last(), CommandReply{.error = Error::kSessionExpired});
  EXPECT_EQ(hand.ResultOf(1), Error::kOutcomeUnknown);
  EXPECT_EQ(hand.lost.size(), 1u);
}

TEST(ClientSessionTest, ReopensUnderANewNonce) {
  ClientOptions options = Options();
  options.reopen = true;
  options.in_flight_max = 1;
  Hand hand(options);
  hand.OpenSessionNow();
  hand.Start(1, Put("k"));
  hand.Start(2, Put("k"));
  hand.Answer(hand.last(), CommandReply{.error = Error::kSessionExpired});
  EXPECT_EQ(hand.lost.size(), 1u);
  const Command open = Hand::CommandOf(hand.last());
  EXPECT_EQ(std::get<OpenSession>(open.operation).nonce, "nonce-of-one-life~1");
  hand.Answer(hand.last(), CommandReply{.session = SessionId(200)});
  const Command fresh = Hand::CommandOf(hand.last());
  EXPECT_EQ(fresh.session, SessionId(200));
  EXPECT_EQ(fresh.sequence, Sequence(1));
  hand.Answer(hand.last(), CommandReply{});
  EXPECT_EQ(hand.ResultOf(1), Error::kSessionExpired);
  EXPECT_EQ(hand.ResultOf(2), Error::kOk);
}

TEST(ClientSessionTest, AnExpiredKeepAliveLosesTheSession) {
  Hand hand;
  hand.OpenSessionNow();
  hand.RunTo(Time(3'000'000));
  hand.Answer(hand.last(), KeepAliveReply{.error = Error::kSessionExpired});
  EXPECT_EQ(hand.lost.size(), 1u);
  EXPECT_EQ(hand.client.session_valid_until(), Time());
}

// The program's file has a new secret by then, and each link reads it.
TEST(ClientSessionTest, ALinkWhoseSecretWasReplacedMakesRoomForAnother) {
  const Failure denied{.error = Error::kPermissionDenied,
                       .detail = std::string(kWrongSecret)};
  Hand hand;
  hand.OpenSessionNow();
  hand.RunTo(Time(3'000'000));
  hand.Answer(hand.last(), denied);
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  EXPECT_EQ(hand.dials[1].address, hand.dials[0].address);
  EXPECT_EQ(hand.closes.size(), 1u);
  hand.requests.clear();
  hand.Open();
  ASSERT_EQ(hand.requests.size(), 1u);
  EXPECT_TRUE(std::holds_alternative<KeepAliveRequest>(hand.requests[0].body));

  // The file is late: no other link before the next keep-alive.
  hand.Answer(hand.last(), denied);
  hand.RunTo(Time(5'900'000));
  EXPECT_EQ(hand.dials.size(), 2u);
  hand.RunTo(Time(6'100'000));
  ASSERT_EQ(hand.dials.size(), 3u);
  hand.Open();
  hand.Answer(hand.last(), KeepAliveReply{});
  EXPECT_TRUE(hand.lost.empty());
  EXPECT_GT(hand.client.session_valid_until(), Time(12'000'000));

  // A call that is denied over the next link too stays denied.
  hand.Start(1, Put("k"));
  hand.Answer(hand.last(), denied);
  while (hand.dials.size() == 3) hand.TickTo(hand.client.NextDeadline());
  hand.requests.clear();
  hand.Open();
  for (const ClientRequest& request : std::exchange(hand.requests, {})) {
    hand.Answer(request, denied);
  }
  EXPECT_EQ(hand.ResultOf(1), Error::kPermissionDenied);
  EXPECT_EQ(hand.dials.size(), 4u);
}

TEST(ClientSessionTest, EndingTheSessionIsNoLoss) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Operation(EndSession{}));
  hand.Answer(hand.last(), CommandReply{.removed = 3});
  EXPECT_EQ(hand.ResultOf(1), Error::kOk);
  EXPECT_TRUE(hand.lost.empty());
  EXPECT_EQ(hand.client.session(), SessionId(0));
  hand.Start(2, Put("k"));
  EXPECT_EQ(hand.ResultOf(2), Error::kSessionExpired);
}

// The answer of the attempt that was cut off went with the session.
TEST(ClientSessionTest, ARetriedEndFindsTheSessionGone) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Operation(EndSession{SessionId(100)}));
  hand.Cut();
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  hand.Open();
  const CommandReply reply{.error = Error::kSessionExpired};
  hand.Answer(hand.last(), reply);
  EXPECT_EQ(hand.done.at(1), CallResult(reply));
  EXPECT_TRUE(hand.lost.empty());
}

TEST(ClientSessionTest, AForgottenAnswerIsUnknown) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Put("k"));
  hand.Answer(hand.last(), CommandReply{.error = Error::kCompacted});
  EXPECT_EQ(hand.ResultOf(1), Error::kOutcomeUnknown);
}

TEST(ClientSessionTest, ARefusedSessionAnswersItsCommands) {
  Hand hand;
  hand.Start(1, Put("k"));
  hand.Open();
  hand.Answer(hand.last(),
              CommandReply{.error = Error::kOutOfRange, .detail = "ttl"});
  EXPECT_EQ(hand.ResultOf(1), Error::kOutOfRange);
  EXPECT_TRUE(hand.lost.empty());
}

}  // namespace
}  // namespace raregistry::registry::client_test
