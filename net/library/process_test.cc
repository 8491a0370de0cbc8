// The library and what befalls its process and its names: outages, operators,
// forks, programs that are started.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <raregistry/client.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

using raregistry::Client;
using raregistry::Code;
using raregistry::Error;
using raregistry::Held;
using raregistry::Options;
using std::chrono::milliseconds;
using std::chrono::seconds;

class ProcessTest : public testing::Test {
 protected:
  Options ToServer() {
    return {.endpoints = server_.endpoint(), .timeout = seconds(20)};
  }

  raregistry::ServerForTests server_;
};

// Polls for a condition that no event reports, such as the expiry of a lease.
template <typename Condition>
void WaitUntil(const Condition& condition) {
  while (!condition()) std::this_thread::sleep_for(milliseconds(1));
}

TEST_F(ProcessTest, WithoutTheClusterANameIsNotBelievedForLong) {
  Options options = ToServer();
  options.lease = milliseconds(600);
  Client cluster(std::move(options));
  Held held = cluster.Unique("services").Hold("orders", "old");
  ASSERT_TRUE(held) << held.error();
  server_.Stop();
  const auto stopped = std::chrono::steady_clock::now();
  WaitUntil([&] { return !held; });
  EXPECT_LE(std::chrono::steady_clock::now() - stopped, seconds(5));
  EXPECT_EQ(held.error().code, Code::kWaiting);
  held.Update("new");
  server_.Start();
  WaitUntil([&] { return static_cast<bool>(held); });
  Client other(ToServer());
  auto services = other.Unique("services");
  WaitUntil([&] { return services.Lookup("orders")->value == "new"; });
  EXPECT_EQ(services.Lookup("orders")->token, held.token());
}

TEST_F(ProcessTest, ALostNameComesBackWithItsLastUpdate) {
  Options options = ToServer();
  options.lease = milliseconds(600);
  options.report = [](const Error& error) { ADD_FAILURE() << error; };
  Client cluster(std::move(options));
  Held held = cluster.Unique("services").Hold("orders", "old");
  ASSERT_TRUE(held) << held.error();
  const uint64_t token = held.token();
  held.Update("new");
  EXPECT_EQ(cluster.Unique("services").Lookup("orders")->value, "new");
  server_.EndHolders("services", "orders");
  WaitUntil([&] { return held.token() > token; });
  EXPECT_TRUE(held) << held.error();
  EXPECT_EQ(cluster.Unique("services").Lookup("orders")->value, "new");
}

TEST_F(ProcessTest, ALostNameThatAnotherProgramTookIsReported) {
  std::promise<Error> reported;
  Held held;
  Options options = ToServer();
  options.lease = seconds(3);
  options.report = [&](const Error& error) {
    held = {};  // a function may end what it is told about
    reported.set_value(error);
  };
  Client cluster(std::move(options));
  held = cluster.Unique("services").Hold("orders", "first");
  ASSERT_TRUE(held) << held.error();
  server_.EndHolders("services", "orders");
  Client other(ToServer());
  const Held next = other.Unique("services").Hold("orders", "second");
  ASSERT_TRUE(next) << next.error();
  const Error error = reported.get_future().get();
  EXPECT_EQ(error.code, Code::kAlreadyRegistered);
  ASSERT_TRUE(error.holder.has_value());
  EXPECT_EQ(error.holder->value, "second");
  EXPECT_NE(
      error.message.find("\"orders\" in the registry \"services\" is lost"),
      std::string::npos)
      << error;
}

TEST_F(ProcessTest, ANameThatAnOperatorTookAwayIsLost) {
  std::promise<Error> reported;
  Options options = ToServer();
  options.lease = milliseconds(600);
  options.report = [&](const Error& error) { reported.set_value(error); };
  Client cluster(std::move(options));
  const Held held = cluster.Unique("services").Hold("orders");
  ASSERT_TRUE(held) << held.error();
  server_.TakeAway("services", "orders");
  EXPECT_EQ(reported.get_future().get().code, Code::kNotFound);
  EXPECT_FALSE(held);
  EXPECT_EQ(held.error().message,
            "\"orders\" in the registry \"services\" is lost: an operator "
            "removed it.");
}

// ~Client lets a function finish that runs, and what that asks is answered.
TEST_F(ProcessTest, ASlowFunctionDelaysOnlyItself) {
  std::promise<void> entered, proceed;
  Options options = ToServer();
  std::optional<raregistry::UniqueRegistry> services;
  std::string seen;
  options.report = [&](const Error&) {
    entered.set_value();
    proceed.get_future().wait();
    seen = services->Lookup("orders")->value.text();
  };
  auto cluster = std::make_unique<Client>(std::move(options));
  services = cluster->Unique("services");
  Held held = services->Hold("orders", "here");
  held.Update(std::string(100'000, 'x'));  // refused, and reported
  entered.get_future().wait();
  EXPECT_EQ(services->Lookup("orders")->value, "here");
  std::thread end([&] { cluster.reset(); });
  proceed.set_value();
  end.join();
  EXPECT_EQ(seen, "here");
}

// It should not, but it must not wait for itself either.
TEST_F(ProcessTest, AFunctionThatEndsItsClientDoesNotHang) {
  std::promise<void> ended;
  std::shared_ptr<Client> cluster;
  Options options = ToServer();
  options.report = [&](const Error&) {
    cluster.reset();
    ended.set_value();
  };
  cluster = std::make_shared<Client>(std::move(options));
  Held held = cluster->Unique("services").Hold("orders", "here");
  held.Update(std::string(100'000, 'x'));
  ended.get_future().wait();
  EXPECT_EQ(held.error().code, Code::kUnavailable);
}

// Runs `body` in a child process, and returns the child's exit code.
template <typename Body>
int InChild(const Body& body) {
  const pid_t child = fork();
  if (child == 0) {
    alarm(20);  // ends the child if a call hangs
    body();
    _exit(testing::Test::HasFailure() ? 1 : 0);
  }
  int status = 0;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  return status;
}

#if !defined(__SANITIZE_THREAD__)  // starts no thread after such a fork
// The member never sees the connection of the killed program close, and would
// keep the name for the lease of ten seconds.
TEST_F(ProcessTest, AProgramThatWasKilledWithTheLeaderGetsItsNameBack) {
  std::array<int, 2> held{};
  ASSERT_EQ(pipe(held.data()), 0);
  const pid_t service = fork();
  if (service == 0) {
    Client cluster(ToServer());
    const Held name = cluster.Unique("services").Hold("orders", "first run");
    const char said = name ? 'y' : 'n';
    if (write(held[1], &said, 1) != 1) _exit(1);
    alarm(60);
    while (true) pause();
  }
  char said = 0;
  ASSERT_EQ(read(held[0], &said, 1), 1);
  ASSERT_EQ(said, 'y');
  server_.Stop();
  kill(service, SIGKILL);
  waitpid(service, nullptr, 0);
  server_.Start();
  Client cluster(ToServer());
  const Held name = cluster.Unique("services").Hold("orders", "second run");
  EXPECT_TRUE(name) << name.error();
  close(held[0]);
  close(held[1]);
}
#endif

TEST_F(ProcessTest, InAForkedChildEveryCallFailsAtOnce) {
  auto cluster = std::make_unique<Client>(ToServer());
  auto services = cluster->Unique("services");
  auto held = std::make_unique<Held>(services.Hold("orders", "parent"));
  ASSERT_TRUE(*held) << held->error();
  const int status = InChild([&] {
    EXPECT_FALSE(*held);
    EXPECT_EQ(held->error().code, Code::kUnavailable);
    EXPECT_EQ(held->token(), 0u);
    held->Update("child");
    EXPECT_EQ(services.Lookup("orders").error().code, Code::kUnavailable);
    EXPECT_EQ(services.Add("orders", 1).error().code, Code::kUnavailable);
    const Held refused = services.Hold("other");
    EXPECT_EQ(refused.error().code, Code::kUnavailable);
    EXPECT_EQ(cluster->Duplicate("d").Lookup("x").error().code,
              Code::kUnavailable);
    held.reset();
    cluster.reset();
#if !defined(__SANITIZE_THREAD__)  // starts no thread after such a fork
    // A client of its own works.
    Client own(ToServer());
    EXPECT_EQ(own.Unique("services").Lookup("orders")->value, "parent");
#endif
  });
  EXPECT_EQ(status, 0);
  EXPECT_TRUE(*held) << held->error();
  EXPECT_EQ(services.Lookup("orders")->value, "parent");
}

// Otherwise a service's child process would keep the connection open after the
// service died.
TEST(ExecTest, EverythingIsClosedOnExec) {
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof(address);
  auto* plain = reinterpret_cast<sockaddr*>(&address);
  ASSERT_EQ(bind(listener, plain, size), 0);
  ASSERT_EQ(listen(listener, 1), 0);
  ASSERT_EQ(getsockname(listener, plain, &size), 0);
  const auto inherited = [] {
    std::string open;
    for (const auto& entry :
         std::filesystem::directory_iterator("/proc/self/fd")) {
      const int file = std::stoi(entry.path().filename());
      const int flags = fcntl(file, F_GETFD);
      if (flags >= 0 && (flags & FD_CLOEXEC) == 0) {
        open += entry.path().filename().string() + " ";
      }
    }
    return open;
  };
  const std::string before = inherited();
  Client cluster(
      {.endpoints = "127.0.0.1:" + std::to_string(ntohs(address.sin_port)),
       .timeout = seconds(1)});
  std::thread caller([&] {
    const auto found = cluster.Unique("services").Lookup("orders");
    EXPECT_EQ(found.error().code, Code::kUnavailable);
  });
  const int accepted = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
  EXPECT_GE(accepted, 0);
  EXPECT_EQ(inherited(), before);
  caller.join();
  close(accepted);
  close(listener);
}

}  // namespace
