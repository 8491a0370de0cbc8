// The loss of a name as an event: LostThen, AsyncLost and stop_token.
#define RAREGISTRY_ASIO
#include <raregistry/async.h>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/system_executor.hpp>
#include <chrono>
#include <optional>
#include <stop_token>
#include <string>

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

}  // namespace
}  // namespace raregistry
