// Simulation: one run of a whole world. A pure function: the same scenario
// gives the same result, to the bit of its digest.
//
//   0 .. faults happen, clients work .. heal .. last operation .. end
//
// After `heal` nothing is wrong any more, and then progress is demanded: a
// leader within some election timeouts (of the heal, or of the last frame that
// the faults had doubled and that came late), an answer to every client, and in
// the end every node with the same state.
#ifndef RAREGISTRY_SIM_SIMULATION_H_
#define RAREGISTRY_SIM_SIMULATION_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "registry/checker/history/history.h"
#include "sim/checkers/cluster_checker.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/trail.h"
#include "sim/scenario/scenario.h"

namespace raregistry::sim {

class FaultInjector;

// Who watches a run; nobody changes it.
struct Observers {
  // Told what happens, a line at a time, as it happens.
  std::function<void(std::string_view line)> narrator;
  TrailObserver trail;
  FileObserver files;
  NodeObserver nodes;
  // Told of faults as they begin, of the heal, and of broken rules.
  struct Note {
    Instant at;
    std::string_view kind;  // "fault", "heal" or "violation"
    std::string text;
    const Fault* fault = nullptr;
    std::optional<uint32_t> leader = {};  // just before `fault` began
    int64_t length_us = 0;  // of an actor's fault, which has only a text
  };
  std::function<void(const Note& note)> notes;
  // Receives each call to an actor twice: when it begins, and with its result.
  struct Call {
    Instant at;
    uint64_t number = 0;
    std::string program;
    std::string text;
    std::optional<registry::Error> result;
  };
  std::function<void(const Call& call)> calls;
  // Passes a note on, if anyone listens. The faults that linger follow the
  // heal.
  void Tell(Note note, const FaultInjector& injector) const;
};

// A number with its name.
using Count = std::pair<std::string, uint64_t>;

struct SimulationResult {
  std::vector<Violation> violations;  // empty: nothing was wrong
  uint64_t digest = 0;  // over every (time, process, event, effects)
  uint64_t steps = 0;   // of nodes and clients, and digests of the whole state
  uint64_t events = 0;  // of the scheduler
  int64_t simulated_us = 0;
  uint32_t nodes = 0;
  uint64_t operations = 0;
  uint64_t leaders = 0;  // elected; all but the last were lost
  uint64_t unsynced_bytes_lost = 0;
  uint64_t committed = 0;
  bool linearizability_unknown = false;  // the search was given up
  std::vector<Count> faults;             // what each class of faults has done
  std::vector<Count> counts;             // the rest
  uint64_t probes = 0;                   // bit i: raft::ProbeId i was seen
  std::vector<PointsPassed> points_passed;  // by node, until the heal
  std::vector<registry::checker::HistoryEntry> history;

  uint64_t leaders_lost() const { return leaders > 0 ? leaders - 1 : 0; }
};

SimulationResult Simulate(const Scenario& scenario,
                          const Observers& observers = {});

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_SIMULATION_H_
