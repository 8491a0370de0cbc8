// Finds the bug in a transfer that withdraws and then deposits:
//
//   ./bazelw run //examples:naive_transfer
//
// It prints the one fault that loses money and a page of that run, and exits
// with 1.
#include <raregistry/actors.h>
#include <raregistry/simulation.h>

#include <chrono>
#include <iostream>
#include <string>

namespace {

constexpr raregistry::Method<int, int> kAdd{"add"};

void Host() {
  raregistry::StopSignals stop;
  raregistry::Client cluster;
  raregistry::DurableActor<int> account;
  account.Write(kAdd,
                [](int& balance, int amount) { return balance += amount; });
  auto host = raregistry::Actors(cluster, "accounts").Host(account);
  stop.Wait();
}

void Teller() {
  raregistry::StopSignals stop;
  raregistry::Client cluster;
  raregistry::Actors accounts(cluster, "accounts");
  while (!stop.WaitFor(std::chrono::milliseconds(100))) {
    if (accounts.Call("ann", kAdd, -1)) {
      static_cast<void>(accounts.Call("bob", kAdd, 1));
    }
  }
}

void KeepsItsMoney(raregistry::simulation::World& world) {
  world.Start("host1", Host);
  world.Start("host2", Host);
  auto teller = world.Start("teller", Teller);
  world.RunWithFaults(std::chrono::seconds(20));
  teller.Stop();

  raregistry::Client cluster;
  raregistry::Actors accounts(cluster, "accounts");
  auto ann = accounts.Call("ann", kAdd, 0);
  auto bob = accounts.Call("bob", kAdd, 0);
  if (!ann || !bob) {
    world.Fail("the bank does not respond");
  }
  if (*ann + *bob != 0) {
    world.Fail("the total has changed", "by " + std::to_string(*ann + *bob));
  }
}

}  // namespace

int main() {
  const auto report =
      raregistry::simulation::Explore({.harsh = true}, KeepsItsMoney);
  std::cout << report;
  return report ? 0 : 1;
}
