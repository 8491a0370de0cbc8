// A unit test and a fault test of the bank.
#include "examples/messages/bank.h"

#include <gtest/gtest.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <thread>

namespace examples {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int kAccounts = 4;
constexpr int64_t kTotal = 400;

Payment PaymentOf(uint64_t to, int64_t amount) {
  Payment payment;
  payment.set_to(std::to_string(to));
  payment.set_amount(amount);
  return payment;
}

// A unit test needs no cluster and no clock.
TEST(Bank, SendsWhatItDebits) {
  Account account;
  account.set_balance(10);
  raregistry::WriteContext context;
  Transfer(account, PaymentOf(2, 3), context);
  EXPECT_EQ(account.balance(), 7);
  ASSERT_EQ(context.outgoing().size(), 1U);
  EXPECT_EQ(context.outgoing()[0].key, "2");
  EXPECT_EQ(context.outgoing()[0].request, PaymentOf(2, 3).SerializeAsString());
}

void BankMain() {
  raregistry::StopSignals stop;
  raregistry::Client cluster;
  auto host = HostAccounts(cluster);
  stop.Wait();
}

int64_t Total(const raregistry::Actors& accounts) {
  int64_t total = 0;
  for (int i = 0; i < kAccounts; ++i) {
    const auto account = accounts.Call(std::to_string(i), kBalance, {});
    EXPECT_TRUE(account) << account.error();
    total += account->balance();
  }
  return total;
}

void KeepsItsMoney(raregistry::simulation::World& world) {
  world.Start("host1", BankMain);
  world.Start("host2", BankMain);
  raregistry::Client cluster;
  const raregistry::Actors accounts(cluster, "accounts");
  for (int i = 0; i < kAccounts; ++i) {
    ASSERT_TRUE(accounts.Call(std::to_string(i), kDeposit, PaymentOf(i, 100)));
  }
  const auto teller = world.Start("teller", [&world] {
    raregistry::Client own;
    const raregistry::Actors bank(own, "accounts");
    for (raregistry::StopSignals stop; !stop.WaitFor(milliseconds(100));) {
      static_cast<void>(bank.Call(std::to_string(world.Random(kAccounts)),
                                  kTransfer,
                                  PaymentOf(world.Random(kAccounts), 7)));
    }
  });
  world.RunWithFaults(seconds(20));
  teller.Stop();
  // A deposit that two crashes have interrupted waits for up to two minutes.
  for (int i = 0; i < 20 && Total(accounts) != kTotal; ++i) {
    std::this_thread::sleep_for(seconds(10));
  }
  EXPECT_EQ(Total(accounts), kTotal);
}

TEST(Bank, KeepsItsMoney) {
  const auto report = raregistry::simulation::Explore({}, KeepsItsMoney);
  EXPECT_TRUE(report) << report;
}

}  // namespace
}  // namespace examples
