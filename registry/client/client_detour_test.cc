#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

// The client has failed to reach the leader named in a hint, and sends a
// command through the follower that gave the hint.
class DetourTest : public testing::Test {
 protected:
  static constexpr raft::Term kTerm{7};

  DetourTest() {
    hand.OpenSessionNow();
    follower = hand.dials.back().address;
    hand.Start(1, Put("k"));
    Refuse(kTerm);
    EXPECT_EQ(hand.dials.back().address, "leader:1");
    hand.Reconnect();
    EXPECT_EQ(hand.dials.back().address, follower);
    Refuse(kTerm);
    hand.RunTo(hand.now + Millis(10));
  }
  void Refuse(raft::Term offer) {
    for (const ClientRequest& request : std::exchange(hand.requests, {})) {
      hand.Step(ResponseReceived{hand.link,
                                 {request.id, NotLeader("leader:1"), offer}});
    }
  }

  Hand hand;
  std::string follower;
};

TEST_F(DetourTest, TheClientReturnsWhenTheLeaderResponds) {
  ASSERT_EQ(hand.requests.size(), 2U);
  EXPECT_EQ(hand.last().forward_term, kTerm);
  hand.Answer(hand.requests[0], KeepAliveReply{});
  hand.Answer(hand.requests[1], CommandReply{});
  EXPECT_EQ(hand.ResultOf(1), Error::kOk);
  const LinkId detour = hand.link;
  hand.RunTo(hand.now + Millis(1'000));
  EXPECT_EQ(hand.client.session_link(), detour);
  hand.Open();  // the probe
  hand.RunTo(hand.now + Millis(10));
  hand.Open();
  EXPECT_EQ(hand.dials.back().address, "leader:1");
  EXPECT_EQ(hand.client.session_link(), hand.link);
  EXPECT_TRUE(std::holds_alternative<KeepAliveRequest>(hand.last().body));
  EXPECT_EQ(hand.last().forward_term, raft::Term());
}

TEST_F(DetourTest, TheClientAlsoLooksForTheLeaderBehindItsEndpoints) {
  hand.Answer(hand.requests.at(0), KeepAliveReply{});
  hand.Answer(hand.requests.at(1), CommandReply{});
  const LinkId detour = hand.link;
  hand.RunTo(hand.now + Millis(1'000));
  hand.Cut();  // the first probe
  EXPECT_EQ(hand.client.session_link(), detour);
  hand.RunTo(hand.now + Millis(2'010));
  EXPECT_EQ(hand.dials.back().address, "b:2");
  hand.Open();
  EXPECT_EQ(hand.last().forward_term, raft::Term());
}

TEST_F(DetourTest, AnotherFollowerTakesOverWithoutADialToTheLeader) {
  hand.Answer(hand.requests.at(0), KeepAliveReply{});
  hand.Reconnect();
  Refuse(kTerm);
  hand.RunTo(hand.now + Millis(10));
  ASSERT_FALSE(hand.requests.empty());
  EXPECT_EQ(hand.last().forward_term, kTerm);
}

TEST_F(DetourTest, ANewTermEndsTheDetour) {
  Refuse(kTerm + 1);
  hand.Open();
  ASSERT_FALSE(hand.requests.empty());
  EXPECT_EQ(hand.last().forward_term, raft::Term());
}

TEST_F(DetourTest, TheErrorNamesTheUnreachableLeader) {
  EXPECT_NE(hand.client.trouble().find("leader:1 is unreachable"),
            std::string::npos);
}

TEST(SlowCommandTest, IsNotRepeatedWhileTheLeaderConfirmsKeepAlives) {
  Hand hand;
  hand.OpenSessionNow();
  hand.Start(1, Put("k"));
  for (int i = 0; i < 8; ++i) {
    hand.RunTo(hand.now + Millis(500));
    ASSERT_TRUE(std::holds_alternative<KeepAliveRequest>(hand.last().body));
    hand.Answer(hand.last(), KeepAliveReply{});
  }
  hand.Answer(hand.requests[0], CommandReply{});
  EXPECT_EQ(hand.ResultOf(1), Error::kOk);
  EXPECT_EQ(hand.dials.size(), 1U);
}

TEST(SlowCommandTest, NorIsTheOpeningOfASession) {
  Hand hand;
  hand.TickTo(hand.now);
  hand.Open();
  for (int i = 0; i < 8; ++i) {
    hand.RunTo(hand.now + Millis(500));
    hand.Answer(hand.last(), KeepAliveReply{Error::kSessionExpired});
  }
  hand.Answer(hand.requests[0], CommandReply{.session = SessionId(100)});
  EXPECT_EQ(hand.client.session(), SessionId(100));
  EXPECT_EQ(hand.dials.size(), 1U);
}

}  // namespace
}  // namespace raregistry::registry::client_test
