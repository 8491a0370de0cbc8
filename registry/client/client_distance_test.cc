// How a client copes with frozen, full and distant members.
#include <algorithm>
#include <string>
#include <string_view>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

ClientOptions OfFiveMembers() {
  ClientOptions options = WithLeaderCheck(Options());
  options.endpoints = {"a:1", "b:2", "c:3", "d:4", "e:5"};
  return options;
}

TEST(SpareDialTest, TwoFrozenMembersCostAQuarterOfASecond) {
  Hand hand(OfFiveMembers());
  hand.TickTo(Time(0));
  hand.RunTo(Time(0) + Millis(250));
  ASSERT_EQ(hand.dials.size(), 3U);
  EXPECT_NE(hand.dials[0].address, hand.dials[2].address);
  EXPECT_NE(hand.dials[1].address, hand.dials[2].address);
  hand.Open();
  EXPECT_THAT(hand.closes, testing::UnorderedElementsAre(hand.dials[0].link,
                                                         hand.dials[1].link));
  EXPECT_EQ(hand.client.session_link(), hand.dials[2].link);
  EXPECT_EQ(hand.requests.size(), 1U);
}

TEST(SpareDialTest, ADistantMemberKeepsItsHeadStart) {
  Hand hand(OfFiveMembers());
  hand.TickTo(Time(0));
  hand.RunTo(Time(0) + Millis(160));
  hand.Step(LinkOpened{hand.dials[0].link});
  EXPECT_THAT(hand.closes, testing::ElementsAre(hand.dials.at(1).link));
}

TEST(SpareDialTest, AHintGetsNoSpares) {
  Hand hand(OfFiveMembers());
  hand.TickTo(Time(0));
  hand.Open();
  hand.AnswerAll(NotLeader("leader:9"));
  hand.RunTo(Time(0) + Millis(900));
  EXPECT_EQ(hand.dials.back().address, "leader:9");
}

TEST(DialTimeoutTest, GrowsOnceEveryMemberHasTimedOut) {
  ClientOptions options = Options();
  options.session_ttl = Millis(3'000);
  Hand hand(options);
  hand.TickTo(Time(0));
  // A handshake takes 800 ms, and the usual timeout is 500 ms.
  while (hand.now < hand.dial_times.back() + Millis(800) &&
         hand.dials.size() < 9) {
    hand.RunTo(hand.now + Millis(10));
  }
  EXPECT_EQ(hand.dials.size(), 4U);
  EXPECT_EQ(hand.closes.size(), 3U);
}

TEST(FrozenFollowerTest, TheLeaderCheckAsksAnotherMemberSoon) {
  Hand hand(OfFiveMembers());
  hand.OpenSessionNow();
  const std::string leader = hand.dials.back().address;
  hand.Start(1, Put("k"));
  hand.RunTo(Time(0) + Millis(320));
  ASSERT_EQ(hand.dials.size(), 3U);
  EXPECT_TRUE(hand.closes.empty());
  hand.Open();
  const std::string successor = hand.dials.back().address;
  hand.Answer(
      hand.last(),
      StatusReply{.leader = {2, 1},
                  .term = raft::Term(2),
                  .members = {{.node = {1, 1}, .client_address = leader},
                              {.node = {2, 1}, .client_address = successor}}});
  EXPECT_EQ(hand.closes.size(), 3U);
  EXPECT_EQ(hand.dials.back().address, successor);
  EXPECT_FALSE(hand.dials.back().probe);
}

TEST(FrozenFollowerTest, TheLeaderCheckContinuesDuringADetour) {
  ClientOptions options = OfFiveMembers();
  options.attempt_timeout = Millis(300);
  Hand hand(options);
  hand.OpenSessionNow();
  const std::string frozen = hand.dials.back().address;
  hand.Start(1, Put("k"));
  hand.RunTo(Time(0) + Millis(250));
  const LinkId check = hand.link;
  const auto name_leader = [&](uint8_t slot, uint64_t term) {
    hand.Step(ResponseReceived{
        check,
        {hand.last().id,
         StatusReply{
             .leader = {slot, 1},
             .term = raft::Term(term),
             .members = {{.node = {1, 1}, .client_address = frozen},
                         {.node = {2, 1}, .client_address = "next:9"}}}}});
  };
  hand.Open();
  name_leader(1, 1);
  hand.RunTo(Time(0) + Millis(270));
  name_leader(1, 1);
  hand.RunTo(Time(0) + Millis(310));
  hand.requests.clear();
  hand.Open();
  for (const ClientRequest& request : std::exchange(hand.requests, {})) {
    hand.Step(ResponseReceived{hand.link,
                               {request.id, NotLeader(frozen), raft::Term(1)}});
  }
  hand.RunTo(Time(0) + Millis(330));
  ASSERT_EQ(hand.last().forward_term, raft::Term(1));
  hand.RunTo(Time(0) + Millis(390));
  name_leader(2, 2);
  EXPECT_EQ(hand.dials.back().address, "next:9");
}

// Refuses every dial for `length`, and returns their number.
size_t RefuseDials(Hand* hand, raft::Duration length) {
  const Time end = hand->now + length;
  const size_t before = hand->dials.size();
  for (hand->Cut(); hand->now < end; hand->Cut()) {
    hand->TickTo(std::min(end, hand->client.NextDeadline()));
  }
  return hand->dials.size() - before;
}

// A client without a session, whose only call has failed in a long outage.
class AfterOutageTest : public testing::Test {
 protected:
  AfterOutageTest() {
    hand_.Start(1, Get("k"));
    RefuseDials(&hand_, Millis(5'000));
    EXPECT_EQ(hand_.ResultOf(1), Error::kUnavailable);
  }

  Hand hand_{{.endpoints = Options().endpoints,
              .open_session = false,
              .learn_members = false}};
};

TEST_F(AfterOutageTest, AClientThatKeepsCallingKeepsItsBackOff) {
  hand_.Start(2, Get("k"));
  EXPECT_LE(RefuseDials(&hand_, Millis(4'000)), 8U);
}

TEST_F(AfterOutageTest, AClientThatHasRestedTriesAllMembersQuickly) {
  hand_.RunTo(hand_.now + Millis(2'000));
  hand_.Start(2, Get("k"));
  EXPECT_GE(RefuseDials(&hand_, Millis(40)), 3U);
}

TEST_F(AfterOutageTest, ARestOnAnOpenLinkCountsToo) {
  // The link opens after the deadline of the call that needed it.
  hand_.Start(2, Get("k"), hand_.now + Millis(1'001));
  hand_.RunTo(hand_.now + Millis(1'001));
  hand_.Open();
  hand_.RunTo(hand_.now + Millis(2'000));
  hand_.Start(3, Get("k"));
  ASSERT_EQ(hand_.requests.size(), 1U);
  for (const std::string_view detail : {kNotMember, std::string_view()}) {
    Hand hand = hand_;
    hand.AnswerAll({Error::kNotLeader, std::string(detail)});
    EXPECT_LE(hand.client.NextDeadline(), hand.now + Options().backoff_min);
  }
}

TEST(FullMemberTest, ItsLimitIsNamedAlthoughAnotherMemberFailsLater) {
  Hand hand;
  hand.TickTo(Time(0));
  hand.Start(1, Put("k"));
  hand.Step(LinkClosed{hand.link, WrongAddress::kFull, "the limit"});
  hand.RunTo(Time(0) + Millis(5'000));
  EXPECT_THAT(std::get<Failure>(hand.done.at(1)).detail,
              testing::HasSubstr("accepts no more connections: the limit"));
}

}  // namespace
}  // namespace raregistry::registry::client_test
