#include "sim/workloads/names/name_world.h"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/digest.h"
#include "sim/checkers/cluster_checker.h"
#include "sim/clients/client_faults.h"
#include "sim/clients/simulated_client.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/fault_injector.h"
#include "sim/cluster/trail.h"
#include "sim/cluster/workload.h"
#include "sim/workloads/actors/application.h"
#include "sim/workloads/actors/final_checks.h"
#include "sim/workloads/actors/hosting_context.h"
#include "sim/workloads/actors/hosting_program.h"
#include "sim/workloads/actors/record_operator.h"
#include "sim/workloads/http/http_client.h"
#include "sim/workloads/http/http_context.h"
#include "sim/workloads/http/simulated_front.h"
#include "sim/workloads/names/administrator.h"
#include "sim/workloads/names/backup_client.h"
#include "sim/workloads/names/backup_rules.h"
#include "sim/workloads/names/busy_program.h"
#include "sim/workloads/names/call_rules.h"
#include "sim/workloads/names/contended.h"
#include "sim/workloads/names/disaster.h"
#include "sim/workloads/names/embedded_members.h"
#include "sim/workloads/names/ledger.h"
#include "sim/workloads/names/name_client.h"
#include "sim/workloads/names/name_rules.h"
#include "sim/world/durations.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"
#include "sim/world_options.h"

namespace raregistry::sim {
namespace {

// After the rest begins: leases run out, disks are read again, all answers
// come.
constexpr int64_t kPatienceUs = 12'000'000;
// FinalChecks gets this much more, which is enough for two rounds.
constexpr int64_t kFinalChecksUs = 10'000'000;
constexpr int64_t kPollUs = 50'000;
// A run with more events per simulated second is in an endless loop.
constexpr uint64_t kEventsPerSecondMax = 2'000'000;

enum Phase : uint64_t {
  kHeal = 1,
  kRest,
  kPoll,
};

// Bystanders are anonymous, as the programs are.
WorkloadOptions BystandersOf(const Scenario& scenario) {
  WorkloadOptions options = WorkloadOptionsOf(scenario);
  options.accounts = false;
  return options;
}

class NameWorld : public NetworkSink, public ApplyWitness {
 public:
  NameWorld(const NameScenario& scenario, const Observers& observers)
      : scenario_(scenario),
        observers_(observers),
        nodes_(scenario.config.nodes),
        layout_(scenario),
        trail_(observers.trail),
        network_(scenario.seed, layout_.spare + 1, &scheduler_, this),
        bystanders_(BystandersOf(scenario), &scenario.operations, &scheduler_,
                    &network_, &violations_, &trail_),
        context_{.seed = scenario.seed,
                 .endpoints = BystandersOf(scenario).endpoints,
                 .scheduler = &scheduler_,
                 .network = &network_,
                 .violations = &violations_,
                 .trail = &trail_,
                 .state = [this]() -> const registry::StateMachine& {
                   return disaster_.state();
                 },
                 .enabled = scenario.steps},
        ledger_(&scheduler_, context_.state, this),
        checker_(nodes_, &violations_, &ledger_),
        cluster_(ClusterOptionsOf(scenario, observers.files, observers.nodes),
                 &scheduler_, &network_, &checker_, &violations_, &trail_),
        injector_(scenario.plan, scenario.config.links, &scheduler_, &network_,
                  &cluster_, &bystanders_),
        disaster_({&scenario, layout_, &scheduler_, &network_, &cluster_,
                   &checker_, &ledger_, &violations_, &backup_rules_}) {
    if (observers.narrator) {
      context_.narrator = [this](const std::string& line) { Say(line); };
    }
    AddActors();
  }

  SimulationResult Run();
  void OnNetworkInput(Process process, NetworkInput input) override;
  void OnApply(const raft::Entry& entry,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    static_cast<ApplyWitness&>(bystanders_).OnApply(entry, command, reply);
    if (http_.has_value()) http_->rules.OnApply(entry.index, command, reply);
    if (hosting_.has_value() && command.has_value()) {
      hosting_->OnApply(*command, reply);
    }
    if (scenario_.names.updates) {
      update_rules_.OnApply(entry.index, command, reply);
    }
  }

 private:
  void AddActors();
  void AddNamePrograms();
  void AddHostingPrograms();
  void AddHttpActors();
  // See BusyProgram::Leadership.
  std::optional<uint64_t> CalmLeadership() const;
  // Whether this life is over, as the machine of `program` sees it.
  bool IsGone(uint32_t program, std::string_view life) const;
  void Start();
  void Dispatch(const SimEvent& event);
  void OnPhase(uint64_t phase);
  void CheckBeliefs();
  Finding Unsettled();
  void Narrate(const SimEvent& event);
  void Note(std::string_view kind, const std::string& text,
            const Fault* fault = nullptr);
  void Say(const std::string& text);
  SimulationResult Result() const;

  const NameScenario& scenario_;
  const Observers& observers_;
  const uint32_t nodes_;
  const ProcessLayout layout_;
  Scheduler scheduler_;
  Violations violations_;
  Trail trail_;
  SimNetwork network_;
  Workload bystanders_;
  ClientContext context_;
  Ledger ledger_;
  ClusterChecker checker_;
  Cluster cluster_;
  FaultInjector injector_;
  BackupRules backup_rules_{&ledger_, &violations_};
  Disaster disaster_;
  CallRules call_rules_{&scheduler_, &ledger_, &violations_};
  UpdateRules update_rules_{&violations_};
  std::optional<HttpContext> http_;
  std::optional<HostingContext> hosting_;
  std::optional<FinalChecks> final_checks_;
  std::map<Process, std::unique_ptr<SimulatedClient>> actors_;
  std::vector<NameClient*> programs_;  // Some of the actors.
  std::optional<EmbeddedMembers> embedded_;
  ClientFaults actor_faults_{&context_};
  NameRules name_rules_{&context_, &ledger_, &programs_};
  std::string last_roles_;
  uint64_t events_ = 0;
  bool over_ = false;
};

// ------------------------------------------------------------------- actors

void NameWorld::AddNamePrograms() {
  const NameWorldOptions& options = scenario_.names;
  for (uint32_t i = 0; i < options.programs; ++i) {
    const Process process = layout_.first_actor + i;
    auto program = std::make_unique<NameClient>(
        &context_, process, &call_rules_, &ledger_,
        NameClientOptions{
            .race = options.race,
            .operators = options.operators,
            .small = options.small_programs,
            .least_lease = raft::Millis(i == 0 ? options.long_lease_ms : 0),
            .updates = options.updates ? &update_rules_ : nullptr,
            .is_gone = [this,
                        i](std::string_view life) { return IsGone(i, life); },
            .on_fate =
                [this, i](ProgramFate fate, int64_t length_us) {
                  if (embedded_.has_value()) {
                    embedded_->OnFate(i, fate, length_us);
                  }
                }});
    programs_.push_back(program.get());
    actor_faults_.Add(process, program.get());
    actors_[process] = std::move(program);
  }
  if (options.embedded_members &&
      options.way_back == RecoveryMethod::kNotNeeded) {
    embedded_.emplace(&cluster_, programs_);
  }
  if (options.operators) {
    actors_[layout_.administrator] = std::make_unique<Administrator>(
        &context_, layout_.administrator, scenario_.config.accounts);
  }
}

void NameWorld::AddHostingPrograms() {
  const NameWorldOptions& options = scenario_.names;
  HostingContext& hosting = hosting_.emplace(
      &context_, HostingOptions{.first_program = layout_.first_actor,
                                .programs = options.programs,
                                .small_limits = options.small_programs,
                                .has_operator = options.operators,
                                .broken_leases = options.broken_leases,
                                .accounts = scenario_.config.accounts,
                                .memory = scenario_.config.bounds.memory});
  network_.Listen(layout_.spare, registry::Listener::kClient, kRefusingAddress);
  if (observers_.calls) {
    hosting.history.SetObserver([this](const auto&... call) {
      observers_.calls({scheduler_.now(), call...});
    });
  }
  std::vector<HostingProgram*> programs;
  for (uint32_t i = 0; i < options.programs; ++i) {
    const Process process = layout_.first_actor + i;
    auto program = std::make_unique<HostingProgram>(&hosting, process);
    programs.push_back(program.get());
    // Some programs are spared the long faults, so that they can take over.
    if (Draws(scenario_.seed, Stream::kFaults, process, 0).Chance(700'000)) {
      actor_faults_.Add(process, program.get());
    }
    actors_[process] = std::move(program);
  }
  final_checks_.emplace(&hosting, std::move(programs));
  if (options.operators) {
    actors_[layout_.administrator] =
        std::make_unique<RecordOperator>(&hosting, layout_.administrator);
  }
}

void NameWorld::AddActors() {
  const NameWorldOptions& options = scenario_.names;
  options.actors ? AddHostingPrograms() : AddNamePrograms();
  if (options.http_clients > 0) AddHttpActors();
  for (uint32_t i = 0; i < BackupClients(options); ++i) {
    const Process process = layout_.first_backup_client + i;
    auto client = std::make_unique<BackupClient>(
        &context_, process, &backup_rules_, scenario_.config.accounts);
    actor_faults_.Add(process, client.get());
    actors_[process] = std::move(client);
  }
  if (HasBusyProgram(scenario_)) {
    actors_[layout_.busy_program] = std::make_unique<BusyProgram>(
        &context_, layout_.busy_program, [this] { return CalmLeadership(); });
  }
}

std::optional<uint64_t> NameWorld::CalmLeadership() const {
  if (scheduler_.now() < Instant(scenario_.plan.heal_at_us) ||
      !cluster_.leader().has_value()) {
    return std::nullopt;
  }
  return checker_.leaders();
}

void NameWorld::AddHttpActors() {
  HttpContext& http = http_.emplace(&context_, layout_.first_front);
  if (scenario_.names.http_records) http.rules.EnableRecords();
  http.is_node_up = [this](uint32_t node) { return cluster_.up(node); };
  http.was_taken = [this](const Belief& belief) {
    return ledger_.WasTaken(belief.registry, belief.key, belief.token);
  };
  for (const auto& [registry, key] : ContendedNames()) {
    // A name of a server needs a program that takes calls.
    if (registry == kServers) continue;
    if (registry == kRenewed && !scenario_.names.operators) continue;
    http.AddName({.registry = registry,
                  .key = key,
                  .kind = KindOf(registry != kDuplicateNames),
                  .kind_changes = registry == kRenewed});
  }
  for (Process process = layout_.first_front;
       process < layout_.first_backup_client; ++process) {
    std::unique_ptr<FaultyClient> actor;
    if (process < layout_.first_http_client) {
      actor = std::make_unique<SimulatedFront>(&http, process,
                                               process - layout_.first_front);
    } else {
      actor = std::make_unique<HttpClient>(&http, process);
    }
    actor_faults_.Add(process, actor.get());
    actors_[process] = std::move(actor);
  }
}

// Two programs run on each machine. See NameClient::Begin for the text.
bool NameWorld::IsGone(uint32_t program, std::string_view life) const {
  const size_t dot = life.find('.');
  const uint32_t other =
      static_cast<uint32_t>(std::stoul(std::string(life.substr(0, dot)))) -
      layout_.first_actor;
  if (other / kProgramsOnAMachine != program / kProgramsOnAMachine) {
    return false;
  }
  const NameClient& judged = *programs_.at(other);
  return !judged.up() ||
         judged.life() != std::stoull(std::string(life.substr(dot + 1)));
}

// ------------------------------------------------------------------ the run

SimulationResult NameWorld::Run() {
  Start();
  const auto seconds = static_cast<uint64_t>(
      (scenario_.rest_at_us() + kPatienceUs) / kSecond + 1);
  while (!over_ && !disaster_.hopeless() && violations_.empty()) {
    const SimEvent event = scheduler_.Pop();
    Dispatch(event);
    if (embedded_.has_value()) embedded_->FollowNodes();
    // A belief can only begin in a turn of its actor.
    if (event.kind == SimEvent::Kind::kTurn && layout_.IsActor(event.who)) {
      CheckBeliefs();
    }
    if (++events_ >= kEventsPerSecondMax * seconds) {
      violations_.Add(Violation::Kind::kLiveness, "event_storm",
                      std::to_string(events_) + " events");
    }
    if (observers_.narrator || observers_.notes) Narrate(event);
  }
  return Result();
}

void NameWorld::Start() {
  if (observers_.notes) {
    actor_faults_.Observe([this](const std::string& text, int64_t length_us) {
      observers_.notes({.at = scheduler_.now(),
                        .kind = "fault",
                        .text = text,
                        .length_us = length_us});
    });
  }
  if (scenario_.names.broken_leases) {
    checker_.SetLeaderClocks(
        [this](raft::Term term) { return cluster_.LeaderClockBeyond(term); });
    bystanders_.SetLeaseClocks(
        [this](registry::SessionId session, raft::Term term) {
          return checker_.LeaseBeyond(session, term);
        });
  }
  cluster_.Start();
  bystanders_.Start();
  injector_.Start();
  for (const auto& [process, actor] : actors_) actor->Start();
  actor_faults_.Start();
  scheduler_.At(Instant(scenario_.plan.heal_at_us),
                {SimEvent::Kind::kPhase, 0, kHeal});
  disaster_.Start();
  scheduler_.At(Instant(scenario_.rest_at_us()),
                {SimEvent::Kind::kPhase, 0, kRest});
}

void NameWorld::OnNetworkInput(Process process, NetworkInput input) {
  if (layout_.IsActor(process)) {
    actors_.at(process)->OnNetworkInput(std::move(input));
  } else if (process >= nodes_ && process != layout_.spare) {
    // Bystanders follow one log, so they stop at a disaster.
    if (disaster_.members() != nullptr) return;
    bystanders_.OnNetworkInput(process, std::move(input));
  } else if (disaster_.members() != nullptr) {
    disaster_.members()->OnNetworkInput(process, std::move(input));
  } else {
    cluster_.OnNetworkInput(process, std::move(input));
  }
}

void NameWorld::Dispatch(const SimEvent& event) {
  switch (event.kind) {
    case SimEvent::Kind::kFlight:
    case SimEvent::Kind::kRead:
    case SimEvent::Kind::kDialTimeout:
      return network_.OnEvent(event);
    case SimEvent::Kind::kPhase:
      return OnPhase(event.arg);
    case SimEvent::Kind::kFault:
    case SimEvent::Kind::kFaultEnd:
      return injector_.OnEvent(event);
    case SimEvent::Kind::kFaultStep:
      return layout_.IsActor(event.who) ? actor_faults_.OnEvent(event)
                                        : injector_.OnEvent(event);
    default:
      break;
  }
  if (layout_.IsActor(event.who)) {
    actors_.at(event.who)->OnEvent(event);
  } else if (event.who >= nodes_ && event.who < layout_.first_actor) {
    if (disaster_.members() == nullptr) bystanders_.OnEvent(event);
  } else if (disaster_.members() != nullptr) {
    disaster_.members()->OnEvent(event);
  } else {
    cluster_.OnEvent(event);
  }
}

void NameWorld::OnPhase(uint64_t phase) {
  if (phase == kHeal) return injector_.Heal();
  if (phase >= Disaster::kFirstPhase) return disaster_.OnPhase(phase);
  if (phase == kRest) {
    actor_faults_.Rest();
    if (embedded_.has_value()) cluster_.Heal();  // From the faults of hosts.
    for (const auto& [process, actor] : actors_) actor->Rest();
    return scheduler_.After(kPollUs, {SimEvent::Kind::kPhase, 0, kPoll});
  }
  const Finding finding = Unsettled();
  over_ = finding.checker.empty() ||
          (disaster_.members() == nullptr && !cluster_.Recoverable());
  if (over_) return;
  const int64_t patience_us = kPatienceUs + disaster_.waited_us() +
                              (final_checks_.has_value() ? kFinalChecksUs : 0);
  if (scheduler_.now() < Instant(scenario_.rest_at_us() + patience_us)) {
    return scheduler_.After(kPollUs, {SimEvent::Kind::kPhase, 0, kPoll});
  }
  violations_.Add(Violation::Kind::kSafety, finding.checker,
                  finding.text + "; " + cluster_.Describe());
}

void NameWorld::CheckBeliefs() {
  std::vector<Belief> beliefs;
  for (const auto& [process, actor] : actors_) actor->AddBeliefs(&beliefs);
  name_rules_.CheckBeliefs(beliefs);
}

Finding NameWorld::Unsettled() {
  Finding finding = name_rules_.Unsettled();
  for (const auto& [process, actor] : actors_) {
    if (finding.checker.empty()) finding = actor->Unsettled();
  }
  if (finding.checker.empty() && final_checks_.has_value()) {
    return final_checks_->Poll();
  }
  return finding.checker.empty() ? disaster_.Unfinished() : finding;
}

// ------------------------------------------------------------------ reports

void NameWorld::Narrate(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kFault) {
    const Fault& fault = scenario_.plan.faults.at(event.arg).fault;
    Note("fault", raft::Describe(fault), &fault);
  } else if (event.kind == SimEvent::Kind::kPhase && event.arg == kHeal) {
    Note("heal", "the cluster heals");
  } else if (event.kind == SimEvent::Kind::kPhase && event.arg == kRest) {
    Say("the clients rest");
  }
  const std::string roles = disaster_.members() == nullptr
                                ? cluster_.RolesText()
                                : "all members are lost";
  if (std::exchange(last_roles_, roles) != roles) Say(roles);
  for (const Violation& violation : violations_.list()) {
    Note("violation", std::string(ToString(violation.kind)) + " violation, " +
                          violation.checker + ": " + violation.text);
  }
}

void NameWorld::Note(std::string_view kind, const std::string& text,
                     const Fault* fault) {
  observers_.Tell({scheduler_.now(), kind, text, fault}, injector_);
  Say((kind == "fault" ? "fault: " : "") + text);
}

void NameWorld::Say(const std::string& text) {
  if (!observers_.narrator) return;
  std::string micros = std::to_string(scheduler_.now().value());
  if (micros.size() < 9) micros.insert(0, 9 - micros.size(), ' ');
  observers_.narrator(micros + " us  " + text);
}

SimulationResult NameWorld::Result() const {
  SimulationResult result{
      .violations = violations_.list(),
      .digest = trail_.digest(),
      .steps = trail_.steps(),
      .events = events_,
      .simulated_us = scheduler_.now().value(),
      .nodes = nodes_,
      .operations = context_.steps_taken,
      .leaders = checker_.leaders(),
      .unsynced_bytes_lost = cluster_.disk_effects().bytes_lost,
      .committed = checker_.committed().value(),
      .probes = cluster_.probes()};
  Counters* const effects = &result.faults;
  for (const auto& [process, actor] : actors_) actor->Count(effects);
  if (http_.has_value()) http_->rules.Count(effects);
  if (hosting_.has_value()) {
    hosting_->Count(effects);
  } else {
    AddCounters("calls_", call_rules_.seen(), effects);
    AddCounters("servers_", call_rules_.servers().seen(), effects);
  }
  AddCounters("actors_", actor_faults_.counts(), effects);
  if (embedded_.has_value()) {
    AddCounters("embedded_", embedded_->counts(), effects);
  }
  if (!hosting_.has_value()) {
    AddCounter("registries_renewed", ledger_.renewed(), effects);
  }
  if (!http_.has_value() && !hosting_.has_value()) {
    AddCounter("disasters", disaster_.members() != nullptr, effects);
    AddCounters("recoveries_", disaster_.counts(), effects);
  }
  if (disaster_.members() != nullptr && disaster_.members()->yielded() > 0) {
    AddCounter("restores_yielded", disaster_.members()->yielded(), effects);
  }
  AddCounter("leaders_lost", result.leaders_lost(), effects);
  AddCounter("faults", injector_.happened(), &result.counts);
  AddCounters("", cluster_.effects(), &result.counts);
  AddCounters("network_", network_.effects(), &result.counts);
  return result;
}

}  // namespace

SimulationResult SimulateNames(const NameScenario& scenario,
                               const Observers& observers) {
  return NameWorld(scenario, observers).Run();
}

}  // namespace raregistry::sim
