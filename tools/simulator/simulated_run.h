// SimulatedRun presents a simulation as a Run, so that the tools for recordings
// can inspect it.
#ifndef RAREGISTRY_TOOLS_SIMULATOR_SIMULATED_RUN_H_
#define RAREGISTRY_TOOLS_SIMULATOR_SIMULATED_RUN_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "sim/cluster/strike.h"
#include "sim/scenario/scenario.h"
#include "sim/simulation.h"
#include "tools/debugger/run.h"
#include "tools/debugger/turn_builder.h"

namespace raregistry::tools {

// A freeze that ends with the process, so that no turn shows it.
struct FatalFreeze {
  raft::NodeId member;
  raft::Time last_turn;
  raft::Time begin = {};
  raft::Duration length = {};
};

class SimulatedRun : public Run {
 public:
  // Runs the scenario once, to learn which messages arrive.
  explicit SimulatedRun(sim::Scenario scenario);

  void Play(const TurnBuilderOptions& options,
            const RunObserver& observer) const override;
  raft::Time begin() const override { return raft::Time(); }
  // The time at which all clients leave, or a violation ends the run.
  raft::Time end() const { return raft::Time(result_.simulated_us); }
  const sim::Scenario& scenario() const { return scenario_; }
  const sim::SimulationResult& result() const { return result_; }
  const std::vector<FatalFreeze>& fatal_freezes() const {
    return fatal_freezes_;
  }
  size_t voters() const override;
  std::string Headline() const override;
  std::string Fine() const override { return "no rule was broken"; }

 private:
  class Playback;

  sim::Scenario scenario_;
  std::map<raft::NodeId, Matches> matches_;
  std::map<size_t, sim::Strike> strikes_;
  std::vector<FatalFreeze> fatal_freezes_;
  sim::SimulationResult result_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SIMULATOR_SIMULATED_RUN_H_
