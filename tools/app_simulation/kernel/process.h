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
#include <utility>
#include <vector>

namespace raregistry::tools::app {

inline constexpr int64_t kNever = INT64_MAX;
inline constexpr int64_t kSecond = 1'000'000;
// What an exact clock reads at the start of a run.
inline constexpr int64_t kEpoch = 1'700'000'000 * kSecond;

// All clocks of a machine have the same error.
struct Clock {
  int64_t offset = 0;
  int64_t ticks_per_second = kSecond;

  int64_t ReadAt(int64_t time) const {
    return kEpoch + offset +
           static_cast<int64_t>(__int128{time} * ticks_per_second / kSecond);
  }
  // The time in which the clock advances by at least `ticks`.
  int64_t TimeFor(int64_t ticks) const {
    return static_cast<int64_t>(
        (__int128{ticks} * kSecond + ticks_per_second - 1) / ticks_per_second);
  }
  int64_t TimeOf(int64_t reading) const {
    return TimeFor(reading - kEpoch - offset);
  }
};

struct Machine {
  std::string name;
  uint32_t address = 0;  // IPv4, in host byte order
  Clock clock;
  int programs = 0;
  std::set<uint16_t> ports_used;  // every port that has had a listener
  std::set<uint16_t> loopback_ports_dialed;
  int64_t sync_delay = 0;  // is added to each sync of a file
};

using FileId = std::pair<dev_t, ino_t>;

// One life of a program. It is never freed, because a kill parks its threads.
struct Process {
  std::string name;
  Machine* machine = nullptr;
  pid_t pid = 0;
  int64_t started_at = 0;
  bool dead = false;
  int64_t frozen_until = 0;
  std::vector<char*> environment;  // ends with nullptr
  std::set<int> written_files;     // real descriptors that it has opened
  std::set<int> locked_files;      // real descriptors
  // For each file, the real descriptor that holds the POSIX record locks.
  std::map<FileId, int> record_locks;
  std::map<int, struct sigaction> handlers;
  bool term_pending = false;
  std::function<void(int code)> on_end;  // 128 + N after signal N
};

// The waits that the search for stuck threads tells apart, by address.
inline constexpr char kMutexWait[] = "a mutex";
inline constexpr char kJoinWait[] = "the end of another thread";
inline constexpr char kFutexWait[] = "a future, latch or atomic";
inline constexpr char kConditionWait[] = "a condition variable";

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
  int64_t waits_since = 0;
  const void* stack_in_use = nullptr;  // the lowest address, while it waits
  int64_t wake_at = 0;
  bool woken = false;
  bool waits_for_idle = false;
  bool done = false;
  bool blocks_term = false;
  Interruption interruption = Interruption::kNever;

  bool of_library = false;  // it never runs the application's code
  bool shared = false;      // a global variable has probably started it
  bool in_handler = false;
  bool in_kernel = false;       // see KernelScope
  bool abandons_locks = false;  // a kill now releases the process's mutexes

  int locks = 0;
  int initializers = 0;  // of static variables, which are running
  int exit_rounds = 0;
  int64_t instant = 0;  // `steps` were taken at this time
  int64_t steps = 0;
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_PROCESS_H_
