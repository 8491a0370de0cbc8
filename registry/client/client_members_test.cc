// Members that were not named, and clusters that take the place of others.
#include <algorithm>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/client/client.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

using raft::FoundingId;
using testing::Contains;

constexpr FoundingId kOwn(11);
constexpr FoundingId kOther(12);

ClientOptions OfOneMember() {
  ClientOptions options = Options();
  options.endpoints = {"a:1"};
  options.learn_members = true;
  return options;
}

StatusReply Members() {
  StatusReply reply;
  reply.members = {{.client_address = "a:1"}, {.client_address = "b:2"}};
  return reply;
}

// Dials until an address is the next.
void DialTo(const std::string& address, Hand* hand) {
  hand->Cut();
  while (hand->dials.back().address != address) {
    if (hand->client.NextDeadline() > hand->now + Millis(60'000)) break;
    hand->TickTo(hand->client.NextDeadline());
    if (hand->dials.back().address != address) hand->Cut();
  }
  ASSERT_EQ(hand->dials.back().address, address);
}

void RunToMembersRequest(Hand* hand) {
  hand->TickTo(Time(0));
  hand->Step(LinkOpened{.link = hand->link, .founding = kOwn});
  hand->Answer(hand->last(), CommandReply{.session = SessionId(7)});
  hand->RunTo(Time(1'500'000));
  ASSERT_TRUE(std::holds_alternative<StatusRequest>(hand->last().body));
}

void LearnMembers(Hand* hand) {
  ASSERT_NO_FATAL_FAILURE(RunToMembersRequest(hand));
  hand->Answer(hand->last(), Members());
}

TEST(ClientMembersTest, ContinuesWithDiscoveredMembers) {
  Hand hand(OfOneMember());
  LearnMembers(&hand);
  DialTo("b:2", &hand);
  hand.Step(LinkOpened{.link = hand.link, .founding = kOwn});
  EXPECT_EQ(hand.client.session(), SessionId(7));
  EXPECT_TRUE(hand.client.session_link() == hand.link);
}

TEST(ClientMembersTest, AsksAgainAfterTheLinkBrokeDuringTheRequest) {
  Hand hand(OfOneMember());
  ASSERT_NO_FATAL_FAILURE(RunToMembersRequest(&hand));
  hand.Reconnect();
  hand.TickTo(Time(302'000'000));  // The next request is due.
  hand.Reconnect();
  EXPECT_TRUE(std::ranges::any_of(hand.requests, [](const auto& request) {
    return std::holds_alternative<StatusRequest>(request.body);
  }));
}

TEST(ClientMembersTest, AsksAgainAfterAResponseWithoutMembers) {
  Hand hand(OfOneMember());
  ASSERT_NO_FATAL_FAILURE(RunToMembersRequest(&hand));
  hand.Answer(hand.last(), StatusReply());
  hand.requests.clear();
  hand.TickTo(Time(302'000'000));  // The next request is due.
  const auto is_status = [](const auto& request) {
    return std::holds_alternative<StatusRequest>(request.body);
  };
  EXPECT_TRUE(std::ranges::any_of(hand.requests, is_status));
}

TEST(ClientMembersTest, LearnsMembersOnlyAfterTheClusterIsFounded) {
  ClientOptions options = OfOneMember();
  options.attempt_timeout = Millis(2'000);  // The blank node opens no session.
  Hand hand(options);
  hand.TickTo(Time(0));
  hand.Step(LinkOpened{.link = hand.link});
  hand.RunTo(Time(1'000'000));
  ASSERT_TRUE(std::holds_alternative<StatusRequest>(hand.last().body));
  hand.Answer(hand.last(), Members());
  hand.Cut();
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  EXPECT_EQ(hand.dials.back().address, "a:1");
  hand.Step(LinkOpened{.link = hand.link, .founding = kOwn});
  hand.Answer(hand.last(), CommandReply{.session = SessionId(7)});
  hand.RunTo(Time(2'200'000));
  ASSERT_TRUE(std::holds_alternative<StatusRequest>(hand.last().body));
  hand.Answer(hand.last(), Members());
  DialTo("b:2", &hand);
}

// Its only endpoint may die just after the cluster is founded.
TEST(ClientMembersTest, AProgramAsksAgainAsSoonAsTheClusterIsFounded) {
  ClientOptions options = OfOneMember();
  options.is_program = true;
  options.open_session = false;
  options.leader_check = Millis(500);
  Hand hand(options);
  hand.Start(1, Get("key"));
  hand.Open();
  ASSERT_TRUE(std::holds_alternative<StatusRequest>(hand.last().body));
  hand.Answer(hand.last(), Members());
  hand.dials.clear();
  hand.Cut();
  while (hand.dials.empty()) hand.TickTo(hand.client.NextDeadline());
  ASSERT_LT(hand.now, Time(1'000'000));
  hand.requests.clear();
  hand.Step(LinkOpened{.link = hand.link, .founding = kOwn});
  ASSERT_FALSE(hand.requests.empty());
  EXPECT_TRUE(std::holds_alternative<StatusRequest>(hand.last().body));
}

// Its port may be mapped: the address is that of another cluster here.
TEST(ClientMembersTest, ALearnedAddressLeadsToNoOtherCluster) {
  Hand hand(OfOneMember());
  LearnMembers(&hand);
  DialTo("b:2", &hand);
  hand.RunTo(Time(60'000'000));
  hand.Step(LinkOpened{.link = hand.link, .founding = kOther});
  EXPECT_FALSE(hand.client.session_link() == hand.link);
  EXPECT_EQ(hand.client.session(), SessionId(7));
}

TEST(ClientMembersTest, AClusterThatWasFoundedAnewHasNoneOfItsSessions) {
  Hand hand;
  hand.TickTo(Time(0));
  hand.Step(LinkOpened{.link = hand.link, .founding = kOwn});
  hand.Answer(hand.last(), CommandReply{.session = SessionId(7)});
  // At first it may be a wrong address.
  hand.Cut();
  while (hand.dials.size() == 1) hand.TickTo(hand.client.NextDeadline());
  hand.Step(LinkOpened{.link = hand.link, .founding = kOther});
  EXPECT_TRUE(hand.lost.empty());
  EXPECT_FALSE(hand.client.session_link() == hand.link);
  // For a lease no member of the own cluster answers.
  while (hand.now < Time(9'500'000)) {
    hand.TickTo(hand.client.NextDeadline());
    hand.Cut();
  }
  while (hand.client.session_link() == LinkId()) {
    hand.TickTo(hand.client.NextDeadline());
    hand.Step(LinkOpened{.link = hand.link, .founding = kOther});
  }
  EXPECT_THAT(hand.lost, Contains(SessionId(7)));
  EXPECT_EQ(hand.client.session(), SessionId());
}

TEST(ClientMembersTest, GivesUpAtOnceWhenEveryMemberWasReplaced) {
  ClientOptions options = OfOneMember();
  options.reopen = true;
  Hand hand(options);
  LearnMembers(&hand);
  const auto meet_other_at = [&hand](const std::string& address) {
    const size_t dials = hand.dials.size();
    while (hand.dials.size() == dials) hand.TickTo(hand.client.NextDeadline());
    ASSERT_EQ(hand.dials.back().address, address);
    EXPECT_TRUE(hand.lost.empty());
    hand.Step(LinkOpened{.link = hand.link, .founding = kOther});
  };
  hand.Cut();
  meet_other_at("b:2");
  meet_other_at("a:1");
  EXPECT_THAT(hand.lost, Contains(SessionId(7)));
  EXPECT_LT(hand.now, Time(1'600'000));
  // What was held in session 7 must not look alive again.
  hand.Answer(hand.last(), CommandReply{.session = SessionId(7)});
  EXPECT_EQ(hand.client.session(), SessionId());
  hand.Answer(hand.last(), CommandReply{.session = SessionId(8)});
  EXPECT_EQ(hand.client.session(), SessionId(8));
}

}  // namespace
}  // namespace raregistry::registry::client_test
