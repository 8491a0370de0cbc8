// A fault test of the auction's actors and of a viewer.
#include <gtest/gtest.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <cstdint>
#include <thread>

#include "examples/auction/lot.h"

namespace auction {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void HostMain() {
  raregistry::StopSignals stop;
  const raregistry::Member member;
  raregistry::Client cluster;
  const auto bills = HostBills(cluster);
  const auto lots = HostLots(cluster);
  stop.Wait();
}

void ChargesTheLastBidOnce(raregistry::simulation::World& world) {
  for (const char* machine : {"a", "b", "c"}) {
    world.Start(machine, HostMain);
  }
  Lot seen;
  raregistry::Client cluster({.max_host_crashes = 0});
  const raregistry::Actors lots(cluster, "lots");
  const auto viewer = lots.Watch(
      "clock", kShow, "", [&seen](const raregistry::Result<Lot>& lot) {
        if (lot) {
          EXPECT_GE(lot->best().price(), seen.best().price());
          seen = *lot;
        } else {
          EXPECT_EQ(lot.error().code, raregistry::Code::kWaiting)
              << lot.error().message;
        }
      });
  Bid bid;
  bid.set_who("ann");
  bid.set_price(1);
  ASSERT_TRUE(lots.Call("clock", kBid, bid, seconds(30)));
  int32_t accepted = 1;
  const auto bidder = world.Start("bidder", [&] {
    raregistry::Client own;
    for (raregistry::StopSignals stop; !stop.WaitFor(milliseconds(500));) {
      bid.set_price(bid.price() + 1);
      if (const auto lot =
              raregistry::Actors(own, "lots").Call("clock", kBid, bid)) {
        accepted = lot->best().price();
      }
    }
  });
  world.RunWithFaults(seconds(10));
  bidder.Stop();
  world.RunWithFaults(kGoingOnce);

  const raregistry::Actors bills(cluster, "bills");
  int64_t total = 0;
  while (!seen.sold() || total == 0) {
    std::this_thread::sleep_for(seconds(1));
    const auto bill = bills.Call("ann", kTotal, "");
    total = bill ? *bill : 0;
  }
  EXPECT_GE(seen.best().price(), accepted);
  EXPECT_EQ(total, seen.best().price());
}

TEST(Auction, ChargesTheLastBidOnce) {
  const auto report = raregistry::simulation::Explore(
      {.embedded = true, .harsh = true}, ChargesTheLastBidOnce);
  EXPECT_TRUE(report) << report;
}

}  // namespace
}  // namespace auction
