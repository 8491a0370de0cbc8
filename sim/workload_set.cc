#include "sim/workload_set.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace raregistry::sim {
namespace {

// In this time leases expire, disks are read again, and all responses arrive.
constexpr int64_t kSettleUs = 12'000'000;
// The final checks make several series of calls, one after another.
constexpr int64_t kSettleRoundTrips = 100;

}  // namespace

WorkloadSet::WorkloadSet(ClientContext context, const Scenario* scenario,
                         Cluster* cluster, const ClusterChecker* checker,
                         const Narrator* narrator)
    : host_(std::move(context), scenario, cluster, checker),
      narrator_(narrator) {
  if (narrator->wanted()) {
    host_.narrator = std::bind_front(&Narrator::Say, narrator);
    host_.faults.Observe(
        std::bind_front(&Narrator::NoteProgramFault, narrator));
  }
  // A long pause of the writer would look like an outage.
  if (!scenario->config.client_faults) host_.pause_max_us = 80'000;
  Process next = FirstProgram(*scenario);
  for (const WorkloadSpec& spec : scenario->workloads) {
    workloads_.push_back(KindOf(spec).make(&host_, spec, next));
    next += KindOf(spec).processes(*scenario, spec);
    // A workload uses only the processes that it has declared.
    CHECK(host_.clients.lower_bound(next) == host_.clients.end());
  }
  if (scenario->config.embedded) embedded_.emplace(cluster, host_.programs);
}

void WorkloadSet::Start() {
  for (const auto& [process, client] : host_.clients) client->Start();
  if (host_.scenario.config.client_faults) host_.faults.Start();
}

void WorkloadSet::OnNetworkInput(Process process, NetworkInput input) {
  host_.clients.at(process)->OnNetworkInput(std::move(input));
}

bool WorkloadSet::OnEvent(const SimEvent& event) {
  using Kind = SimEvent::Kind;
  if (event.kind == Kind::kPhase && event.arg >= Disaster::kFirstPhase) {
    disaster_->OnPhase(event.arg);
    return true;
  }
  if (event.kind <= Kind::kDialTimeout || !Owns(event.who)) return false;
  event.kind == Kind::kFaultStep ? host_.faults.OnEvent(event)
                                 : host_.clients.at(event.who)->OnEvent(event);
  return true;
}

void WorkloadSet::AfterEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kFault) {
    const Fault& fault = host_.scenario.plan.faults[event.arg].fault;
    if (const auto* loss = std::get_if<LoseCluster>(&fault)) {
      disaster_ = std::make_unique<Disaster>(
          &host_, *loss, std::bind_front(&WorkloadSet::OnRecovery, this));
    }
  }
  if (embedded_.has_value()) embedded_->FollowNodes();
  if (event.kind != SimEvent::Kind::kTurn || !Owns(event.who)) return;
  for (const auto& workload : workloads_) workload->OnClientTurn();
}

void WorkloadSet::OnApply(const raft::Entry& entry,
                          const std::optional<registry::Command>& command,
                          const registry::CommandReply& reply) {
  for (const auto& one : workloads_) one->OnApply(entry, command, reply);
  host_.ledger.OnApply(entry, command, reply);
}

void WorkloadSet::OnRecovery(const std::string& text) {
  narrator_->Note("fault", text);
  host_.ledger.OnRecovery();
  for (const auto& workload : workloads_) workload->OnRecovery();
}

void WorkloadSet::Calm() {
  if (calm_since_.has_value()) return;
  narrator_->Say("the clients' faults end");
  calm_since_ = host_.scheduler->now();
  host_.faults.Rest();
  if (embedded_.has_value()) host_.cluster->Heal();  // From the hosts' faults.
  for (const auto& [process, client] : host_.clients) client->Calm();
}

std::optional<Instant> WorkloadSet::FaultyUntil() const {
  if (cluster_was_lost() && !disaster_->Unfinished().checker.empty()) {
    return host_.scheduler->now();
  }
  if (std::ranges::all_of(workloads_, &ProgramWorkload::HasNoFaults) &&
      (!host_.scenario.config.client_faults || host_.faults.empty())) {
    return {};
  }
  return std::max(calm_since_.value_or(host_.scheduler->now()),
                  host_.faults.stalled_until());
}

void WorkloadSet::Rest() {
  calm_since_ = calm_since_.value_or(host_.scheduler->now());
  narrator_->Say("the clients rest");
  host_.faults.Rest();
  if (embedded_.has_value()) host_.cluster->Heal();  // From the hosts' faults.
  for (const auto& [process, client] : host_.clients) client->Rest();
}

Finding WorkloadSet::Unsettled(std::string_view excused) {
  Finding first = cluster_was_lost() ? disaster_->Unfinished() : Finding();
  if (!first.checker.empty()) return first;
  const auto counts = [&](const Finding& finding) {
    return first.checker.empty() && finding.checker != excused &&
           (excused.empty() || !host_.violations->IsDisabled(finding.checker));
  };
  // One workload may have to repair what another one waits for.
  for (const auto& workload : workloads_) {
    Finding finding = workload->Unsettled();
    if (counts(finding)) first = std::move(finding);
  }
  // Asking a client also resumes its slow readers. In a degraded run, they are
  // judged at the heal, even if an excused finding has lasted until then.
  const bool asks_all = host_.scenario.config.degraded_sync_us > 0;
  for (const auto& [process, client] : host_.clients) {
    if (!first.checker.empty() && !asks_all) break;
    Finding finding = client->Unsettled();
    if (counts(finding)) first = std::move(finding);
  }
  return first;
}

WorkloadSet::State WorkloadSet::Poll() {
  if (cluster_was_lost() && disaster_->hopeless()) return State::kStuck;
  const Finding finding = Unsettled();
  if (finding.checker.empty()) return State::kSettled;
  int64_t end_us = host_.scenario.config.length_us + kSettleUs +
                   kSettleRoundTrips * host_.distance.round_trip_us;
  if (cluster_was_lost()) end_us += disaster_->waited_us();
  for (const auto& one : workloads_) end_us += one->extra_patience_us();
  if (host_.scheduler->now() < Instant(end_us)) return State::kBusy;
  bool excused = !cluster_was_lost() &&
                 host_.cluster->enrollment() == nullptr &&
                 !host_.cluster->Recoverable();
  for (const auto& one : workloads_) excused |= one->ExcusesStall();
  // A disabled rule must not hide the findings of the other workloads.
  const Finding reported = host_.violations->IsDisabled(finding.checker)
                               ? Unsettled(finding.checker)
                               : finding;
  if (!excused && !reported.checker.empty()) {
    host_.violations->Add(Violation::Kind::kSafety, reported.checker,
                          reported.text + "; " + host_.cluster->Describe());
  }
  return State::kStuck;
}

std::vector<std::string> WorkloadSet::Active() const {
  std::vector<std::string> names;
  if (!host_.scenario.operations.empty()) names.emplace_back("protocol");
  Process next = FirstProgram(host_.scenario);
  for (const WorkloadSpec& spec : host_.scenario.workloads) {
    const auto first = host_.active.lower_bound(next);
    next += KindOf(spec).processes(host_.scenario, spec);
    if (first != host_.active.lower_bound(next)) names.push_back(spec.name);
  }
  return names;
}

Counters WorkloadSet::Count() const {
  Counters counters;
  for (const auto& [process, client] : host_.clients) client->Count(&counters);
  for (const auto& workload : workloads_) workload->Count(&counters);
  AddCounters("actors_", host_.faults.counts(), &counters);
  // A single program cannot be separated from another one.
  std::erase(counters, Counters::value_type("actors_separated", 0));
  if (embedded_.has_value()) {
    AddCounters("embedded_", embedded_->counts(), &counters);
    AddCounter("embedded_sessions_closed", host_.checker->closed_with_nodes(),
               &counters);
  }
  if (cluster_was_lost()) {
    AddCounter("disasters", 1, &counters);
    AddCounters("recoveries_", disaster_->counts(), &counters);
    AddCounter("restores_yielded", host_.cluster->yielded(), &counters);
  }
  return counters;
}

}  // namespace raregistry::sim
