// How callbacks and handles end, and what the program is told about it.
#include <pthread.h>
#include <raregistry/actors.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <latch>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/restart_count.h"
#include "net/library/server_for_tests.h"
#include "net/library/wait_graph.h"

namespace raregistry {

struct NeverEncoded {};
template <>
struct Codec<NeverEncoded> {
  static bool Encode(const NeverEncoded&, std::string*) { return false; }
  static bool Decode(std::string_view, NeverEncoded*) { return false; }
};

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
  using enum internal::RestartCount::Verdict;
  for (int i = 0; i < 600; ++i) {
    const auto limited = i < 100 ? kPass : kRefuse;
    EXPECT_EQ(nested.Begin(std::to_string(i), i, i == 500),
              i < 500 ? limited : kDrop);
    EXPECT_EQ(repeated.Begin("same", 1, false), limited);
    repeated.set_depth(1);
    EXPECT_EQ(fan_out.Begin(std::to_string(i), 1, false), kPass);
    fan_out.set_depth(1);
  }
  nested.set_depth(1);
  for (int i = 0; i < 200; ++i) {
    EXPECT_NE(nested.Begin("unrelated", 1, false), kDrop);
  }
}

size_t CountIn(const std::string& text, const std::string& part) {
  const size_t at = text.find(part);
  return at == text.npos ? 0 : 1 + CountIn(text.substr(at + 1), part);
}

// The default stack would make the retries slow, and is too deep for TSan.
void RunOnStackOf(size_t bytes, std::function<void()> work) {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, bytes);
  const auto run = [](void* erased) -> void* {
    (*static_cast<std::function<void()>*>(erased))();
    return nullptr;
  };
  pthread_t thread;
  ASSERT_EQ(pthread_create(&thread, &attributes, run, &work), 0);
  pthread_join(thread, nullptr);
  pthread_attr_destroy(&attributes);
}

TEST_F(LifetimesTest, AChainOfCallbacksThatFitsTheStackReachesItsEnd) {
  client_.reset();
#if defined(__SANITIZE_THREAD__)
  int left = 1'000;  // A link has 37 frames, and TSan's own stack holds 65,536.
#else
  int left = 2'000;
#endif
  std::function<void(Error)> next = [&](const Error&) {
    if (--left > 0) actors_.SendThen(std::to_string(left), "add", "", next);
  };
  RunOnStackOf(64 << 20, [&] { next({}); });
  EXPECT_EQ(left, 0);
}

TEST_F(LifetimesTest, ACallbackThatIgnoresEveryCodeIsDroppedAndReportedOnce) {
  auto watch = actors_.Watch("k", "get");
  const Held held = names_.Hold("k");
  const DuplicateRegistry groups = client_->Duplicate("groups");
  const Held empty;
  Subscription<std::string> unused;
  UniqueRegistry moved = names_;
  Actors moved_actors = actors_;
  const std::tuple taken(std::move(moved), std::move(moved_actors));
  client_.reset();

  const Method<NeverEncoded, std::string> typed{"get"};
  std::function<void()> retry;
  const auto owned = std::make_shared<int>();
  const auto then = [&retry, owned](const auto&) { retry(); };
  // NOLINTBEGIN(bugprone-use-after-move)
  const std::vector<std::function<void()>> starts = {
      [&] { actors_.CallThen("k", "get", "", then); },
      [&] { actors_.SendThen("k", "add", "", then); },
      [&] { static_cast<void>(actors_.Watch("k", "get", "", then)); },
      [&] { actors_.CallThen("k", typed, {}, then); },
      [&] { actors_.SendThen("k", typed, {}, then); },
      [&] { names_.CallThen("k", "", then); },
      [&] { names_.CallThenWithin(std::chrono::seconds(1), "k", "", then); },
      [&] { names_.LookupThen("k", then); },
      [&] { names_.LookupThen("", then); },
      [&] { groups.LookupThen("k", then); },
      [&] { watch.NextThen(then); },
      [&] { held.WaitThen(then); },
      [&] { empty.WaitThen(then); },
      [&] { unused.NextThen(then); },
      [&] { moved.CallThen("k", "", then); },
      [&] { moved.LookupThen("k", then); },
      [&] { moved_actors.CallThen("k", "get", "", then); },
      [&] { moved_actors.SendThen("k", "add", "", then); },
      [&] { static_cast<void>(moved_actors.Watch("k", "get", "", then)); }};
  // NOLINTEND(bugprone-use-after-move)
  testing::internal::CaptureStderr();
  for (const auto& start : starts) {
    for (const int retries : {1, 2}) {
      int calls = 0;
      retry = [&] {
        ++calls;
        for (int i = 0; i < retries; ++i) start();
      };
      RunOnStackOf(2 << 20, start);
      EXPECT_GT(calls, 100) << &start - starts.data();
      EXPECT_EQ(owned.use_count(), 2) << &start - starts.data();
    }
  }
  const std::string reports = testing::internal::GetCapturedStderr();
  EXPECT_EQ(CountIn(reports, "Dropped the CallThen callback"), 1U) << reports;
  // The objects without a client share one report for the whole process.
  EXPECT_EQ(CountIn(reports, "Dropped a callback"), 1U) << reports;
  EXPECT_EQ(CountIn(reports, "Dropped"), 2U) << reports;
}

TEST_F(LifetimesTest, AMonitorWithAHandleReportsTheEndInBothKinds) {
  const DuplicateRegistry groups = client_->Duplicate("groups");
  Held name = names_.Hold("k", "old");
  Held member = groups.Hold("g");
  ASSERT_TRUE(Has(name.UpdateAndWait("new"), Code::kOk));
  const Registration found = *names_.Lookup("k");
  EXPECT_EQ(found.token, name.token());
  EXPECT_GT(found.modified(), found.token);
  EXPECT_EQ(found.modified(), found.revision);

  Channel<Change> ends;
  const auto put = [&](const Change& change) { ends.Put(change); };
  MonitorHandle first = names_.StartMonitor(found, put);
  MonitorHandle second = groups.StartMonitor(groups.Lookup("g")->at(0), put);
  const MonitorHandle moved = std::exchange(first, {});
  EXPECT_TRUE(first.CancelAndWait());
  name = {};
  EXPECT_EQ(ends.Take().registration.key, "k");
  member = {};
  EXPECT_EQ(ends.Take().registration.key, "g");
  EXPECT_TRUE(second.CancelAndWait());
}

TEST_F(LifetimesTest, ACanceledMonitorLeavesNoCallbackAndNoWatch) {
  ServerForTests server;
  Client client({.endpoints = server.endpoint()});
  const UniqueRegistry names = client.Unique("names");
  Held held = names.Hold("k");
  const Registration found = *names.Lookup("k");
  const auto await_watches = [&](uint64_t count) {
    while (server.Watches() != count) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  };
  const auto owned = std::make_shared<int>();
  const auto never = [owned](const Change&) { ADD_FAILURE(); };
  MonitorHandle destroyed = names.StartMonitor(found, never);
  MonitorHandle canceled = names.StartMonitor(found, never);
  await_watches(1);
  destroyed = {};
  EXPECT_EQ(owned.use_count(), 3);
  EXPECT_TRUE(canceled.CancelAndWait());
  EXPECT_EQ(owned.use_count(), 2);
  await_watches(0);

  // The monitors of a key share a watch, which a cancellation must not end.
  Channel<bool> ended;
  destroyed = names.StartMonitor(found, never);
  MonitorHandle kept =
      names.StartMonitor(found, [&](const Change&) { ended.Put(true); });
  await_watches(1);
  destroyed = {};
  held = {};
  EXPECT_TRUE(ended.Take());
  EXPECT_TRUE(kept.CancelAndWait());
}

TEST_F(LifetimesTest, AMonitorCanBeCanceledFromItsCallbackAndByOtherThreads) {
  Held held = names_.Hold("k");
  const Registration found = *names_.Lookup("k");
  Channel<bool> waited;
  std::latch assigned(1);
  MonitorHandle own;
  own = names_.StartMonitor(found, [&](const Change&) {
    assigned.wait();
    const bool result = own.CancelAndWait();
    own = {};
    waited.Put(result);
  });
  assigned.count_down();
  held = {};
  EXPECT_FALSE(waited.Take());

  // The registration has ended, so each callback races with its cancellation.
  for (int i = 0; i < 100; ++i) {
    std::latch begun(1);
    int steps = 0;
    MonitorHandle racing = names_.StartMonitor(found, [&](const Change&) {
      ++steps;
      begun.count_down();
      std::this_thread::yield();
      ++steps;
    });
    if (i % 2 == 0) begun.wait();
    ASSERT_TRUE(racing.CancelAndWait());
    ASSERT_NE(steps, 1);
  }
}

TEST_F(LifetimesTest, AMonitorHandleOutlivesItsClient) {
  const Held held = names_.Hold("k");
  const Registration found = *names_.Lookup("k");
  const auto owned = std::make_shared<int>();
  const auto ignore = [owned](const Change&) {};
  MonitorHandle before = names_.StartMonitor(found, ignore);
  const MonitorHandle only_destroyed = names_.StartMonitor(found, ignore);
  MonitorHandle invalid = names_.StartMonitor({}, ignore);
  EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, "empty"));
  client_.reset();
  MonitorHandle after = names_.StartMonitor(found, ignore);
  EXPECT_EQ(owned.use_count(), 2);
  EXPECT_TRUE(before.CancelAndWait());
  EXPECT_TRUE(invalid.CancelAndWait());
  EXPECT_TRUE(after.CancelAndWait());
}

TEST(VariablesTest, AClientAndAMemberWarnOfTheirMisspelledVariables) {
  setenv("RAREGISTRY_MUTAL_TLS", "private", 1);
  setenv("RAREGISTRY_CLEINT_TLS", "private", 1);
  testing::internal::CaptureStderr();
  for (int i = 0; i < 2; ++i) const Client client(InMemory());
  const std::string of_client = testing::internal::GetCapturedStderr();
  testing::internal::CaptureStderr();
  { const Member member({.cluster = "memory:variables"}); }
  const std::string of_member = testing::internal::GetCapturedStderr();
  unsetenv("RAREGISTRY_MUTAL_TLS");
  unsetenv("RAREGISTRY_CLEINT_TLS");
  EXPECT_EQ(of_client,
            "raregistry: the environment variable \"RAREGISTRY_MUTAL_TLS\" is "
            "not a setting and is ignored; did you mean "
            "RAREGISTRY_MUTUAL_TLS?\n");
  EXPECT_EQ(CountIn(of_member, "did you mean"), 1U) << of_member;
  EXPECT_EQ(CountIn(of_member, "mean RAREGISTRY_CLIENT_TLS?"), 1U);
  EXPECT_EQ(CountIn(of_member, "private"), 0U);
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
