// The actors of the auction: one for each lot, and one for each bidder's bill.
#ifndef RAREGISTRY_EXAMPLES_AUCTION_LOT_H_
#define RAREGISTRY_EXAMPLES_AUCTION_LOT_H_

#include <raregistry/actors.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "auction.pb.h"

namespace auction {

inline constexpr raregistry::Method<Bid, Lot> kBid{"bid"};
inline constexpr raregistry::Method<std::string, Lot> kClose{"close"};
inline constexpr raregistry::Method<std::string, Lot> kShow{"show"};
inline constexpr raregistry::Method<int32_t, int64_t> kCharge{"charge"};
inline constexpr raregistry::Method<std::string, int64_t> kTotal{"total"};

inline constexpr std::chrono::seconds kGoingOnce(30);

// A bid names its price, so a repeated bid changes nothing.
inline Lot PlaceBid(Lot& lot, const Bid& bid,
                    raregistry::WriteContext& context) {
  if (lot.sold()) {
    throw raregistry::Refusal("sold", "the lot is sold");
  }
  if (bid.who().empty() || bid.who().size() > 40) {
    throw raregistry::Refusal("bad_name", "a name needs 1 to 40 bytes");
  }
  if (bid.price() <= lot.best().price()) {
    throw raregistry::Refusal(
        "too_low", "bid more than " + std::to_string(lot.best().price()));
  }
  *lot.mutable_best() = bid;
  context.SetTimer("close", kClose, "", kGoingOnce);  // replaces the last timer
  return lot;
}

// The sale and the message commit together.
inline Lot Close(Lot& lot, const std::string& /*request*/,
                 raregistry::WriteContext& context) {
  if (!lot.sold()) {
    context.Send("bills", lot.best().who(), kCharge, lot.best().price());
  }
  lot.set_sold(true);
  return lot;
}

inline raregistry::ActorHost HostLots(raregistry::Client& cluster) {
  raregistry::DurableActor<Lot> type;
  type.Write(kBid, PlaceBid).Write(kClose, Close);
  type.Read(kShow, [](const Lot& lot, const std::string&) { return lot; });
  return raregistry::Actors(cluster, "lots").Host(type);
}

inline raregistry::ActorHost HostBills(raregistry::Client& cluster) {
  raregistry::DurableActor<int64_t> type;
  type.Write(kCharge,
             [](int64_t& total, int32_t price) { return total += price; });
  type.Read(kTotal, [](int64_t total, const std::string&) { return total; });
  return raregistry::Actors(cluster, "bills").Host(type);
}

}  // namespace auction

#endif  // RAREGISTRY_EXAMPLES_AUCTION_LOT_H_
