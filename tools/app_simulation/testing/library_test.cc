// The client library's threads and Member, under faults. RAREGISTRY_SEEDS runs
// more seeds. tools/mutants/library plants bugs that these tests must find.
#include <gtest/gtest.h>
#include <raregistry/async.h>
#include <raregistry/simulation.h>

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

namespace raregistry::simulation {
namespace {

using std::string;
using std::chrono::milliseconds;
using std::chrono::seconds;
using std::this_thread::sleep_for;

// What one life of a program has begun and not finished.
struct Pending {
  int callbacks = 0;
  int servers = 0;
  int activations = 0;
  std::set<uint64_t> handlers;  // by token
};

DurableActor<string> Cart(const Actors& payments, Pending* pending) {
  DurableActor<string> cart;
  cart.Write("buy", [=](string& last, const string& item,
                        const ActorContext& context) {
    EXPECT_TRUE(pending->handlers.insert(context.token).second);
    const auto paid = payments.Call(context.key, "pay", item, seconds(1));
    pending->handlers.erase(context.token);
    if (!paid) {
      throw std::runtime_error(paid.error().message);
    }
    EXPECT_EQ(*paid, item);
    return last = item;
  });
  cart.OnStart([=](auto&, auto&) { ++pending->activations; });
  cart.OnStop([=](auto&, const ActorContext& context, StopReason) {
    EXPECT_FALSE(pending->handlers.contains(context.token));
    sleep_for(milliseconds(5));
    --pending->activations;
  });
  return cart;
}

ServerSpec Echo(const Actors& payments, Pending* pending) {
  return {.server =
              [=](const Message& message) {
                static_cast<void>(
                    payments.Call("echo", "pay", message.text, seconds(1)));
                return message.text;
              },
          .on_start = [=](auto&) { EXPECT_EQ(++pending->servers, 1); },
          .on_stop =
              [=](auto&) {
                sleep_for(milliseconds(20));
                --pending->servers;
              }};
}

DurableActor<string> Payment() {
  return DurableActor<string>().Write(
      "pay", [](string& last, const string& item) { return last = item; });
}

void RunShop(World& world, int* orders) {
  Pending pending;
  StopSignals stop;
  {
    const Member member;
    Client cluster(
        {.lease = seconds(3), .max_server_threads = world.Random(2)});
    const Actors carts(cluster, "carts");
    const Actors payments(cluster, "payments");
    const UniqueRegistry names = cluster.Unique("names");
    const View view = names.Watch("", [names](const Change& change) {
      static_cast<void>(names.Lookup(change.registration.key));
    });
    const Held server = names.Standby("echo", Echo(payments, &pending));
    const auto payment_host =
        payments.Host(Payment(), {.idle = milliseconds(300), .threads = 1});
    const auto cart_host = carts.Host(
        Cart(payments, &pending), {.idle = milliseconds(400), .threads = 2});
    do {
      sleep_for(milliseconds(600));
      const string item = std::to_string(++*orders);
      const auto then = [&pending, item](const Result<string>& result) {
        --pending.callbacks;
        EXPECT_TRUE(!result || *result == item);
      };
      pending.callbacks += 2;
      carts.CallThen(std::to_string(*orders % 3), "buy", item, then);
      names.CallThen("echo", item, then);
    } while (!stop.WaitFor(milliseconds(0)));
  }
  EXPECT_EQ(pending.callbacks, 0);
  EXPECT_EQ(pending.servers, 0);
  EXPECT_EQ(pending.activations, 0);
}

TEST(LibraryTest, CallbacksAndHooksFinishBeforeTheClientEnds) {
  const Report report =
      Explore({.seeds = 10, .embedded = true, .harsh = true}, [](World& world) {
        int orders = 0;
        std::vector<Program> shops;
        for (const char* name : {"a", "b", "c", "d"}) {
          shops.push_back(world.Start(name, [&] { RunShop(world, &orders); }));
        }
        world.RunWithFaults(seconds(20));
        Client cluster;
        for (const char* key : {"0", "1", "2"}) {
          const auto bought = Actors(cluster, "carts").Call(key, "buy", "tea");
          EXPECT_TRUE(bought) << bought.error();
        }
        const auto echoed = cluster.Unique("names").Call("echo", "hello");
        EXPECT_TRUE(echoed) << echoed.error();
        for (const Program& shop : shops) {
          shop.Stop();
        }
      });
  std::cout << report << "digest " << report.digest << "\n";
  EXPECT_TRUE(report);
}

void WaitForStop(const std::stop_token& token) {
  std::mutex mutex;
  std::unique_lock guard(mutex);
  std::condition_variable_any().wait(guard, token, [] { return false; });
}

// It keeps each lost lock, so only the library can release that lock.
void RunCandidate(World& world, int* leaders) {
  std::vector<Held> locks;
  Client cluster({.lease = seconds(1), .report = [](const Error&) {}});
  while (true) {
    const Held& lock = locks.emplace_back(cluster.Unique("roles").Lock("lead"));
    if (!lock) {
      locks.pop_back();
      continue;
    }
    std::stop_source called;
    lock.LostThen([called](const Error&) mutable { called.request_stop(); });
    EXPECT_EQ(++*leaders, 1);
    WaitForStop(world.Random(2) == 0 ? lock.stop_token() : called.get_token());
    for (const Held& lost : locks) {
      EXPECT_FALSE(lost);
    }
    sleep_for(milliseconds(50));  // The work takes a moment to stop.
    --*leaders;
  }
}

TEST(LibraryTest, TheLossOfALockPrecedesItsNextHolder) {
  const Faults partitions{.kills = false, .stops = false, .freezes = false};
  const Report report = Explore(
      {.seeds = 10, .faults = partitions, .harsh = true}, [](World& world) {
        int leaders = 0;
        for (const char* name : {"a", "b", "c"}) {
          world.Start(name, [&] { RunCandidate(world, &leaders); });
        }
        world.RunWithFaults(seconds(10));
        while (leaders == 0) {
          sleep_for(milliseconds(100));
        }
      });
  std::cout << report;
  EXPECT_TRUE(report);
}

// The node restarts the lease, so the session survives the outage.
TEST(LibraryTest, OnlyAnAnnouncedLossOfALockIsFinal) {
  const Report report = Explore({.nodes = 1, .seeds = 5}, [](World& world) {
    Client cluster({.lease = seconds(8), .report = [](const Error&) {}});
    const UniqueRegistry locks = cluster.Unique("locks");
    const Held polled = locks.Lock("polled");
    const Held early = locks.Lock("early");
    const Held late = locks.Lock("late");
    const std::stop_token token = early.stop_token();
    world.Node(1).Kill();
    WaitForStop(token);
    EXPECT_FALSE(polled);
    EXPECT_TRUE(late.stop_token().stop_requested());
    world.Node(1).Restart();
    sleep_for(seconds(5));
    EXPECT_TRUE(polled) << polled.error();
    EXPECT_FALSE(early || late);
    EXPECT_EQ(*locks.Keys(), std::vector<string>{"polled"});
  });
  EXPECT_TRUE(report) << report;
}

// Without faults, only the interleaving of threads varies.
const Options kInterleavings{.nodes = 1, .seeds = 20};

TEST(LibraryTest, NestedCallsDoNotExhaustTheThreadLimit) {
  const Report report = Explore(kInterleavings, [](World&) {
    int running = 0;
    Client cluster({.max_server_threads = 1});
    const UniqueRegistry names = cluster.Unique("names");
    const Held inner = names.Start("inner", [&](const Message& message) {
      EXPECT_EQ(++running, 1);
      sleep_for(milliseconds(1));
      --running;
      return message.text;
    });
    const Held outer = names.Start("outer", [&](const Message& message) {
      // The job of "inner" is then queued before this one waits for it.
      names.CallThen("inner", "", [](const auto&) {});
      sleep_for(milliseconds(20));
      const auto reply = names.Call("inner", message.text);
      return reply ? *reply : reply.error().message;
    });
    const Actors chain(cluster, "chain");
    const auto host = chain.Host(
        DurableActor<string>().Write(
            "go",
            [&](string&, const string& rest) {
              const auto reply = rest.empty()
                                     ? names.Call("outer", "end")
                                     : chain.Call(rest, "go", rest.substr(1));
              return reply ? *reply : reply.error().message;
            }),
        {.threads = 1});
    for (const auto& reply :
         chain.CallEach("go", {{"1", "abc"}, {"2", "de"}, {"3", ""}})) {
      EXPECT_EQ(reply ? *reply : reply.error().message, "end");
    }
  });
  EXPECT_TRUE(report) << report;
}

TEST(LibraryTest, ASlowServerDelaysNoOther) {
  const Report report = Explore(kInterleavings, [](World&) {
    std::map<string, bool> done;
    Client cluster;
    const UniqueRegistry names = cluster.Unique("names");
    std::vector<Held> servers;
    for (const char* key : {"a", "b", "c", "d"}) {
      servers.push_back(names.Start(key, [](const Message& message) {
        sleep_for(seconds(1));
        return message.text;
      }));
      EXPECT_TRUE(names.Call(key, ""));
    }
    for (const char* key : {"a", "b", "c", "d"}) {
      names.CallThen(key, "",
                     [&done, key](const auto& reply) { done[key] = !!reply; });
    }
    sleep_for(milliseconds(1'500));
    EXPECT_EQ(done.size(), 4);
  });
  EXPECT_TRUE(report) << report;
}

TEST(LibraryTest, WatchesAndMonitorsHearOfEveryChange) {
  const Report report = Explore(kInterleavings, [](World&) {
    int changes = 0;
    int ends = 0;
    Client cluster;
    const UniqueRegistry names = cluster.Unique("names");
    const View view = names.Watch("", [&](const Change&) { ++changes; });
    for (int round = 1; round <= 3; ++round) {
      Held held = names.Hold("key");
      const auto holder = names.Lookup("key");
      ASSERT_TRUE(holder) << holder.error();
      names.Monitor(*holder, [&](const Change&) { ++ends; });
      sleep_for(milliseconds(200));
      held = {};
      sleep_for(milliseconds(200));
      EXPECT_EQ(std::pair(changes, ends), std::pair(2 * round, round));
    }
  });
  EXPECT_TRUE(report) << report;
}

TEST(LibraryTest, TheEndOfAClientWaitsForItsServersAndCallbacks) {
  const Report report = Explore(kInterleavings, [](World& world) {
    int unfinished = 0;
    std::vector<string> seen;
    {
      Client cluster({.max_server_threads = world.Random(2)});
      const UniqueRegistry names = cluster.Unique("names");
      const Held server = names.Start("slow", [&](const Message& message) {
        ++unfinished;
        sleep_for(milliseconds(100));
        --unfinished;
        return message.text;
      });
      for (const char* text : {"1", "2", "3"}) {
        ++unfinished;
        names.CallThen("slow", text, [&](const auto&) {
          sleep_for(milliseconds(300));
          --unfinished;
        });
      }
      sleep_for(milliseconds(world.Random(400)));
    }
    EXPECT_EQ(unfinished, 0);
  });
  EXPECT_TRUE(report) << report;
}

// One handle of each kind. Each calls `callback` once, with its number.
class Handles {
 public:
  static constexpr int kCount = 4;

  Handles(Client& cluster, const std::function<void(int)>& callback) {
    const UniqueRegistry names = cluster.Unique("names");
    const Actors watched(cluster, "watched");
    const Actors hooked(cluster, "hooked");
    auto type = DurableActor<string>().Read(
        "get", [](auto& state, auto&) { return state; });
    watched_ = watched.Host(type);
    subscription_ =
        watched.Watch("k", "get", "", [=](const auto&) { callback(0); });
    name_ = names.Hold("name");
    view_ = names.Watch("name", [=](auto&) { callback(1); });
    server_ = names.Start(
        "server", ServerSpec{.server = [](const Message&) { return ""; },
                             .on_start = [=](auto&) { callback(2); }});
    host_ = hooked.Host(type.OnStart([=](auto&, auto&) { callback(3); }));
    hooked.CallThen("k", "get", "", [](const auto&) {});
  }

  bool CancelAndWait(int number) {
    return number == 0   ? subscription_.CancelAndWait()
           : number == 1 ? view_->CancelAndWait()
           : number == 2 ? server_.CancelAndWait()
                         : host_.CancelAndWait();
  }

 private:
  ActorHost watched_;
  Held name_;
  Subscription<string> subscription_;
  std::optional<View> view_;
  Held server_;
  ActorHost host_;
};

TEST(LibraryTest, CancelAndWaitRefusesOneWaitOfEachCycle) {
  const Report report = Explore(kInterleavings, [](World& world) {
    // The waits form four, two or one cycle.
    const int cycles = 4 >> world.Random(3);
    int begun = 0;
    int refused = 0;
    std::set<int> finished;
    const auto meet = [&] {
      for (++begun; begun <= Handles::kCount;) {
        sleep_for(milliseconds(10));
      }
    };
    Client cluster({.max_server_threads = world.Random(2)});
    Handles handles(cluster, [&](int number) {
      meet();
      const int next = (number + cycles) % Handles::kCount;
      const bool waited = handles.CancelAndWait(next);
      EXPECT_EQ(finished.contains(next), waited);
      refused += waited ? 0 : 1;
      sleep_for(milliseconds(100));
      finished.insert(number);
    });
    meet();
    for (int number = 0; number < Handles::kCount; ++number) {
      EXPECT_TRUE(handles.CancelAndWait(number));
      EXPECT_TRUE(finished.contains(number));
    }
    EXPECT_EQ(refused, cycles);
  });
  EXPECT_TRUE(report) << report;
}

TEST(LibraryTest, ACallbackCanCancelAndWaitWhileItsClientEnds) {
  const Report report = Explore(kInterleavings, [](World& world) {
    int completed = 0;
    const auto count = [&](const auto&) { ++completed; };
    {
      Client cluster({.max_server_threads = world.Random(2)});
      const UniqueRegistry names = cluster.Unique("names");
      const Actors actors(cluster, "unhosted");
      // An empty key fails at once.
      names.LookupThen("", [&, names, actors](const auto&) {
        auto watch = actors.Watch("k", "get");
        watch.NextThen(count);
        sleep_for(milliseconds(100));
        Held server = names.Standby("k", [](const Message&) { return ""; });
        server.WaitThen(count);
        server.WaitThen(
            [&](const Error&) { EXPECT_FALSE(server.CancelAndWait()); });
        EXPECT_TRUE(watch.CancelAndWait() && server.CancelAndWait());
        EXPECT_EQ(completed, 2);
      });
    }
    EXPECT_EQ(completed, 2);
  });
  EXPECT_TRUE(report) << report;
}

TEST(LibraryTest, TheTimeoutOfAWaitFollowsTheSimulatedClock) {
  const Report report = Explore({.nodes = 1, .seeds = 2}, [](World&) {
    std::optional<Code> code;
    Client cluster;
    const Held first = cluster.Unique("locks").Lock("k");
    const Held second = cluster.Unique("locks").BeginLock("k");
    raregistry::internal::AsyncStart::Wait(
        second, seconds(2), [&](const Error& error) { code = error.code; });
    sleep_for(milliseconds(1'800));
    EXPECT_FALSE(code.has_value());
    sleep_for(milliseconds(400));
    EXPECT_TRUE(code == Code::kWaiting);
  });
  EXPECT_TRUE(report) << report;
}

TEST(MemberTest, AnotherProgramOnTheMachineTakesOverTheNode) {
  const Options options{.seeds = 8, .embedded = true, .harsh = true};
  const Report report = Explore(options, [](World& world) {
    std::map<string, int> owners;  // by machine
    int acknowledged = 0;
    int attempted = 0;
    for (const string name : {"a1", "a2", "b1", "b2", "c1"}) {
      const auto main = [&, machine = name.substr(0, 1)] {
        StopSignals stop;
        const Member member;
        Client cluster;
        const Actors counters(cluster, "counters");
        const auto host = counters.Host(DurableActor<int>().Write(
            "add", [](int& count, auto&) { return std::to_string(++count); }));
        while (!stop.WaitFor(milliseconds(500))) {
          owners[machine] += member.error().code == Code::kOk;
          ++attempted;
          acknowledged += !!counters.Call("one", "add");
        }
      };
      world.Start(name, main, name.substr(0, 1));
    }
    world.RunWithFaults(seconds(20));
    owners.clear();
    sleep_for(seconds(2));
    for (const char* machine : {"a", "b", "c"}) {
      EXPECT_GE(owners[machine], 3) << machine;
      EXPECT_LE(owners[machine], 4) << machine;
    }
    const int least = acknowledged;
    Client cluster;
    const auto count = Actors(cluster, "counters").Call("one", "add");
    ASSERT_TRUE(count) << count.error();
    EXPECT_GT(std::stoi(*count), least);
    EXPECT_LE(std::stoi(*count), attempted + 1);
  });
  EXPECT_TRUE(report) << report;
}

}  // namespace
}  // namespace raregistry::simulation
