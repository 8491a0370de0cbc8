// Names that a program lists, waits for and watches, against a member in this
// process.
#include <raregistry/client.h>

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

using raregistry::Client;
using raregistry::Code;
using raregistry::Held;
using raregistry::Options;
using raregistry::Registration;
using raregistry::View;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;

std::vector<std::string> KeysOf(const std::vector<Registration>& all) {
  std::vector<std::string> keys;
  for (const Registration& one : all) keys.push_back(one.key);
  return keys;
}

class ViewTest : public testing::Test {
 protected:
  Options ToServer() {
    return {.endpoints = server_.endpoint(), .timeout = seconds(20)};
  }

  raregistry::ServerForTests server_;
};

TEST_F(ViewTest, ListsOldestFirst) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  EXPECT_THAT(KeysOf(*services.List()), IsEmpty());
  const Held db = services.Hold("db-2", 1);
  Held web = services.Hold("a-web", 2);
  const Held other = services.Hold("db", 3);
  EXPECT_THAT(KeysOf(*services.List()), ElementsAre("db-2", "a-web", "db"));
  EXPECT_THAT(KeysOf(*services.List("db")), ElementsAre("db-2", "db"));
  for (int i = 0; i < 100; ++i) {
    web = {};
    ASSERT_THAT(KeysOf(*services.List()), ElementsAre("db-2", "db"));
    web = services.Hold("web", i);
    ASSERT_EQ(services.List("web")->at(0).value, i);
  }
  EXPECT_EQ(cluster.Duplicate("services").List().error().code, Code::kInvalid);
}

TEST_F(ViewTest, WaitsForAName) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  EXPECT_EQ(services.Wait("db", milliseconds(0)).error().code, Code::kNotFound);
  auto waits = std::async(std::launch::async,
                          [&services] { return services.Wait("db"); });
  const Held held = services.Hold("db", "here");
  const auto found = waits.get();
  ASSERT_TRUE(found) << found.error();
  EXPECT_EQ(found->value, "here");
  EXPECT_EQ(found->token, held.token());
  EXPECT_EQ(services.Wait("db", milliseconds(0))->value, "here");
}

// Also of a registry that begins later.
TEST_F(ViewTest, AWatchFollows) {
  Client cluster(ToServer());
  auto workers = cluster.Duplicate("workers");
  View pool = workers.Watch();
  ASSERT_TRUE(pool.Next());
  EXPECT_TRUE(pool.current());
  EXPECT_THAT(pool.List(), IsEmpty());
  const auto wait_for = [&pool](size_t count) {
    while (pool.Lookup("resize").size() != count) ASSERT_TRUE(pool.Next());
  };
  Held one = workers.Hold("resize", "a");
  const Held two = workers.Hold("resize", "b");
  wait_for(2);
  one = {};
  wait_for(1);
  EXPECT_EQ(pool.List().at(0).value, "b");
  // No news is lost while a member is away.
  server_.Stop();
  server_.Start();
  const Held three = workers.Hold("resize", "c");
  wait_for(2);
}

TEST_F(ViewTest, EndsWithItsClientAndStaysReadable) {
  auto cluster = std::make_unique<Client>(ToServer());
  auto services = cluster->Unique("services");
  const Held held = services.Hold("db", "here");
  View view = services.Watch("d");
  ASSERT_TRUE(view.Next());
  auto ends = std::async(std::launch::async, [view]() mutable {
    while (view.Next()) {
    }
  });
  cluster.reset();
  ends.get();
  EXPECT_FALSE(view.current());
  EXPECT_EQ(view.List().at(0).value, "here");
  EXPECT_EQ(services.List().error().code, Code::kUnavailable);
  EXPECT_FALSE(services.Watch().Next());
}

TEST_F(ViewTest, EndsWithItsPermission) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  const Held held = services.Hold("db", "here");
  View all = services.Watch();
  View own = services.Watch("web");
  ASSERT_TRUE(all.Next());
  server_.AllowOnly("write:services:web");
  const Held lock = services.Lock("db");
  for (const raregistry::Error& error :
       {services.List().error(), services.Wait("db").error(),
        services.Lookup("db").error(), services.Call("db", "").error(),
        lock.error()}) {
    ASSERT_EQ(error.code, Code::kInvalid) << error;
    EXPECT_THAT(testing::PrintToString(error),
                testing::HasSubstr("has write:services:web"));
  }
  while (all.Next()) {
  }
  EXPECT_FALSE(all.current());
  const Held web = services.Hold("web", "there");
  while (own.List().empty()) ASSERT_TRUE(own.Next());
}

}  // namespace
