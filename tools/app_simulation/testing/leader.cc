// A leader that appends its token to a store, for incident_test.py.
//
//   leader FILE      runs as a real program
//   leader           runs its fault test; FENCED=1 makes the store check tokens
#include <raregistry/simulation.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <thread>
#include <vector>

namespace {

template <typename Write>
void Lead(Write write) {
  raregistry::Client cluster({.lease = std::chrono::seconds(2)});
  const auto listed = cluster.Duplicate("candidates").Hold("all");
  while (true) {
    for (const auto lock = cluster.Unique("locks").Lock("leader"); lock;) {
      const uint64_t token = lock.token();
      std::cout << "writing" << std::endl;
      std::this_thread::sleep_for(std::chrono::milliseconds(500));
      write(token);
    }
  }
}

void KeepsItsOrder(raregistry::simulation::World& world) {
  std::vector<uint64_t> store = {0};
  const auto write = [&](uint64_t token) {
    if (std::getenv("FENCED") == nullptr || token >= store.back()) {
      store.push_back(token);
    }
  };
  for (const char* name : {"a", "b"}) {
    world.Start(name, [&] { Lead(write); });
  }
  world.RunWithFaults(std::chrono::seconds(10));
  if (!std::ranges::is_sorted(store)) {
    world.Fail("a deposed leader wrote");
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1) {
    Lead([=](uint64_t token) {
      std::ofstream(argv[1], std::ios::app) << token << "\n";
    });
  }
  const auto report =
      raregistry::simulation::Explore({.seeds = 12}, KeepsItsOrder);
  std::cout << report;
  return report ? 0 : 1;
}
