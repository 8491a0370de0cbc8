// How callbacks and handles end, and what the program is told about it.
#include <raregistry/actors.h>

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <latch>
#include <memory>
#include <optional>
#include <string>
#include <thread>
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

}  // namespace
}  // namespace raregistry
