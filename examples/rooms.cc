// 10,000 game rooms. Run `rooms` on three machines and `rooms play` anywhere.
// Kill or restart a server meanwhile: every acknowledged move counts once.
#include <raregistry/actors.h>

#include <atomic>
#include <iostream>
#include <latch>

#include "rooms.pb.h"

using namespace std::chrono_literals;

constexpr raregistry::Method<game::Move, game::Score> kMove{"move"};
constexpr raregistry::Method<game::Empty, game::Room> kView{"view"};
constexpr raregistry::Method<game::Empty, game::Empty> kClose{"close"};

game::Score ApplyMove(game::Room& room, const game::Move& move) {
  room.set_moves(room.moves() + 1);
  game::Score score;
  score.set_total((*room.mutable_scores())[move.player()] += move.points());
  // The exception discards both changes above.
  if (room.scores_size() > 8) throw raregistry::Refusal("room_full");
  return score;
}

int Serve() {
  raregistry::StopSignals stop;
  raregistry::DurableActor<game::Room> type;
  type.Write(kMove, ApplyMove);
  type.Read(kView,
            [](const game::Room& room, const game::Empty&) { return room; });
  type.Write(kClose, [](game::Room& room, const game::Empty& empty) {
    room.Clear();  // an empty state deletes the record
    return empty;
  });
  type.OnStop([](const game::Room& room, const auto& actor, auto reason) {
    if (reason != raregistry::StopReason::kIdle) return;
    std::clog << actor.key << " is idle after " << room.moves() << " moves\n";
  });

  raregistry::Member member;
  raregistry::Client cluster;
  auto host = raregistry::Actors(cluster, "rooms").Host(type, {.idle = 2min});
  stop.Wait();
  return 0;  // ~ActorHost drains the rooms
}

int Play() {
  constexpr int kRooms = 10'000;
  std::latch done(kRooms);
  std::atomic<int> failed = 0;
  raregistry::Client cluster;
  raregistry::Actors rooms(cluster, "rooms");

  game::Move move;
  move.set_player("player_1");
  move.set_points(5);
  for (int i = 0; i < kRooms; ++i) {
    rooms.CallThen(
        "r" + std::to_string(i), kMove, move,
        [&](const auto& score) {
          if (!score && failed++ == 0) std::cerr << score.error() << '\n';
          done.count_down();
        },
        60s);
  }
  done.wait();

  auto room = rooms.Call("r42", kView, {});
  if (room) std::cout << "r42 has " << room->moves() << " moves\n";
  std::cout << failed << " calls failed\n";
  return room && failed == 0 ? 0 : 1;
}

int main(int argc, char**) { return argc > 1 ? Play() : Serve(); }
