// Mistakes that applications make. The default options find each, and the
// corrected program passes. RAREGISTRY_SEEDS=1..1000 runs more seeds.
#include <gtest/gtest.h>
#include <raregistry/actors.h>
#include <raregistry/simulation.h>

#include <algorithm>
#include <future>
#include <latch>
#include <mutex>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>

namespace raregistry::simulation {
namespace {

using std::string;
using std::chrono::milliseconds;
using std::chrono::seconds;
using std::this_thread::sleep_for;

template <typename Type>
void StartHosts(World& world, const string& name, Type type) {
  for (const char* host : {"host1", "host2"}) {
    world.Start(host, [=] {
      StopSignals stop;
      Client cluster;
      const ActorHost hosted = Actors(cluster, name).Host(type);
      stop.Wait();
    });
  }
}

// Calls `step` every 100 ms until SIGTERM.
template <typename Step>
Program StartCaller(World& world, const string& name, Step step) {
  return world.Start("caller", [=] {
    StopSignals stop;
    Client cluster;
    const Actors actors(cluster, name);
    while (!stop.WaitFor(milliseconds(100))) {
      step(actors);
    }
  });
}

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

// The mistake: the caller repeats a call after kOutcomeUnknown. Faults do not
// aim at running calls, so a call is running half of the time.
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
                       [done](auto) { done->count_down(); });
      }
      done->wait();
    }
  });
  world.RunWithFaults(seconds(20));
}

struct Mistake {
  const char* name;
  void (*test)(World&, bool mistaken);
  const char* rule;
};

class MistakeTest : public testing::TestWithParam<Mistake> {};

TEST_P(MistakeTest, IsFoundAndShrunk) {
  const Report report =
      Explore({}, [](World& world) { GetParam().test(world, true); });
  std::cout << report;
  EXPECT_TRUE(report.failure.starts_with(GetParam().rule));
  EXPECT_LE(std::ranges::count(report.faults, '\n'), 4);
  EXPECT_EQ(report.remarks.find("Warning"), string::npos);
}

TEST_P(MistakeTest, IsAbsentFromTheCorrectedProgram) {
  const Report report = Explore(
      {.seeds = 6}, [](World& world) { GetParam().test(world, false); });
  std::cout << report << "digest " << report.digest << "\n";
  EXPECT_TRUE(report);
}

INSTANTIATE_TEST_SUITE_P(
    All, MistakeTest,
    testing::Values(Mistake{"Charges", Charges, "an order was charged twice"},
                    Mistake{"Deposits", Deposits, "a deposit was made twice"},
                    Mistake{"Fences", Fences, "an update was lost"},
                    Mistake{"Books", Books, "a seat was booked twice"}),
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
