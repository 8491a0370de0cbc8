#include "net/setup/format.h"

#include <string>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "net/setup/enrollment.h"
#include "raft/storage/format/identity.h"

namespace raregistry::net {
namespace {

RegistrydConfig ConfigOfNodes(uint8_t nodes, const char* rejoin) {
  RegistrydConfig config;
  config.data_dir = testing::TempDir() + "missing";
  config.node = {1, 1};
  config.rejoin = rejoin;
  for (uint8_t slot = 1; slot <= nodes; ++slot) {
    config.cluster.push_back({{slot, 1}, "a:1", "a:2"});
  }
  return config;
}

TEST(Advice, OnlyAManualRejoinReplacesACorruptMember) {
  const absl::Status corrupt = absl::DataLossError(
      "offset 7. " + raft::storage::HowToComeBack("d", {1, 1}));
  const auto says = [&](uint8_t nodes, const char* rejoin, const char* text) {
    return absl::StrContains(
        ExplainFailedStart(ConfigOfNodes(nodes, rejoin), corrupt), text);
  };
  EXPECT_TRUE(says(3, "manual", "member replace"));
  EXPECT_FALSE(says(3, "auto", "member replace"));
  EXPECT_FALSE(says(1, "manual", "member replace"));
  EXPECT_TRUE(says(1, "manual", "registryd restore"));
  EXPECT_TRUE(says(1, "manual", "offset 7"));
}

TEST(Advice, AbsentIsSuggestedOnlyWhereItIsAllowed) {
  registry::FoundingTrouble trouble;
  trouble.waits.silent = {{2, 1}};
  const auto suggests = [&](uint8_t nodes, const char* rejoin) {
    return absl::StrContains(Explain(ConfigOfNodes(nodes, rejoin), trouble),
                             "--absent");
  };
  EXPECT_TRUE(suggests(3, "manual"));
  EXPECT_FALSE(suggests(3, "auto"));
  EXPECT_FALSE(suggests(2, "manual"));
}

TEST(Advice, AFounderThatStartedOverNamesTheNodeToRecover) {
  registry::FoundingTrouble trouble{.refusal = raft::Refusal::kOtherDisk,
                                    .by = {2, 1}};
  const auto says = [&](const char* rejoin, const char* text) {
    return absl::StrContains(Explain(ConfigOfNodes(3, rejoin), trouble), text);
  };
  EXPECT_TRUE(says("auto", "has rejoined on another disk"));
  trouble.waits.silent = {{2, 1}};
  EXPECT_FALSE(says("auto", "has rejoined on another disk"));
  EXPECT_TRUE(says("auto", "`registryd recover` on n2"));
  EXPECT_FALSE(says("manual", "`registryd recover`"));
  trouble.waits.blank = {{3, 1}};
  EXPECT_TRUE(says("manual", "`registryd recover` on n2"));
}

TEST(Advice, AnApplicantSuspectsTheFirstElectionOnlyIfFoundersLackData) {
  RegistrydConfig config = ConfigOfNodes(5, "auto");
  registry::EnrollmentWait wait{
      .response = {.verdict = raft::EnrollmentVerdict::kNoMajority},
      .cluster_exists = true,
      .unreachable = {{4, 1}},
      .without_data = {{3, 1}}};
  const auto suspects = [&] {
    return absl::StrContains(Explain(config, wait), "first election");
  };
  EXPECT_FALSE(suspects());
  config.joiners = {{4, 1}, {5, 1}};
  EXPECT_TRUE(suspects());
  wait.without_data = {{5, 1}};
  EXPECT_FALSE(suspects());
}

}  // namespace
}  // namespace raregistry::net
