// A SimulatedClient is a simulated process that uses the cluster and chooses
// its own random steps. ClientContext holds the parts of the simulated world
// that every client needs. A client owns a SimulatedProcess, calls TakeStep
// before each random step, and passes its steps to Trail::OnStep.
#ifndef RAREGISTRY_SIM_CLIENTS_SIMULATED_CLIENT_H_
#define RAREGISTRY_SIM_CLIENTS_SIMULATED_CLIENT_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "registry/state/state_machine.h"
#include "sim/checkers/log/violation.h"
#include "sim/cluster/trail.h"
#include "sim/scenario/distance.h"
#include "sim/scenario/steps.h"
#include "sim/world/scheduler.h"
#include "sim/world/simulated_process.h"

namespace raregistry::sim {

// A call is reported when it begins, and again with its result.
struct ShownCall {
  Instant at;
  Process process = 0;
  std::string id;
  std::string text;    // Only at its beginning.
  std::string result;  // Only at its end: "ok", or an error.
};

// The world owns the context and all that it points to, and outlives its
// clients.
struct ClientContext {
  // A client calls this before each random step, and skips the step if the
  // result is false. It schedules its next step in either case, so that the
  // other steps keep their times.
  bool TakeStep(Process process, StepKind kind, uint64_t number);
  // Adds a line to the narrative, if there is a narrator.
  void Narrate(Process process, std::string_view text) const;
  // These put a call on the page of the run. `id` is unique in its process.
  void ShowCall(Process process, const std::string& id,
                const std::string& text) const;
  void ShowResult(Process process, const std::string& id,
                  std::string_view result) const;

  uint64_t seed = 0;
  std::vector<std::string> endpoints;  // The client addresses of the nodes.
  Scheduler* scheduler = nullptr;
  SimNetwork* network = nullptr;
  Violations* violations = nullptr;
  Trail* trail = nullptr;
  // Returns the committed state.
  std::function<const registry::StateMachine&()> state;
  EnabledSteps enabled;
  std::function<void(const std::string& line)> narrator;  // May be null.
  std::function<void(const ShownCall&)> calls;            // Likewise.
  Distance distance = {};
  bool cluster_checks = false;
  int64_t pause_max_us = INT64_MAX;  // between two actions of a RequestProgram
  std::set<Process> active = {};     // These have taken an action.
  std::set<Process> hit = {};        // These have not noticed their fault yet.
  uint64_t steps_taken = 0;
};

// A rule that is not satisfied yet. An empty checker means that there is none.
struct Finding {
  std::string checker;
  std::string text;
};

// A unique name that a client believes it holds.
struct Belief {
  Process process = 0;
  std::string registry;
  std::string key;
  registry::Revision token;
};

// Named counters, as in SimulationResult.
using Counters = std::vector<std::pair<std::string, uint64_t>>;
void AddCounter(const std::string& name, uint64_t value, Counters* counters);
// Adds each field of `value` (RAREGISTRY_FIELDS) to the counter of its name.
template <typename T>
void AddCounters(std::string_view prefix, const T& value, Counters* counters) {
  value.Fields([&](std::string_view name, uint64_t field) {
    AddCounter(std::string(prefix).append(name), field, counters);
  });
}

class SimulatedClient {
 public:
  virtual ~SimulatedClient() = default;

  virtual void Start() = 0;
  virtual void OnNetworkInput(NetworkInput input) = 0;
  // Receives the kTurn, kWake, kRestart and kClient events of its process.
  virtual void OnEvent(const SimEvent& event) = 0;
  // Faults are over. The client starts nothing new and keeps what it holds.
  virtual void Rest() = 0;
  // May precede Rest. The client causes no more trouble, but it may still act.
  virtual void Calm() { Rest(); }

  // Called after each turn of any client.
  virtual void AddBeliefs(std::vector<Belief>* /*beliefs*/) const {}
  // Polled after Rest until no client has a finding. A finding that outlasts
  // the world's timeout is a violation.
  virtual Finding Unsettled() { return {}; }
  // Called at the end. A sweep reports each of these counters that stays 0.
  virtual void Count(Counters* /*counters*/) const {}
};

// A client that ClientFaults can hit.
class FaultyClient : public SimulatedClient {
 public:
  // The process dies, with its machine if `power`, and restarts later.
  virtual void Crash(bool power, int64_t down_us) = 0;
  virtual void Pause(int64_t length_us) = 0;
};

enum class ProgramFate : uint8_t { kKilled, kLostPower, kPaused, kEnded };

// A client whose process can also run a node (embedded_members.h).
class EmbeddingProgram : public FaultyClient {
 public:
  using FateObserver = std::function<void(ProgramFate, int64_t length_us)>;

  virtual bool up() const = 0;
  // Begins the next life now, if the program is down.
  virtual void Restart() = 0;
  // The present life, or the next one if the program is down. It is empty
  // unless the program's sessions contain it (registry/protocol/life.h).
  virtual std::string Life() const { return ""; }
  void ObserveFate(FateObserver observer) { on_fate_ = std::move(observer); }

 protected:
  // Call this after the process has died or was paused for `length_us`.
  void ReportFate(ProgramFate fate, int64_t length_us) const {
    if (on_fate_) on_fate_(fate, length_us);
  }

 private:
  FateObserver on_fate_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLIENTS_SIMULATED_CLIENT_H_
