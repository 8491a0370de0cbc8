// How programs end, and what they leave behind.
#include <raregistry/client.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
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
using raregistry::Message;
using raregistry::Options;
using std::chrono::milliseconds;
using std::chrono::seconds;
using testing::HasSubstr;

class EndTest : public testing::Test {
 protected:
  Options ToServer() {
    return {.endpoints = server_.endpoint(), .timeout = seconds(20)};
  }

  raregistry::ServerForTests server_;
};

// Records the messages that a server has received.
class Inbox {
 public:
  explicit Inbox(size_t wanted) : wanted_(wanted) {}
  void Add(const std::string& text) {
    const std::lock_guard<std::mutex> lock(mutex_);
    texts_.push_back(text);
    if (texts_.size() == wanted_) full_.set_value(texts_);
  }
  std::vector<std::string> WaitUntilFull() { return full_.get_future().get(); }

 private:
  const size_t wanted_;
  std::mutex mutex_;
  std::vector<std::string> texts_;
  std::promise<std::vector<std::string>> full_;
};

TEST_F(EndTest, WhatWasSentArrives) {
  Inbox inbox(4);
  Client here(ToServer());
  const auto add = [&inbox](const Message& message) {
    inbox.Add(message.text);
    return "";
  };
  const Held log = here.Unique("one").Start("log", add);
  const Held each = here.Duplicate("many").Start("log", add);
  ASSERT_TRUE(log) << log.error();
  ASSERT_TRUE(each) << each.error();
  {
    Client program(ToServer());
    for (const char* text : {"a", "b", "c"}) {
      EXPECT_EQ(program.Unique("one").Send("log", text).code, Code::kOk);
    }
  }
  {
    Client program(ToServer());
    EXPECT_EQ(*program.Duplicate("many").SendAll("log", "d"), 1u);
  }
  EXPECT_THAT(inbox.WaitUntilFull(), testing::ElementsAre("a", "b", "c", "d"));
}

TEST_F(EndTest, ACallThatWasNotBegunSaysThatTheClientHasEnded) {
  std::string said;
  {
    Client program({.endpoints = "127.0.0.1:1"});
    program.Unique("one").CallThen(
        "log", "x", [&](const raregistry::Result<std::string>& x) {
          said = x.error().message;
        });
  }
  EXPECT_THAT(said, HasSubstr("was destroyed"));
}

TEST_F(EndTest, SaysForWhichFunctionItWaits) {
  std::promise<void> entered, proceed;
  Options options = ToServer();
  options.report = [&](const Error& error) {
    EXPECT_THAT(error.message, HasSubstr("\"slow\""));
    proceed.set_value();
  };
  auto program = std::make_unique<Client>(options);
  const Held server = program->Unique("one").Start("slow", [&](const Message&) {
    entered.set_value();
    proceed.get_future().wait();
    return "";
  });
  EXPECT_EQ(program->Unique("one").Send("slow", "").code, Code::kOk);
  entered.get_future().wait();
  program.reset();
}

// The next one must not begin beside a job that still runs.
TEST_F(EndTest, AServerWithAnUnansweredMessageKeepsItsNameForTheLease) {
  std::promise<raregistry::Reply> job;
  std::optional<raregistry::Reply> unanswered;
  std::string reported;
  Options options = ToServer();
  options.timeout = seconds(4);
  options.report = [&](const Error& error) { reported = error.message; };
  Client next(ToServer());
  {
    Client program(options);
    Held server = program.Unique("one").Start(
        "job", [&](const Message&, const raregistry::Reply& reply) {
          job.set_value(reply);
        });
    EXPECT_EQ(next.Unique("one").Send("job", "").code, Code::kOk);
    unanswered = job.get_future().get();
    server = {};
    const Held again = program.Unique("one").Lock("job", "", milliseconds(10));
    EXPECT_THAT(again.error().message, HasSubstr("still runs"));
  }
  EXPECT_THAT(reported, HasSubstr("\"job\""));
  EXPECT_TRUE(next.Unique("one").Lookup("job"));
}

// The end takes as long as the timeout, because no member answers.
TEST_F(EndTest, BlamesNoFunctionForAnOutage) {
  std::string reported;
  Options options = ToServer();
  options.timeout = seconds(3);
  options.report = [&](const Error& error) { reported += error.message; };
  {
    Client program(options);
    const Held held = program.Unique("one").Hold("a");
    ASSERT_TRUE(held) << held.error();
    server_.Stop();
  }
  EXPECT_THAT(reported, testing::Not(HasSubstr("has not returned")));
}

TEST_F(EndTest, WhatAFunctionThrowsIsReported) {
  std::promise<std::string> watched, called;
  int reports = 0;
  Options options = ToServer();
  options.report = [&](const Error& error) {
    (++reports == 1 ? watched : called).set_value(error.message);
  };
  Client program(options);
  auto names = program.Unique("one");
  const auto view = names.Watch(
      "", [](const Change&) { throw std::runtime_error("no change, please"); });
  const Held held = names.Hold("a");
  EXPECT_THAT(watched.get_future().get(), HasSubstr("no change, please"));
  names.CallThen("b", "", [](const raregistry::Result<std::string>&) {
    throw std::runtime_error("no reply, please");
  });
  EXPECT_THAT(called.get_future().get(), HasSubstr("no reply, please"));
}

// Its first copy has no memory, say.
struct Fragile {
  explicit Fragile(int* copies) : copies(copies) {}
  Fragile(const Fragile& other) : copies(other.copies) {
    if (++*copies == kFirstOfTheLibrary) throw std::runtime_error("no memory");
  }
  Fragile(Fragile&& other) noexcept : copies(other.copies) {}
  std::string operator()(const Message&) const { return "works"; }
  static constexpr int kFirstOfTheLibrary = 1;
  int* copies;
};

TEST_F(EndTest, AServerThatCannotBeCopiedFailsOneCall) {
  int copies = 0;
  Client program(ToServer());
  auto names = program.Unique("one");
  const Held server = names.Start("fragile", Fragile(&copies));
  ASSERT_TRUE(server) << server.error();
  EXPECT_THAT(names.Call("fragile", "").error().message,
              HasSubstr("no memory"));
  EXPECT_EQ(*names.Call("fragile", ""), "works");
}

TEST_F(EndTest, TheLongestTimeoutIsATimeout) {
  Options options = ToServer();
  options.timeout = milliseconds(1);
  Client hasty(options);
  auto found = std::async(std::launch::async, [&] {
    return hasty.Unique("one").Wait("late", milliseconds::max());
  });
  EXPECT_EQ(found.wait_for(milliseconds(50)), std::future_status::timeout);
  Client program(ToServer());
  const Held held = program.Unique("one").Hold("late", "there");
  EXPECT_EQ(found.get()->value, "there");
}

TEST_F(EndTest, AViewSaysWhenItIsOld) {
  Options options = ToServer();
  options.lease = milliseconds(300);
  Client program(options);
  auto view = program.Unique("one").Watch();
  while (!view.current()) ASSERT_TRUE(view.Next());
  EXPECT_TRUE(view.NextWithin(milliseconds(1)));
  server_.Stop();
  while (view.current()) ASSERT_TRUE(view.Next());
  server_.Start();
  while (!view.current()) ASSERT_TRUE(view.Next());
}

TEST(ValueTest, TheHighestUnsignedNumberStaysItself) {
  EXPECT_EQ(raregistry::Value(UINT64_MAX).text(), "18446744073709551615");
  EXPECT_EQ(raregistry::Value(uint64_t{5}).number(), 5);
}

#if !defined(__SANITIZE_THREAD__)  // starts no thread after such a fork
// Runs `program` in a process of its own, which is killed when it has written a
// byte to the file that it gets.
void KillWhenReady(const std::function<void(int ready)>& program) {
  std::array<int, 2> ready{};
  ASSERT_EQ(pipe(ready.data()), 0);
  const pid_t child = fork();
  if (child == 0) {
    program(ready[1]);
    _exit(1);
  }
  char byte = 0;
  ASSERT_EQ(read(ready[0], &byte, 1), 1);
  kill(child, SIGKILL);
  EXPECT_EQ(waitpid(child, nullptr, 0), child);
  close(ready[0]);
  close(ready[1]);
}

// The first byte is written by a helper that lives on.
TEST_F(EndTest, AForkedHelperKeepsNoNames) {
  std::array<int, 2> helper{};
  ASSERT_EQ(pipe(helper.data()), 0);
  KillWhenReady([&](int ready) {
    Client own(ToServer());
    const Held held = own.Unique("services").Hold("web");
    if (fork() == 0) {
      if (write(ready, "", 1) != 1) _exit(1);
      char end = 0;
      close(helper[1]);
      _exit(read(helper[0], &end, 1) == 0 ? 0 : 1);
    }
    pause();
  });
  Client program(ToServer());
  auto view = program.Unique("services").Watch();
  while (!view.current() || !view.List().empty()) ASSERT_TRUE(view.Next());
  const Held again = program.Unique("services").Hold("web");
  EXPECT_TRUE(again) << again.error();
  close(helper[0]);
  close(helper[1]);
}

// Answers are on their way to it all the time.
TEST_F(EndTest, AServiceThatUsesTheRegistryFindsItsNameFreeWhenItStartsAgain) {
  for (int round = 0; round < 5; ++round) {
    KillWhenReady([&](int ready) {
      Client own(ToServer());
      auto services = own.Unique("services");
      const Held held = services.Hold("web", "10.0.0.5:80");
      const char ok = held ? '+' : '-';
      std::vector<std::jthread> requests;
      for (int i = 0; i < 4; ++i) {
        requests.emplace_back([&] {
          while (services.List() && services.Lookup("web")) {
          }
        });
      }
      std::this_thread::sleep_for(milliseconds(5));
      if (write(ready, &ok, 1) == 1) pause();
    });
    Client program(ToServer());
    auto view = program.Unique("services").Watch();
    while (!view.current() || !view.List().empty()) ASSERT_TRUE(view.Next());
  }
}
#endif

}  // namespace
