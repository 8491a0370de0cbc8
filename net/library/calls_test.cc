// Servers that programs start under names, and calls to them from others.
#include <linux/tcp.h>
#include <netinet/in.h>
#include <raregistry/client.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <future>
#include <latch>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace raregistry {
namespace {

using std::chrono::milliseconds;

class CallsTest : public testing::Test {
 protected:
  Options OptionsOf(milliseconds timeout = milliseconds(5'000)) {
    return {.endpoints = server_.endpoint(), .timeout = timeout};
  }

  ServerForTests server_;
};

Server Counter() {
  return [balance = 100](const Message& message) mutable {
    if (message.text == "deposit") balance += 5;
    return std::to_string(balance);
  };
}

TEST_F(CallsTest, OneInstanceInTheCluster) {
  Client here(OptionsOf());
  Client there(OptionsOf());
  auto users = here.Unique("users");
  Held account = users.Start("user_123", Counter());
  ASSERT_TRUE(account) << account.error();
  const Held second = there.Unique("users").Start("user_123", Counter());
  EXPECT_FALSE(second);
  EXPECT_EQ(second.error().code, Code::kAlreadyRegistered);
  EXPECT_NE(second.error().message.find("already started by client_"),
            std::string::npos)
      << second.error();
  EXPECT_TRUE(server_.HostOf("users", "user_123").starts_with("127.0.0.1:"));
  auto balance = there.Unique("users").Call("user_123", "deposit");
  ASSERT_TRUE(balance) << balance.error();
  EXPECT_EQ(*balance, "105");
  EXPECT_EQ(*users.Call("user_123", "read"), "105") << "its own program";
  account = {};
  // This client's next call finds the name free, and a fresh copy begins.
  EXPECT_EQ(users.Call("user_123", "read").error().code, Code::kNotFound);
  account = users.Start("user_123", Counter());
  ASSERT_TRUE(account) << account.error();
  EXPECT_EQ(*there.Unique("users").Call("user_123", "read"), "100");
}

TEST_F(CallsTest, AStandbyTakesOver) {
  Client second(OptionsOf());
  Client caller(OptionsOf());
  auto name_of = [](const std::string& name) {
    return [name](const Message&) { return name; };
  };
  auto first = std::make_unique<Client>(OptionsOf());
  Held one = first->Unique("r").Start("k", name_of("one"));
  Held two = second.Unique("r").Standby("k", name_of("two"));
  EXPECT_EQ(two.error().code, Code::kWaiting) << two.error();
  EXPECT_EQ(*caller.Unique("r").Call("k", ""), "one");
  // Asked after its place in the queue is taken.
  EXPECT_TRUE(second.Unique("r").Lookup("k"));
  first.reset();
  auto reply = caller.Unique("r").Call("k", "");
  ASSERT_TRUE(reply) << reply.error();
  EXPECT_EQ(*reply, "two");
}

TEST_F(CallsTest, WhatAServerThrowsEndsTheCall) {
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  const Held held = names.Start("k", [](const Message& message) {
    if (message.text == "bad") throw std::runtime_error("no such thing");
    return std::string("good");
  });
  const auto bad = names.Call("k", "bad");
  EXPECT_EQ(bad.error().code, Code::kOutcomeUnknown);
  EXPECT_NE(bad.error().message.find("no such thing"), std::string::npos);
  EXPECT_EQ(*names.Call("k", "good"), "good");
}

TEST_F(CallsTest, WhatAServerThrowsAfterASendIsReported) {
  std::promise<Error> reported;
  Options options = OptionsOf();
  options.report = [&](const Error& error) { reported.set_value(error); };
  Client cluster(options);
  const auto names = cluster.Unique("r");
  const Held held = names.Start("k", [](const Message&) -> std::string {
    throw std::runtime_error("no such thing");
  });
  EXPECT_EQ(names.Send("k", "x").code, Code::kOk);
  const Error error = reported.get_future().get();
  EXPECT_NE(error.message.find("no such thing"), std::string::npos) << error;
}

// As when two programs have the same RAREGISTRY_LISTEN.
TEST_F(CallsTest, AnAddressThatIsTakenIsToldAtOnce) {
  std::promise<Error> reported;
  Options options = OptionsOf(std::chrono::hours(1));
  options.listen = server_.endpoint();
  options.report = [&](const Error& error) { reported.set_value(error); };
  Client cluster(options);
  const Held waits = cluster.Unique("r").Standby("a", Counter());
  EXPECT_NE(reported.get_future().get().message.find(options.listen),
            std::string::npos);
  EXPECT_EQ(waits.error().code, Code::kWaiting);
  for (const char* key : {"b", "c"}) {
    const Held held = cluster.Unique("r").Start(key, Counter());
    EXPECT_EQ(held.error().code, Code::kUnavailable);
    EXPECT_NE(held.error().message.find(options.listen), std::string::npos);
  }
}

TEST_F(CallsTest, AServerIsCalledAtTheNameOfItsMachine) {
  Options options = OptionsOf();
  options.listen = "localhost:0";
  Client here(options);
  Client there(OptionsOf());
  const Held held = here.Unique("r").Start("k", Counter());
  ASSERT_TRUE(held) << held.error();
  EXPECT_EQ(*there.Unique("r").Call("k", "deposit"), "105");
  EXPECT_TRUE(server_.HostOf("r", "k").starts_with("localhost:"));
}

TEST_F(CallsTest, ALongReplyEndsTheCallAlone) {
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  const Held held = names.Start("k", [](const Message& message) {
    if (message.text == "throw") {
      throw std::runtime_error(std::string(2'000'000, 'x'));
    }
    return std::string(std::stoul(message.text), 'x');
  });
  const auto reply = names.Call("k", "2000000");
  EXPECT_EQ(reply.error().code, Code::kOutcomeUnknown);
  EXPECT_NE(reply.error().message.find("2000000 bytes"), std::string::npos)
      << reply.error();
  EXPECT_EQ(names.Call("k", "throw").error().code, Code::kOutcomeUnknown);
  EXPECT_EQ(names.Call("k", "1000000")->size(), 1'000'000u);
}

uint64_t TcpBytesReceived() {
  uint64_t bytes = 0;
  for (int descriptor = 0; descriptor < 256; ++descriptor) {
    tcp_info info{};
    socklen_t size = sizeof info;
    if (getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &size) == 0) {
      bytes += info.tcpi_bytes_received;
    }
  }
  return bytes;
}

TEST_F(CallsTest, OwnCallsSkipTheSocket) {
  Client client(OptionsOf());
  const Held echo = client.Unique("r").Start(
      "echo", [](const Message& message) { return std::string(message.text); });
  const std::string text(50'000, 'x');
  for (int i = 0; i < 40; ++i) {
    const Result<std::string> reply = client.Unique("r").Call("echo", text);
    ASSERT_TRUE(reply && *reply == text) << reply.error();
  }
  EXPECT_EQ(TcpBytesReceived() > 1'000'000,
            std::getenv("OWN_CALLS_USE_SOCKET") != nullptr);
}

TEST_F(CallsTest, MessagesArriveInOrder) {
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  std::vector<std::string> got;
  {
    const Held held = names.Start("k", [&got](const Message& message) {
      got.push_back(message.text);
      return std::to_string(got.size());
    });
    for (int i = 0; i < 500; ++i) {
      EXPECT_EQ(names.Send("k", std::to_string(i)).code, Code::kOk);
    }
    EXPECT_EQ(*names.Call("k", "last"), "501");
  }
  for (int i = 0; i < 500; ++i) EXPECT_EQ(got.at(i), std::to_string(i));
}

// Servers that wait for each other, and one that waits for itself.
// A worker of capacity 3 under one name.
TEST_F(CallsTest, AServerRepliesLaterAndContinues) {
  std::mutex mutex;
  std::vector<Reply> replies;
  std::promise<void> all;
  Client here(OptionsOf());
  Client there(OptionsOf());
  Held worker = here.Unique("workers").Start(
      "a", [&](const Message& message, const Reply& reply) {
        if (message.text == "throw") throw std::runtime_error("full");
        if (message.text == "forget") return;
        if (message.text == "refuse") return reply.Refuse("3 jobs are enough");
        const std::lock_guard<std::mutex> lock(mutex);
        replies.push_back(reply);
        if (replies.size() == 3) all.set_value();
      });
  ASSERT_TRUE(worker) << worker.error();
  std::vector<std::future<std::string>> results;
  for (const char* job : {"1", "2", "3"}) {
    results.push_back(std::async(std::launch::async, [&there, job] {
      return *there.Unique("workers").Call("a", job);
    }));
  }
  all.get_future().wait();
  auto workers = there.Unique("workers");
  EXPECT_NE(workers.Call("a", "throw").error().message.find("full"),
            std::string::npos);
  EXPECT_NE(
      workers.Call("a", "forget").error().message.find("without calling it"),
      std::string::npos);
  const Error refused = workers.Call("a", "refuse").error();
  EXPECT_EQ(refused.code, Code::kUnavailable);
  EXPECT_NE(refused.message.find("3 jobs are enough"), std::string::npos);
  // The name stays as long as one of them is at work.
  worker = {};
  const Held next = there.Unique("workers").Lock("a", "", milliseconds(0));
  EXPECT_EQ(next.error().code, Code::kAlreadyRegistered);
  for (const Reply& reply : replies) {
    std::thread([reply] { reply("done"); }).join();
    reply("too late");
  }
  for (auto& result : results) EXPECT_EQ(result.get(), "done");
  EXPECT_TRUE(there.Unique("workers").Lock("a"));
}

TEST_F(CallsTest, WhatTakesMoreThanAMessageIsAServerToo) {
  Client here(OptionsOf());
  const auto greet = [](const std::string& greeting, const Message& message) {
    return greeting + " " + message.text;
  };
  const Held server = here.Unique("users").Start(
      "ann", std::bind(greet, "hello", std::placeholders::_1));
  EXPECT_EQ(*here.Unique("users").Call("ann", "bob"), "hello bob");
  std::promise<Code> hasty;
  here.Unique("users").CallThenWithin(milliseconds(0), "ann", "bob",
                                      [&](const Result<std::string>& reply) {
                                        hasty.set_value(reply.error().code);
                                      });
  EXPECT_EQ(hasty.get_future().get(), Code::kUnavailable);
}

TEST_F(CallsTest, ServersCallEachOther) {
  Client cluster(OptionsOf(milliseconds(60'000)));
  auto names = cluster.Unique("r");
  std::vector<Held> chain;
  constexpr int kLength = 20;
  for (int i = 0; i < kLength; ++i) {
    const std::string next = std::to_string(i + 1);
    chain.push_back(names.Start(std::to_string(i),
                                [names, next](const Message& message) mutable {
                                  if (next == std::to_string(kLength)) {
                                    return message.text;
                                  }
                                  return *names.Call(next, message.text + ".");
                                }));
    ASSERT_TRUE(chain.back()) << chain.back().error();
  }
  EXPECT_EQ(*names.Call("0", ""), std::string(kLength - 1, '.'));
  const Held own = names.Start("own", [names](const Message&) mutable {
    return names.Call("own", "").error().message;
  });
  const Held patient = names.Start("patient", [names](const Message& message) {
    if (message.text == "first") {
      UniqueRegistry(names).Send("patient", "to itself");
    }
    return message.text;
  });
  EXPECT_EQ(*names.Call("patient", "first"), "first");
  const auto said = names.Call("own", "");
  ASSERT_TRUE(said) << said.error();
  EXPECT_NE(said->find("cannot wait"), std::string::npos) << *said;
}

TEST_F(CallsTest, CallThenTellsOnce) {
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  const Held held =
      names.Start("k", [](const Message& message) { return message.text; });
  std::promise<std::string> reply;
  names.CallThen("k", "x", [&reply](const Result<std::string>& result) {
    reply.set_value(*result);
  });
  EXPECT_EQ(reply.get_future().get(), "x");
  std::promise<Code> code;
  names.CallThen("nobody", "x", [&code](const Result<std::string>& result) {
    code.set_value(result.error().code);
  });
  EXPECT_EQ(code.get_future().get(), Code::kNotFound);
}

// On the background thread, the look-up of the destructor would never end.
TEST_F(CallsTest, WhatAFunctionHasCapturedMayAskTheClusterAtItsEnd) {
  constexpr int kCalls = 200;
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  const Held held =
      names.Start("k", [](const Message& message) { return message.text; });
  std::latch ended(kCalls);
  for (int i = 0; i < kCalls; ++i) {
    std::shared_ptr<void> captured(nullptr, [&](void*) {
      EXPECT_TRUE(names.Lookup("k"));
      ended.count_down();
    });
    names.CallThen("k", "x",
                   [kept = std::move(captured)](const Result<std::string>&) {});
  }
  ended.wait();
}

// Replies are taken by one thread, as long as that is quick. Here each function
// waits for a later reply.
TEST_F(CallsTest, NoFunctionAfterACallHoldsUpAnother) {
  constexpr size_t kCalls = 200;
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  const Held held =
      names.Start("k", [](const Message& message) { return message.text; });
  std::vector<std::promise<void>> told(kCalls);
  std::latch all(kCalls);
  for (size_t i = 0; i < kCalls; ++i) {
    names.CallThen("k", "x", [&, i](const Result<std::string>& result) {
      EXPECT_TRUE(result) << result.error();
      if (i + 1 < kCalls) told[i + 1].get_future().wait();
      told[i].set_value();
      all.count_down();
    });
  }
  all.wait();
}

TEST_F(CallsTest, AllHoldersAnswer) {
  Client here(OptionsOf());
  Client there(OptionsOf());
  auto workers = here.Duplicate("workers");
  EXPECT_TRUE(workers.CallAll("resize", "")->empty());
  const Held a = workers.Start("resize", [](const Message&) { return "a"; });
  const Held b = there.Duplicate("workers").Start(
      "resize", [](const Message&) { return "b"; });
  const Held no_server = workers.Hold("resize", "c");
  const auto all = workers.CallAll("resize", "");
  ASSERT_TRUE(all) << all.error();
  ASSERT_EQ(all->size(), 3u);
  EXPECT_EQ(*all->at(0).reply, "a");
  EXPECT_EQ(*all->at(1).reply, "b");
  EXPECT_EQ(all->at(2).reply.error().code, Code::kNotFound);
  EXPECT_EQ(*workers.SendAll("resize", ""), 2u);
}

TEST_F(CallsTest, WhatCannotWorkIsToldAtOnce) {
  Client cluster(OptionsOf());
  auto names = cluster.Unique("r");
  const Held held = names.Hold("value", "5");
  const Error no_server = names.Call("value", "").error();
  EXPECT_EQ(no_server.code, Code::kNotFound) << no_server;
  EXPECT_EQ(names.Start("empty", nullptr).token(), 0u);
  const std::string long_text(1'000'001, 'x');
  EXPECT_EQ(names.Call("k", long_text).error().code, Code::kInvalid);
  EXPECT_EQ(names.Send("k", long_text).code, Code::kInvalid);
  EXPECT_EQ(names.Call("value", "", milliseconds(0)).error().code,
            Code::kUnavailable);
}

TEST(MemoryTest, ClientsOfOneNameShareACluster) {
  Client here({.endpoints = "memory:x"});
  Client there({.endpoints = "memory:x"});
  Client other({.endpoints = "memory:y"});
  const Held held = here.Unique("r").Start(
      "k", [](const Message& message) { return message.text + "!"; });
  ASSERT_TRUE(held) << held.error();
  const auto reply = there.Unique("r").Call("k", "hello");
  ASSERT_TRUE(reply) << reply.error();
  EXPECT_EQ(*reply, "hello!");
  EXPECT_EQ(other.Unique("r").Call("k", "").error().code, Code::kNotFound);
}

// A program that ends answers what it has begun, and hands the rest on.
TEST_F(CallsTest, ARollingStopLosesNoCall) {
  std::atomic<int> replies = 0;
  std::atomic<bool> stop = false;
  Client caller(OptionsOf());
  auto names = caller.Unique("r");
  const auto serve = [](Client* client) {
    return client->Unique("r").Standby(
        "k", [](const Message& message) { return message.text; });
  };
  auto now = std::make_unique<Client>(OptionsOf());
  Held held = serve(now.get());
  ASSERT_TRUE(names.Wait("k"));
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([&] {
      while (!stop) {
        const auto reply = names.Call("k", "x");
        EXPECT_TRUE(reply) << reply.error();
        ++replies;
      }
    });
  }
  for (int i = 0; i < 5; ++i) {
    auto next = std::make_unique<Client>(OptionsOf());
    Held its = serve(next.get());
    EXPECT_TRUE(next->Unique("r").Lookup("k"));  // its place is taken
    const int before = replies;
    while (replies < before + 100) std::this_thread::yield();
    now = std::move(next);
    held = std::move(its);
  }
  stop = true;
  for (std::thread& thread : threads) thread.join();
}

TEST_F(CallsTest, LargeRepliesAreProducedNoFasterThanTheyAreSent) {
  constexpr int kCalls = 200;
  Client here(OptionsOf(milliseconds(120'000)));
  Client there(OptionsOf(milliseconds(120'000)));
  for (Client* caller : {&there, &here}) {
    std::atomic<int> produced = 0;
    std::atomic<int> ahead = 0;
    std::latch done(kCalls);
    const Held server =
        here.Unique("r").Start("k", [&](const Message& message) {
          EXPECT_EQ(message.text, std::to_string(produced++));
          return std::string(1'000'000, 'x');
        });
    // A reply to another server's call is sent after all earlier replies.
    const Held marker = here.Unique("r").Start(
        "marker", [&](const Message&) { return std::to_string(produced); });
    for (int i = 0; i < kCalls; ++i) {
      caller->Unique("r").CallThen("k", std::to_string(i),
                                   [&](const auto& reply) {
                                     EXPECT_TRUE(reply) << reply.error();
                                     done.count_down();
                                   });
    }
    while (!done.try_wait()) {
      const auto then = caller->Unique("r").Call("marker", "");
      ASSERT_TRUE(then) << then.error();
      ahead = std::max<int>(ahead, produced - std::stoi(*then));
    }
    EXPECT_LE(ahead, 60);
  }
}

}  // namespace
}  // namespace raregistry
