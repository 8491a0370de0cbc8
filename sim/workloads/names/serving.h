// Serving simulates a program's calls to servers, and the threads of its own
// servers. On those threads, each start, message and stop takes a random and
// sometimes long time.
#ifndef RAREGISTRY_SIM_WORKLOADS_NAMES_SERVING_H_
#define RAREGISTRY_SIM_WORKLOADS_NAMES_SERVING_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "registry/program/program_io.h"
#include "registry/program/server_life.h"
#include "sim/workloads/names/call_rules.h"
#include "sim/workloads/names/contended.h"
#include "sim/world/random.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

// When a server's step finishes, the `arg` of the kClient event encodes the
// program's life and the step's number. This is the base of that encoding.
inline constexpr uint64_t kRunsOfALife = uint64_t{1} << 32;

// Where the program of a process takes messages.
std::string HostAddress(Process process);

// One object exists for each run of a program, from its start to its exit.
class SimulatedServers {
 public:
  // The pointers outlive this object. `tell` passes events to the Program. With
  // `quick`, no message takes long.
  SimulatedServers(uint64_t seed, Process process, uint64_t life,
                   Scheduler* scheduler, CallRules* rules,
                   std::function<void(registry::ProgramEvent)> tell,
                   bool quick);

  // Add is called when the program requests a server's name, and Remove when it
  // releases or loses the name.
  void Add(registry::HeldId held, const std::string& key);
  void Remove(registry::HeldId held, registry::StopCause cause);
  void RemoveAll();  // the program ends
  // `promised` marks a message from a program that is about to exit.
  void Call(const std::string& key, raft::Time deadline, bool promised = false);

  void OnSession(const registry::SessionSeen& seen, raft::Time now);
  void OnHeld(const registry::NameHeld& held);
  void OnQueued(registry::HeldId held);
  void OnRunMessage(registry::RunMessage message);
  void OnTakeBack(registry::HeldId held);
  void OnCongestion(registry::CallerCongested change);
  void OnInspect(const registry::InspectServers& inspect, raft::Time now);
  // `is_over_limit` says whether too many replies wait for a connection.
  void CheckRepliesWith(
      std::function<bool(registry::ConnectionId)> is_over_limit) {
    is_over_limit_ = std::move(is_over_limit);
  }
  // From now on, no step takes long.
  void BeQuick() { quick_ = true; }
  void OnDone(const registry::MessageDone& done);
  // The scheduler's event: a step is over.
  void OnOver(uint64_t run) { over_.push_back(run); }
  // At the end of a turn.
  void Work(raft::Time now);
  raft::Time NextDeadline() const;

  // The number of calls that await a response.
  size_t open_calls() const { return calls_open_.size(); }
  // Whether any of those calls is past its deadline.
  bool IsLate(raft::Time now) const;
  // The error that a call got instead of a reply, since ForgetReplies.
  const std::string& not_replied() const { return not_replied_; }
  void ForgetReplies() { not_replied_.clear(); }

 private:
  using Step = registry::ServerLife::Step;
  struct Server {
    std::string key;
    registry::ServerLife life;
    // It has callbacks, so its starts and stops take time.
    bool eager = false;
    // It replies later, and may begin the next message first.
    bool later = false;
  };
  struct Run {
    registry::HeldId held;
    Step step;
    std::string reply;  // of a message
    registry::SessionId began_in;
  };
  struct OpenCall {
    std::string text;
    raft::Time deadline;
  };

  std::optional<Step> NextStep(Server* server);
  void Begin(registry::HeldId held, Server* server);
  void Schedule(Run run, uint64_t number, Draws draws);
  void Finish(const Run& run);

  const uint64_t seed_;
  const Process process_;
  const uint64_t life_;
  Scheduler* const scheduler_;
  CallRules* const rules_;
  const std::function<void(registry::ProgramEvent)> tell_;
  bool quick_;
  std::function<bool(registry::ConnectionId)> is_over_limit_;
  std::set<registry::ConnectionId> congested_;
  raft::Time now_;
  registry::SessionSeen session_;
  std::map<registry::HeldId, Server> servers_;
  std::map<uint64_t, Run> runs_;
  uint64_t last_run_ = 0;
  // Starts and stops are numbered apart, so that they do not change what is
  // drawn for messages.
  uint64_t last_callback_ = kRunsOfALife / 2;
  std::vector<uint64_t> over_;
  uint64_t last_message_ = 0;
  std::map<registry::MessageId, OpenCall> calls_open_;
  std::string not_replied_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NAMES_SERVING_H_
