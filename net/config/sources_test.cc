#include "net/config/sources.h"

#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/config/config_file.h"
#include "net/config/settings.h"

namespace raregistry::net {
namespace {

class SourcesTest : public testing::Test {
 protected:
  // Returns the error of reading, or else that of Validate.
  std::string Read(const Environment& environment,
                   const std::vector<std::string>& args = {}) {
    config_ = {};
    Flags flags;
    DeclareKeys(&config_, &flags);
    const absl::Status read = ReadSources(
        environment, std::nullopt, [&] { return flags.Parse(args).status(); },
        &config_);
    return std::string((read.ok() ? Validate(config_) : read).message());
  }

  RegistrydConfig config_;
};

TEST_F(SourcesTest, FlagsOverrideTheFileWhichOverridesTheEnvironment) {
  const std::string file = testing::TempDir() + "/sources.conf";
  std::ofstream(file) << "election_ms = 500\nheartbeat_ms = 20\n";
  Read({{"RAREGISTRY_CONFIG", file},
        {"RAREGISTRY_SNAPSHOT_MIB", "8"},
        {"RAREGISTRY_ELECTION_MS", "400"},
        {"RAREGISTRY_HEARTBEAT_MS", "10"}},
       {"--heartbeat_ms=30"});
  EXPECT_EQ(config_.snapshot_mib, 8);
  EXPECT_EQ(config_.election_ms, 500);
  EXPECT_EQ(config_.heartbeat_ms, 30);
  EXPECT_THAT(config_.from_environment, testing::ElementsAre("snapshot_mib"));
}

TEST_F(SourcesTest, VariablesOfClientsAndOfKubernetesChangeNothing) {
  Environment environment;
  for (const char* name :
       {"ENDPOINTS", "TLS", "LISTEN", "SECRET", "SECRET_FILE", "PLAINTEXT",
        "HTTP", "MUTUAL_TLS", "RELAYED_CALLS", "TOKEN", "HELD", "LOCKS", "PORT",
        "SERVICE_HOST", "CLUSTER_PORT", "NODE_PORT_7201_TCP", "CHECK",
        "JOIN"}) {
    environment[std::string("RAREGISTRY_") + name] = "tcp://10.0.0.1:7201";
  }
  EXPECT_EQ(Read(environment),
            "data_dir is missing; set --data_dir or use --config=FILE");
  EXPECT_EQ(config_, RegistrydConfig());
}

std::vector<std::string> Warnings(const std::string& ending,
                                  const std::vector<std::string>& read) {
  return WarningsOfVariables({{"RAREGISTRY_" + ending, "private"}}, read);
}

TEST(VariablesTest, ANearMatchGetsAWarningWithoutItsValue) {
  for (const char* ending : {"CLEINT_TLS", "CLIENTTLS", "CLIENT_TSL",
                             "client_tls", "CLIENT_TLS ", "CLIENT_TLS\n"}) {
    EXPECT_THAT(Warnings(ending, NodeVariables()),
                testing::ElementsAre(testing::AllOf(
                    testing::EndsWith("did you mean RAREGISTRY_CLIENT_TLS?"),
                    testing::Not(testing::ContainsRegex("private|\n")))))
        << ending;
  }
  EXPECT_THAT(Warnings("MTLS", ClientVariables()),
              testing::ElementsAre(testing::EndsWith("_MUTUAL_TLS?")));
  EXPECT_EQ(Warnings("CONFG", NodeVariables()).size(), 1U);
  EXPECT_EQ(Warnings("TSL", ClientVariables()).size(), 1U);
  EXPECT_EQ(Warnings("ENDPOINT", ClientVariables()).size(), 1U);
}

// A new setting must not be so close to another variable that it gets a
// warning.
TEST(VariablesTest, OurOwnVariablesAndThoseOfKubernetesGetNoWarning) {
  std::vector<std::string> endings = {
      "HTTP",         "TOKEN",         "HELD",         "LOCK_SESSIONS",
      "CALLER_DIR",   "SEEDS",         "SCENARIO",     "WITH",
      "CONDA",        "CONDA_CHANNEL", "CONDA_PREFIX", "DEBIAN",
      "FORBID_SKIPS", "PLANTED",       "OS_ROOT"};
  std::vector<std::string> services = {""};
  for (const auto& read : {NodeVariables(), ClientVariables()}) {
    for (const std::string& name : read) {
      endings.push_back(name.substr(name.find('_') + 1));
      services.push_back(endings.back() + "_");
    }
  }
  for (const std::string& service : services) {
    for (const char* rest : {"SERVICE_HOST", "SERVICE_PORT", "PORT",
                             "SERVICE_PORT_HTTP", "PORT_7200_TCP_ADDR"}) {
      endings.push_back(service + rest);
    }
  }
  for (const auto& read : {NodeVariables(), ClientVariables()}) {
    for (const std::string& ending : endings) {
      EXPECT_THAT(Warnings(ending, read), testing::IsEmpty());
    }
  }
}

// Kubernetes forms its variables from the name of a service and these endings.
TEST_F(SourcesTest, NoKeyLooksLikeAVariableOfAService) {
  Flags flags;
  DeclareKeys(&config_, &flags);
  const std::string printed = EffectiveConfig(config_);
  for (const std::string& key : flags.Names()) {
    EXPECT_THAT(
        VariableOf(key),
        testing::Not(testing::ContainsRegex("_(PORT|SERVICE_HOST)($|_)")));
    EXPECT_THAT(printed, testing::HasSubstr(key + " = "));
  }
}

TEST_F(SourcesTest, PlaintextHasItsOwnVariable) {
  Read({{"RAREGISTRY_NODE_PLAINTEXT", "http"}, {"RAREGISTRY_PLAINTEXT", "1"}});
  EXPECT_THAT(config_.plaintext, testing::ElementsAre("http"));
}

TEST_F(SourcesTest, AnErrorNamesItsVariable) {
  EXPECT_EQ(
      Read({{"RAREGISTRY_ELECTION_MS", "1"}}),
      "RAREGISTRY_ELECTION_MS: 1 is outside the allowed range of 10 to 600000");
  EXPECT_THAT(Read({{"RAREGISTRY_CONFIG", "/nowhere/x"}}),
              testing::StartsWith("RAREGISTRY_CONFIG: cannot read /nowhere/x"));
  const Environment environment = {{"RAREGISTRY_DATA_DIR", "/nowhere/x"},
                                   {"RAREGISTRY_CLUSTER_TOKEN", "blue"},
                                   {"RAREGISTRY_NODE", "4"}};
  EXPECT_EQ(Read(environment, {"--cluster=1=a:1/a:2"}),
            "node n4 is not listed in the `cluster` setting: 1=a:1/a:2 (set by "
            "RAREGISTRY_NODE)");
  EXPECT_EQ(Read(environment, {"--cluster=1=a:1/a:2", "--node=5"}),
            "node n5 is not listed in the `cluster` setting: 1=a:1/a:2");
}

}  // namespace
}  // namespace raregistry::net
