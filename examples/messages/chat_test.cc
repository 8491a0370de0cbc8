// Fault tests of the chat, and tests of patterns.h.
#include "examples/messages/chat.h"

#include <gtest/gtest.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "examples/messages/patterns.h"

namespace examples {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void ChatMain() {
  raregistry::StopSignals stop;
  raregistry::Client cluster;
  auto rooms = HostRooms(cluster);
  stop.Wait();
}

// The screen is part of the test's own program, which has no faults.
void ShowsEachLineInOrder(raregistry::simulation::World& world) {
  std::vector<std::string> rows;
  world.Start("host1", ChatMain);
  world.Start("host2", ChatMain);
  raregistry::Client cluster({.lease = seconds(60), .max_host_crashes = 0});
  const raregistry::Actors rooms(cluster, "rooms");
  const Screen screen(rooms, "lobby", [&rows](const Line& line) {
    rows.push_back(line.text());
    EXPECT_EQ(line.number(), rows.size()) << "a line was skipped or repeated";
  });
  uint64_t posts = 0;
  const auto writer = world.Start("writer", [&posts] {
    raregistry::Client own;
    const raregistry::Actors chat(own, "rooms");
    for (raregistry::StopSignals stop; !stop.WaitFor(milliseconds(200));) {
      Line line;
      line.set_text("line " + std::to_string(++posts));
      static_cast<void>(chat.Call("lobby", kPost, line));
    }
  });
  world.RunWithFaults(seconds(20));
  writer.Stop();

  Line last;
  last.set_text("bye");
  ASSERT_TRUE(rooms.Call("lobby", kPost, last));
  while (rows.empty() || rows.back() != "bye") {
    std::this_thread::sleep_for(seconds(1));
  }
}

void HundredScreens(raregistry::simulation::World& world) {
  size_t shown = 0;
  world.Start("host", ChatMain);
  raregistry::Client cluster;
  const raregistry::Actors rooms(cluster, "rooms");
  std::list<Screen> screens;
  while (screens.size() < 100) {
    screens.emplace_back(rooms, "lobby", [&shown](const Line&) { ++shown; });
  }
  Line line;
  line.set_text(std::string(700, 'x'));
  ASSERT_TRUE(rooms.Call("lobby", kPost, line));
  while (shown < screens.size()) {
    std::this_thread::sleep_for(milliseconds(10));
  }
}

TEST(Chat, ShowsALongLineOnAHundredScreens) {
  const auto report = raregistry::simulation::Explore({}, HundredScreens);
  EXPECT_TRUE(report) << report;
}

TEST(Chat, ShowsEachLineInOrder) {
  const auto report = raregistry::simulation::Explore({}, ShowsEachLineInOrder);
  EXPECT_TRUE(report) << report;
}

void WorkOnEveryShard(raregistry::simulation::World& world) {
  std::map<std::string, int64_t> reached;
  const auto step = [&reached](std::string_view shard, int64_t position) {
    return reached[std::string(shard)] = position + 1;
  };
  for (const char* name : {"worker1", "worker2"}) {
    world.Start(name, [&step] {
      raregistry::StopSignals stop;
      raregistry::Client cluster;
      const auto host = HostShards(cluster, 4, step);
      stop.Wait();
    });
  }
  std::this_thread::sleep_for(seconds(3));
  world.RunWithFaults(seconds(5));
  const auto before = reached;
  ASSERT_EQ(before.size(), 4U);
  for (const auto& [shard, position] : before) {
    while (reached[shard] <= position) {
      std::this_thread::sleep_for(seconds(1));
    }
  }
}

TEST(Patterns, EveryShardKeepsItsWorker) {
  const auto report = raregistry::simulation::Explore({}, WorkOnEveryShard);
  EXPECT_TRUE(report) << report;
}

TEST(Patterns, ALogMovesToPages) {
  Room log;
  Line line;
  line.set_text(std::string(20'000, 'x'));
  raregistry::WriteContext context({.key = "ann"});
  for (int i = 0; i < 5; ++i) {
    AppendToLog(log, line, context);
  }
  ASSERT_EQ(context.outgoing().size(), 2U);
  EXPECT_EQ(context.outgoing()[1].key, "ann/2");
  EXPECT_EQ(log.lines_size(), 1);
}

TEST(Patterns, ARepeatedDepositCountsOnce) {
  Wallet wallet;
  Deposit deposit;
  deposit.set_amount(5);
  for (const char* id : {"a", "b", "a"}) {
    deposit.set_id(id);
    DepositOnce(wallet, deposit);
  }
  EXPECT_EQ(wallet.balance(), 10);
}

}  // namespace
}  // namespace examples
