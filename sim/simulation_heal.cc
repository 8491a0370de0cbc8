// When the World demands a leader and progress after the heal.
#include <algorithm>
#include <string>
#include <utility>

#include "sim/driver.h"
#include "sim/elections.h"

namespace raregistry::sim {

// A follower cannot tell a duplicated heartbeat from a new one, and waits for
// another election timeout. The time to elect a leader therefore starts at the
// last duplicate, at most kDuplicateLateUs after the heal, and not before a
// faulty founder has stopped delaying the founding. All later checks move by
// the same amount. Returns true if the check for a leader has been postponed
// again.
bool World::PutOff() {
  const int64_t heal_us = scenario_.plan.heal_at_us;
  const int64_t calm_us =
      std::max(std::min(network_.last_duplicate().value(),
                        heal_us + SimNetwork::kDuplicateLateUs),
               founding_delay_.until().value());
  Instant due(calm_us + scenario_.LeaderDueUs() - heal_us);
  if (due <= scheduler_.now() && !sick_is_needed_) {
    due = std::max(due, Instant(scenario_.LeaderDueUs())) +
          OldSplitVotesUs(cluster_, scenario_.config.distance.round_trip_us);
  }
  if (due <= scheduler_.now()) return false;
  put_off_us_ = due.value() - scenario_.LeaderDueUs();
  scheduler_.At(due, {SimEvent::Kind::kPhase, 0, kLeaderDue});
  return true;
}

// Whether the phase was put off until later; then it comes again.
bool World::IsEarly(Phase phase, int64_t at_us) {
  const Instant due(at_us + put_off_us_);
  if (scheduler_.now() >= due) return false;
  scheduler_.At(due, {SimEvent::Kind::kPhase, 0, phase});
  return true;
}

void World::OnLeaderDue() {
  const bool led = cluster_.leader().has_value() || IsHandingOver(cluster_) ||
                   recent_leader_.MayHaveJustGone(
                       injector_, checker_,
                       scheduler_.now() - 4 * scenario_.config.election_us);
  if (!led && PutOff()) return;
  if (sick_is_needed_) return;
  Demand(
      led, "leader_after_heal",
      "no leader " + std::to_string(kElectionsToLeader) +
          " election timeouts after everything healed: " + cluster_.Describe());
  committed_when_due_ = checker_.committed();
  hands_over_for_ever_ = cluster_.HandsOverForEver();
  workload_.AskForProgress();
}

// Healthy nodes must catch up although lasting faults continue. The exception
// is a leader whose clock has stopped, because it has no timeouts:
//   - It never resends lost entries, and new entries keep it from being deposed
//     (seed 915566 of --profile=all).
//   - It never abandons a transfer to an unreachable node, and so refuses all
//     writes (seed 1232556 of --profile=membership).
// The time to catch up therefore starts when that leader is deposed, or when
// its clock runs again. After that time, every healthy member must have applied
// all entries that were committed when a leader was due.
void World::OnProgressDue() {
  hands_over_for_ever_ |= cluster_.HandsOverForEver();
  if (cluster_.LeaderClockStands() || sick_is_needed_) return;
  const Instant due = recent_leader_.clock_stood_at() + kProgressUs;
  for (uint32_t node = 0; node < cluster_.size(); ++node) {
    if (injector_.sick() >> node & 1 || !cluster_.CopyIsIntact(node) ||
        !cluster_.IsMember(node)) {
      continue;
    }
    const bool caught_up = cluster_.HasApplied(node, committed_when_due_);
    if (!caught_up && scheduler_.now() < due) {
      return scheduler_.At(due, {SimEvent::Kind::kPhase, 0, kProgressDue});
    }
    Demand(caught_up, "healthy_catch_up",
           "node " + std::to_string(node) + " is healthy, but behind " +
               std::to_string(committed_when_due_.value()) + ": " +
               cluster_.Describe());
  }
}

// If the lasting faults excused a lack of progress, it is demanded again from
// their end on. Returns true if the run has been extended for that.
bool World::RepeatDemands() {
  const bool excused = sick_is_needed_ || hands_over_for_ever_;
  if (!excused || std::exchange(demands_repeated_, true)) return false;
  if (!sick_is_needed_) CheckTerms();
  injector_.EndAll();
  sick_is_needed_ = hands_over_for_ever_ = false;
  CountUpsetsFromNow();
  // This includes the allowances of PutOff, which count from the first heal.
  put_off_us_ =
      scheduler_.now().value() - scenario_.plan.heal_at_us +
      SimNetwork::kDuplicateLateUs +
      OldSplitVotesUs(cluster_, scenario_.config.distance.round_trip_us);
  scheduler_.At(Instant(scenario_.LeaderDueUs() + put_off_us_),
                {SimEvent::Kind::kPhase, 0, kLeaderDue});
  scheduler_.After(0, {SimEvent::Kind::kPhase, 0, kProgressDue});
  scheduler_.After(0, {SimEvent::Kind::kPhase, 0, kEnd});
  return true;
}

}  // namespace raregistry::sim
