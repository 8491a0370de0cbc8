#include "net/member/plan.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gtest/gtest.h"
#include "net/config/flags.h"
#include "net/config/settings.h"

namespace raregistry::net {
namespace {

using Strings = std::vector<std::string>;

constexpr char kThree[] =
    "--cluster=1=a:7101/a:7201,2=b:7102/b:7202,3=c:7103/c:7203";

MemberFacts FactsOf(const Strings& args, const Strings& own_hosts = {"b"}) {
  MemberFacts facts{.own_hosts = own_hosts,
                    .names_resolved = true,
                    .data_home = "/home",
                    .development_dir = "/home/development",
                    .memory_bytes = uint64_t{1} << 30};
  Flags keys;
  DeclareKeys(&facts.config, &keys);
  EXPECT_TRUE(keys.Parse(args).ok());
  return facts;
}

std::string Summary(const MemberFacts& facts) {
  const MemberPlan plan = PlanMember(facts);
  std::string endpoints = absl::StrJoin(plan.endpoints, ",");
  switch (plan.role) {
    case MemberRole::kNode:
      return absl::StrCat(ToString(plan.config.node), " ", plan.config.data_dir,
                          " ", plan.config.cluster_token, " ", endpoints);
    case MemberRole::kResolve:
      return "resolve " + endpoints;
    case MemberRole::kClient:
      return "client " + endpoints;
    case MemberRole::kMemory:
      return endpoints;
    case MemberRole::kRefused:
      break;
  }
  return "refused: " + plan.reason;
}

TEST(PlanMember, DecidesByTheSettingsAndTheHosts) {
  struct Row {
    Strings args;
    Strings own_hosts;
    std::string begins;
  };
  const std::vector<Row> rows = {
      {{}, {"b"}, "n1 /home/development development 127.0.0.1:7200"},
      {{"--data_dir=/d", "--client_listen=0.0.0.0:9"},
       {},
       "n1 /d development 127.0.0.1:9"},
      {{kThree}, {"b"}, "n2 /home/node-2-7102 default b:7202,a:7201,c:7203"},
      {{kThree, "--node=auto"}, {"c"}, "n3 /home/node-3-7103"},
      {{kThree, "--node=1"}, {"a", "b", "c"}, "n1 /home/node-1-7101"},
      {{kThree, "--data_dir=/d", "--cluster_token=t"}, {"a"}, "n1 /d t a:7201"},
      {{kThree}, {"z"}, "client a:7201,b:7202,c:7203"},
      {{kThree, "--node=auto"}, {"z"}, "client "},
      {{kThree}, {"a", "c"}, "refused: the nodes 1,3 in"},
      {{kThree, "--node=4"},
       {"a"},
       "refused: node n4 is not listed in the `cluster` setting"},
      {{"--node=1"},
       {"a"},
       "refused: the `node` setting requires the `cluster` setting"},
      {{"--cluster_token=t"},
       {"a"},
       "refused: the `cluster_token` setting requires"},
      {{"--log_format=json"}, {"a"}, "refused: log_format applies only"},
      {{"--client_listen=127.0.0.1:0"}, {}, "refused: the client address"},
      {{kThree, "--election_ms=10"}, {"a"}, "refused: election_ms = 10"},
  };
  for (const Row& row : rows) {
    EXPECT_EQ(
        Summary(FactsOf(row.args, row.own_hosts)).substr(0, row.begins.size()),
        row.begins);
  }
}

TEST(PlanMember, FoundsNoPrivateClusterBesideAnotherOne) {
  for (const Strings& args : {Strings{}, {"--data_dir=/d"}, {"--node=1"}}) {
    MemberFacts facts = FactsOf(args);
    facts.endpoints = {"x:1"};
    EXPECT_EQ(Summary(facts), "client x:1");
  }
  MemberFacts facts = FactsOf({});
  facts.has_file = true;
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kRefused);
  facts = FactsOf({kThree});
  facts.endpoints = {"x:1"};
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kNode);
}

TEST(PlanMember, TheDefaultDirectorySurvivesChangesOfTheCluster) {
  for (const Strings& args :
       {Strings{kThree},
        {kThree, "--cluster_token=other"},
        {"--cluster=2=b:7102/b:7202"},
        {"--cluster=2=b.example:7102/b:9,4=d:7101/d:7201,5=e:7101/e:7201"}}) {
    EXPECT_EQ(PlanMember(FactsOf(args)).config.data_dir, "/home/node-2-7102");
  }
  MemberFacts homeless = FactsOf({kThree});
  homeless.data_home = "";
  EXPECT_EQ(PlanMember(homeless).role, MemberRole::kRefused);
}

TEST(PlanMember, AFormattedDirectoryNamesItsNode) {
  MemberFacts facts = FactsOf({kThree, "--data_dir=/d"}, {"a", "b", "c"});
  facts.formatted_node = {.slot = 3, .incarnation = 2};
  EXPECT_EQ(Summary(facts), "n3 /d default c:7203,a:7201,b:7202");
}

TEST(PlanMember, ResolvesNamesBeforeItCallsAMachineUnlisted) {
  MemberFacts facts = FactsOf({kThree}, {"z"});
  facts.names_resolved = false;
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kResolve);
  facts.config =
      FactsOf({"--cluster=1=10.0.0.1:1/a:2,2=[fd00::2]:1/b:2"}).config;
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kClient);
}

TEST(PlanMember, LeavesMostOfTheMemoryToTheProgram) {
  MemberFacts facts = FactsOf({});
  EXPECT_EQ(PlanMember(facts).config.memory_mib, 256);
  facts.memory_bytes = 128 << 20;
  EXPECT_EQ(PlanMember(facts).config.memory_mib, 64);
  facts.config.memory_mib = 100;
  EXPECT_EQ(PlanMember(facts).config.memory_mib, 100);
}

TEST(PlanMember, WithoutAClusterItFollowsAnotherMember) {
  MemberFacts facts = FactsOf({});
  facts.cluster_variable_empty = true;
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kRefused);
  facts.other_member = true;
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kClient);
  EXPECT_TRUE(PlanMember(facts).follows_member);
  facts.config = FactsOf({kThree}).config;
  EXPECT_EQ(PlanMember(facts).role, MemberRole::kNode);
}

TEST(PlanMember, WarnsOfADevelopmentClusterThatLooksUnintended) {
  for (const auto& [name, warnings] : {std::pair{"CLUSTERS", 1U},
                                       {"CLUSTR", 1U},
                                       {"ENDPOINT", 1U},
                                       {"ENDPOINTS", 0U},
                                       {"CLUSTER_VERSION", 0U},
                                       {"LISTEN", 0U},
                                       {"C", 0U},
                                       {"OTHER", 0U}}) {
    MemberFacts facts = FactsOf({});
    facts.variables = {absl::StrCat("RAREGISTRY_", name)};
    EXPECT_EQ(PlanMember(facts).warnings.size(), warnings) << name;
    facts.node_directories = {{.path = "/home/node-1-7101"}};
    EXPECT_EQ(PlanMember(facts).warnings.size(), warnings + 1) << name;
    facts.config = FactsOf({kThree}).config;
    EXPECT_EQ(PlanMember(facts).warnings, Strings{}) << name;
  }
}

TEST(PlanMember, ADefaultDirectoryNamesTheNodeIfNoAddressDoes) {
  const NodeDirectory third{"/home/node-3-7103", "here"};
  struct Row {
    std::vector<NodeDirectory> directories;
    std::string own_host;
    bool resolved;
    std::string begins;
  };
  const std::vector<Row> rows = {
      {{third}, "z", true, "n3 /home/node-3-7103 default c:7203"},
      {{third}, "z", false, "resolve c:7203"},
      {{third}, "a", true, "n1 "},
      {{{third.path, ""}}, "z", true, "n3 "},
      {{{third.path, "there"}}, "z", true, "client a:7201"},
      {{third, {"/home/node-1-7101", "there"}}, "z", true, "n3 "},
      {{third, {"/home/node-1-7101", "here"}}, "z", true, "client "},
      {{{"/home/node-3-9", "here"}}, "z", true, "client "},
  };
  for (const Row& row : rows) {
    MemberFacts facts = FactsOf({kThree}, {row.own_host});
    facts.host_name = "here";
    facts.node_directories = row.directories;
    facts.names_resolved = row.resolved;
    EXPECT_EQ(Summary(facts).substr(0, row.begins.size()), row.begins);
  }
}

TEST(PlanMember, WarnsOnAnUnlistedMachineOnlyIfItHasNoAddress) {
  MemberFacts facts = FactsOf({"--cluster=1=10.0.0.1:1/10.0.0.1:2"},
                              {"z", "127.0.0.1", "::1", "fe80::1"});
  EXPECT_EQ(PlanMember(facts).warnings.size(), 1U);
  facts.own_hosts.emplace_back("10.0.0.2");
  EXPECT_EQ(PlanMember(facts).warnings, Strings{});
  EXPECT_TRUE(PlanMember(facts).unlisted);
}

}  // namespace
}  // namespace raregistry::net
