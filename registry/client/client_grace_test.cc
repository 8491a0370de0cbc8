// The second connection of a busy program to the leader.
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/client/client.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

class GraceLinkTest : public testing::Test {
 protected:
  static ClientOptions OfAProgram() {
    ClientOptions options = Options();
    options.open_session = false;
    options.is_program = true;
    return options;
  }

  void Begin(std::optional<raft::Duration> grace = raft::Duration(0)) {
    hand_.Step(WantSession{.nonce = "nonce-of-a-program", .grace = grace});
    commands_ = hand_.link;
    hand_.Open();
    AnswerOn(commands_);
  }
  // Answers everything that was sent so far, which went over `link`.
  void AnswerOn(LinkId link) {
    for (const ClientRequest& request : std::exchange(hand_.requests, {})) {
      ClientResponse response{request.id, KeepAliveReply{}};
      if (std::holds_alternative<CommandRequest>(request.body)) {
        response.body =
            CommandReply{.session = SessionId(100 + hand_.opened.size())};
      }
      hand_.Step(ResponseReceived{link, response});
    }
  }
  void Write(uint64_t count) {
    for (uint64_t call = 1; call <= count; ++call) {
      hand_.Start(call, Put("key"));
      AnswerOn(commands_);
    }
    AnswerOn(commands_);
  }
  // Returns the grace link, whose first keep-alive is not answered yet.
  LinkId BecomeBusy() {
    Begin();
    Write(8);
    EXPECT_NE(hand_.link, commands_);
    hand_.Open();
    return hand_.link;
  }
  // Waits for the next keep-alive on the command link, and answers it.
  void Renew() {
    hand_.requests.clear();
    while (hand_.requests.empty()) hand_.TickTo(hand_.client.NextDeadline());
    AnswerOn(commands_);
  }

  Hand hand_{OfAProgram()};
  LinkId commands_;
};

TEST_F(GraceLinkTest, AQuietProgramHasOneConnection) {
  Begin();
  Write(7);
  Renew();
  EXPECT_EQ(hand_.dials.size(), 1u);
}

TEST_F(GraceLinkTest, ItRenewsALeaseWhoseKeepAliveWaitsBehindResponses) {
  Begin(std::nullopt);
  LinkId opened = commands_;
  while (hand_.now < Time(0) + Millis(30'000)) {
    hand_.RunTo(hand_.now + Millis(100));
    hand_.Step(BytesArrived{commands_});
    if (std::exchange(opened, hand_.link) != hand_.link) hand_.Open();
    if (opened != commands_) AnswerOn(opened);
    ASSERT_GT(hand_.client.session_valid_until(), hand_.now);
  }
  EXPECT_EQ(hand_.dials.size(), 2U);
}

TEST_F(GraceLinkTest, ASessionWithoutAGraceHasOneConnection) {
  Begin(std::nullopt);
  Write(20);
  Renew();
  EXPECT_EQ(hand_.dials.size(), 1u);
}

TEST_F(GraceLinkTest, AGraceAsLongAsTheLeaseNeedsNoSecondConnection) {
  Begin(OfAProgram().session_ttl);
  Write(20);
  Renew();
  EXPECT_EQ(hand_.dials.size(), 1u);
}

// The next session has sent no command yet, but the leader may still watch the
// closed link for another session of the program.
TEST_F(GraceLinkTest, ItIsReplacedAlthoughTheBusySessionHasEnded) {
  AnswerOn(BecomeBusy());
  hand_.Cut();
  while (hand_.requests.empty()) hand_.TickTo(hand_.client.NextDeadline());
  const uint64_t keep_alive = hand_.last().id;
  hand_.requests.clear();
  hand_.Step(ResponseReceived{
      commands_,
      {keep_alive, KeepAliveReply{.error = Error::kSessionExpired}}});
  hand_.Step(WantSession{
      .which = 1, .nonce = "nonce-of-its-locks", .grace = Millis(4'000)});
  AnswerOn(commands_);  // This opens the sessions.
  AnswerOn(commands_);  // This renews them.
  EXPECT_EQ(hand_.dials.size(), 3u);
}

TEST_F(GraceLinkTest, ItCarriesACopyOfEachKeepAlive) {
  const LinkId grace = BecomeBusy();
  for (int round = 0; round < 3; ++round) {
    ASSERT_EQ(hand_.requests.size(), 1u);
    const auto& alive = std::get<KeepAliveRequest>(hand_.last().body);
    EXPECT_EQ(alive.session, SessionId(100));
    EXPECT_EQ(alive.grace, raft::Duration(0));
    AnswerOn(grace);
    Renew();
  }
  ASSERT_EQ(hand_.dials.size(), 2u);
  EXPECT_EQ(hand_.dials[1].address, hand_.dials[0].address);
  EXPECT_TRUE(hand_.closes.empty());
}

TEST_F(GraceLinkTest, ItIsClosedOnlyAfterTheLeaderHasHeardANewerLink) {
  const LinkId grace = BecomeBusy();
  AnswerOn(grace);
  hand_.link = commands_;
  hand_.Reconnect();
  commands_ = hand_.link;
  EXPECT_TRUE(hand_.closes.empty());
  AnswerOn(commands_);
  EXPECT_THAT(hand_.closes, testing::ElementsAre(grace));
  ASSERT_EQ(hand_.dials.size(), 4u);
  EXPECT_EQ(hand_.dials[3].address, hand_.dials[2].address);
}

TEST_F(GraceLinkTest, ASilentOneIsReplacedAndCostsNoLease) {
  const LinkId grace = BecomeBusy();
  Renew();
  EXPECT_THAT(hand_.closes, testing::ElementsAre(grace));
  EXPECT_EQ(hand_.dials.size(), 3u);
  EXPECT_GT(hand_.client.session_valid_until(), hand_.now + Millis(8'000));
}

TEST_F(GraceLinkTest, ABrokenOneIsReplacedSoonAndARefusedOneLater) {
  AnswerOn(BecomeBusy());
  hand_.Cut();
  Renew();
  EXPECT_EQ(hand_.dials.size(), 3u);
  EXPECT_LT(hand_.now, Time(0) + Millis(100));
  hand_.Cut();
  Renew();
  EXPECT_EQ(hand_.dials.size(), 4u);
  EXPECT_GE(hand_.now, Time(0) + Millis(3'000));
}

TEST_F(GraceLinkTest, ItFollowsAHintPastALoadBalancer) {
  const LinkId grace = BecomeBusy();
  hand_.AnswerAll(NotLeader("leader:9"));
  EXPECT_THAT(hand_.closes, testing::ElementsAre(grace));
  EXPECT_EQ(hand_.dials.back().address, "leader:9");
  EXPECT_EQ(hand_.client.session_link(), commands_);
}

}  // namespace
}  // namespace raregistry::registry::client_test
