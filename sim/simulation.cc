#include "sim/simulation.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "raft/base/check.h"
#include "sim/aftermath.h"
#include "sim/driver.h"
#include "sim/elections.h"
#include "sim/final_checks.h"
#include "sim/simulation_counts.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

// Beyond this many events a second something turns in a circle.
constexpr uint64_t kEventsPerSecondMax = 2'000'000;
// After the run's length, until all is answered and equal.
constexpr int64_t kPatienceUs = 8 * kSecond;
constexpr int64_t kSettlePollUs = 50'000;
constexpr int64_t kServicePollUs = 250'000;
// The state of the nodes becomes part of the digest, and that of the disks.
constexpr uint64_t kEventsPerStateDigest = 1024;
// A long run has large disks: they are read ever less often.
bool DisksAreDue(uint64_t events) {
  return events >= 65'536 && std::has_single_bit(events);
}

}  // namespace

void World::SchedulePhases() {
  const auto at = [this](int64_t us, Phase phase) {
    scheduler_.At(Instant(us), {SimEvent::Kind::kPhase, 0, phase});
  };
  const WorldConfig& config = scenario_.config;
  const bool lingers = !scenario_.plan.lingering.empty();
  at(scenario_.plan.heal_at_us, kHeal);
  if (!programs_ || lingers) at(scenario_.LeaderDueUs(), kLeaderDue);
  if (lingers) at(scenario_.ProgressDueUs(), kProgressDue);
  if (config.answer_us > 0)
    at(scenario_.SilentUntilUs() - 5 * kPollUs, kSilent);
  if (config.still_from_us > 0) at(config.still_from_us, kStill);
  if (config.caught_up_us > 0) at(config.caught_up_us, kCaughtUp);
  if (config.degraded_sync_us > 0 && !programs_) at(kDegradedFromUs, kService);
  if (config.degraded_sync_us > 0 && programs_ &&
      scenario_.plan.heal_at_us > kDegradedSettleUs) {
    at(scenario_.plan.heal_at_us - kDegradedSettleUs, kRestEarly);
  }
  if (programs_ && config.calm_us > 0) at(config.calm_us, kCalm);
  programs_ ? at(config.length_us, kRest) : at(scenario_.EndUs(), kEnd);
}

void World::AddWorkloads() {
  ClientContext context{
      .seed = scenario_.seed,
      .endpoints = WorkloadOptionsOf(scenario_).endpoints,
      .scheduler = &scheduler_,
      .network = &network_,
      .violations = &violations_,
      .trail = &trail_,
      .state = std::bind_front(&ClusterChecker::state, &checker_),
      .enabled = scenario_.steps,
      .calls = observers_.calls,
      .distance = scenario_.config.distance,
      .cluster_checks = scenario_.config.cluster_checks};
  programs_ = std::make_unique<WorkloadSet>(std::move(context), &scenario_,
                                            &cluster_, &checker_, &narrator_);
  if (scenario_.config.program_links) injector_.SetLinksUpTo(spare_);
}

void World::Rest() {
  if (std::exchange(rests_, true)) return;
  programs_->Rest();
  scheduler_.After(kSettlePollUs, {SimEvent::Kind::kPhase, 0, kSettle});
}

// The programs' leases are too short for slow disks.
bool World::MustServePrograms() const {
  for (Process process = FirstProgram(scenario_); process < spare_; ++process) {
    if (!injector_.injection().ReachesHealthyMajority(process -
                                                      cluster_.size())) {
      return false;
    }
  }
  return scenario_.config.degraded_sync_us <= kMillisecond &&
         std::ranges::none_of(scenario_.plan.faults, [this](const auto& timed) {
           return Instant(timed.at_us) >= scheduler_.now();
         });
}

// The workloads' own final checks must pass while the faults last.
void World::CheckProgramsServed() {
  if (!rests_ || scenario_.config.degraded_sync_us == 0) return;
  served_while_degraded_ = settled_;
  if (settled_) return violations_.Judged("programs_served");
  // After a host's crash, messages wait for kLongCrashWait while a voter is
  // missing, because another crash could cost the majority.
  const Finding finding = programs_->Unsettled(
      checker_.state().mailboxes().interruptions().empty() ? "" : "never_lost");
  Demand(finding.checker.empty(), "programs_served",
         "the programs reach a healthy majority, but " + finding.checker +
             ": " + finding.text + "; " + cluster_.Describe());
}

void World::PollWorkloads() {
  const WorkloadSet::State state = programs_->Poll();
  if (state == WorkloadSet::State::kBusy) {
    return scheduler_.After(kSettlePollUs,
                            {SimEvent::Kind::kPhase, 0, kSettle});
  }
  settled_ = true;
  over_ = stuck_ = state == WorkloadSet::State::kStuck;
  if (cluster_.enrollment()) cluster_.enrollment()->OnCalm();
  int64_t end_us = scheduler_.now().value();
  if (scenario_.plan.lingering.empty()) {
    // These have stopped nodes after the heal.
    if (scenario_.config.embedded || !ClientsRun() || cluster_.enrollment()) {
      CountUpsetsFromNow();
      end_us += scenario_.LeaderDueUs() - scenario_.plan.heal_at_us;
    }
    end_us = std::max(end_us, scenario_.LeaderDueUs());
    scheduler_.At(Instant(end_us), {SimEvent::Kind::kPhase, 0, kLeaderDue});
  }
  put_off_us_ = std::max(put_off_us_, end_us - scenario_.EndUs());
  scheduler_.At(Instant(end_us), {SimEvent::Kind::kPhase, 0, kEnd});
}

void World::CountUpsetsFromNow() {
  terms_at_heal_ = cluster_.effects().terms_begun;
  transfers_at_heal_ = cluster_.effects().transfers_begun;
  configurations_at_heal_ = checker_.configurations();
}

SimulationResult World::Run() {
  violations_.Disable(scenario_.disabled_rules);
  if (scenario_.config.proxied) {
    network_.SetPaths(SimNetwork::Paths::kProxied);
  } else if (scenario_.config.cluster_checks) {
    network_.SetPaths(SimNetwork::Paths::kDirect);
  }
  if (observers_.counts_judgments) {
    violations_.CountJudgmentsIn(judgments_.counts());
  }
  checker_.SetLeaderClocks(
      [this](raft::Term term) { return cluster_.LeaderClockBeyond(term); });
  workload_.SetNodeClocks([this] { return cluster_.AnyClockBeyond(); });
  workload_.SetLeaseClocks(
      [this](registry::SessionId session, raft::Term term) {
        return checker_.LeaseBeyond(session, term);
      });
  if (scenario_.config.lease_us > 0 && scenario_.config.degraded_sync_us == 0) {
    checker_.JudgeLeaseBound();
  }
  const Distance& distance = scenario_.config.distance;
  network_.SetDistance(distance.sites, distance.round_trip_us / 2);
  if (!scenario_.workloads.empty()) AddWorkloads();
  cluster_.Start();
  workload_.Start();
  injector_.Start(spare_);
  if (programs_) programs_->Start();
  SchedulePhases();
  const uint64_t events_max =
      kEventsPerSecondMax *
      static_cast<uint64_t>(scenario_.EndUs() / kSecond + 1);
  while (!over_ && violations_.empty() && !scheduler_.empty()) {
    Run(scheduler_.Pop());
    if (events_ >= events_max) {
      violations_.Add(Violation::Kind::kLiveness, "event_storm",
                      "more than " + std::to_string(events_max) + " events");
    }
  }
  DigestState(true);
  NoteFaultFamilies();
  violations_.Judged("event_storm");
  if (violations_.empty()) injector_.SettleArmed();
  if (violations_.empty()) CheckAtEnd();
  // The digest and the counters describe the run without its aftermath.
  SimulationResult result = Result();
  if (violations_.empty() && !stuck_ && cluster_.Recoverable()) {
    RunAftermath();
    if (!violations_.empty()) result = Result();
  }
  if (observers_.counts_judgments) judgments_.AddTo(&result);
  return result;
}

void World::Run(const SimEvent& event) {
  ++events_;
  if (observers_.counts_judgments) {
    violations_.CountJudgmentsIn(judgments_.counts(event));
  }
  if (event.kind == SimEvent::Kind::kFault) service_.BeforeFault();
  if (!programs_ || !programs_->OnEvent(event)) Dispatch(event);
  if (programs_) programs_->AfterEvent(event);
  waiting_.AfterEvent();
  service_.AfterEvent(injector_, checker_, programs_.get());
  if (injector_.restless() || injector_.sick() != 0) {
    recent_leader_.Observe(cluster_, scheduler_.now());
    founding_delay_.Observe(cluster_, injector_, scheduler_.now());
  }
  if (members_seen_ != checker_.members_seen()) OnMembers();
  if (events_ % kEventsPerStateDigest == 0 && !programs_) {
    DigestState(DisksAreDue(events_));
  }
  if (events_ % kEventsPerStateDigest == 0) NoteFaultFamilies();
  if (narrator_.wanted()) Narrate(event);
}

void World::NoteFaultFamilies() {
  if (!observers_.counts_judgments) return;
  SimulationResult so_far;
  SetAllCounts(&so_far);
  judgments_.NoteFaults(so_far);
}

void World::RunAftermath() {
  narrator_.Say("all clients leave");
  clients_left_ = true;
  const Process end = ProcessesOf(scenario_);
  for (Process process = cluster_.size(); process < end; ++process) {
    if (!IsNode(process)) network_.KillProcess(process);
  }
  // One run in four waits for the leases, except among the many short runs of
  // an enumeration.
  Aftermath aftermath(&cluster_, &violations_, scheduler_.now(),
                      scenario_.seed % 4 == 0 && scenario_.config.cut.at == 0);
  constexpr SimEvent kPoll{SimEvent::Kind::kPhase, 0, kAftermath};
  scheduler_.After(0, kPoll);
  while (violations_.empty()) {
    const SimEvent event = scheduler_.Pop();
    if (event.kind == SimEvent::Kind::kPhase) {
      if (event.arg != kAftermath) continue;
      if (aftermath.Poll(scheduler_.now())) break;
      scheduler_.After(kServicePollUs, kPoll);
    } else if (event.kind <= SimEvent::Kind::kDialTimeout ||
               IsNode(event.who)) {
      Dispatch(event);
    }
    if (narrator_.wanted()) Narrate(event);
  }
  if (narrator_.wanted()) Narrate(kPoll);
}

SimulationResult World::Result() {
  SimulationResult result;
  result.violations = violations_.list();
  result.strikes = injector_.strikes();
  if (violations_.empty()) result.unissued = workload_.Unissued();
  result.responses = workload_.responses();
  result.digest = trail_.digest();
  result.steps = trail_.steps();
  result.events = events_;
  result.simulated_us = scheduler_.now().value();
  result.nodes = cluster_.size();
  result.operations = workload_.effects().operations;
  result.leaders = checker_.leaders();
  result.unsynced_bytes_lost = cluster_.disk_effects().bytes_lost;
  result.committed = checker_.entries_committed();
  result.linearizability_unknown = unknown_;
  result.probes = cluster_.probes();
  result.points_passed = points_passed_;
  result.history = workload_.history();
  result.writes = trail_.writes();
  result.writes.SetPeriod(injector_.first_us(), std::min(WritesEndUs(scenario_),
                                                         result.simulated_us));
  if (programs_) result.operations = programs_->steps_taken();
  SetAllCounts(&result);
  return result;
}

void World::SetAllCounts(SimulationResult* result) {
  SetCounts(network_.effects(), &cluster_, workload_, checker_, injector_,
            result);
  result->counts.push_back({"sick_is_needed", sick_is_needed_});
  if (!programs_) return;
  result->counts.emplace_back("degraded",
                              scenario_.config.degraded_sync_us > 0);
  result->counts.emplace_back("served_while_degraded", served_while_degraded_);
  Counters more = {{"stalled", stuck_},
                   {"enrollments", cluster_.rejoin_effects().enrollments}};
  AddCounters("", cluster_.effects(), &more);
  AddCounters("network_", network_.effects(), &more);
  AddCountsOfWorkloads(programs_->Active(), programs_->Count(), more, result);
}

// Who may stay faulty after the heal is settled then. A change that was asked
// for before, and arrives late, can make a majority need one of them:
//   n2 dies again and again, as one of three may; n3, slow to hear of it, gets
//   the order to learn only, and leads: of n1 and n2 both must agree
// No leader can know; so nothing is demanded before those faults have ended.
void World::OnMembers() {
  members_seen_ = checker_.members_seen();
  sick_is_needed_ |=
      injector_.sick() != 0 && !cluster_.CanSpare(injector_.sick());
}

// What the effects do not show becomes part of the digest too.
void World::DigestState(bool disks) {
  trail_.OnStep(scheduler_.now(), Step::kWorld, cluster_.StateDigests(disks),
                std::vector<SimDiskEffects>{cluster_.disk_effects()},
                [this] { return cluster_.Describe(); });
}

void World::Dispatch(const SimEvent& event) {
  switch (event.kind) {
    case SimEvent::Kind::kFlight:
    case SimEvent::Kind::kRead:
    case SimEvent::Kind::kDialTimeout:
      return network_.OnEvent(event);
    case SimEvent::Kind::kTurn:
    case SimEvent::Kind::kWake:
    case SimEvent::Kind::kDiskJob:
    case SimEvent::Kind::kRestart:
    case SimEvent::Kind::kClient:
      if (IsNode(event.who)) return cluster_.OnEvent(event);
      if (operators_.Owns(event.who)) return operators_.OnEvent(event);
      if (ClientsRun()) workload_.OnEvent(event);
      return;
    case SimEvent::Kind::kFault:
    case SimEvent::Kind::kFaultEnd:
    case SimEvent::Kind::kFaultStep:
      return injector_.OnEvent(event);
    case SimEvent::Kind::kPhase:
      return OnPhase(event.arg);
  }
}

void World::OnPhase(uint64_t phase) {
  switch (phase) {
    case kStill:
      logged_when_still_ = cluster_.logged();
      return;
    case kCaughtUp:
      catch_up_goal_ = checker_.committed();
      return;
    case kHeal:
      CheckStill();
      CheckCaughtUp();
      CheckProgramsServed();
      for (uint32_t i = 0; i < cluster_.size(); ++i) {
        points_passed_.push_back(cluster_.points_passed(i));
      }
      CountUpsetsFromNow();
      judgments_.OnHeal(scenario_.plan, injector_.strikes());
      return injector_.Heal();
    case kRestEarly:
      programs_->EndFaults();
      if (MustServePrograms()) Rest();
      return;
    case kCalm:
      return programs_->Calm();
    case kRest:
      return Rest();
    case kSettle:
      return PollWorkloads();
    case kService:
      return CheckService();
    case kSilent:
      return OnSilent();
    case kLeaderDue:
      return OnLeaderDue();
    case kProgressDue:
      if (IsEarly(kProgressDue, scenario_.ProgressDueUs())) return;
      return OnProgressDue();
    case kEnd:
      if (IsEarly(kEnd, scenario_.EndUs()) || RepeatDemands()) return;
      return PollEnd();
    default:
      CHECK(false);
  }
}

// Nobody has asked anything for long, and nobody has woken the leader of a
// cluster of one. What was to be done is done all the same.
void World::OnSilent() {
  if (!workload_.AllAreDown()) return;
  // A session may end at this very moment.
  if (!cluster_.Converged() &&
      scheduler_.now() < Instant(scenario_.SilentUntilUs())) {
    return scheduler_.After(kPollUs, {SimEvent::Kind::kPhase, 0, kSilent});
  }
  Demand(cluster_.Converged(), "convergence",
         "nobody asks; committed " +
             std::to_string(checker_.committed().value()) + "; " +
             cluster_.Describe());
  const std::optional<uint32_t> leader = cluster_.leader();
  if (!leader.has_value()) return;
  const std::string overdue =
      checker_.Overdue(*leader, cluster_.ClockOf(*leader));
  Demand(overdue.empty(), "lease_end",
         "their leases ran out, and nobody asks: " + overdue);
}

// Clients have done nothing but live. A keep-alive is no entry: ten thousand
// clients would else fill the log, and keep every disk busy, by being there.
void World::CheckStill() {
  if (!logged_when_still_.has_value()) return;
  const raft::Index logged = cluster_.logged();
  Demand(logged == *logged_when_still_, "log_stands_still",
         "clients only live, and " + std::to_string(logged.value()) +
             " entries are logged, not " +
             std::to_string(logged_when_still_->value()));
}

// A follower that receives one snapshot after another stays behind by at least
// the duration of a transfer.
void World::CheckCaughtUp() {
  if (!catch_up_goal_.has_value()) return;
  for (uint32_t node = 0; node < cluster_.size(); ++node) {
    Demand(cluster_.HasApplied(node, *catch_up_goal_), "slow_link_catch_up",
           "node " + std::to_string(node) + " is still behind " +
               std::to_string(catch_up_goal_->value()) + ": " +
               cluster_.Describe());
  }
}

void World::CheckService() {
  const int64_t now_us = scheduler_.now().value();
  if (now_us >= scenario_.plan.heal_at_us) {
    return;
  }
  for (uint32_t client = 0; client < workload_.clients(); ++client) {
    if (!injector_.injection().ReachesHealthyMajority(client)) {
      workload_.Exempt(client);
    }
    workload_.CheckService(client);
  }
  availability_.Check(&violations_);
  if (now_us == kDegradedFromUs) {
    leaders_before_faults_ = checker_.leaders();
  }
  // Each fault of a node may cost one leader. One more change is the scenario's
  // own transfer, and one is allowed for a contested election.
  const uint64_t allowed =
      2 +
      std::ranges::count_if(scenario_.plan.faults, [](const TimedFault& timed) {
        return !std::holds_alternative<ClientCut>(timed.fault) &&
               !std::holds_alternative<ClientCrash>(timed.fault);
      });
  Demand(checker_.leaders() - leaders_before_faults_ <= allowed, "leader_stays",
         "the leader changed more than " + std::to_string(allowed) + " times");
  scheduler_.After(kServicePollUs, {SimEvent::Kind::kPhase, 0, kService});
}

void World::PollEnd() {
  const bool answered = workload_.unfinished() == 0 || !ClientsRun();
  const bool watched = !ClientsRun() || !cluster_.AllUpgraded() ||
                       workload_.Watched(committed_when_due_);
  over_ = answered && watched && cluster_.Converged();
  if (!over_ && scheduler_.now() <
                    Instant(scenario_.EndUs() + put_off_us_ + kPatienceUs)) {
    return scheduler_.After(kPollUs, {SimEvent::Kind::kPhase, 0, kEnd});
  }
  Demand(answered, "calls_answered",
         std::to_string(workload_.unfinished()) + " calls are unanswered");
  Demand(watched, "watches_catch_up",
         "a watch has not been told of all changes up to " +
             std::to_string(committed_when_due_.value()));
  Demand(cluster_.Converged(), "convergence",
         "committed " + std::to_string(checker_.committed().value()) + "; " +
             cluster_.Describe());
  over_ = true;
}

void World::CheckTerms() {
  const uint64_t terms = cluster_.effects().terms_begun - terms_at_heal_;
  const uint64_t upsets =
      injector_.upsets() + cluster_.effects().transfers_begun -
      transfers_at_heal_ + checker_.configurations() - configurations_at_heal_;
  const int64_t trip = scenario_.config.distance.round_trip_us;
  const uint64_t splits = OldSplitVotesUs(cluster_, trip) / (2 * trip + 1);
  Demand(terms <= kTermsPerUpset * upsets + splits, "livelock",
         std::to_string(terms) + " terms were begun after " +
             std::to_string(upsets) + " upsets since the heal");
}

void World::CheckAtEnd() {
  CheckTerms();
  const std::string unanswered = ClientsRun() ? workload_.Unanswered() : "";
  Demand(unanswered.empty(), "progress",
         "after everything healed: " + unanswered);
  unknown_ = !SearchForOrder(workload_.history(), &violations_);
  CheckStateDigests(cluster_, &violations_);
  cluster_.CheckRecordings();
}

// Safety is demanded always, progress exactly if the disks have left enough for
// it (fault_budget.h).
void World::Demand(bool holds, std::string_view checker,
                   const std::string& text) {
  if (stuck_ || (holds && !observers_.counts_judgments)) return;
  if (!cluster_.Recoverable()) return;
  violations_.Judged(checker);
  if (!holds) violations_.Add(Violation::Kind::kLiveness, checker, text);
}

void World::Narrate(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kFault) {
    narrator_.NoteFault(scenario_.plan, injector_.strikes().back());
  } else if (event.kind == SimEvent::Kind::kPhase && event.arg == kHeal) {
    narrator_.Note("heal",
                   programs_ ? "the cluster heals" : "everything heals");
    for (const Strike& strike : injector_.strikes()) {
      if (strike.fault < scenario_.plan.faults.size()) continue;
      narrator_.NoteFault(scenario_.plan, strike);
    }
  }
  narrator_.Update(cluster_.RolesText(), violations_);
}

SimulationResult Simulate(const Scenario& scenario,
                          const Observers& observers) {
  return World(scenario, observers).Run();
}

}  // namespace raregistry::sim
