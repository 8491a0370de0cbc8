// A fault test of the actor in users.cc (docs/simulation.md).
#include <gtest/gtest.h>
#include <raregistry/actors.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <string>

void HostUsers() {
  raregistry::DurableActor<std::string> user;
  user.Read("get", [](auto& name, auto&) { return name; });
  user.Write("set", [](auto& name, auto& value) { return name = value; });
  raregistry::StopSignals stop;
  raregistry::Member member;
  raregistry::Client cluster;
  auto host = raregistry::Actors(cluster, "users").Host(user);
  stop.Wait();
}

TEST(Users, KeepTheirNames) {
  auto test = [](raregistry::simulation::World& world) {
    for (auto machine : {"a", "b", "c"}) {
      world.Start(machine, HostUsers);
    }
    raregistry::Client cluster;
    raregistry::Actors users(cluster, "users");
    ASSERT_TRUE(users.Call("user_123", "set", "John"));
    world.RunWithFaults(std::chrono::seconds(20));  // in virtual time
    auto name = users.Call("user_123", "get");
    EXPECT_EQ(name ? *name : name.error().message, "John");
  };
  auto report =
      raregistry::simulation::Explore({.embedded = true, .harsh = true}, test);
  EXPECT_TRUE(report) << report;  // the seed, the shrunk faults and a page
}
