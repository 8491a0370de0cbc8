// A fault test of the chat.
#include "examples/messages/chat.h"

#include <gtest/gtest.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

namespace examples {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void ChatMain() {
  raregistry::StopSignals stop;
  raregistry::Client cluster;
  auto rooms = HostRooms(cluster);
  auto feeds = HostFeeds(cluster);
  stop.Wait();
}

// The screen is part of the test's own program, which has no faults.
void ShowsEachLineInOrder(raregistry::simulation::World& world) {
  std::vector<std::string> rows;
  world.Start("host1", ChatMain);
  world.Start("host2", ChatMain);
  raregistry::Client cluster({.lease = seconds(60)});
  const auto draw = [&rows](const raregistry::Message& message) {
    Line line;
    EXPECT_TRUE(line.ParseFromString(message.text));
    if (line.number() == rows.size() + 1) {
      rows.push_back(line.text());
    }
    EXPECT_LE(line.number(), rows.size()) << "a line was skipped";
    EXPECT_EQ(rows[line.number() - 1], line.text());
    return std::string();
  };
  auto screen = cluster.Unique("screens").Start("ann", draw);
  const raregistry::Actors rooms(cluster, "rooms");
  ASSERT_TRUE(rooms.Call("lobby", kJoin, "ann"));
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

TEST(Chat, ShowsEachLineInOrder) {
  const auto report = raregistry::simulation::Explore({}, ShowsEachLineInOrder);
  EXPECT_TRUE(report) << report;
}

}  // namespace
}  // namespace examples
