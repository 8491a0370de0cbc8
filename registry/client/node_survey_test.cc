#include "registry/client/node_survey.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <variant>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/client/client.h"
#include "registry/client/client_test_links.h"

namespace raregistry::registry::survey_test {
namespace {

using raft::Millis;
using raft::Time;

// A program that looks a name up every 100 ms, and nodes at chosen distances.
class World {
 public:
  struct Node {
    raft::Duration round_trip = Millis(1);
    bool up = true;
    bool has_leader = true;
    bool drops_reads = false;  // although its status is good
    raft::FoundingId founding = raft::FoundingId(1);
  };

  World() : client_(Options(), Time(0)) {}

  void Run(int64_t seconds) {
    const Time end = now_ + Millis(1'000 * seconds);
    while (now_ < end) {
      now_ = std::min({client_.NextDeadline(), next_read_, end,
                       events_.empty() ? end : events_.begin()->first});
      Step(raft::Tick{now_});
      if (now_ == next_read_) {
        next_read_ = now_ + Millis(100);
        Step(StartCall{++last_call_, ReadOperation(Lookup{"r", "k"})});
      }
      while (!events_.empty() && events_.begin()->first <= now_) {
        Step(events_.extract(events_.begin()).mapped());
      }
    }
  }
  void Kill(const std::string& address) {
    nodes[address].up = false;
    for (const auto& [link, to] : std::map(links_)) {
      if (to == address) {
        Step(LinkClosed{link});
      }
    }
  }
  // Leaves the client at the distant node.
  void FailOver() {
    Run(1);
    Kill("a:1");
    Kill("b:1");
    Run(2);
    ASSERT_EQ(reader, "far:1");
  }
  size_t open_links() const { return links_.size(); }

  std::map<std::string, Node> nodes = {
      {"a:1", {}}, {"b:1", {}}, {"far:1", {.round_trip = Millis(140)}}};
  std::string reader;  // the node that got the last read
  int moves = 0;
  int probes = 0;
  int failed_calls = 0;

 private:
  static ClientOptions Options() {
    return WithLeaderCheck({.endpoints = {"a:1", "b:1", "far:1"},
                            .open_session = false,
                            .seed = 7,
                            .learn_members = false,
                            .is_program = true});
  }

  void Step(const ClientEvent& event) {
    StepOverLinks(event, &client_, &links_,
                  [this](const auto& effect) { On(effect); });
  }
  void On(const OpenLink& open) {
    links_[open.link] = open.address;
    probes += open.probe;
    const Node& node = nodes.at(open.address);
    ClientEvent event =
        LinkOpened{.link = open.link, .founding = node.founding};
    if (!node.up) {
      event = LinkClosed{open.link};
    }
    events_.emplace(now_ + node.round_trip, event);
  }
  void On(const CloseLink& close) { EXPECT_EQ(links_.erase(close.link), 1U); }
  void On(const SendRequest& send) {
    const std::string& address = links_.at(send.link);
    const Node& node = nodes.at(address);
    ResponseBody body = ReadReply{};
    if (std::holds_alternative<StatusRequest>(send.request.body)) {
      StatusReply& status = body.emplace<StatusReply>();
      status.node = {1, 1};
      status.members = {{.node = status.node}};
      status.leader = node.has_leader ? status.node : raft::NodeId();
    } else {
      moves += std::exchange(reader, address) != address;
      if (node.drops_reads) {
        events_.emplace(now_, LinkClosed{send.link});
      }
    }
    events_.emplace(now_ + node.round_trip,
                    ResponseReceived{send.link, {send.request.id, body}});
  }
  void On(const CallDone& done) {
    failed_calls += ErrorOf(done.result) != Error::kOk;
  }
  template <typename Other>
  void On(const Other& /*effect*/) {}

  Client client_;
  Time now_;
  Time next_read_;
  CallId last_call_;
  std::map<LinkId, std::string> links_;
  std::multimap<Time, ClientEvent> events_;
};

TEST(NodeSurveyTest, SendsNothingWhileAllIsWell) {
  World world;
  world.Run(600);
  EXPECT_EQ(world.probes, 0);
  EXPECT_EQ(world.moves, 1);
}

TEST(NodeSurveyTest, ReturnsToANearNodeAndThenStopsLooking) {
  World world;
  world.FailOver();
  world.nodes["b:1"].up = true;
  world.Run(10);
  EXPECT_EQ(world.reader, "b:1");
  world.probes = 0;
  world.Run(600);
  EXPECT_EQ(world.probes, 0);
  EXPECT_EQ(world.open_links(), 1U);
  EXPECT_EQ(world.failed_calls, 0);
}

TEST(NodeSurveyTest, WaitsUntilTheNearNodeServes) {
  World world;
  world.FailOver();
  world.nodes["a:1"] = {.has_leader = false};
  world.nodes["b:1"] = {.founding = raft::FoundingId(2)};
  world.Run(60);
  EXPECT_EQ(world.reader, "far:1");
  world.nodes["a:1"] = {};
  world.Run(60);
  EXPECT_EQ(world.reader, "a:1");
}

TEST(NodeSurveyTest, OneSlowResponseDoesNotEndTheSearch) {
  World world;
  world.FailOver();
  world.nodes["a:1"] =
      world.nodes["b:1"] = {.round_trip = Millis(100), .up = false};
  world.Run(30);
  world.nodes["a:1"].up = world.nodes["b:1"].up = true;
  for (world.probes = 0; world.probes == 0;) {
    world.Run(1);
  }
  world.Run(1);
  world.nodes["a:1"] = {};
  world.Run(60);
  EXPECT_EQ(world.reader, "a:1");
}

TEST(NodeSurveyTest, StaysIfNoNodeIsMuchNearer) {
  World world;
  world.FailOver();
  world.nodes["a:1"] = world.nodes["b:1"] = {.round_trip = Millis(70)};
  world.Run(20);
  world.probes = 0;
  world.Run(600);
  EXPECT_EQ(world.reader, "far:1");
  EXPECT_EQ(world.probes, 0);
}

TEST(NodeSurveyTest, ANodeThatKeepsFailingIsTriedEverMoreRarely) {
  World world;
  world.FailOver();
  world.nodes["a:1"] = {.drops_reads = true};
  world.Run(1'800);
  world.moves = world.probes = 0;
  world.Run(1'800);
  EXPECT_THAT(world.moves, testing::AllOf(testing::Gt(0), testing::Le(8)));
  EXPECT_LE(world.probes, 21);
  EXPECT_EQ(world.failed_calls, 0);
}

}  // namespace
}  // namespace raregistry::registry::survey_test
