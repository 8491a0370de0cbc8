// World is the driver behind Simulate. Only simulation.cc and
// simulation_heal.cc include this header.
#ifndef RAREGISTRY_SIM_DRIVER_H_
#define RAREGISTRY_SIM_DRIVER_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sim/cluster/availability.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fault_injector.h"
#include "sim/cluster/workload.h"
#include "sim/elections.h"
#include "sim/judgments.h"
#include "sim/service_watch.h"
#include "sim/simulation.h"
#include "sim/workload_set.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"
#include "sim/world_options.h"

namespace raregistry::sim {

class World : public NetworkSink, public ApplyWitness {
 public:
  World(const Scenario& scenario, const Observers& observers)
      : scenario_(scenario),
        observers_(observers),
        trail_(observers.trail),
        network_(scenario.seed, ProcessesOf(scenario), &scheduler_, this),
        workload_(WorkloadOptionsOf(scenario), &scenario.operations,
                  &scheduler_, &network_, &violations_, &trail_),
        checker_(ClusterOptionsOf(scenario, {}, {}).copies(), &violations_,
                 this),
        cluster_(ClusterOptionsOf(scenario, observers.files,
                                  waiting_.Observer(observers.nodes)),
                 &scheduler_, &network_, &checker_, &violations_, &trail_),
        operators_(scenario.seed, FirstOperator(scenario), &scheduler_,
                   &network_, &cluster_),
        injector_(scenario.plan, scenario.config.links, &scheduler_, &network_,
                  &cluster_, &workload_, &operators_, &waiting_) {}

  SimulationResult Run();

  void OnNetworkInput(Process process, NetworkInput input) override {
    if (IsNode(process)) {
      cluster_.OnNetworkInput(process, std::move(input));
    } else if (clients_left_) {
      return;
    } else if (operators_.Owns(process)) {
      operators_.OnNetworkInput(process, std::move(input));
    } else if (process >= FirstProgram(scenario_)) {
      programs_->OnNetworkInput(process, std::move(input));
    } else if (ClientsRun()) {
      workload_.OnNetworkInput(process, std::move(input));
    }
  }
  ProcessWitness* witness() override { return service_.witness(); }
  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    if (clients_left_) return;
    if (ClientsRun()) workload_.OnApply(entry, command, reply);
    if (programs_) programs_->OnApply(entry, command, reply);
  }

 private:
  enum Phase : uint64_t {
    kHeal = 1,
    kLeaderDue,
    kProgressDue,
    kEnd,
    kSilent,
    kStill,
    kCaughtUp,
    kService,
    kRest,
    kSettle,
    kRestEarly,
    kAftermath,
    kCalm
  };

  static constexpr int64_t kPollUs = 20'000;

  void SchedulePhases();
  void Run(const SimEvent& event);
  void OnMembers();
  void DigestState(bool disks);
  void Dispatch(const SimEvent& event);
  void OnPhase(uint64_t phase);
  void OnSilent();
  void CheckStill();
  void CheckCaughtUp();
  void CheckService();
  void OnLeaderDue();
  bool PutOff();
  bool IsEarly(Phase phase, int64_t at_us);
  void OnProgressDue();
  void PollEnd();
  void CheckTerms();
  void CheckAtEnd();
  void RunAftermath();
  void Rest();
  bool MustServePrograms() const;
  void CheckProgramsServed();
  void Demand(bool holds, std::string_view checker, const std::string& text);
  void Narrate(const SimEvent& event);
  SimulationResult Result();
  void SetAllCounts(SimulationResult* result);
  void NoteFaultFamilies();
  bool RepeatDemands();
  void AddWorkloads();
  void PollWorkloads();
  void CountUpsetsFromNow();
  // The protocol clients follow one log, so they stop at a disaster.
  bool ClientsRun() const {
    return !programs_ || !programs_->cluster_was_lost();
  }
  bool IsNode(Process who) const {
    return who < cluster_.size() || who == spare_ + 1;
  }

  const Scenario& scenario_;
  const Observers& observers_;
  const Process spare_ = SpareProcess(scenario_);
  Scheduler scheduler_;
  Violations violations_;
  JudgmentLog judgments_{scenario_.config.nodes};
  ServiceWatch service_{scenario_.config, &scheduler_, &violations_};
  Trail trail_;
  SimNetwork network_;
  Workload workload_;
  ClusterChecker checker_;
  WaitingFaults waiting_{&scenario_.plan, &scheduler_, scenario_.config.nodes};
  Cluster cluster_;
  OperatorClients operators_;
  FaultInjector injector_;
  Availability availability_{&injector_, scenario_.config};
  Narrator narrator_{&observers_, &scheduler_};
  std::unique_ptr<WorkloadSet> programs_;  // null without workloads
  bool stuck_ = false;                     // see WorkloadSet::Poll
  bool rests_ = false;                     // the programs
  bool settled_ = false;                   // likewise
  bool served_while_degraded_ = false;
  bool clients_left_ = false;
  uint64_t events_ = 0;
  bool over_ = false;
  bool unknown_ = false;
  uint64_t members_seen_ = 0;
  bool sick_is_needed_ = false;
  bool demands_repeated_ = false;  // after the lasting faults have ended
  std::vector<PointsPassed> points_passed_;
  uint64_t terms_at_heal_ = 0;
  uint64_t leaders_before_faults_ = 0;
  uint64_t transfers_at_heal_ = 0;
  uint64_t configurations_at_heal_ = 0;
  bool hands_over_for_ever_ = false;  // did, when progress was asked
  int64_t put_off_us_ = 0;            // all that comes after the heal
  RecentLeader recent_leader_;
  FoundingDelay founding_delay_{scenario_.config.first_voters};
  raft::Index committed_when_due_;                // at kLeaderDue
  std::optional<raft::Index> logged_when_still_;  // at kStill
  std::optional<raft::Index> catch_up_goal_;      // committed at kCaughtUp
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_DRIVER_H_
