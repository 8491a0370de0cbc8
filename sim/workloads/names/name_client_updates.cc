// The updates that a simulated program waits for: atomic ones of any holder's
// value, and confirmed ones of its own. update_rules.h has their rules.
#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <variant>

#include "sim/workloads/names/name_client.h"

namespace raregistry::sim {

using registry::AtomicUpdate;

void NameClient::ActOnValues(Draws* draws) {
  const raft::Time now = self_.now();
  const raft::Time deadline = now + raft::Millis(draws->Between(20, 1'500));
  if (draws->Chance(500'000)) {
    // Several at once, as from several threads.
    const std::string key = "name-" + std::to_string(draws->Below(kUniqueKeys));
    for (uint64_t n = draws->Below(6) + 1; n > 0; --n) {
      Atomic update{options_.updates->BeginAtomic(),
                    AtomicUpdate(kUniqueNames, key, deadline, draws->Next())};
      AtomicUpdate::Next next = update.machine.Begin(now);
      Continue(std::move(update), std::move(next));
    }
    return;
  }
  if (holdings_.empty()) return;
  const auto place = static_cast<int64_t>(draws->Below(holdings_.size()));
  Holding& holding = std::next(holdings_.begin(), place)->second;
  if (holding.registry != kUniqueNames && holding.registry != kDuplicateNames) {
    return;
  }
  for (uint64_t n = draws->Below(4) + 1; n > 0; --n) {
    if (draws->Chance(400'000)) {
      Update(&holding);
      continue;
    }
    holding.value = int64_t{process_} * 1'000'000 + ++last_value_;
    const registry::QuestionId question(++last_question_);
    confirmations_.emplace(question, holding.value);
    self_->Do(
        registry::ConfirmUpdate{holding.id, holding.value, question, deadline});
  }
}

void NameClient::Continue(Atomic update, AtomicUpdate::Next next) {
  const raft::Time now = self_.now();
  if (const auto* compute = std::get_if<AtomicUpdate::Compute>(&next)) {
    const int64_t value = options_.updates->Compute(
        update.number, std::get<int64_t>(compute->current));
    next = update.machine.OnComputed(value, now);
  }
  if (const auto* done = std::get_if<AtomicUpdate::Done>(&next)) {
    const registry::Error error = registry::ErrorOf(done->result);
    seen_.atomic += error == registry::Error::kOk;
    seen_.atomic_unknown += error == registry::Error::kOutcomeUnknown;
    seen_.conflicts += update.machine.conflicts();
    return options_.updates->OnResult(update.number * kHolderValues, error);
  }
  auto& request = std::get<AtomicUpdate::Request>(next);
  request.ask.question = registry::QuestionId(++last_question_);
  atomics_.emplace(request.ask.question, std::move(update));
  if (request.not_before <= now) return self_->Do(std::move(request.ask));
  paused_.emplace(request.not_before, std::move(request.ask));
}

void NameClient::ResumeUpdates(raft::Time now) {
  while (!paused_.empty() && paused_.begin()->first <= now) {
    self_->Do(std::move(paused_.extract(paused_.begin()).mapped()));
  }
}

bool NameClient::OnUpdateAnswer(const registry::RequestCompleted& answered) {
  if (auto open = atomics_.extract(answered.question)) {
    AtomicUpdate::Next next =
        open.mapped().machine.OnResult(answered.result, self_.now());
    Continue(std::move(open.mapped()), std::move(next));
    return true;
  }
  const auto open = confirmations_.extract(answered.question);
  if (open.empty()) return false;
  const registry::Error error = registry::ErrorOf(answered.result);
  ++(error == registry::Error::kOk ? seen_.confirmed : seen_.unconfirmed);
  options_.updates->OnResult(open.mapped(), error);
  return true;
}

}  // namespace raregistry::sim
