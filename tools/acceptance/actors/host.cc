// Hosts the rooms, and runs a node unless RAREGISTRY_ENDPOINTS is set.
#include <malloc.h>
#include <raregistry/actors.h>
#include <unistd.h>

#include <algorithm>
#include <random>
#include <stdexcept>
#include <thread>

#include "tools/acceptance/actors/app.h"

namespace raregistry::tools {
namespace {

DurableActor<std::string> RoomType() {
  DurableActor<std::string> type;
  type.Write("append", [](auto& state, auto& id) { return state += id; });
  type.Write("throw", [](auto& state, auto& id) -> std::string {
    state += id;
    throw std::runtime_error("thrown on request");
  });
  type.Write("refuse", [](auto&, auto&) {
    throw Refusal("sold_out", "no seat is left");
  });
  type.Read("history", [](auto& state, auto&) { return state; });
  type.Read("pid",
            [pid = std::to_string(getpid())](auto&, auto&) { return pid; });
  type.Write("fill", [](auto& state, auto& size) {
    if (state.size() != std::stoul(size)) {
      state.resize(std::stoul(size));
      std::mt19937 random;  // The bytes are incompressible.
      std::ranges::generate(state, [&] { return static_cast<char>(random()); });
    }
    ++state.at(0);  // An unchanged state would not be written to the Raft log.
    return "ok";
  });
  type.Write("stamp", [](auto& state, auto&) {
    state = std::to_string(MonotonicSeconds());
  });
  type.Write("sleep", [](auto& state, auto& ms) {
    std::this_thread::sleep_for(std::chrono::milliseconds(std::stoi(ms)));
    state = state == "a" ? "b" : "a";
  });
  AddBankMethods(&type);
  return type;
}

}  // namespace

void RunRoomHost() {
  const Member member;
  Client cluster;
  const Actors rooms(cluster, kRoomType);
  HostOptions options;
  options.threads = NumberFromEnvironment("THREADS", options.threads);
  options.take_messages = NumberFromEnvironment("TAKE_MESSAGES", 1) != 0;
  ActorHost host = rooms.Host(RoomType(), options);
  const auto status = [&] {
    const auto heap = mallinfo2();
    return Figures{{"active", host.active()},
                   {"heap_bytes", heap.uordblks + heap.hblkhd}};
  };
  const auto ready = [&] {
    if (!member.Wait(kLongTimeout)) {
      ExitWithFailure("the node is not ready: " + member.error().message);
    }
    for (Error error; (error = host.error()).code != Code::kOk;) {
      if (error.code != Code::kWaiting) ExitWithFailure(error.message);
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return Figures();
  };
  const auto drain = [&] {
    const Error error = host.Drain(kLongTimeout);
    if (error.code != Code::kOk) ExitWithFailure(error.message);
    return Figures();
  };
  const auto reset = [&] {
    drain();
    host = rooms.Host(RoomType(), options);
    return ready();
  };
  Held held;
  const auto locked = [&] { return Figures{{"held", held ? 1 : 0}}; };
  const auto lock = [&] {
    held = {};
    held = cluster.Unique("locks").Lock(std::to_string(getpid()), {},
                                        kLongTimeout);
    return locked();
  };
  ServeCommands({{"status", status},
                 {"ready", ready},
                 {"runs", BankRuns},
                 {"lateness", BankLateness},
                 {"drain", drain},
                 {"reset", reset},
                 {"lock", lock},
                 {"locked", locked}});
}

}  // namespace raregistry::tools
