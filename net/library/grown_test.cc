// A program of another version than its library: compiled with headers whose
// structs have more members (grow_headers.py), linked with the library of
// today. What runs the other way round, an old program with a newer library,
// depends on the same: neither looks into a struct that the other has made.
#include <raregistry/actors.h>
#include <raregistry/client.h>

#include <chrono>
#include <future>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace {

using raregistry::Client;
using raregistry::Code;
using raregistry::Error;
using raregistry::Held;

TEST(GrownTest, AProgramWithLongerStructsWorks) {
  raregistry::ServerForTests server;
  std::promise<Error> reported;
  Client cluster(
      {.endpoints = server.endpoint(),
       .timeout = std::chrono::seconds(20),
       .report = [&](const Error& error) { reported.set_value(error); },
       .later = "a member that the library has never heard of"});
  auto services = cluster.Unique("services");
  Held held = services.Hold("orders", "here");
  ASSERT_TRUE(held) << held.error();

  const auto found = services.Lookup("orders");
  ASSERT_TRUE(found) << found.error();
  EXPECT_EQ(found->value, "here");
  EXPECT_EQ(found->token, held.token());
  EXPECT_EQ(found->later, "of a registration");

  const Held refused = services.Hold("orders", "there");
  const Error error = refused.error();
  EXPECT_EQ(error.code, Code::kAlreadyRegistered);
  EXPECT_EQ(error.later, "of an error");
  ASSERT_TRUE(error.holder.has_value());
  EXPECT_EQ(error.holder->value, "here");
  EXPECT_EQ(error.holder->later, "of a registration");

  auto workers = cluster.Duplicate("workers");
  std::vector<Held> held_too;
  for (int i = 0; i < 10; ++i) held_too.push_back(workers.Hold("resize", i));
  const auto all = *workers.Lookup("resize");
  ASSERT_EQ(all.size(), 10u);
  for (int i = 0; i < 10; ++i) EXPECT_EQ(all[i].value, i);

  held.Update(std::string(100'000, 'x'));
  const Error report = reported.get_future().get();
  EXPECT_EQ(report.code, Code::kInvalid);
  EXPECT_EQ(report.later, "of an error");
  EXPECT_LT(report.code, Code::kLater);
}

TEST(GrownTest, ActorsWithLongerStructsWork) {
  Client cluster(
      {.endpoints = "memory:grown", .timeout = std::chrono::seconds(20)});
  const raregistry::Actors actors(cluster, "users");
  raregistry::DurableActor<std::string> type;
  type.Write("set", [](auto& state, auto&, auto& actor) {
    return state = actor.later;
  });
  const auto host = actors.Host(type, {.later = "an unknown option"});
  for (const char* key : {"ann", "bob"}) {
    EXPECT_EQ(*actors.Call(key, "set"), "of a context");
  }
  const auto records = *raregistry::Records(cluster, "users").List();
  ASSERT_EQ(records.size(), 2u);
  EXPECT_EQ(records[1].key, "bob");
  EXPECT_EQ(records[1].value, "of a context");
  EXPECT_EQ(records[1].later, "of a record");
}

}  // namespace
