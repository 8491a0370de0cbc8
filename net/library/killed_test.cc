// The names of a program that is killed while it has requests in flight.
#include <raregistry/client.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <string>
#include <thread>

#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

// The lease outlasts the test, so only the end of a connection frees the names.
[[noreturn]] void RunBusyProgram(const std::string& endpoint) {
  alarm(60);
  raregistry::Client cluster({.endpoints = endpoint,
                              .lease = std::chrono::hours(1),
                              .timeout = std::chrono::seconds(20),
                              .grace = std::chrono::seconds(0)});
  auto names = cluster.Unique("busy");
  const raregistry::Held lock = names.Lock("lock");
  const raregistry::Held counter = names.Hold("counter", 0);
  for (int i = 0; i < 8; ++i) {
    std::thread([&] {
      while (true) (void)names.Add("counter", 1);
    }).detach();
  }
  std::thread([&] {
    while (true) names.Hold("brief", 1).Update(2);
  }).detach();
  while (true) (void)names.Lookup("counter");
}

TEST(KilledTest, TheNamesOfABusyProgramDoNotWaitForTheLease) {
  // The fork precedes all threads, which could hold a sanitizer's locks.
  std::array<int, 2> channel{};
  ASSERT_EQ(pipe(channel.data()), 0);
  const pid_t program = fork();
  if (program == 0) {
    close(channel[1]);
    std::array<char, 128> text{};
    if (read(channel[0], text.data(), text.size() - 1) <= 0) _exit(1);
    RunBusyProgram(text.data());
  }
  raregistry::ServerForTests server;
  const std::string& endpoint = server.endpoint();
  ASSERT_GT(write(channel[1], endpoint.data(), endpoint.size()), 0);
  raregistry::Client cluster(
      {.endpoints = server.endpoint(), .timeout = std::chrono::seconds(20)});
  auto names = cluster.Unique("busy");
  while (true) {
    const auto counter = names.Lookup("counter");
    if (counter && counter->value.number() >= 1'000) break;
    ASSERT_EQ(waitpid(program, nullptr, WNOHANG), 0);
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  // The responses to the writes in flight reach the stopped program before the
  // response to this later write reaches the test, and they stay unread.
  kill(program, SIGSTOP);
  waitpid(program, nullptr, WUNTRACED);
  EXPECT_TRUE(names.Add("counter", 1));
  kill(program, SIGKILL);
  waitpid(program, nullptr, 0);
  for (const char* key : {"counter", "lock"}) {
    const raregistry::Held next = names.Lock(key, {}, std::chrono::seconds(20));
    EXPECT_TRUE(next) << next.error();
  }
}

}  // namespace
