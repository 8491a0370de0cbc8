// A chat. A screen starts a server under a fresh name in the registry
// "screens", and joins with that name. It gets only committed lines, in order.
// A crash can repeat a push, so the screen draws each line at the row `number`.
#ifndef RAREGISTRY_EXAMPLES_MESSAGES_CHAT_H_
#define RAREGISTRY_EXAMPLES_MESSAGES_CHAT_H_

#include <raregistry/actors.h>

#include <chrono>
#include <stdexcept>
#include <string>

#include "messages.pb.h"

namespace examples {

inline constexpr raregistry::Method<std::string, Empty> kJoin{"join"};
inline constexpr raregistry::Method<std::string, Empty> kLeave{"leave"};
inline constexpr raregistry::Method<Line, Empty> kPost{"post"};
inline constexpr raregistry::Method<Line, Empty> kPush{"push"};

inline void Post(Room& room, Line line, raregistry::WriteContext& context) {
  room.set_lines(room.lines() + 1);
  line.set_number(room.lines());
  line.set_room(std::string(context.key));
  for (const auto& screen : room.screens()) {
    context.Send("feeds", screen.first, kPush, line);
  }
}

inline raregistry::ActorHost HostRooms(raregistry::Client& cluster) {
  raregistry::DurableActor<Room> type;
  type.Write(kPost, Post);
  type.Write(kJoin, [](Room& room, const std::string& screen) {
    if (room.screens_size() >= 100) {
      throw std::runtime_error("the room is full");
    }
    room.mutable_screens()->insert({screen, {}});
  });
  type.Write(kLeave, [](Room& room, const std::string& screen) {
    room.mutable_screens()->erase(screen);
  });
  return raregistry::Actors(cluster, "rooms").Host(type);
}

// Each screen has its own feed, so a slow screen does not hold up the room. A
// screen that fails six times in a row misses the line and is removed.
inline raregistry::ActorHost HostFeeds(raregistry::Client& cluster) {
  raregistry::DurableActor<Empty> type;
  type.Write(
      kPush, [screens = cluster.Unique("screens")](
                 Empty&, const Line& line, raregistry::WriteContext& context) {
        const auto shown = screens.Call(context.key, line.SerializeAsString(),
                                        std::chrono::seconds(1));
        if (!shown && context.failures < 5) {
          throw std::runtime_error(shown.error().message);
        }
        if (!shown) {
          context.Send("rooms", line.room(), kLeave, std::string(context.key));
        }
      });
  return raregistry::Actors(cluster, "feeds").Host(type);
}

}  // namespace examples

#endif  // RAREGISTRY_EXAMPLES_MESSAGES_CHAT_H_
