// The library as a program uses it, against a member in this process.
#include <raregistry/client.h>

#include <chrono>
#include <filesystem>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

using raregistry::Client;
using raregistry::Code;
using raregistry::Error;
using raregistry::Held;
using raregistry::Options;
using raregistry::Value;
using std::chrono::milliseconds;
using std::chrono::seconds;

template <typename Registry>
Error ErrorOfHold(const Registry& registry, const std::string& key,
                  const Value& value = {}) {
  const Held held = registry.Hold(key, value);
  return held.error();
}

class ClientLibraryTest : public testing::Test {
 protected:
  Options ToServer() {
    return {.endpoints = server_.endpoint(), .timeout = seconds(20)};
  }

  raregistry::ServerForTests server_;
};

TEST_F(ClientLibraryTest, HoldsLooksUpAndGivesBack) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  EXPECT_EQ(services.Lookup("orders").error().code, Code::kNotFound);

  Held me = services.Hold("orders", "10.0.0.5:8080");
  ASSERT_TRUE(me) << me.error();
  EXPECT_EQ(me.error().code, Code::kOk);
  EXPECT_GT(me.token(), 0u);

  const auto found = services.Lookup("orders");
  ASSERT_TRUE(found) << found.error();
  EXPECT_EQ(found->key, "orders");
  EXPECT_EQ(found->value, "10.0.0.5:8080");
  EXPECT_EQ(found->token, me.token());

  me = {};
  EXPECT_EQ(services.Lookup("orders").error().code, Code::kNotFound);
}

TEST_F(ClientLibraryTest, ASecondHolderIsRefusedAndToldWhoHasIt) {
  Client first(ToServer());
  Client second(ToServer());
  const Held held = first.Unique("services").Hold("orders", "here");
  ASSERT_TRUE(held) << held.error();
  for (Client* client : {&first, &second}) {
    const Held refused = client->Unique("services").Hold("orders", "there");
    EXPECT_FALSE(refused);
    const Error error = refused.error();
    EXPECT_EQ(error.code, Code::kAlreadyRegistered);
    ASSERT_TRUE(error.holder.has_value());
    EXPECT_EQ(error.holder->value, "here");
    EXPECT_EQ(error.holder->token, held.token());
    EXPECT_EQ(error.message,
              "\"orders\" in the registry \"services\" is already held by " +
                  (client == &first ? "another Held object in this program"
                                    : error.holder->program + " on " +
                                          error.holder->machine) +
                  ", with the value \"here\".");
    EXPECT_EQ(refused.token(), 0u);
  }
}

// A thousand times, because an EndProcess that is overtaken would be rare.
TEST_F(ClientLibraryTest, TheNextCallFindsAReleasedNameFree) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  for (int i = 0; i < 1000; ++i) {
    const Held held = services.Hold("orders", i);
    ASSERT_TRUE(held) << i << ": " << held.error();
  }
  EXPECT_EQ(services.Lookup("orders").error().code, Code::kNotFound);
}

TEST_F(ClientLibraryTest, TheLastUpdateStands) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  Held held = services.Hold("orders", 0);
  const uint64_t token = held.token();
  for (int i = 1; i <= 500; ++i) held.Update(i);
  EXPECT_EQ(services.Lookup("orders")->value, 500);
  EXPECT_EQ(services.Add("orders", -8).error().message, "");
  EXPECT_EQ(*services.Add("orders", 0), 492);
  EXPECT_EQ(held.token(), token);

  held.Update("text");
  const auto sum = services.Add("orders", 1);
  EXPECT_EQ(sum.error().code, Code::kInvalid);
  EXPECT_EQ(sum.error().message,
            "Nothing was added to \"orders\" in the registry \"services\": its "
            "value \"text\" is a string, not an integer.");
}

TEST_F(ClientLibraryTest, DuplicatesShowEachHolderOnceWhileItUpdates) {
  Client cluster(ToServer());
  Client other(ToServer());
  auto workers = cluster.Duplicate("workers");
  EXPECT_TRUE(workers.Lookup("resize")->empty());
  Held first = workers.Hold("resize", "a");
  Held second = workers.Hold("resize", "b");
  ASSERT_TRUE(first) << first.error();
  ASSERT_TRUE(second) << second.error();
  std::promise<void> done;
  std::future<void> over = done.get_future();
  std::thread updates([&] {
    for (int i = 0; i < 300; ++i) {
      first.Update(i);
      EXPECT_EQ(workers.Lookup("resize")->size(), 2u);  // waits for the update
    }
    done.set_value();
  });
  auto seen = other.Duplicate("workers");
  while (over.wait_for(seconds(0)) != std::future_status::ready) {
    EXPECT_EQ(seen.Lookup("resize")->size(), 2u);
  }
  updates.join();
  const auto found = *seen.Lookup("resize");
  ASSERT_EQ(found.size(), 2u);
  EXPECT_EQ(found[0].value, "b");
  EXPECT_EQ(found[1].value, 299);
  EXPECT_EQ(found[1].token, first.token());
}

TEST_F(ClientLibraryTest, ARegistryOfTheOtherKindIsRefused) {
  Client cluster(ToServer());
  const Held held = cluster.Unique("services").Hold("orders");
  ASSERT_TRUE(held) << held.error();
  for (Client* client : {&cluster, new Client(ToServer())}) {
    auto wrong = client->Duplicate("services");
    const std::string why =
        ": the registry \"services\" is unique; open it with Client::Unique.";
    const Held refused = wrong.Hold("orders");
    EXPECT_EQ(refused.error().code, Code::kInvalid);
    EXPECT_NE(refused.error().message.find(why), std::string::npos)
        << refused.error();
    EXPECT_EQ(wrong.Lookup("orders").error().code, Code::kInvalid);
    if (client != &cluster) delete client;
  }
}

TEST_F(ClientLibraryTest, LimitsAreNamed) {
  Client cluster(ToServer());
  auto services = cluster.Unique("services");
  const std::string long_key(1025, 'k');
  EXPECT_EQ(services.Lookup(long_key).error().code, Code::kInvalid);
  EXPECT_NE(services.Lookup(long_key).error().message.find("1024 are allowed"),
            std::string::npos);
  EXPECT_EQ(services.Lookup("").error().code, Code::kInvalid);
  const std::string long_value((64 << 10) + 1, 'v');
  const Held held = services.Hold("orders", long_value);
  EXPECT_EQ(held.error().code, Code::kInvalid);
  EXPECT_NE(held.error().message.find("65536 are allowed"), std::string::npos);
  EXPECT_EQ(ErrorOfHold(services, "orders", long_value.substr(1)).code,
            Code::kOk);
}

TEST_F(ClientLibraryTest, ARefusedUpdateIsReported) {
  std::promise<Error> reported;
  Options options = ToServer();
  options.report = [&](const Error& error) { reported.set_value(error); };
  Client cluster(std::move(options));
  auto services = cluster.Unique("services");
  Held held = services.Hold("orders", "short");
  held.Update(std::string(100'000, 'x'));
  EXPECT_EQ(reported.get_future().get().code, Code::kInvalid);
  EXPECT_TRUE(held);
  EXPECT_EQ(services.Lookup("orders")->value, "short");
}

TEST_F(ClientLibraryTest, WhatOutlivesItsClientFails) {
  auto cluster = std::make_unique<Client>(ToServer());
  auto services = cluster->Unique("services");
  Held held = services.Hold("orders");
  ASSERT_TRUE(held) << held.error();
  cluster.reset();
  EXPECT_FALSE(held);
  EXPECT_EQ(held.error().code, Code::kUnavailable);
  held.Update("x");
  EXPECT_EQ(services.Lookup("orders").error().code, Code::kUnavailable);
  EXPECT_EQ(ErrorOfHold(services, "orders").code, Code::kUnavailable);
  // All its names were free when ~Client returned.
  Client next(ToServer());
  EXPECT_EQ(next.Unique("services").Lookup("orders").error().code,
            Code::kNotFound);
}

TEST_F(ClientLibraryTest, CallsThatBeginDuringTheEndOfTheClientReturn) {
  for (int round = 0; round < 50; ++round) {
    auto cluster = std::make_unique<Client>(ToServer());
    auto services = cluster->Unique("services");
    std::vector<std::thread> callers;
    std::atomic<int> begun = 0;
    for (int i = 0; i < 4; ++i) {
      callers.emplace_back([&, i] {
        ++begun;
        while (true) {
          const Held held = services.Hold("name " + std::to_string(i));
          if (held.error().code == Code::kUnavailable) return;
          const auto found = services.Lookup("name");
          if (found.error().code == Code::kUnavailable) return;
        }
      });
    }
    while (begun < 4) std::this_thread::yield();
    cluster.reset();
    for (std::thread& caller : callers) caller.join();
  }
}

TEST(ClientLibraryWithoutServerTest, SaysThatNobodyAnswers) {
  Client cluster({.endpoints = "127.0.0.1:1", .timeout = milliseconds(50)});
  auto services = cluster.Unique("services");
  const Held held = services.Hold("orders");
  EXPECT_FALSE(held);
  EXPECT_EQ(held.error().code, Code::kUnavailable);
  EXPECT_NE(held.error().message.find("no connection to 127.0.0.1:1"),
            std::string::npos)
      << held.error();
  EXPECT_EQ(services.Lookup("orders").error().code, Code::kUnavailable);
}

TEST(ClientLibraryWithoutServerTest, AWrongLeaseIsToldByEveryCall) {
  Client cluster({.lease = milliseconds(10)});
  auto services = cluster.Unique("services");
  const std::string why =
      "Options::lease is 10 ms; the allowed range is 100 ms to 24 hours.";
  EXPECT_EQ(ErrorOfHold(services, "orders").code, Code::kInvalid);
  EXPECT_EQ(services.Lookup("orders").error().message, why);
  EXPECT_EQ(services.Add("orders", 1).error().message, why);
}

}  // namespace
