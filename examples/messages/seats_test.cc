// A fault test of the reservations.
#include "examples/messages/seats.h"

#include <gtest/gtest.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <map>
#include <string>
#include <thread>

namespace examples {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void SeatsMain() {
  raregistry::StopSignals stop;
  raregistry::Client cluster;
  auto host = HostSeats(cluster);
  stop.Wait();
}

void KeepsOnlySoldSeats(raregistry::simulation::World& world) {
  std::map<std::string, bool> bought;  // whether the customer was told so
  world.Start("host1", SeatsMain);
  world.Start("host2", SeatsMain);
  const auto shop = world.Start("shop", [&] {
    raregistry::Client cluster;
    const raregistry::Actors seats(cluster, "seats");
    for (raregistry::StopSignals stop; !stop.WaitFor(milliseconds(500));) {
      const std::string seat = std::to_string(bought.size());
      bought[seat] = false;
      if (seats.Call(seat, kReserve, "ann") && world.Random(2) == 0) {
        bought[seat] = static_cast<bool>(seats.Call(seat, kBuy, "ann"));
      }
    }
  });
  world.RunWithFaults(kReservationTime + seconds(5));
  shop.Stop();
  std::this_thread::sleep_for(kReservationTime + seconds(1));

  raregistry::Client cluster;
  const raregistry::Actors seats(cluster, "seats");
  for (const auto& [key, told] : bought) {
    auto seat = seats.Call(key, kShow, {});
    // An expiry that a crash has interrupted is late.
    while (seat && !seat->sold() && !seat->who().empty()) {
      std::this_thread::sleep_for(seconds(5));
      seat = seats.Call(key, kShow, {});
    }
    ASSERT_TRUE(seat) << seat.error();
    EXPECT_TRUE(seat->sold() || !told) << key;
  }
}

TEST(Seats, KeepOnlySoldSeats) {
  const auto report = raregistry::simulation::Explore({}, KeepsOnlySoldSeats);
  EXPECT_TRUE(report) << report;
}

}  // namespace
}  // namespace examples
