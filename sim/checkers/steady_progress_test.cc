#include "sim/checkers/steady_progress.h"

#include <cstdint>
#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/protocol/members.h"

namespace raregistry::sim {
namespace {

registry::NodeConfig ConfigOfSoleVoter() {
  registry::NodeConfig config;
  config.raft.self = {1, 1};
  config.raft.members = registry::FirstMembers({{{1, 1}, "peer", "client"}});
  return config;
}

// The rule sees requests that the node never gets, as if it had lost them.
class SteadyProgressTest : public testing::Test {
 protected:
  SteadyProgressTest() {
    violations_.CountJudgmentsIn(&judgments_);
    steady_.OnBoot(0, node_);
    EXPECT_EQ(Pass(/*elections=*/4), "");
    EXPECT_GT(judgments_["steady_progress"], 0U);
  }

  void Step(const registry::Event& event) {
    registry::Effects effects;
    node_.Step(event, &effects);
    steady_.OnStep(0, now_, event, effects);
    for (const registry::Effect& effect : effects) {
      if (const auto* persist = std::get_if<raft::Persist>(&effect)) {
        Step(raft::PersistDone{persist->token});
      }
    }
  }

  // Returns the first violation.
  std::string Pass(int64_t elections, bool disk_is_idle = true,
                   int64_t clock_rate = 1) {
    const raft::Config& config = node_.raft().config();
    const Instant end = now_ + elections * config.election.value();
    while (now_ < end) {
      now_ = now_ + config.heartbeat.value();
      clock_ = clock_ + raft::Duration(clock_rate * config.heartbeat.value());
      Step(raft::Tick{clock_});
      Step(raft::Flush{});
      std::string why = steady_.OnSleep(0, now_, {disk_is_idle, true});
      if (!why.empty()) return why;
    }
    return "";
  }

  void Lose(const registry::ReadOperation& read) {
    const registry::ClientRequest request{
        .id = 1, .body = registry::ReadRequest{.operation = read}};
    steady_.OnStep(0, now_, registry::ClientReceived{kConnection, request}, {});
  }

  static constexpr registry::ConnectionId kConnection{5};
  registry::Node node_{ConfigOfSoleVoter(), {}, raft::Time()};
  JudgmentCounts judgments_;
  Violations violations_;
  SteadyProgress steady_{1, &violations_};
  Instant now_;
  raft::Time clock_;
};

TEST_F(SteadyProgressTest, ReportsAReadAfterThreeElectionTimeouts) {
  Lose(registry::ListRegistries{});
  EXPECT_EQ(Pass(2), "");
  EXPECT_TRUE(Pass(2).starts_with("a read has had no response"));
}

TEST_F(SteadyProgressTest, AWatchWaitsByDesign) {
  Lose(registry::Changes{.registry = "jobs"});
  EXPECT_EQ(Pass(10), "");
}

TEST_F(SteadyProgressTest, AClosedConnectionNeedsNoResponse) {
  Lose(registry::ListRegistries{});
  Step(registry::ClientClosed{kConnection});
  EXPECT_EQ(Pass(10), "");
}

TEST_F(SteadyProgressTest, AFaultExemptsOnlyItsOwnTime) {
  Lose(registry::ListRegistries{});
  EXPECT_EQ(Pass(10, /*disk_is_idle=*/false), "");
  EXPECT_EQ(Pass(10, /*disk_is_idle=*/true, /*clock_rate=*/0), "");
  EXPECT_EQ(Pass(2), "");
  EXPECT_NE(Pass(2), "");
}

}  // namespace
}  // namespace raregistry::sim
