// Counts, keys, metadata, members and errors, against a member in this process.
#include <raregistry/client.h>

#include <chrono>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

using raregistry::Change;
using raregistry::Client;
using raregistry::Code;
using raregistry::Error;
using raregistry::Held;
using raregistry::Value;
using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;

class QueriesTest : public testing::Test {
 protected:
  raregistry::Options ToServer() {
    return {.endpoints = server_.endpoint(),
            .timeout = seconds(20),
            .report = [](const Error&) {}};
  }

  raregistry::ServerForTests server_;
  Client cluster_{ToServer()};
  raregistry::UniqueRegistry names_ = cluster_.Unique("names");
  raregistry::DuplicateRegistry workers_ = cluster_.Duplicate("workers");
};

TEST_F(QueriesTest, CountsAKeyAndAPrefix) {
  EXPECT_EQ(*names_.Count("db"), 0u);
  EXPECT_EQ(*workers_.CountAll(), 0u);
  EXPECT_THAT(*names_.Keys(), ElementsAre());
  Held held[] = {workers_.Hold("db"), workers_.Hold("db"),
                 workers_.Hold("db-2"), workers_.Hold("a"),
                 names_.Hold("db-2")};
  EXPECT_EQ(*workers_.CountAll("db"), 3u);
  EXPECT_EQ(*workers_.CountAll(), 4u);
  EXPECT_THAT(*workers_.Keys(), ElementsAre("a", "db", "db-2"));
  EXPECT_THAT(*workers_.Keys("db"), ElementsAre("db", "db-2"));
  EXPECT_EQ(*names_.Count("db"), 0u);
  EXPECT_EQ(*names_.Count("db-2"), 1u);
  for (int n = 0; n < 20; ++n) {
    held[0].Update(n);
    EXPECT_EQ(*workers_.Count("db"), 2u);
  }
  EXPECT_EQ(cluster_.Unique("workers").Count("db").error().code,
            Code::kInvalid);
}

TEST_F(QueriesTest, CountsMoreHoldersThanALookupReturns) {
  std::vector<Held> held(14);
  for (Held& one : held) one = workers_.Hold("w", std::string(60'000, 'x'));
  held.push_back(workers_.Hold("w2"));
  EXPECT_EQ(*workers_.Count("w"), 14u);
  EXPECT_THAT(*workers_.Keys("w"), ElementsAre("w", "w2"));
}

TEST_F(QueriesTest, ListsKeysInPages) {
  Client cluster({.endpoints = "memory:pages", .timeout = seconds(20)});
  const auto names = cluster.Unique("names");
  std::vector<std::string> keys;
  std::vector<Held> held;
  for (int n = 1'000; n < 2'100; ++n) {
    keys.push_back("a key of some length " + std::to_string(n));
    held.push_back(names.Hold(keys.back()));
  }
  EXPECT_EQ(*names.Keys(), keys);
  held.push_back(names.Hold("other"));
  EXPECT_EQ(*names.Keys("a key"), keys);
}

TEST_F(QueriesTest, WaitsForADuplicateHolder) {
  EXPECT_EQ(workers_.Wait("w", seconds(0)).error().code, Code::kNotFound);
  auto found = std::async([&] { return workers_.Wait("w"); });
  const Held held = workers_.Hold("w", 5);
  EXPECT_EQ(found.get()->at(0).value, Value(5));
}

TEST_F(QueriesTest, AMonitorFollowsADuplicateHolderThroughItsUpdates) {
  std::promise<Change> ended[2];
  Client watcher(ToServer());
  const auto watched = watcher.Duplicate("workers");
  Held held = workers_.Hold("w", 0);
  const Held other = workers_.Hold("w", -1);
  const raregistry::Registration first = watched.Lookup("w")->at(0);
  for (int n = 0; n < 2; ++n) {
    // The second monitor begins when its registration is long replaced.
    watched.Monitor(first, [&ended, n](const Change& change) {
      ended[n].set_value(change);
    });
    for (int value = 1; value <= 10; ++value) {
      ASSERT_EQ(held.UpdateAndWait(n * 10 + value).code, Code::kOk);
      ASSERT_TRUE(watched.Lookup("w"));
    }
  }
  held = {};
  for (std::promise<Change>& one : ended) {
    const Change change = one.get_future().get();
    EXPECT_EQ(change.registration.value, Value(20));
    EXPECT_EQ(change.reason, raregistry::Reason::kUnregistered);
  }
}

TEST_F(QueriesTest, MetadataOutlivesItsProgram) {
  EXPECT_EQ(names_.Metadata("owner").error().code, Code::kNotFound);
  EXPECT_EQ(names_.RemoveMetadata("owner").code, Code::kOk);
  EXPECT_EQ(Client(ToServer()).Unique("names").SetMetadata("owner", "ann").code,
            Code::kOk);
  EXPECT_EQ(*names_.Metadata("owner"), Value("ann"));
  EXPECT_EQ(*names_.CountAll(), 0u);
  EXPECT_THAT(names_.SetMetadata("big", std::string(65'536, 'x')).message,
              testing::HasSubstr("65536 bytes of metadata"));
  EXPECT_EQ(names_.RemoveMetadata("owner").code, Code::kOk);
  EXPECT_EQ(names_.Metadata("owner").error().code, Code::kNotFound);
  EXPECT_EQ(workers_.SetMetadata("size", 3).code, Code::kOk);
  EXPECT_EQ(*workers_.Metadata("size"), Value(3));
  EXPECT_EQ(cluster_.Unique("workers").SetMetadata("size", 4).code,
            Code::kInvalid);
}

TEST_F(QueriesTest, LooksUpWithAStatedStaleness) {
  const Held held[] = {names_.Hold("a", 1), workers_.Hold("w", 2)};
  EXPECT_EQ(names_.LookupStale("a", seconds(5))->value, Value(1));
  EXPECT_EQ(names_.LookupStale("a", seconds(0))->value, Value(1));
  EXPECT_EQ(
      names_.LookupStale("b", std::chrono::milliseconds::max()).error().code,
      Code::kNotFound);
  EXPECT_EQ(workers_.LookupStale("w", seconds(5))->at(0).value, Value(2));
}

TEST_F(QueriesTest, ListsTheMembers) {
  const auto members = *cluster_.Members();
  ASSERT_EQ(members.size(), 1u);
  EXPECT_EQ(members[0].node, 1);
  EXPECT_EQ(members[0].role, raregistry::Role::kVoter);
  EXPECT_TRUE(members[0].leader);
}

TEST_F(QueriesTest, AViewSaysWhyItIsNotCurrent) {
  const Held held = workers_.Hold("w");
  auto wrong = cluster_.Unique("workers").Watch();
  EXPECT_FALSE(wrong.Next());
  EXPECT_EQ(wrong.error().code, Code::kInvalid);
  EXPECT_FALSE(wrong.error().permission_denied);
  server_.Stop();
  auto view = names_.Watch();
  EXPECT_EQ(view.error().code, Code::kWaiting);
  server_.Start();
  ASSERT_TRUE(view.Next());
  EXPECT_EQ(view.error().code, Code::kOk);
}

TEST_F(QueriesTest, EveryCallShowsAMissingPermission) {
  Held before = names_.Hold("a", 1);
  const Held worker = workers_.Hold("w");
  server_.AllowOnly("read:other");
  const auto echo = [](const raregistry::Message& message) {
    return message.text;
  };
  const auto same = [](const Value& value) { return value; };
  const Held held[] = {names_.Hold("b"), names_.Lock("c"),
                       names_.Start("d", echo)};
  std::promise<Error> reported;
  raregistry::Options options = ToServer();
  options.report = [&](const Error& error) { reported.set_value(error); };
  Client watcher(options);
  auto view = watcher.Unique("names").Watch();
  EXPECT_FALSE(view.Next());
  const Error errors[] = {held[0].error(),
                          held[1].error(),
                          held[2].error(),
                          view.error(),
                          reported.get_future().get(),
                          before.UpdateAndWait(2),
                          before.error(),
                          names_.Update("a", same).error(),
                          names_.Add("a", 1).error(),
                          names_.Lookup("a").error(),
                          names_.LookupStale("a", seconds(1)).error(),
                          names_.List().error(),
                          names_.Wait("a").error(),
                          names_.Call("a", "").error(),
                          names_.Count("a").error(),
                          names_.CountAll().error(),
                          names_.Keys().error(),
                          names_.Metadata("m").error(),
                          names_.SetMetadata("m", 1),
                          workers_.CallAll("w", "").error(),
                          workers_.SendAll("w", "").error()};
  for (const Error& error : errors) {
    EXPECT_TRUE(error.permission_denied) << error;
    EXPECT_EQ(error.code, Code::kInvalid) << error;
  }
}

TEST_F(QueriesTest, ACallNamesTheCallPermission) {
  const auto echo = [](const raregistry::Message&) { return ""; };
  const Held held[] = {names_.Start("a", echo), workers_.Start("w", echo)};
  server_.AllowOnly("read:workers");
  std::promise<Error> reported;
  raregistry::Options options = ToServer();
  options.report = [&](const Error& error) { reported.set_value(error); };
  Client caller(options);
  const auto workers = caller.Duplicate("workers");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(*workers.SendAll("w", ""), 0u);
  const Error notice = reported.get_future().get();
  const Error called = workers.CallAll("w", "")->at(0).reply.error();
  EXPECT_EQ(notice.code, Code::kWaiting);
  EXPECT_EQ(called.code, Code::kNotFound);
  for (const Error& error : {notice, called}) {
    EXPECT_TRUE(error.permission_denied) << error;
    EXPECT_THAT(error.message, HasSubstr("needs call:workers:w"));
  }
  EXPECT_THAT(caller.Unique("names").Call("a", "").error().message,
              HasSubstr("needs call:names:a"));
}

TEST_F(QueriesTest, AStandbyWithoutASessionSaysWhyItWaits) {
  server_.AllowOnly("write:names");
  raregistry::Options options = ToServer();
  options.secret = "not the secret of any account";
  Client outsider(options);
  const Held held = outsider.Unique("names").Standby(
      "a", [](const raregistry::Message&) { return ""; });
  while (!held.error().permission_denied) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  EXPECT_EQ(held.error().code, Code::kWaiting);
  EXPECT_THAT(held.error().message, HasSubstr("no account has this secret"));
}

TEST_F(QueriesTest, AWrongSecretCountsAsAMissingPermission) {
  server_.AllowOnly("write:names");
  raregistry::Options options = ToServer();
  options.secret = "not the secret of any account";
  Client outsider(options);
  const auto names = outsider.Unique("names");
  const Held held[] = {
      names.Hold("a"), names.Lock("b"),
      names.Start("c", [](const raregistry::Message&) { return ""; })};
  for (const Error& error :
       {held[0].error(), held[1].error(), held[2].error(),
        names.Call("a", "").error(), outsider.Members().error()}) {
    EXPECT_TRUE(error.permission_denied) << error;
  }
  EXPECT_EQ(held[2].error().code, Code::kUnavailable);
}

}  // namespace
