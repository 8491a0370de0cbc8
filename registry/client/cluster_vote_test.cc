#include "registry/client/cluster_vote.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/client/client.h"
#include "registry/client/client_test_links.h"

namespace raregistry::registry::vote_test {
namespace {

using raft::Millis;
using raft::Time;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr raft::Duration kSilent = Millis(3'600'000);

struct Node {
  uint64_t founding = 1;
  raft::Duration round_trip = Millis(1);
  bool up = true;
  Time leader_from = {};
};

// A client that opens a session and registers a name. All clusters have the
// same token. Node i is at the address "i".
class World {
 public:
  // Only the first `endpoints` nodes are endpoints; by default, all are.
  explicit World(std::vector<Node> all, uint64_t seed = 0, size_t endpoints = 0)
      : nodes(std::move(all)),
        client_(OptionsOf(endpoints > 0 ? endpoints : nodes.size(), seed),
                Time(0)) {
    Register();
  }

  void Register() {
    Step(StartCall{++last_call_, Operation(Unregister{"r", "k", 1})});
  }
  void Run(int64_t seconds) {
    const Time end = now_ + Millis(1'000 * seconds);
    while (now_ < end) {
      now_ = std::max(
          now_, std::min({client_.NextDeadline(), end,
                          events_.empty() ? end : events_.begin()->first}));
      Step(raft::Tick{now_});
      while (!events_.empty() && events_.begin()->first <= now_) {
        Step(events_.extract(events_.begin()).mapped());
      }
    }
  }
  void Kill(size_t node) {
    nodes[node].up = false;
    for (const auto& [link, to] : std::map(links_)) {
      if (to == node) {
        Step(LinkClosed{link});
      }
    }
  }
  size_t open_links() const { return links_.size(); }

  std::vector<Node> nodes;
  std::set<uint64_t> written;  // the foundings that have got a command
  Time first_write = Time::Never();
  std::vector<std::string> failures;
  std::vector<std::string> warnings;
  int probes = 0;

 private:
  static ClientOptions OptionsOf(size_t endpoints, uint64_t seed) {
    ClientOptions options{.nonce = std::string(kNonceBytesMin, 'n'),
                          .reopen = true,
                          .seed = seed,
                          .compares_endpoints = true};
    for (size_t i = 0; i < endpoints; ++i) {
      options.endpoints.push_back(std::to_string(i));
    }
    return WithLeaderCheck(options);
  }

  void Step(const ClientEvent& event) {
    StepOverLinks(event, &client_, &links_,
                  [this](const auto& effect) { On(effect); });
  }
  void On(const OpenLink& open) {
    const Node& node = nodes.at(links_[open.link] = std::stoul(open.address));
    probes += open.only_identifies ? 1 : 0;
    ClientEvent event = LinkOpened{.link = open.link,
                                   .founding = raft::FoundingId(node.founding),
                                   .cluster = raft::ClusterId(0xabc),
                                   .leaderless = now_ < node.leader_from};
    if (!node.up) {
      event = LinkClosed{open.link};
    }
    events_.emplace(now_ + node.round_trip, event);
  }
  void On(const CloseLink& close) { EXPECT_EQ(links_.erase(close.link), 1U); }
  void On(const SendRequest& send) {
    const Node& node = nodes.at(links_.at(send.link));
    ResponseBody body = KeepAliveReply{};
    if (std::holds_alternative<StatusRequest>(send.request.body)) {
      StatusReply& status = body.emplace<StatusReply>();
      for (size_t i = 0; i < nodes.size(); ++i) {
        if (nodes[i].founding == node.founding) {
          status.members.push_back({.client_address = std::to_string(i)});
        }
      }
    } else if (now_ < node.leader_from) {
      body = Failure{.error = Error::kNotLeader};
    } else if (std::holds_alternative<CommandRequest>(send.request.body)) {
      written.insert(node.founding);
      first_write = std::min(first_write, now_);
      body.emplace<CommandReply>().session = SessionId(7);
    }
    events_.emplace(now_ + node.round_trip,
                    ResponseReceived{send.link, {send.request.id, body}});
  }
  void On(const CallDone& done) {
    if (const auto* failure = std::get_if<Failure>(&done.result)) {
      EXPECT_TRUE(failure->error == Error::kUnavailable || !written.empty());
      failures.push_back(failure->detail);
    }
  }
  void On(const EndpointsDisagree& warning) {
    warnings.push_back(warning.text);
  }
  template <typename Other>
  void On(const Other& /*effect*/) {}

  Client client_;
  Time now_;
  CallId last_call_;
  std::map<LinkId, size_t> links_;
  std::multimap<Time, ClientEvent> events_;
};

// Nodes of two clusters, or without a founding ID, in any state.
std::vector<Node> DrawNodes(uint64_t seed) {
  std::vector<Node> nodes(2 + raft::Mix(seed) % 4);
  for (uint64_t i = 0; i < nodes.size(); ++i) {
    const uint64_t state = raft::Mix(seed, i, 1) % 8;
    const auto ms = static_cast<int64_t>(raft::Mix(seed, i, 2) % 400);
    nodes[i] = {
        .founding = state == 0 ? 0 : 1 + raft::Mix(seed, i, 3) % 2,
        .round_trip = state == 1 ? kSilent : Millis(1 + ms),
        .up = state != 2,
        .leader_from = state == 0 || state == 3 ? Time::Never() : Time()};
  }
  return nodes;
}

TEST(ClusterVoteTest, UsesTheClusterToWhichMostAddressesLead) {
  int ties = 0;
  int contested = 0;
  for (uint64_t seed = 0; seed < 2'000; ++seed) {
    SCOPED_TRACE(seed);
    World world(DrawNodes(seed), seed);
    std::map<uint64_t, int> votes;
    for (const Node& node : world.nodes) {
      if (node.up && node.round_trip != kSilent && node.leader_from == Time()) {
        ++votes[node.founding];
      }
    }
    world.Run(20);
    if (votes[1] == votes[2]) {
      ASSERT_THAT(world.written, ElementsAre());
      ties += votes[1] > 0 ? 1 : 0;
    } else {
      ASSERT_THAT(world.written, ElementsAre(votes[1] > votes[2] ? 1U : 2U));
      contested += std::min(votes[1], votes[2]) > 0 ? 1 : 0;
    }
  }
  EXPECT_GT(ties, 100);
  EXPECT_GT(contested, 100);
}

TEST(ClusterVoteTest, WarnsOnceOfAWrongAddressThatRespondsLate) {
  World world({{}, {}, {.founding = 2, .round_trip = Millis(900)}});
  world.Run(60);
  EXPECT_THAT(world.warnings, ElementsAre(HasSubstr("but 2 belongs to")));
  EXPECT_EQ(world.probes, 3);
  EXPECT_EQ(world.open_links(), 1U);
}

TEST(ClusterVoteTest, ATieNamesBothClustersAndIsRetried) {
  World world({{}, {.founding = 2}, {.up = false}});
  world.Run(6);
  EXPECT_THAT(world.failures,
              ElementsAre(AllOf(HasSubstr("ID 0000000000000001 is at 0"),
                                HasSubstr("ID 0000000000000002 is at 1"))));
  world.nodes[2].up = true;
  world.Run(2);
  EXPECT_THAT(world.written, ElementsAre(1U));
}

TEST(ClusterVoteTest, ASilentAddressDelaysOnlyAMinority) {
  for (uint64_t seed = 0; seed < 10; ++seed) {
    World majority({{}, {}, {.round_trip = kSilent}}, seed);
    majority.Run(10);
    // The first dial of the command link may go to the silent address.
    EXPECT_LE(majority.first_write, Time() + Millis(130));
    EXPECT_EQ(majority.open_links(), 1U);
    World minority({{}, {.round_trip = kSilent}}, seed);
    minority.Run(10);
    EXPECT_EQ(minority.first_write, Time() + Millis(501));
    EXPECT_THAT(minority.warnings, ElementsAre());
  }
}

TEST(ClusterVoteTest, WaitsForAnElectionOfTheLargerCluster) {
  const Node electing{.leader_from = Time() + Millis(1'200)};
  World world({{.founding = 2}, electing, electing});
  world.Run(5);
  EXPECT_THAT(world.written, ElementsAre(1U));
}

TEST(ClusterVoteTest, NeitherAnElectionNorARestartEndsATie) {
  World world({{}, {.founding = 2}});
  world.Run(3);
  world.nodes[0].leader_from = Time() + Millis(4'500);
  world.Run(5);
  world.Kill(0);
  world.Run(1);
  world.nodes[0].up = true;
  world.Run(5);
  EXPECT_THAT(world.written, ElementsAre());
  world.Kill(1);
  world.Run(4);
  EXPECT_THAT(world.written, ElementsAre(1U));
}

TEST(ClusterVoteTest, NeverFallsBackToTheClusterThatLost) {
  World world({{.founding = 2}, {}, {}});
  world.Run(1);
  world.Kill(1);
  world.Kill(2);
  world.Run(60);
  world.Register();
  world.Run(10);
  EXPECT_THAT(world.written, ElementsAre(1U));
  world.nodes[1] = world.nodes[2] = {.founding = 2};
  world.Run(10);
  EXPECT_THAT(world.written, ElementsAre(1U, 2U));
}

TEST(ClusterVoteTest, ReachesTheLeaderOfAnEndpointThatIsCutOff) {
  World world({{.leader_from = Time::Never()}, {.up = false}, {}}, 0,
              /*endpoints=*/2);
  world.Run(10);
  EXPECT_THAT(world.written, ElementsAre(1U));
}

TEST(ClusterVoteTest, ReachesALearnedMemberAfterAllEndpointsHaveFailed) {
  World world({{.leader_from = Time::Never()}, {.up = false}, {.up = false}}, 0,
              /*endpoints=*/2);
  world.Run(4);
  world.Kill(0);
  world.nodes[2].up = true;
  world.Run(10);
  EXPECT_THAT(world.written, ElementsAre(1U));
}

TEST(ClusterVoteTest, UsesAClusterWithoutAFoundingIdIfThereIsNoOther) {
  World world({{.founding = 0}, {.founding = 0}});
  world.Run(1);
  EXPECT_THAT(world.written, ElementsAre(0U));
}

}  // namespace
}  // namespace raregistry::registry::vote_test
