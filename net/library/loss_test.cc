// The loss of a name as an event: LostThen, AsyncLost and stop_token.
#define RAREGISTRY_ASIO
#include <raregistry/async.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/system_executor.hpp>
#include <atomic>
#include <chrono>
#include <functional>
#include <latch>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/server_for_tests.h"

namespace raregistry {
namespace {

class LossTest : public testing::Test {
 protected:
  Options WithShortLease() {
    return {.endpoints = server_.endpoint(),
            .lease = std::chrono::seconds(2),
            .timeout = std::chrono::seconds(20),
            .report = reports_.Sink()};
  }
  auto Handler() {
    return asio::bind_executor(asio::system_executor(), losses_.Sink());
  }

  Channel<Error> losses_;
  Channel<Error> reports_;
  ServerForTests server_;
};

TEST_F(LossTest, AnOutageEndsALockAndInterruptsOtherNames) {
  Client cluster(WithShortLease());
  const UniqueRegistry names = cluster.Unique("names");
  Held lock = names.Lock("lock");
  const Held name = names.Hold("name");
  const Held server = names.Start("server", [](const Message&) { return ""; });
  ASSERT_TRUE(lock && name && server);
  const std::stop_token of_name = name.stop_token();
  EXPECT_TRUE(of_name == name.stop_token());
  lock.LostThen(losses_.Sink());
  AsyncLost(server, Handler());

  server_.Stop();
  EXPECT_TRUE(Has(losses_.Take(), Code::kUnavailable, "is lost"));
  EXPECT_TRUE(Has(losses_.Take(), Code::kUnavailable, "is lost"));
  PollUntil([&] { return of_name.stop_requested(); });
  EXPECT_TRUE(Has(reports_.Take(), Code::kUnavailable, "\"lock\""));
  EXPECT_TRUE(Has(lock.UpdateAndWait("late"), Code::kUnavailable, "is lost"));
  EXPECT_TRUE(Has(name.error(), Code::kWaiting));
  EXPECT_TRUE(name.stop_token().stop_requested());
  name.LostThen(losses_.Sink());
  EXPECT_TRUE(Has(losses_.Take(), Code::kUnavailable, "the name again"));

  server_.Start();
  const Held next = names.Lock("lock");
  EXPECT_TRUE(next) << next.error();
  EXPECT_TRUE(Has(lock.error(), Code::kUnavailable, "is lost"));
  PollUntil([&] { return name && server; });
  EXPECT_FALSE(name.stop_token().stop_requested());
}

TEST_F(LossTest, AnOperatorCausesTheEvent) {
  Client cluster(WithShortLease());
  const Held removed = cluster.Duplicate("pool").Hold("removed");
  const Held ended = cluster.Unique("names").Lock("ended");
  removed.LostThen(losses_.Sink());
  ended.LostThen(losses_.Sink());
  server_.TakeAway("pool", "removed");
  EXPECT_TRUE(Has(losses_.Take(), Code::kNotFound, "operator removed"));
  server_.EndHolders("names", "ended");
  EXPECT_TRUE(Has(losses_.Take(), Code::kUnavailable, "\"ended\""));
}

TEST_F(LossTest, AnUpdateATimeoutAndACancellationAreNoLoss) {
  Client cluster(InMemory());
  Held member = cluster.Duplicate("pool").Hold("member");
  const std::stop_token token = member.stop_token();
  EXPECT_TRUE(Has(member.UpdateAndWait("new"), Code::kOk));
  const Held lock = cluster.Unique("names").Lock("lock");
  AsyncLostWithin(std::chrono::milliseconds(1), lock, Handler());
  EXPECT_TRUE(Has(losses_.Take(), Code::kWaiting, "timed out"));
  asio::cancellation_signal cancel;
  AsyncLost(lock, asio::bind_cancellation_slot(cancel.slot(), Handler()));
  cancel.emit(asio::cancellation_type::terminal);
  EXPECT_TRUE(Has(losses_.Take(), Code::kWaiting, "canceled"));
  EXPECT_TRUE(lock) << lock.error();
  EXPECT_FALSE(token.stop_requested());
}

TEST_F(LossTest, ANameThatIsReleasedOrRefusedIsLost) {
  Client cluster(InMemory());
  const UniqueRegistry names = cluster.Unique("names");
  Held first = names.Lock("lock");
  Held second = names.BeginLock("lock");
  const std::stop_token of_first = first.stop_token();
  const std::stop_token of_second = second.stop_token();
  const Held refused = names.Hold("lock");
  refused.LostThen(losses_.Sink());
  EXPECT_TRUE(Has(losses_.Take(), Code::kAlreadyRegistered));

  first = {};
  PollUntil([&] { return of_first.stop_requested() && second; });
  EXPECT_TRUE(first.stop_token().stop_requested());
  EXPECT_FALSE(of_second.stop_requested());
  EXPECT_TRUE(second.CancelAndWait());
  EXPECT_TRUE(of_second.stop_requested());
}

TEST_F(LossTest, TheEndOfAClientStopsTheWorkBeforeItReleasesTheLock) {
  Client other(InMemory());
  std::optional<Client> cluster(InMemory());
  const Held lock = cluster->Unique("names").Lock("lock");
  lock.WaitThen([&, token = lock.stop_token()](const Error&) {
    PollUntil([&] { return token.stop_requested(); });
    losses_.Put(other.Unique("names").Lookup("lock").error());
  });
  cluster.reset();
  EXPECT_TRUE(Has(losses_.Take(), Code::kOk));
  EXPECT_FALSE(other.Unique("names").Lookup("lock"));
}

// Returns once ~Client postpones ordinary callbacks, which shows in a callback
// that is due immediately, but has not run after many requests.
void WaitUntilCallbacksArePostponed(const Held& lost,
                                    const UniqueRegistry& names) {
  PollUntil([&] {
    const auto ran = std::make_shared<std::atomic<bool>>(false);
    lost.WaitThen([ran](const Error&) { *ran = true; });
    for (int i = 0; i < 20 && !*ran; ++i) {
      static_cast<void>(names.Lookup("lock"));
    }
    return !*ran;
  });
}

TEST_F(LossTest, AnEventRequestedDuringTheEndOfAClientPrecedesTheRelease) {
  Client other(InMemory());
  std::optional<Client> cluster(InMemory());
  const UniqueRegistry names = cluster->Unique("names");
  const Held lock = names.Lock("lock");
  const auto look = [&] {
    losses_.Put(other.Unique("names").Lookup("lock").error());
  };
  std::atomic<bool> told = false;
  int left = 5;
  std::function<void(Error)> nested = [&](const Error&) {
    static_cast<void>(other.Unique("names").Lookup("lock"));
    if (--left == 0) return look();
    lock.LostThen(nested);
  };
  lock.LostThen([&](const Error&) {
    WaitUntilCallbacksArePostponed(lock, names);
    AsyncLost(lock, asio::bind_executor(asio::system_executor(),
                                        [&](const Error&) { told = true; }));
    PollUntil([&] { return told.load(); });
    look();
    lock.LostThen(nested);
  });
  cluster.reset();
  EXPECT_TRUE(Has(losses_.Take(), Code::kOk));
  EXPECT_TRUE(Has(losses_.Take(), Code::kOk));
  EXPECT_FALSE(other.Unique("names").Lookup("lock"));
}

TEST_F(LossTest, AClientEndsAlthoughItsCallbacksAlwaysAskForTheNextEvent) {
  std::optional<Client> cluster(WithShortLease());
  const UniqueRegistry names = cluster->Unique("names");
  const Held same = names.Lock("same");
  const Held first = names.Lock("fresh");
  std::function<void(Error)> repeat = [&](const Error&) {
    same.LostThen(repeat);
  };
  std::function<void(Error)> relock = [&](const Error&) {
    const Held next = names.BeginLock("fresh");
    next.LostThen(relock);
  };
  same.LostThen(repeat);
  first.LostThen(relock);
  cluster.reset();
  EXPECT_FALSE(same || first);
}

TEST_F(LossTest, ALockIsNotUpdatedAfterItsLoss) {
  std::optional<Client> cluster(InMemory());
  const UniqueRegistry names = cluster->Unique("names");
  Held lock = names.Lock("lock", "old");
  Held marker = names.Lock("marker");
  std::string value;
  lock.LostThen([&](const Error&) {
    lock.Update("late");
    EXPECT_TRUE(Has(marker.UpdateAndWait("later"), Code::kOk));
    if (const auto found = names.Lookup("lock")) value = found->value.text();
  });
  cluster.reset();
  EXPECT_EQ(value, "old");
}

TEST_F(LossTest, AStopTokenDoesNotWaitBehindBlockedCallbacks) {
  constexpr int kNames = 500;
  std::atomic<int> started = 0;
  std::latch stopped(1);
  std::vector<Held> locks;
  Client cluster(WithShortLease());
  locks.reserve(kNames);
  for (int i = 0; i < kNames; ++i) {
    locks.push_back(cluster.Unique("names").BeginLock(std::to_string(i)));
  }
  for (const Held& lock : locks) {
    PollUntil([&] { return lock.token() != 0; });
    lock.LostThen([&](const Error&) {
      ++started;
      stopped.wait();
    });
  }
  const std::stop_callback on_stop(locks.back().stop_token(), [&] {
    EXPECT_LT(started, kNames / 2);
    stopped.count_down();
  });
  server_.Stop();
  stopped.wait();
  server_.Start();
}

}  // namespace
}  // namespace raregistry
