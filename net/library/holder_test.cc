// Tests that a registration reports its holder and the revision of its last
// change.
#include <raregistry/client.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace {

using raregistry::Change;
using raregistry::Client;
using raregistry::Code;
using raregistry::Held;
using raregistry::Options;
using raregistry::Registration;
using testing::HasSubstr;

// Each test has a new cluster, so its first session races the cluster version.
Options As(const std::string& machine = "", const std::string& program = "") {
  return {.endpoints = "memory:holders",
          .timeout = std::chrono::seconds(20),
          .machine = machine,
          .program = program};
}

std::string Who(const Registration& one) {
  return one.program + " on " + one.machine;
}

std::string Echo(const raregistry::Message& message) { return message.text; }

Registration RegisteredWith(const Options& options) {
  Client cluster(options);
  const Held held = cluster.Unique("names").Hold("key");
  return *cluster.Unique("names").Lookup("key");
}

TEST(HolderTest, EveryReadNamesTheHolder) {
  Client app(As("host-a", "app[1]"));
  Client reader(As("host-b", "reader[2]"));
  Held held = app.Unique("names").Hold("key", 1);
  auto names = reader.Unique("names");
  EXPECT_EQ(Who(*names.Lookup("key")), "app[1] on host-a");
  EXPECT_EQ(Who(*names.Wait("key")), "app[1] on host-a");
  EXPECT_EQ(Who(names.List()->at(0)), "app[1] on host-a");
  EXPECT_EQ(names.Lookup("key")->revision, held.token());
  ASSERT_TRUE(names.Add("key", 1));
  EXPECT_GT(names.Lookup("key")->revision, held.token());
  EXPECT_EQ(names.List()->at(0).revision, names.Lookup("key")->revision);

  const Held first = app.Duplicate("workers").Start("pool", Echo);
  const Held second = reader.Duplicate("workers").Start("pool", Echo);
  const auto answers = *reader.Duplicate("workers").CallAll("pool", "hello");
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_EQ(Who(answers[0].holder), "app[1] on host-a");
  EXPECT_EQ(Who(answers[1].holder), "reader[2] on host-b");
}

TEST(HolderTest, TheEndOfASessionStillNamesIt) {
  std::promise<Change> watched;
  std::promise<Change> monitored;
  std::promise<Change> late;
  Client reader(As());
  auto app = std::make_unique<Client>(As("host-a", "app[1]"));
  auto names = reader.Unique("names");
  auto view = names.Watch("", [&watched](const Change& change) {
    if (change.gone) watched.set_value(change);
  });
  const Held held = app->Unique("names").Hold("key");
  while (view.List().empty()) ASSERT_TRUE(view.Next());
  const Registration found = view.Lookup("key").at(0);
  EXPECT_EQ(Who(found), "app[1] on host-a");
  names.Monitor(found, [&](const Change& end) { monitored.set_value(end); });
  app.reset();
  EXPECT_EQ(Who(watched.get_future().get().registration), Who(found));
  EXPECT_EQ(Who(monitored.get_future().get().registration), Who(found));
  EXPECT_FALSE(names.Lookup("key"));
  names.Monitor(found, [&](const Change& end) { late.set_value(end); });
  EXPECT_EQ(Who(late.get_future().get().registration), Who(found));
}

TEST(HolderTest, ARefusalNamesTheHolderOnOneLine) {
  Client app(As("host\n\x1b", "app\xff"));
  Client other(As());
  const Held held = app.Unique("names").Start("key", Echo);
  auto names = other.Unique("names");
  for (int call = 0; call < 3; ++call) {
    const Held refused =
        call == 0   ? names.Hold("key")
        : call == 1 ? names.Start("key", Echo)
                    : names.Lock("key", {}, std::chrono::milliseconds(0));
    const raregistry::Error error = refused.error();
    ASSERT_EQ(error.code, Code::kAlreadyRegistered) << error;
    EXPECT_EQ(Who(error.holder.value()), "app\xff on host\n\x1b");
    const std::string verb = call == 1 ? "started" : "held";
    EXPECT_THAT(error.message, HasSubstr(verb + " by app\\xff on host\\"));
    EXPECT_EQ(error.message.find_first_of("\n\x1b\xff"), std::string::npos);
  }
}

TEST(HolderTest, OptionsOverrideTheEnvironmentAndTheDefaults) {
  std::array<char, 256> host{};
  ASSERT_EQ(gethostname(host.data(), host.size() - 1), 0);
  const std::string pid = "[" + std::to_string(getpid()) + "]";
  EXPECT_EQ(Who(RegisteredWith(As())),
            "client_test" + pid + " on " + host.data());
  setenv("RAREGISTRY_MACHINE", "rack-7", 1);
  setenv("RAREGISTRY_PROGRAM", "orders", 1);
  EXPECT_EQ(Who(RegisteredWith(As())), "orders on rack-7");
  EXPECT_EQ(Who(RegisteredWith(As("", "billing"))), "billing on rack-7");
  unsetenv("RAREGISTRY_MACHINE");
  unsetenv("RAREGISTRY_PROGRAM");
}

TEST(HolderTest, ALongDefaultIsTruncated) {
  std::string name = "/usr/bin/";
  for (int i = 0; i < 100; ++i) name += "\xe2\x82\xac";
  char* const real = std::exchange(program_invocation_name, name.data());
  const std::string program = RegisteredWith(As()).program;
  program_invocation_name = real;
  const std::string pid = "[" + std::to_string(getpid()) + "]";
  EXPECT_EQ(program, name.substr(9, (128 - pid.size()) / 3 * 3) + pid);
}

TEST(HolderTest, ALongOptionIsRefused) {
  EXPECT_EQ(RegisteredWith(As(std::string(128, 'm'))).machine.size(), 128u);
  Client cluster(As("", std::string(129, 'p')));
  const Held held = cluster.Unique("names").Hold("key");
  EXPECT_EQ(held.error().code, Code::kInvalid);
  EXPECT_THAT(held.error().message,
              HasSubstr("has 129 bytes; at most 128 are allowed"));
}

}  // namespace
