// The simulated machines, processes and threads. Times are microseconds since
// the start of the run.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_PROCESS_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_PROCESS_H_

#include <pthread.h>
#include <signal.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace raregistry::tools::app {

inline constexpr int64_t kNever = INT64_MAX;
inline constexpr int64_t kSecond = 1'000'000;
// What every clock reads at the start of a run.
inline constexpr int64_t kEpoch = 1'700'000'000 * kSecond;

struct Machine {
  std::string name;
  uint32_t address = 0;  // IPv4, in host byte order
  int64_t isolated_until = 0;
  int programs = 0;
  std::set<uint16_t> ports_used;  // every port that has had a listener
  std::set<uint16_t> loopback_ports_dialed;
};

// One life of a program. It is never freed, because a kill parks its threads.
struct Process {
  std::string name;
  Machine* machine = nullptr;
  pid_t pid = 0;
  bool dead = false;
  int64_t frozen_until = 0;
  std::vector<char*> environment;  // ends with nullptr
  std::set<int> locked_files;      // real descriptors
  std::map<int, struct sigaction> handlers;
  bool term_pending = false;
  std::function<void()> on_send;
  std::function<void(int code)> on_end;  // 128 + N after signal N
};

// Whether a signal handler ends a thread's current wait.
enum class Interruption { kNever, kWithoutRestart, kAlways, kHappened };

struct Thread {
  int id = 0;
  Process* process = nullptr;
  std::function<void*()> body;
  void* result = nullptr;
  pthread_t handle = {};
  std::unique_ptr<char[]> signal_stack;
  std::atomic<int> baton = 0;

  const void* key = nullptr;  // what it waits for
  const char* waits_for = "";
  int64_t wake_at = 0;
  bool woken = false;
  bool waits_for_idle = false;
  bool done = false;
  bool blocks_term = false;
  Interruption interruption = Interruption::kNever;

  int locks = 0;
  int initializers = 0;  // of static variables, which are running
  int exit_rounds = 0;
  int64_t instant = 0;  // `steps` were taken at this time
  int64_t steps = 0;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_PROCESS_H_
