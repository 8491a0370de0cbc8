// Reservations that expire. A cancelled timer never takes effect, so the expiry
// needs no check.
#ifndef RAREGISTRY_EXAMPLES_MESSAGES_SEATS_H_
#define RAREGISTRY_EXAMPLES_MESSAGES_SEATS_H_

#include <raregistry/actors.h>

#include <chrono>
#include <string>

#include "messages.pb.h"

namespace examples {

inline constexpr raregistry::Method<std::string, Empty> kReserve{"reserve"};
inline constexpr raregistry::Method<std::string, Empty> kBuy{"buy"};
inline constexpr raregistry::Method<Empty, Empty> kExpire{"expire"};
inline constexpr raregistry::Method<Empty, Seat> kShow{"show"};
inline constexpr std::chrono::seconds kReservationTime{30};

inline void Reserve(Seat& seat, const std::string& who,
                    raregistry::WriteContext& context) {
  if (!seat.who().empty()) {
    throw raregistry::Refusal("seat_taken");
  }
  seat.set_who(who);
  context.SetTimer("expiry", kExpire, {}, kReservationTime);
}

inline void Buy(Seat& seat, const std::string& who,
                raregistry::WriteContext& context) {
  if (who.empty() || seat.who() != who) {
    throw raregistry::Refusal("not_reserved");
  }
  seat.set_sold(true);
  context.CancelTimer("expiry");
}

inline raregistry::ActorHost HostSeats(raregistry::Client& cluster) {
  raregistry::DurableActor<Seat> type;
  type.Write(kReserve, Reserve).Write(kBuy, Buy);
  type.Write(kExpire, [](Seat& seat, const Empty&) { seat = {}; });
  type.Read(kShow, [](auto& seat, auto&) { return seat; });
  return raregistry::Actors(cluster, "seats").Host(type);
}

}  // namespace examples

#endif  // RAREGISTRY_EXAMPLES_MESSAGES_SEATS_H_
