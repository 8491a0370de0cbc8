// Deployment is the programs of one run and their supervisor. It implements
// simulation::World and simulation::Program, and lives as long as the kernel.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_DEPLOYMENT_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_DEPLOYMENT_H_

#include <raregistry/simulation.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/app_simulation/kernel/kernel.h"
#include "tools/app_simulation/scenario.h"

namespace raregistry::tools::app {

// The rule of a failure that comes from a wrong use of the API.
inline constexpr std::string_view kMisuse = "wrong use of the simulation";

class Deployment {
 public:
  // `on_faults` gets the scenario whenever faults have been drawn for it.
  Deployment(simulation::Options options, Scenario scenario,
             std::function<void(const Scenario&)> on_faults);

  // Starts the nodes and the test, whose end finishes the run.
  void Launch(const simulation::internal::Application& application);

  // Programs are identified by their index; the nodes come first.
  size_t Start(std::string_view name, std::function<int()> main,
               std::string_view machine);
  size_t Node(int number) const;
  bool IsRunning(size_t program) const;
  // With a `length` of kNever, a killed or stopped program stays down.
  void Inject(size_t program, FaultKind kind, int64_t length);
  void AwaitExit(size_t program);
  void Restart(size_t program);
  void RunWithFaults(int64_t duration);
  uint64_t Random(uint64_t below);
  // A line for each program that has exited with an error of its own.
  std::string DescribeExits() const;

 private:
  struct Slot {
    std::string name;
    Machine* machine;
    std::function<int()> main;
    Process* process = nullptr;
    std::optional<int64_t> downtime;  // of the fault that is ending it
    int64_t restart_at = kNever;
    uint64_t sends = 0;
    int failed_exits = 0;
  };
  // A fault that waits for its victim to send.
  struct Armed {
    Fault fault;
    size_t program;
    uint64_t sends;
    int64_t deadline;
  };

  std::vector<std::string> EnvironmentOf(const std::string& name,
                                         const Machine& machine) const;
  Machine* MachineFor(const std::string& name);
  bool IsNode(const Slot* slot) const;
  void Boot(Slot* slot);
  void OnEnd(Slot* slot, int code);
  void CheckThatAllWasSimulated() const;
  void WatchTimeLimit(const Process* test);
  std::vector<Fault> FaultsOfPhase(int64_t duration);
  void StrikeDue(std::vector<Armed>* armed);
  void AwaitRecovery();

  const simulation::Options options_;
  Scenario scenario_;
  const std::function<void(const Scenario&)> on_faults_;
  std::vector<std::string> inherited_environment_;
  std::vector<Machine*> node_machines_;
  std::deque<Slot> slots_;
  sim::Draws random_;
  int64_t fault_time_ = 0;  // the sum of the durations of RunWithFaults
  int64_t time_limit_;
  int64_t repaired_at_ = 0;  // the end of the last fault
  bool names_abandoned_ = false;
  bool injecting_ = false;
  bool awaits_sends_ = false;
};

// The deployment of the current run.
extern constinit Deployment* deployment;

}  // namespace raregistry::tools::app

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_DEPLOYMENT_H_
