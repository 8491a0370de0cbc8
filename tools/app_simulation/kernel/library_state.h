// LibraryState follows the events of the client library: which leases are in
// use, who holds names, and where handlers run.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_LIBRARY_STATE_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_LIBRARY_STATE_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "net/runtime/simulation_events.h"
#include "tools/app_simulation/kernel/evidence.h"
#include "tools/app_simulation/kernel/scheduler.h"

namespace raregistry::tools::app {

// A fault must end within a run, so longer leases count as this long.
inline constexpr int64_t kLeaseFollowedMax = 120 * kSecond;

struct Leases {
  int64_t session = 0;
  int64_t actor = 0;
};

// The leader extends a lease by an eighth.
inline int64_t TimeToExpire(int64_t lease) { return lease + lease / 8; }

class LibraryState {
 public:
  explicit LibraryState(Evidence* evidence) : evidence_(evidence) {}

  // These two describe the calling thread.
  void OnEvent(net::SimulationEvent event, uint64_t number, const char* text);
  void OnHandler(std::string_view description);

  // The longest leases of the program's Clients. Without any, and for "", they
  // are those of all Clients, or else the defaults.
  Leases LeasesOf(const std::string& program) const;
  // Whether it holds a lock or, in a run without locks, a unique name.
  bool IsHolder(const Process* process) const;
  // Whether it has asked for a unique name in vain, and may have a rival.
  bool HasMissedName(const Process* process) const;
  bool has_had_holders() const { return has_had_holders_; }
  bool has_had_handlers() const { return !handlers_.empty(); }

 private:
  struct Name {
    bool lock = false;
    bool held = false;
    bool won = false;
  };
  struct Names {
    std::map<std::pair<int, uint64_t>, Name> by_id;  // thread and HeldId
    int missed = 0;
  };

  void OnLease(int64_t Leases::*which, uint64_t milliseconds);
  void OnName(net::SimulationEvent event, uint64_t id);

  Evidence* const evidence_;
  std::map<std::string, Leases> leases_;
  std::map<pid_t, Names> names_;
  bool has_had_locks_ = false;
  bool has_had_holders_ = false;
  std::set<uint64_t> expired_sessions_;
  std::map<std::string, pid_t> hosts_;  // by actor
  std::map<int, std::string> actors_;   // by thread
  std::set<uint64_t> handlers_;         // hashes of the actor and the call
};

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_LIBRARY_STATE_H_
