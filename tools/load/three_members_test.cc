// Tests the main uses of a registry on three real members, with each client at
// a different member. These simulator rules check the same uses under faults:
//   a unique name            one_believer, tokens_rise (sim/workloads/names)
//   many start at once       OneOfTwoHundredServes (sim/workloads/names)
//   a duplicate name         one_step, held_when_told (sim/workloads/names)
//   the end of a program     registered_for_nobody (sim/workloads/names)
//   updates                  the linearizability of all commands (sim)
//   calls by name            call_rules.h, serves (sim/workloads/names)
#include <raregistry/client.h>

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"

namespace raregistry::tools {
namespace {

class ThreeMembersTest : public testing::Test {
 protected:
  void SetUp() override {
    auto cluster = LocalCluster::Create(
        {.registryd = "tools/registryd", .folder = directory_.path()});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    ASSERT_TRUE(cluster_->StartAll().ok());
    for (size_t i = 0; i < cluster_->size(); ++i) {
      clients_.push_back(std::make_unique<Client>(Options{
          .endpoints = cluster_->client_address(i) + "," +
                       cluster_->client_address((i + 1) % cluster_->size()),
          .timeout = std::chrono::seconds(20)}));
    }
  }

  TemporaryFolder directory_{"three-members-test-"};
  std::unique_ptr<LocalCluster> cluster_;
  std::vector<std::unique_ptr<Client>> clients_;
};

TEST_F(ThreeMembersTest, AUniqueNameHasOneHolder) {
  auto first = clients_[0]->Unique("names");
  Held held = first.Hold("a", "one");
  ASSERT_TRUE(held) << held.error();
  const Held refused = clients_[1]->Unique("names").Hold("a", "two");
  EXPECT_EQ(refused.error().code, Code::kAlreadyRegistered);
  EXPECT_EQ(refused.error().holder->value, Value("one"));
  EXPECT_EQ(clients_[2]->Unique("names").Lookup("a")->value, Value("one"));
  held = {};
  EXPECT_EQ(first.Lookup("a").error().code, Code::kNotFound);
  EXPECT_TRUE(clients_[1]->Unique("names").Hold("a", "two").token() > 0);
}

TEST_F(ThreeMembersTest, ManyStartAtOnceAndOneRuns) {
  std::vector<std::future<Held>> starts;
  for (int i = 0; i < 30; ++i) {
    starts.push_back(std::async(std::launch::async, [this, i] {
      return clients_[i % 3]->Unique("servers").Start(
          "one", [i](const Message&) { return std::to_string(i); });
    }));
  }
  std::vector<Held> all;
  int runs = -1;
  for (size_t i = 0; i < starts.size(); ++i) {
    all.push_back(starts[i].get());
    if (all.back()) {
      EXPECT_EQ(runs, -1) << "two run";
      runs = static_cast<int>(i);
    } else {
      EXPECT_EQ(all.back().error().code, Code::kAlreadyRegistered);
      EXPECT_TRUE(all.back().error().holder.has_value());
    }
  }
  for (const auto& client : clients_) {
    EXPECT_EQ(*client->Unique("servers").Call("one", ""), std::to_string(runs));
  }
}

TEST_F(ThreeMembersTest, ADuplicateNameHasManyHolders) {
  std::vector<Held> workers;
  for (size_t i = 0; i < clients_.size(); ++i) {
    workers.push_back(clients_[i]->Duplicate("workers").Start(
        "resize", [i](const Message&) { return std::to_string(i); }));
    ASSERT_TRUE(workers.back()) << workers.back().error();
  }
  auto seen = clients_[0]->Duplicate("workers");
  EXPECT_EQ(seen.Lookup("resize")->size(), 3u);
  const auto replies = seen.CallAll("resize", "");
  ASSERT_TRUE(replies) << replies.error();
  for (size_t i = 0; i < replies->size(); ++i) {
    EXPECT_EQ(*replies->at(i).reply, std::to_string(i));
  }
  clients_[2].reset();
  EXPECT_EQ(seen.Lookup("resize")->size(), 2u);
}

TEST_F(ThreeMembersTest, TheEndOfAProgramIsTold) {
  const Held held = clients_[0]->Unique("names").Hold("a", "one");
  auto watching = clients_[1]->Unique("names");
  const auto found = watching.Lookup("a");
  ASSERT_TRUE(found) << found.error();
  std::promise<Change> ended;
  watching.Monitor(*found,
                   [&ended](const Change& change) { ended.set_value(change); });
  clients_[0].reset();
  const Change change = ended.get_future().get();
  EXPECT_TRUE(change.gone);
  EXPECT_EQ(change.registration.token, found->token);
  EXPECT_EQ(watching.Lookup("a").error().code, Code::kNotFound);
}

TEST_F(ThreeMembersTest, NoUpdateIsLost) {
  const Held held = clients_[0]->Unique("counters").Hold("visits", 0);
  ASSERT_TRUE(held) << held.error();
  std::vector<std::thread> adders;
  for (const auto& client : clients_) {
    adders.emplace_back([&client] {
      auto counters = client->Unique("counters");
      for (int i = 0; i < 100; ++i) EXPECT_TRUE(counters.Add("visits", 1));
    });
  }
  for (std::thread& adder : adders) adder.join();
  EXPECT_EQ(clients_[1]->Unique("counters").Lookup("visits")->value,
            Value(300));
}

// The server still responds under its name after the leader is killed.
TEST_F(ThreeMembersTest, AServerIsCalledByItsName) {
  const Held held = clients_[0]->Unique("users").Start(
      "ann", [balance = 100](const Message& message) mutable {
        if (message.text == "deposit") balance += 5;
        return std::to_string(balance);
      });
  ASSERT_TRUE(held) << held.error();
  EXPECT_EQ(*clients_[1]->Unique("users").Call("ann", "deposit"), "105");
  cluster_->Kill(cluster_->FindLeader());
  EXPECT_EQ(*clients_[1]->Unique("users").Call("ann", "deposit"), "110");
  const auto reply = clients_[2]->Unique("users").Call("ann", "deposit");
  ASSERT_TRUE(reply) << reply.error();
  EXPECT_EQ(*reply, "115");
  EXPECT_TRUE(held) << held.error();
}

}  // namespace
}  // namespace raregistry::tools
