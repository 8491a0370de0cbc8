// A pool of workers that share one name, and a program that watches the pool.
//
//   worker_pool 10.0.0.5:9000    registers a worker with this address
//   worker_pool                  prints the workers whenever they change
#include <raregistry/client.h>

#include <iostream>

int main(int argc, char** argv) {
  raregistry::Client cluster;
  auto workers = cluster.Duplicate("workers");
  if (argc > 1) {
    const auto me = workers.Hold("resize", argv[1]);
    if (!me) {
      std::cerr << me.error() << '\n';
      return 1;
    }
    std::cin.get();  // a real worker would handle requests here
    return 0;
  }
  auto pool = workers.Watch("resize");
  while (pool.Next()) {
    std::cout << "workers:";
    for (const auto& worker : pool.List()) std::cout << ' ' << worker.value;
    std::cout << (pool.current() ? "" : " (out of date)") << std::endl;
  }
  std::cerr << pool.error() << '\n';
  return 1;
}
