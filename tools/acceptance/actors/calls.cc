// The benchmark's calls. A PLACE names a server and two actor types, and a KIND
// is name, volatile, read or write. The commands are:
//
//   serve PLACE                              hosts all three in this process
//   call KIND PLACE SECONDS                  times one call after the other
//   calls KIND PLACE KEYS IN_FLIGHT SECONDS  keeps calls in flight
#include <raregistry/actors.h>

#include <cstdint>
#include <string>

#include "tools/acceptance/actors/app.h"
#include "tools/acceptance/actors/closed_loop.h"

namespace raregistry::tools {
namespace {

class CallLoad {
 public:
  Figures Serve() {
    const auto place = NextArgument<std::string>();
    server_ = names_.Start(place, [](const Message&) { return "ok"; });
    if (!server_) {
      ExitWithFailure(server_.error().message);
    }
    VolatileActor<int64_t> counter;
    counter.Write("volatile", [](int64_t& count, const std::string&) {
      ++count;
      return "ok";
    });
    volatile_ = ActorsOf("volatile", place).Host(counter);
    DurableActor<std::string> cell;
    cell.Read("read", [](auto&, auto&) { return "ok"; });
    cell.Write("write", [](std::string& state, const std::string&) {
      state.resize(kAccountBytes);
      ++state[0];
      return "ok";
    });
    durable_ = ActorsOf("write", place).Host(cell);
    return {};
  }

  Figures Call() {
    const auto kind = NextArgument<std::string>();
    const auto place = NextArgument<std::string>();
    if (kind == "name") {
      return TimeCalls([&] { return names_.Call(place, kRequest); });
    }
    const Actors actors = ActorsOf(kind, place);
    const std::string key = RoomKey(0);
    return TimeCalls([&] { return actors.Call(key, kind, kRequest); });
  }

  Figures Calls() {
    const auto kind = NextArgument<std::string>();
    const auto place = NextArgument<std::string>();
    const auto done = [this](const Result<std::string>& response) {
      loop_.Done(response);
    };
    if (kind == "name") {
      return loop_.Run([&](size_t) { names_.CallThen(place, kRequest, done); });
    }
    const Actors actors = ActorsOf(kind, place);
    return loop_.Run([&](size_t key) {
      actors.CallThen(RoomKey(key), kind, kRequest, done);
    });
  }

 private:
  static constexpr char kRequest[] = "hello";

  Actors ActorsOf(const std::string& kind, const std::string& place) {
    return {cluster_, (kind == "volatile" ? "volatile-" : "durable-") + place};
  }

  ClosedLoop loop_;
  Client cluster_{{.timeout = kLongTimeout}};
  UniqueRegistry names_ = cluster_.Unique(kRegistry);
  Held server_;
  ActorHost volatile_;
  ActorHost durable_;
};

}  // namespace

void RunCallLoad() {
  CallLoad load;
  ServeCommands({{"serve", [&] { return load.Serve(); }},
                 {"call", [&] { return load.Call(); }},
                 {"calls", [&] { return load.Calls(); }}});
}

}  // namespace raregistry::tools
