#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/client/client_test_hand.h"

namespace raregistry::registry::client_test {
namespace {

// The client has sent a command, and the leader is silent.
class LeaderCheckTest : public testing::Test {
 protected:
  LeaderCheckTest() {
    hand.OpenSessionNow();
    leader = hand.dials.back().address;
    leader_link = hand.link;
    hand.Start(1, Put("k"));
    command = hand.last();
  }

  static ClientOptions CheckingOptions() {
    ClientOptions options = WithLeaderCheck(Options());
    options.attempt_timeout = Millis(4'000);
    return options;
  }

  // Until `end`, or until the client dials a leader, the member that it asks
  // responds at once and names `named`.
  void RunWithLeader(const std::string& named, raft::Term term, Time end) {
    StatusReply status{.term = term};
    for (const std::string& address : Options().endpoints) {
      const raft::NodeId node{static_cast<uint8_t>(address[0] - 'a' + 1), 1};
      status.members.push_back({.node = node, .client_address = address});
      if (address == named) status.leader = node;
    }
    while (hand.now < end) {
      hand.RunTo(hand.now + Millis(1));
      if (hand.link == leader_link) continue;
      if (!hand.dials.back().probe) return;
      if (std::exchange(opened, hand.link) != hand.link) hand.Open();
      if (!std::holds_alternative<StatusRequest>(hand.last().body)) continue;
      const ClientRequest request = hand.last();
      hand.requests.pop_back();
      ++checks;
      hand.Answer(request, status);
    }
  }
  std::string Follower() const { return leader == "a:1" ? "b:2" : "a:1"; }
  int64_t CommandsSent() const {
    return std::ranges::count_if(hand.requests, [](const ClientRequest& one) {
      return std::holds_alternative<CommandRequest>(one.body);
    });
  }

  Hand hand{CheckingOptions()};
  std::string leader;
  LinkId leader_link;
  LinkId opened;
  ClientRequest command;
  int checks = 0;
};

TEST_F(LeaderCheckTest, AHungLeaderIsLeftRightAfterTheElection) {
  const Time elected = hand.now + Millis(450);
  RunWithLeader(leader, raft::Term(1), elected);
  EXPECT_TRUE(hand.closes.empty());
  RunWithLeader(Follower(), raft::Term(2), elected + Millis(50));
  ASSERT_FALSE(hand.dials.back().probe);
  EXPECT_EQ(hand.dials.back().address, Follower());
  EXPECT_EQ(std::ranges::count(hand.closes, leader_link), 1);
  hand.requests.clear();
  hand.Open();
  for (const ClientRequest& request : std::exchange(hand.requests, {})) {
    if (std::holds_alternative<KeepAliveRequest>(request.body)) {
      hand.Answer(request, KeepAliveReply{});
      continue;
    }
    EXPECT_EQ(Hand::CommandOf(request), Hand::CommandOf(command));
    hand.Answer(request, CommandReply{});
  }
  EXPECT_EQ(hand.ResultOf(1), Error::kOk);
}

TEST_F(LeaderCheckTest, ASlowLeaderKeepsItsRequests) {
  RunWithLeader(leader, raft::Term(1), hand.now + Millis(1'000));
  RunWithLeader("", raft::Term(2), hand.now + Millis(500));
  RunWithLeader(leader, raft::Term(3), hand.now + Millis(400));
  EXPECT_GT(checks, 3);
  EXPECT_LT(checks, 50);
  EXPECT_TRUE(hand.closes.empty());
  EXPECT_TRUE(hand.done.empty());
  EXPECT_EQ(CommandsSent(), 1);
  hand.Step(ResponseReceived{leader_link, {command.id, CommandReply{}}});
  EXPECT_EQ(hand.ResultOf(1), Error::kOk);
}

TEST_F(LeaderCheckTest, ALeaderThatConfirmsSlowlyKeepsItsClient) {
  const raft::NodeId node{1, 1};
  StatusReply status{.term = raft::Term(1)};
  status.leader = node;
  status.members.push_back({.node = node, .client_address = leader});
  opened = leader_link;
  while (hand.now < Time(0) + Millis(8'000)) {
    hand.RunTo(hand.now + Millis(10));
    if (std::exchange(opened, hand.link) != hand.link) hand.Open();
    for (const ClientRequest& request : std::exchange(hand.requests, {})) {
      if (!std::holds_alternative<StatusRequest>(request.body)) continue;
      hand.Step(ResponseReceived{leader_link, {request.id, status}});
      hand.Answer(request, status);
    }
  }
  EXPECT_EQ(std::ranges::count(hand.closes, leader_link), 0);
}

TEST_F(LeaderCheckTest, AnOutdatedMemberDoesNotSendTheClientBack) {
  RunWithLeader(leader, raft::Term(6), hand.now + Millis(400));
  RunWithLeader(Follower(), raft::Term(5), hand.now + Millis(400));
  EXPECT_TRUE(hand.closes.empty());
}

TEST_F(LeaderCheckTest, RefusedDialsBackOff) {
  for (const Time end = hand.now + Millis(2'000); hand.now < end;) {
    hand.RunTo(hand.now + Millis(1));
    if (hand.link != leader_link &&
        std::exchange(opened, hand.link) != hand.link) {
      hand.Step(LinkClosed{hand.link});
    }
  }
  EXPECT_GT(hand.dials.size(), 3U);
  EXPECT_LT(hand.dials.size(), 12U);
}

TEST(LeaderCheck, AProgramWithOneEndpointLearnsTheOthersAtOnce) {
  ClientOptions options = WithLeaderCheck(Options());
  options.endpoints.resize(1);
  options.is_program = options.learn_members = true;
  options.open_session = false;
  Hand hand(options);
  hand.Start(1, ReadOperation(Lookup{"r", "k"}));
  hand.Open();
  EXPECT_TRUE(std::ranges::any_of(hand.requests, [](const ClientRequest& one) {
    return std::holds_alternative<StatusRequest>(one.body);
  }));
}

TEST_F(LeaderCheckTest, APromptLeaderCausesNoCheck) {
  hand.RunTo(hand.now + Millis(200));
  hand.Answer(command, CommandReply{});
  hand.RunTo(hand.now + Millis(2'000));
  EXPECT_EQ(hand.dials.size(), 1U);
}

TEST_F(LeaderCheckTest, ASilentFollowerIsJoinedByAnother) {
  hand.RunTo(hand.now + Millis(600));
  ASSERT_EQ(hand.dials.size(), 3U);
  EXPECT_NE(hand.dials[1].address, hand.dials[2].address);
  EXPECT_TRUE(hand.closes.empty());
  hand.RunTo(hand.now + Millis(100));
  EXPECT_EQ(hand.closes, std::vector{hand.dials[1].link});
}

}  // namespace
}  // namespace raregistry::registry::client_test
