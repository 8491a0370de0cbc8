// Mistakes that applications make. 100 seeds with `harsh` find each, and the
// corrected program passes. RAREGISTRY_SEEDS=1..1000 runs more seeds, and
// MISTAKE_NODES=3 sets the size of every cluster.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/tcp.h>
#include <raregistry/actors.h>
#include <raregistry/simulation.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <future>
#include <latch>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/app_simulation/testing/actor_programs.h"
#include "tools/app_simulation/testing/sockets.h"

namespace raregistry::simulation {
namespace {

using std::string;
using std::chrono::milliseconds;
using std::chrono::seconds;
using std::this_thread::sleep_for;

// The mistake: a handler charges a card without an idempotency key.
void Charges(World& world, bool mistaken) {
  std::set<string> keys;
  std::set<string> charged;
  int orders = 0;
  StartHosts(
      world, "carts",
      DurableActor<string>().Write("buy", [&](string& last, const string& order,
                                              const ActorContext& context) {
        if ((mistaken || keys.emplace(context.call_id).second) &&
            !charged.insert(order).second) {
          world.Fail("an order was charged twice", order);
        }
        last = order;
      }));
  StartCaller(world, "carts", [&](const Actors& carts) {
    const string order = std::to_string(++orders);
    static_cast<void>(carts.Call(std::to_string(orders % 4), "buy", order));
  });
  world.RunWithFaults(seconds(20));
  EXPECT_FALSE(charged.empty());
}

// The mistake: the caller repeats a call after kOutcomeUnknown.
void Deposits(World& world, bool mistaken) {
  int deposits = 0;
  StartHosts(world, "bank",
             DurableActor<string>()
                 .Write("add",
                        [](string& all, const string& id) {
                          sleep_for(milliseconds(100));
                          all += id;
                        })
                 .Read("get", [](auto& all, auto&) { return all; }));
  const Program caller = StartCaller(world, "bank", [&](const Actors& bank) {
    const string id = "<" + std::to_string(++deposits) + ">";
    for (int attempt = 0; attempt < 3; ++attempt) {
      const auto result = bank.Call("a", "add", id, seconds(1));
      if (result ||
          (!mistaken && result.error().code == Code::kOutcomeUnknown)) {
        return;
      }
    }
  });
  world.RunWithFaults(seconds(20));
  caller.Stop();
  Client cluster;
  const auto all = Actors(cluster, "bank").Call("a", "get");
  ASSERT_TRUE(all) << all.error();
  for (int i = 1; i <= deposits; ++i) {
    const string id = "<" + std::to_string(i) + ">";
    if (all->find(id) != all->rfind(id)) {
      world.Fail("a deposit was made twice", id);
    }
  }
}

// The mistake: the holder of a lock writes without its fencing token.
void Fences(World& world, bool mistaken) {
  int value = 0;
  int writes = 0;
  uint64_t fence = 0;
  for (const char* name : {"worker1", "worker2"}) {
    world.Start(name, [&] {
      Client cluster;
      while (true) {
        const Held lock = cluster.Unique("locks").Lock("job");
        if (!lock || (!mistaken && lock.token() < fence)) {
          continue;
        }
        fence = std::max(fence, lock.token());
        const int read = value;
        sleep_for(milliseconds(200));
        if (mistaken || lock.token() == fence) {
          value = read + 1;
          if (value != ++writes) {
            world.Fail("an update was lost");
          }
        }
      }
    });
  }
  world.RunWithFaults(seconds(20));
  EXPECT_GT(writes, 0);
}

// The mistake: two handlers check and act under separate locks of a mutex.
void Books(World& world, bool mistaken) {
  world.Start("theater", [&world, mistaken] {
    std::mutex mutex;
    std::set<string> seats;
    StopSignals stop;
    Client cluster;
    const Actors users(cluster, "users");
    const ActorHost host = users.Host(
        VolatileActor<int>().Write("book", [&](int&, const string& seat) {
          std::unique_lock lock(mutex);
          if (seats.contains(seat)) {
            return;
          }
          if (mistaken) {
            lock.unlock();
            lock.lock();
          }
          if (!seats.insert(seat).second) {
            world.Fail("a seat was booked twice", seat);
          }
        }));
    for (int round = 0; !stop.WaitFor(milliseconds(700)); ++round) {
      const string seat = std::to_string(round);
      auto other = std::async(std::launch::async, [&] {
        return static_cast<bool>(users.Call("x", "book", seat));
      });
      const auto done = std::make_shared<std::latch>(4);
      for (const char* user : {"a", "b", "c", "d"}) {
        users.CallThen(user, "book", seat,
                       [done](const auto&) { done->count_down(); });
      }
      done->wait();
    }
  });
  world.RunWithFaults(seconds(20));
}

// The mistake: a client keeps an address after connecting to it has failed.
void Addresses(World& world, bool mistaken) {
  int lives = 0;
  int connections = 0;
  world.Start("server", [&] {
    const int port = 9'000 + ++lives;
    ListenOn(port);
    Client cluster;
    for (Held name;; sleep_for(milliseconds(500))) {
      if (!name) {
        name = {};
        name = cluster.Unique("services").Hold("web", std::to_string(port));
      }
    }
  });
  world.Start("client", [&] {
    Client cluster;
    for (int port = 0;; sleep_for(milliseconds(500))) {
      if (port == 0) {
        const auto found = cluster.Unique("services").Lookup("web");
        port = found ? std::stoi(found->value.text()) : 0;
      } else if (close(Dial("server", port)) == 0) {
        ++connections;
      } else if (!mistaken) {
        port = 0;
      }
    }
  });
  world.RunWithFaults(seconds(20));
  connections = 0;
  sleep_for(seconds(5));
  if (connections == 0) {
    world.Fail("the client never reaches the server");
  }
}

// The mistake: during an upgrade, version 1 misreads the state of version 2.
void Upgrades(World& world, bool mistaken) {
  const auto start = [&](const char* name, int version) {
    world.Start(name, [=] {
      StopSignals stop;
      Client cluster;
      const auto add = [=](string& state, const string&) {
        const bool skips = state.starts_with("#") && (version > 1 || !mistaken);
        const int count = std::atoi(&state[skips ? 1 : 0]) + 1;
        state = (version > 1 ? "#" : "") + std::to_string(count);
        return std::to_string(count);
      };
      const auto host = Actors(cluster, "counters")
                            .Host(DurableActor<string>().Write("add", add));
      stop.Wait();
    });
  };
  int highest = 0;
  start("upgraded", 2);
  StartCaller(world, "counters", [&](const Actors& counters) {
    const auto count = counters.Call("one", "add");
    if (count &&
        std::stoi(*count) <= std::exchange(highest, std::stoi(*count))) {
      world.Fail("the count went back");
    }
  });
  sleep_for(seconds(2));
  start("old", 1);
  world.RunWithFaults(seconds(20));
}

// The mistake: a worker checks whether a job is done before it has the lock.
void Jobs(World& world, bool mistaken) {
  std::set<time_t> done;
  uint64_t fence = 0;
  const auto work = [&] {
    for (Client cluster;; sleep_for(seconds(1))) {
      const time_t job = time(nullptr) / 5;
      if (done.contains(job)) {
        continue;
      }
      const Held lock = cluster.Unique("locks").Lock("jobs");
      const uint64_t token = lock.token();
      fence = std::max(fence, token);
      const bool skips = !lock || (!mistaken && done.contains(job));
      world.Pause();
      if (!skips && token == fence && !done.insert(job).second) {
        world.Fail("a job ran twice");
      }
    }
  };
  world.Start("worker1", work);
  sleep_for(milliseconds(1'500));
  world.Start("worker2", work);
  world.RunWithFaults(seconds(20));
}

// The mistake: a confirmation ignores that a timer has ended the reservation.
void Reserves(World& world, bool mistaken) {
  DurableActor<string> seat;
  seat.Write("reserve",
             [](string& state, const string&, WriteContext& context) {
               state = "reserved";
               context.SetTimer("expiry", "expire", "", seconds(3));
             });
  seat.Write("expire", [](string& state, const string&) {
    state = state == "reserved" ? "free" : state;
  });
  seat.Write("confirm", [=](string& state, const string&) -> string {
    return mistaken || state == "reserved" ? std::exchange(state, "sold") : "";
  });
  StartHosts(world, "seats", seat);
  int buyers = 0;
  StartCaller(world, "seats", [&](const Actors& seats) {
    const string key = std::to_string(++buyers);
    if (seats.Call(key, "reserve")) {
      sleep_for(milliseconds(500));
      const auto before = seats.Call(key, "confirm");
      if (before && *before == "free") {
        world.Fail("an expired reservation was sold");
      }
    }
  });
  world.RunWithFaults(seconds(20));
}

// The mistake: a store that takes no time ignores the leader's fencing token.
void Leads(World& world, bool mistaken) {
  std::vector<uint64_t> writes = {0};
  for (const char* name : {"a", "b"}) {
    world.Start(name, [&] {
      for (Client cluster;;) {
        for (const Held lock = cluster.Unique("locks").Lock("leader"); lock;
             sleep_for(milliseconds(100))) {
          const uint64_t token = lock.token();
          if (mistaken || token >= writes.back()) {
            writes.push_back(token);
          }
        }
      }
    });
  }
  world.RunWithFaults(seconds(20));
  if (!std::ranges::is_sorted(writes)) {
    world.Fail("a deposed leader wrote");
  }
}

// The mistake: a thread sets a flag and notifies without the mutex.
void Notifies(World& world, bool mistaken) {
  int rounds = 0;
  world.Start("service", [&] {
    for (;; ++rounds, sleep_for(milliseconds(500))) {
      std::mutex mutex;
      std::condition_variable changed;
      std::atomic<bool> ready = false;
      const std::jthread other([&] {
        std::unique_lock lock(mutex, std::defer_lock);
        if (!mistaken) {
          lock.lock();
        }
        ready = true;
        changed.notify_one();
      });
      std::unique_lock lock(mutex);
      changed.wait(lock, [&] { return ready.load(); });
    }
  });
  world.RunWithFaults(seconds(20));
  rounds = 0;
  sleep_for(seconds(2));
  if (rounds == 0) {
    world.Fail("a wake-up was lost");
  }
}

// A service counts in a file, and acknowledges each number after `save`.
template <typename Save>
void CountInFile(World& world, Save save) {
  int acknowledged = 0;
  world.Start("service", [&] {
    const string path = getenv("XDG_DATA_HOME") + string("/count");
    int count = 0;
    std::ifstream(path) >> count;
    if (count < acknowledged) {
      world.Fail("an acknowledged write is lost");
    }
    for (;; acknowledged = count, sleep_for(milliseconds(100))) {
      save(path, std::to_string(++count));
    }
  });
  world.RunWithFaults(seconds(20));
}

void WriteFile(const string& path, const string& text, bool syncs) {
  const int file = creat(path.c_str(), 0600);
  ASSERT_EQ(write(file, text.data(), text.size()), std::ssize(text));
  ASSERT_TRUE(!syncs || fsync(file) == 0);
  close(file);
}

// The mistake: a file is rewritten in place.
void Rewrites(World& world, bool mistaken) {
  CountInFile(world, [=](const string& path, const string& text) {
    const string written = mistaken ? path : path + ".new";
    WriteFile(written, text, /*syncs=*/true);
    std::filesystem::rename(written, path);
  });
}

// The mistake: a write is acknowledged without a sync.
void Syncs(World& world, bool mistaken) {
  CountInFile(world, [=](const string& path, const string& text) {
    WriteFile(path + ".new", text, /*syncs=*/!mistaken);
    std::filesystem::rename(path + ".new", path);
  });
}

// The mistake: a store orders writes by each writer's steady_clock.
void Orders(World& world, bool mistaken) {
  int64_t latest = 0;
  for (const char* name : {"a", "b"}) {
    world.Start(name, [&] {
      for (;; sleep_for(milliseconds(300))) {
        const int64_t stamp =
            mistaken
                ? std::chrono::steady_clock::now().time_since_epoch().count()
                : latest + 1;
        if (stamp < std::exchange(latest, stamp)) {
          world.Fail("a later write has lost");
        }
      }
    });
  }
  world.RunWithFaults(seconds(20));
}

// The mistake: a rare handler beside a busy one has no idempotency key.
void Mails(World& world, bool mistaken) {
  std::set<string> keys;
  int mails = 0;
  int calls = 0;
  DurableActor<string> user;
  user.Write("click", [](string&, const string&) {});
  user.Write("join", [&](string&, const string&, const ActorContext& context) {
    if ((mistaken || keys.emplace(context.call_id).second) && ++mails > 1) {
      world.Fail("an email was sent twice");
    }
  });
  StartHosts(world, "users", user);
  StartCaller(world, "users", [&](const Actors& users) {
    static_cast<void>(users.Call("ann", ++calls == 50 ? "join" : "click"));
  });
  world.RunWithFaults(seconds(10));
}

// The mistake: a caller assumes that its message has run after a second.
void Ships(World& world, bool mistaken) {
  int count = 0;
  DurableActor<string> order;
  order.Write("pay", [](string& state, const string&) { state = "paid"; });
  order.Read("get", [](auto& state, auto&) { return state; });
  StartHosts(world, "orders", order);
  StartCaller(world, "orders", [&](const Actors& orders) {
    const string key = std::to_string(++count);
    for (bool waits = orders.Send(key, "pay", "").code == Code::kOk; waits;) {
      sleep_for(seconds(1));
      const auto state = orders.Call(key, "get");
      waits = state && *state != "paid";
      if (waits && mistaken) {
        world.Fail("an unpaid order was shipped");
      }
    }
  });
  world.RunWithFaults(seconds(10));
}

// The mistake: a subscriber reads with neither a timeout nor TCP keepalive.
void Subscribes(World& world, bool mistaken) {
  time_t heard = 0;
  world.Start("feed", [] {
    for (const int listener = ListenOn(80);;) {
      std::thread([peer = accept(listener, nullptr, nullptr)] {
        while (send(peer, "x", 1, MSG_NOSIGNAL) == 1) {
          sleep_for(seconds(1));
        }
      }).detach();
    }
  });
  world.Start("subscriber", [&] {
    for (char byte;; sleep_for(seconds(1))) {
      const int feed = Dial("feed", 80);
      SetOption(feed, SOL_SOCKET, SO_KEEPALIVE, mistaken ? 0 : 1);
      SetOption(feed, IPPROTO_TCP, TCP_KEEPIDLE, 60);
      while (read(feed, &byte, 1) == 1) {
        heard = time(nullptr);
      }
      close(feed);
    }
  });
  world.RunWithFaults(seconds(20));
  if (time(nullptr) - heard > 10) {
    world.Fail("the subscriber hangs");
  }
}

struct Mistake {
  const char* name;
  void (*test)(World&, bool mistaken);
  const char* rule;
  int nodes = 1;  // One node runs several times faster.

  Options OptionsWith(int seeds) const {
    const char* forced = getenv("MISTAKE_NODES");
    return {.nodes = forced == nullptr ? nodes : std::atoi(forced),
            .seeds = seeds,
            .harsh = true};
  }
};

class MistakeTest : public testing::TestWithParam<Mistake> {};

TEST_P(MistakeTest, IsFoundAndShrunk) {
  const Report report = Explore(GetParam().OptionsWith(100), [](World& world) {
    GetParam().test(world, true);
  });
  std::cout << report;
  EXPECT_TRUE(report.failure.starts_with(GetParam().rule));
  EXPECT_LE(std::ranges::count(report.faults, '\n'), 4);
  EXPECT_EQ(report.remarks.find("Warning"), string::npos);
}

TEST_P(MistakeTest, IsAbsentFromTheCorrectedProgram) {
  const Report report = Explore(GetParam().OptionsWith(6), [](World& world) {
    GetParam().test(world, false);
  });
  std::cout << report << "digest " << report.digest << "\n";
  EXPECT_TRUE(report);
}

INSTANTIATE_TEST_SUITE_P(
    All, MistakeTest,
    testing::Values(
        Mistake{"Charges", Charges, "an order was charged twice", 3},
        Mistake{"Deposits", Deposits, "a deposit was made twice", 3},
        Mistake{"Fences", Fences, "an update was lost"},
        Mistake{"Books", Books, "a seat was booked twice"},
        Mistake{"Addresses", Addresses, "the client never reaches"},
        Mistake{"Upgrades", Upgrades, "the count went back"},
        Mistake{"Jobs", Jobs, "a job ran twice"},
        Mistake{"Reserves", Reserves, "an expired reservation"},
        Mistake{"Leads", Leads, "a deposed leader wrote"},
        Mistake{"Notifies", Notifies, "a wake-up was lost"},
        Mistake{"Rewrites", Rewrites, "an acknowledged write"},
        Mistake{"Syncs", Syncs, "an acknowledged write"},
        Mistake{"Mails", Mails, "an email was sent twice"},
        Mistake{"Ships", Ships, "an unpaid order was shipped"},
        Mistake{"Subscribes", Subscribes, "the subscriber hangs"},
        Mistake{"Orders", Orders, "a later write has lost"}),
    [](const auto& test) { return string(test.param.name); });

// Three wrong ways to move one coin from a to b.
constexpr Method<int, int> kAdd{"add"};
constexpr Method<string, int> kDepositOnce{"deposit"};
constexpr Method<int, int> kTransfer{"transfer"};
enum class Way { kTwoCalls, kNested, kNestedWithCallId };

void RunBankHost(Way way) {
  StopSignals stop;
  Client cluster;
  const Actors accounts(cluster, "accounts");
  // The state is the balance, and then the IDs of the deposits.
  const auto add = [](string& state, int amount) {
    const int balance = std::atoi(state.c_str()) + amount;
    state = std::to_string(balance) + state.erase(0, state.find(' '));
    return balance;
  };
  DurableActor<string> account;
  account.Write(kAdd, add);
  account.Write(kDepositOnce, [add](string& state, const string& id) {
    const bool is_new = state.find("#" + id + ";") == string::npos;
    return is_new ? add(state += " #" + id + ";", 1) : 0;
  });
  account.Write(
      kTransfer, [&](string& state, int, const ActorContext& context) {
        const auto paid =
            way == Way::kNested
                ? accounts.Call("b", kAdd, 1)
                : accounts.Call("b", kDepositOnce, string(context.call_id));
        if (!paid && paid.error().code != Code::kOutcomeUnknown) {
          throw std::runtime_error(paid.error().message);
        }
        return add(state, -1);
      });
  const ActorHost host = accounts.Host(account);
  stop.Wait();
}

class TransferTest : public testing::TestWithParam<Way> {};

TEST_P(TransferTest, LosesOrCreatesMoney) {
  const Report report = Explore({}, [way = GetParam()](World& world) {
    world.Start("host1", [way] { RunBankHost(way); });
    world.Start("host2", [way] { RunBankHost(way); });
    const Program caller =
        StartCaller(world, "accounts", [way](auto& accounts) {
          if (way != Way::kTwoCalls) {
            static_cast<void>(accounts.Call("a", kTransfer, 1));
          } else if (accounts.Call("a", kAdd, -1)) {
            static_cast<void>(accounts.Call("b", kAdd, 1));
          }
        });
    world.RunWithFaults(seconds(20));
    caller.Stop();
    Client cluster;
    const Actors accounts(cluster, "accounts");
    const auto a = accounts.Call("a", kAdd, 0);
    const auto b = accounts.Call("b", kAdd, 0);
    ASSERT_TRUE(a && b);
    if (*a + *b != 0) {
      world.Fail("the total has changed", std::to_string(*a + *b));
    }
  });
  std::cout << report;
  EXPECT_TRUE(report.failure.starts_with("the total has changed"));
  EXPECT_FALSE(report.faults.empty());
  EXPECT_LE(std::ranges::count(report.faults, '\n'), 4);
}

INSTANTIATE_TEST_SUITE_P(All, TransferTest,
                         testing::Values(Way::kTwoCalls, Way::kNested,
                                         Way::kNestedWithCallId));

}  // namespace
}  // namespace raregistry::simulation
