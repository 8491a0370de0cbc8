// A chat with a history. A screen shows each committed line once and in order.
// Lines that have left the history appear as a gap in the numbers.
#ifndef RAREGISTRY_EXAMPLES_MESSAGES_CHAT_H_
#define RAREGISTRY_EXAMPLES_MESSAGES_CHAT_H_

#include <raregistry/actors.h>

#include <cstdint>
#include <functional>
#include <iostream>
#include <string>
#include <utility>

#include "messages.pb.h"

namespace examples {

inline constexpr raregistry::Method<Line, Empty> kPost{"post"};
// Returns the lines after the given number.
inline constexpr raregistry::Method<uint64_t, Room> kSince{"since"};

inline void Post(Room& room, Line line) {
  if (line.text().size() > 4'000) {
    throw raregistry::Refusal("too_long", "a line can have 4,000 bytes");
  }
  room.set_last(room.last() + 1);
  line.set_number(room.last());
  *room.add_lines() = std::move(line);
  while (room.ByteSizeLong() > 60'000) {  // A state can have 64 KiB.
    room.mutable_lines()->DeleteSubrange(0, 1);
  }
}

inline Room Since(const Room& room, uint64_t seen) {
  Room news;
  for (const Line& line : room.lines()) {
    if (line.number() > seen) {
      *news.add_lines() = line;
    }
  }
  return news;
}

inline raregistry::ActorHost HostRooms(raregistry::Client& cluster) {
  raregistry::DurableActor<Room> type;
  type.Write(kPost, Post).Read(kSince, Since);
  return raregistry::Actors(cluster, "rooms").Host(type);
}

// Shows the history and then each new line, for as long as it exists.
class Screen {
 public:
  Screen(const raregistry::Actors& rooms, const std::string& room,
         std::function<void(const Line&)> show)
      : show_(std::move(show)),
        subscription_(
            rooms.Watch(room, kSince, 0,
                        [this](const raregistry::Result<Room>& news,
                               uint64_t& seen) { Update(news, seen); })) {}
  // The callback uses this object, and ~Subscription would not wait for it.
  ~Screen() { subscription_.CancelAndWait(); }

 private:
  void Update(const raregistry::Result<Room>& news, uint64_t& seen) {
    if (!news) {
      const raregistry::Error error = news.error();
      const bool continues =
          error.code == raregistry::Code::kWaiting || error.refusal.has_value();
      std::cerr << (continues ? "Interrupted: " : "Disconnected: ") << error
                << '\n';
      return;
    }
    for (const Line& line : news->lines()) {
      seen = line.number();  // This changes the request.
      show_(line);
    }
  }

  const std::function<void(const Line&)> show_;
  // This is the last member, because the callback can run at once.
  raregistry::Subscription<Room> subscription_;
};

}  // namespace examples

#endif  // RAREGISTRY_EXAMPLES_MESSAGES_CHAT_H_
