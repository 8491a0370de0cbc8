// How callbacks and handles end, and what the program is told about it.
#include <raregistry/actors.h>

#include <chrono>
#include <functional>
#include <latch>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/restart_count.h"
#include "net/library/server_for_tests.h"
#include "net/library/wait_graph.h"

namespace raregistry {
namespace {

class LifetimesTest : public testing::Test {
 protected:
  Options Reporting() {
    Options options = InMemory();
    options.report = reports_.Sink();
    return options;
  }

  Channel<Error> reports_;
  Channel<Error> errors_;
  std::optional<Client> client_{Reporting()};
  Actors actors_{*client_, "notes"};
  UniqueRegistry names_ = client_->Unique("names");
};

TEST(RestartCountTest, CountsNestingAndRepetitionButNoFanOut) {
  internal::RestartCount nested;
  internal::RestartCount repeated;
  internal::RestartCount fan_out;
  for (int i = 0; i < 200; ++i) {
    EXPECT_EQ(nested.Begin(std::to_string(i)), i >= 100);
    EXPECT_EQ(repeated.Begin("same"), i >= 100);
    repeated.set_depth(1);
    EXPECT_FALSE(fan_out.Begin(std::to_string(i)));
    fan_out.set_depth(1);
  }
}

TEST_F(LifetimesTest, OnlyEndlessRetriesOfAClosedClientGetAnotherCode) {
  auto watch = actors_.Watch("k", "get");
  const Held held = names_.Hold("k");
  EXPECT_FALSE(actors_.client_closed() || names_.client_closed());
  client_.reset();
  EXPECT_TRUE(actors_.client_closed() && names_.client_closed());

  std::function<void(Error)> then;
  const auto pass = [&](const auto& result) { then(result.error()); };
  const std::vector<std::function<void()>> starts = {
      [&] { actors_.CallThen("k", "get", "", pass); },
      [&] { actors_.SendThen("k", "add", "", then); },
      [&] { static_cast<void>(actors_.Watch("k", "get", "", pass)); },
      [&] { names_.CallThen("k", "", pass); },
      [&] { names_.LookupThen("k", pass); },
      [&] { watch.NextThen(pass); },
      [&] { held.WaitThen(then); }};
  for (const auto& start : starts) {
    int restarts = 0;
    then = [&](const Error& error) {
      if (error.code != Code::kUnavailable) return errors_.Put(error);
      ++restarts;
      start();
    };
    start();
    EXPECT_EQ(restarts, 100);
    EXPECT_TRUE(Has(errors_.Take(), Code::kInvalid, "client_closed()"));
    then = errors_.Sink();
    for (int i = 0; i < 200; ++i) {
      start();
      ASSERT_TRUE(Has(errors_.Take(), Code::kUnavailable));
    }
  }
}

TEST(WaitGraphTest, RefusesOnlyTheWaitThatClosesACycle) {
  const int a = 1, b = 2, c = 3, d = 4;
  internal::WaitGraph graph;
  EXPECT_FALSE(graph.Add({&b, &a}, &a));
  EXPECT_TRUE(graph.Add({&a}, &b));
  EXPECT_TRUE(graph.Add({&a}, &b)) << "from a second thread";
  EXPECT_TRUE(graph.Add({&b}, &c));
  EXPECT_TRUE(graph.Add({&d}, &a));
  for (int i = 0; i < 2; ++i) {
    EXPECT_FALSE(graph.Add({&c}, &a));
    graph.Remove({&a}, &b);
  }
  EXPECT_TRUE(graph.Add({&c}, &a));
}

TEST_F(LifetimesTest, ACallbackThatOwnsItsHandleDoesNotWaitForItself) {
  struct Owner {
    ~Owner() { waited->Put(watch.CancelAndWait()); }
    Channel<bool>* waited = nullptr;
    Subscription<std::string> watch;
  };
  Channel<bool> waited;
  auto owner = std::make_shared<Owner>();
  owner->waited = &waited;
  owner->watch = actors_.Watch("k", "get");
  owner->watch.NextThen([owner](const auto&) {});
  owner = nullptr;
  const ActorHost host = actors_.Host(Notes());
  EXPECT_FALSE(waited.Take());
}

TEST_F(LifetimesTest, EachFinalErrorOfASubscriptionIsReportedOnce) {
  const ActorHost host = actors_.Host(Notes());
  ASSERT_TRUE(actors_.Call("k", "add", "a"));
  const auto ignore = [](const auto&) {};
  const auto write = actors_.Watch("k", "add", "", ignore);
  EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, "only a Read"));
  const auto keyless = actors_.Watch("", "get");
  EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, "empty"));
  const auto mistyped =
      actors_.Watch("k", Method<std::string, int>{"get"}, "", ignore);
  EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, "cannot be decoded"));
  actors_.Watch("k", "get").CancelAndWait();
  const auto healthy = actors_.Watch("k", "get", "", ignore);
  client_.reset();
  reports_.Put({});
  Error next = reports_.Take();
  if (Has(next, Code::kWaiting, "destructor")) next = reports_.Take();
  EXPECT_TRUE(Has(next, Code::kOk));
}

TEST_F(LifetimesTest, AFailureForWhichNobodyWaitsIsReported) {
  const Held first = names_.Hold("k");
  const Held returned = names_.Hold("");
  EXPECT_FALSE(client_->Unique("").List());
  const Held second = names_.BeginHold("k");
  EXPECT_TRUE(Has(reports_.Take(), Code::kAlreadyRegistered));
  const Held standby = client_->Duplicate("names").Standby(
      "k", [](const Message& message) { return message.text; });
  EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, "is unique"));
  const View view = client_->Unique("").Watch();
  EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, "is empty"));
}

TEST_F(LifetimesTest, AnOutageOfWatchesAndMonitorsIsReported) {
  ServerForTests server;
  const Options options{.endpoints = server.endpoint(),
                        .lease = std::chrono::milliseconds(300),
                        .report = reports_.Sink()};
  const auto ignore = [](const Change&) {};
  Client early(options);
  View view = early.Unique("names").Watch("", ignore);
  ASSERT_TRUE(view.Next());
  server.Stop();
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "the Watch callback"));
  Client late(options);
  late.Unique("names").Monitor({.key = "k", .token = 1}, ignore);
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "the Monitor callback"));
}

TEST_F(LifetimesTest, ManyBlockedCallbacksAreReportedButNotLimited) {
  constexpr int kCallbacks = 300;
  std::latch all(kCallbacks + 1);
  for (int i = 0; i < kCallbacks; ++i) {
    names_.LookupThen("k", [&](const auto&) { all.arrive_and_wait(); });
  }
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "256 callbacks"));
  all.arrive_and_wait();
  client_.reset();
}

}  // namespace
}  // namespace raregistry
