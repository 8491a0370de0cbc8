// The scenarios that the README of RaRegistry for Elixir shows, in C++. Nodes 1
// and 2 run in this process, and node 3 in a process of user_server.cc. The
// scenarios use only the public header; ChildProcess starts and kills node 3.
#include <raregistry/client.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/common/child_process.h"

namespace raregistry {
namespace {

using ::testing::ElementsAre;
using ::testing::Field;
using ::testing::HasSubstr;

// This limit only ends a test that hangs.
constexpr std::chrono::seconds kTimeout(60);

class OriginalScenariosTest : public testing::Test {
 protected:
  // Scenario 1: the application's nodes form the cluster, with a Raft setting
  // overridden. Scenario 2: one process starts user_123.
  void SetUp() override {
    unsetenv("RAREGISTRY_ENDPOINTS");  // Other tests of this program set it.
    const std::vector<uint16_t> ports = tools::FreePorts(6);
    for (size_t i = 0; i < 3; ++i) {
      nodes_ += (i == 0 ? "" : ",") + std::to_string(i + 1) +
                "=127.0.0.1:" + std::to_string(ports[2 * i]) +
                "/127.0.0.1:" + std::to_string(ports[2 * i + 1]);
    }
    first_.emplace(NodeOptions(1));
    second_.emplace(NodeOptions(2));
    StartThirdProcess();
    ASSERT_TRUE(second_->Wait(kTimeout)) << second_->error();
    cluster_.emplace(Options{.timeout = kTimeout});
    // A server that stands by starts as soon as the cluster is ready.
    ASSERT_TRUE(cluster_->Unique("users").Wait("user_123"));
  }

  MemberOptions NodeOptions(int node) const {
    MemberOptions options;
    options.cluster = nodes_;
    options.node = node;
    options.data_dir = folder_.path() + "/" + std::to_string(node);
    options.settings["election_ms"] = "400";
    return options;
  }

  void StartThirdProcess() {
    auto process = tools::ChildProcess::Start(
        {"examples/user_server"},
        {.environment = {{"RAREGISTRY_CLUSTER=" + nodes_, "RAREGISTRY_NODE=3",
                          "RAREGISTRY_DATA_DIR=" + folder_.path() + "/3"}},
         .has_input = true});
    ASSERT_TRUE(process.ok()) << process.status();
    third_ = *std::move(process);
  }

  tools::TemporaryFolder folder_{"scenarios"};
  std::string nodes_;
  std::optional<Member> first_;
  std::optional<Member> second_;
  std::unique_ptr<tools::ChildProcess> third_;
  std::optional<Client> cluster_;
};

TEST_F(OriginalScenariosTest, StartsAServerOnceAndCallsItFromAnyNode) {
  auto users = cluster_->Unique("users");
  // Scenario 3.
  EXPECT_EQ(*users.Call("user_123", "ping"), "pong");
  EXPECT_EQ(*users.Call("user_123", "set name John"), "ok");
  EXPECT_EQ(*users.Call("user_123", "get name"), "John");
  EXPECT_EQ(*users.Call("user_123", "set title"), "ok");
  EXPECT_EQ(*users.Call("user_123", "get title"), "");
  EXPECT_EQ(*users.Call("user_123", "get email"), "(not set)");

  // Scenario 4.
  auto again = users.Start("user_123", [](const Message&) { return ""; });
  const Error refusal = again.error();
  ASSERT_EQ(refusal.code, Code::kAlreadyRegistered);
  const std::string host = "user_server[" + std::to_string(third_->pid()) + "]";
  EXPECT_EQ(refusal.holder.value_or(Registration()).program, host);
  EXPECT_THAT(refusal.message, HasSubstr(host));
}

TEST_F(OriginalScenariosTest, RegistersCountsUpdatesAndUnregisters) {
  // Scenario 5.
  auto unique = cluster_->Unique("unique");
  auto duplicate = cluster_->Duplicate("duplicate");
  Client other({.timeout = kTimeout, .program = "other"});
  auto held = unique.Hold("key", "value");
  auto one = duplicate.Hold("key", "one");
  auto two = other.Duplicate("duplicate").Hold("key", "two");
  EXPECT_EQ(unique.Lookup("key")->value, "value");
  const std::vector<Registration> holders = *duplicate.Lookup("key");
  ASSERT_THAT(holders, ElementsAre(Field(&Registration::value, "one"),
                                   Field(&Registration::value, "two")));
  EXPECT_EQ(holders[1].program, "other");

  // Scenario 6.
  auto longer = unique.Hold("key2");
  auto longer_duplicate = duplicate.Hold("key2");
  EXPECT_EQ(*unique.Count("key"), 1U);
  EXPECT_EQ(*duplicate.Count("key"), 2U);

  // Scenario 7.
  held = {};
  EXPECT_EQ(unique.Lookup("key").error().code, Code::kNotFound);

  // Scenario 8.
  auto counter = unique.Hold("counter", 1);
  const auto increment = [](const Value& old) { return old.number() + 1; };
  EXPECT_EQ(*unique.Update("counter", increment), 2);

  // Scenario 9.
  EXPECT_THAT(*cluster_->Members(), ElementsAre(Field(&MemberInfo::node, 1),
                                                Field(&MemberInfo::node, 2),
                                                Field(&MemberInfo::node, 3)));
}

TEST_F(OriginalScenariosTest, ContinuesAfterAKillAndTheNodeRejoins) {
  auto users = cluster_->Unique("users");
  auto view = users.Watch();
  while (view.Lookup("user_123").empty()) ASSERT_TRUE(view.Next());

  // Scenario 10.
  third_->Kill();
  while (!view.Lookup("user_123").empty()) ASSERT_TRUE(view.Next());

  // Scenario 11. Without node 1, a majority exists only if node 3 has rejoined.
  auto before = users.Hold("before");
  EXPECT_TRUE(before) << before.error();
  StartThirdProcess();
  first_.reset();
  auto after = users.Hold("after");
  EXPECT_TRUE(after) << after.error();
  EXPECT_TRUE(users.Wait("user_123"));
}

}  // namespace
}  // namespace raregistry
