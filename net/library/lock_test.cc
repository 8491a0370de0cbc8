// Locks, monitors, functions that watch, and names whose program was killed.
#include <raregistry/client.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <future>
#include <latch>
#include <memory>
#include <mutex>
#include <sstream>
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
using raregistry::Held;
using raregistry::Options;
using raregistry::View;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::ElementsAre;

// Collects what a function is told.
class Told {
 public:
  void Add(const Change& change) {
    std::ostringstream line;
    line << change;
    const std::lock_guard<std::mutex> lock(mutex_);
    lines_.push_back(line.str());
    changed_.notify_all();
  }
  std::vector<std::string> WaitFor(size_t count) {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [&] { return lines_.size() >= count; });
    return lines_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> lines_;
};

class LockTest : public testing::Test {
 protected:
  Options ToServer() {
    return {.endpoints = server_.endpoint(), .timeout = seconds(20)};
  }

  raregistry::ServerForTests server_;
};

// The copies together exceed what a client may have in flight.
TEST_F(LockTest, ALargeMessageReachesEveryServer) {
  Client cluster(ToServer());
  auto topics = cluster.Duplicate("topics");
  std::latch received(200);
  std::vector<Held> servers(100);
  for (Held& server : servers) {
    server = topics.Start("news", [&](const raregistry::Message&) {
      received.count_down();
      return std::string();
    });
  }
  const std::string large(1'000'000, 'x');
  EXPECT_EQ(*topics.SendAll("news", large), 100U);
  const auto replies = topics.CallAll("news", large);
  for (const auto& one : *replies) {
    ASSERT_TRUE(one.reply) << one.reply.error();
  }
  received.wait();
}

TEST_F(LockTest, SaysThatItsQueueIsFull) {
  Client cluster(ToServer());
  auto locks = cluster.Unique("locks");
  const Held first = locks.Lock("busy");
  std::vector<Held> waiting(1'000);
  for (Held& one : waiting) {
    one = locks.Standby(
        "busy", [](const raregistry::Message&) { return std::string(); });
  }
  ASSERT_TRUE(locks.Lookup("busy"));  // It follows the earlier requests.
  const Held refused = locks.Lock("busy");
  EXPECT_THAT(refused.error().message,
              testing::HasSubstr("its queue is full. At most 1000 callers"));
}

TEST_F(LockTest, GoesToTheNextInTheOrderOfAsking) {
  Client cluster(ToServer());
  Client other(ToServer());
  auto locks = cluster.Unique("locks");
  auto theirs = other.Unique("locks");
  Held first = locks.Lock("nightly", "first");
  ASSERT_TRUE(first) << first.error();

  const Held refused = theirs.Lock("nightly", "no", milliseconds(0));
  EXPECT_EQ(refused.error().code, Code::kAlreadyRegistered);
  EXPECT_EQ(refused.error().holder->value, "first");
  const Held late = theirs.Lock("nightly", "late", milliseconds(30));
  EXPECT_EQ(late.error().code, Code::kAlreadyRegistered);

  auto second = std::async(std::launch::async,
                           [&] { return theirs.Lock("nightly", "second"); });
  // A look at the name tells nothing of its queue: another lock that waits
  // does.
  while (second.wait_for(milliseconds(20)) == std::future_status::timeout) {
    if (first) first = {};
  }
  const Held held = second.get();
  ASSERT_TRUE(held) << held.error();
  EXPECT_GT(held.token(), 0u);
  EXPECT_EQ(locks.Lookup("nightly")->value, "second");
  EXPECT_EQ(locks.Lookup("nightly")->token, held.token());
}

TEST_F(LockTest, EndsWithItsClient) {
  Client cluster(ToServer());
  const Held first = cluster.Unique("locks").Lock("nightly");
  auto other = std::make_unique<Client>(ToServer());
  auto theirs = other->Unique("locks");
  // A function of the program may be what waits.
  std::promise<void> entered;
  std::promise<Code> code;
  const View view = theirs.Watch("", [&](const Change&) {
    entered.set_value();
    const Held never = theirs.Lock("nightly");
    code.set_value(never.error().code);
  });
  entered.get_future().wait();
  other.reset();
  EXPECT_EQ(code.get_future().get(), Code::kUnavailable);
}

TEST_F(LockTest, AFunctionIsToldOfEveryChange) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  Held db = services.Hold("db", 1);
  Told told;
  View view =
      services.Watch("d", [&](const Change& change) { told.Add(change); });
  EXPECT_THAT(told.WaitFor(1), ElementsAre("db is registered: 1"));
  db.Update(2);
  told.WaitFor(2);
  const Held web = services.Hold("web");
  db = {};
  EXPECT_THAT(told.WaitFor(3),
              ElementsAre("db is registered: 1", "db has a new value: 2",
                          "db is gone: unregistered"));
  view = services.Watch("x");  // the first one ends
  db = services.Hold("db");
  EXPECT_EQ(services.Lookup("db")->key, "db");
  EXPECT_EQ(told.WaitFor(3).size(), 3u);
}

TEST_F(LockTest, AMonitorTellsOfOneEnd) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  Held db = services.Hold("db", "here");
  const auto registration = services.Lookup("db");
  ASSERT_TRUE(registration) << registration.error();
  Told told;
  const auto tell = [&](const Change& change) { told.Add(change); };
  services.Monitor(*registration, tell);
  db.Update("there");
  EXPECT_EQ(services.Lookup("db")->value, "there");
  db = {};
  EXPECT_THAT(told.WaitFor(1), ElementsAre("db is gone: unregistered"));
  db = services.Hold("db");
  db = {};
  services.Monitor(*registration, tell);
  EXPECT_THAT(told.WaitFor(2),
              ElementsAre("db is gone: unregistered", "db is gone: unknown"));
}

// The new client has yet to connect when the name goes.
TEST_F(LockTest, AMonitorTellsTheReasonOfAnEndRightAfterIt) {
  Client holder(ToServer());
  for (int round = 0; round < 20; ++round) {
    Held db = holder.Unique("services").Hold("db");
    const auto registration = holder.Unique("services").Lookup("db");
    ASSERT_TRUE(registration) << registration.error();
    Told told;
    Client other(ToServer());
    other.Unique("services").Monitor(*registration, [&](const Change& change) {
      told.Add(change);
    });
    db = {};
    ASSERT_THAT(told.WaitFor(1), ElementsAre("db is gone: unregistered"));
  }
}

#if !defined(__SANITIZE_THREAD__)  // starts no thread after a fork
// A name of Hold goes with its program, and one of Lock stays for the lease.
TEST_F(LockTest, TheNameOfAKilledProgramIsFreeAtOnce) {
  int ready[2];
  ASSERT_EQ(pipe(ready), 0);
  const pid_t child = fork();
  if (child == 0) {
    Client own(ToServer());
    const Held held = own.Unique("services").Hold("db", "child");
    const Held lock = own.Unique("services").Lock("job", "child");
    const char ok = held && lock ? '+' : '-';
    if (write(ready[1], &ok, 1) == 1) pause();
    _exit(1);
  }
  char ok = 0;
  ASSERT_EQ(read(ready[0], &ok, 1), 1);
  EXPECT_EQ(ok, '+');
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  Told told;
  const View view =
      services.Watch("", [&](const Change& change) { told.Add(change); });
  told.WaitFor(2);
  kill(child, SIGKILL);
  EXPECT_EQ(waitpid(child, nullptr, 0), child);
  EXPECT_EQ(told.WaitFor(3).at(2), "db is gone: disconnected");
  const Held again = services.Hold("db", "restarted");
  EXPECT_TRUE(again) << again.error();
  EXPECT_EQ(services.Lookup("job")->value, "child");
  close(ready[0]);
  close(ready[1]);
}
#endif

}  // namespace
