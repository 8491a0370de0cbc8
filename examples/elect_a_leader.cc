// Leader election: one copy of this program leads, and the other copies wait.
// When the leader is killed or cut off, the next copy takes over.
#include <raregistry/client.h>

#include <chrono>
#include <condition_variable>
#include <iostream>
#include <mutex>
#include <stop_token>

namespace {

// Works once a minute. The loss of the lock interrupts the pause.
void Lead(const std::stop_token& lost) {
  std::mutex mutex;
  std::unique_lock guard(mutex);
  std::condition_variable_any pause;
  while (!lost.stop_requested()) {
    std::cout << "works" << std::endl;
    pause.wait_for(guard, lost, std::chrono::minutes(1), [] { return false; });
  }
}

}  // namespace

int main() {
  // With this lease, a killed leader is replaced after about a second.
  raregistry::Client cluster({.lease = std::chrono::seconds(1)});
  auto roles = cluster.Unique("roles");
  while (true) {
    auto leads = roles.Lock("scheduler");  // waits until this copy leads
    if (!leads) {
      std::cerr << leads.error() << '\n';
      return 1;
    }
    std::cout << "leads" << std::endl;
    Lead(leads.stop_token());  // returns when the lock is lost
    std::cout << "no longer leads" << std::endl;
  }
}
