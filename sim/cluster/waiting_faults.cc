#include "sim/cluster/waiting_faults.h"

#include <algorithm>
#include <utility>

namespace raregistry::sim {

WaitingFaults::WaitingFaults(const FaultPlan* plan, Scheduler* scheduler,
                             uint32_t nodes)
    : plan_(*plan),
      scheduler_(*scheduler),
      observers_(nodes),
      down_(nodes),
      members_(nodes) {
  for (size_t i = 0; i < plan_.faults.size(); ++i) {
    if (const std::optional<FaultWait>& wait = plan_.faults[i].wait) {
      waiters_[i] = {registry::ParseCondition(wait->condition).value(),
                     /*armed=*/!wait->follows};
    }
  }
}

NodeObserver WaitingFaults::Observer(const NodeObserver& others) {
  NodeObserver all = others;
  if (waiters_.empty()) {
    return all;
  }
  all.on_step = [this, also = others.on_step](const NodeObserver::Step& step) {
    if (!over_ && step.node < observers_.size()) {
      observers_[step.node].OnStep(step.event, step.effects, step.state);
      members_[step.node] = observers_[step.node].facts().member;
      down_[step.node] = false;
      changed_ = true;
    }
    if (also) {
      also(step);
    }
  };
  all.on_end = [this, also = others.on_end](Instant at, uint32_t node) {
    if (!over_ && node < observers_.size()) {
      observers_[node] = {};
      down_[node] = true;
      changed_ = true;
    }
    if (also) {
      also(at, node);
    }
  };
  return all;
}

void WaitingFaults::Examine() {
  changed_ = false;
  for (auto& [fault, waiter] : waiters_) {
    if (scheduler_.now() < Instant(plan_.faults[fault].at_us)) {
      continue;
    }
    for (uint32_t node = 0; waiter.armed && node < observers_.size(); ++node) {
      const registry::StepFacts down{.member = members_[node], .down = true};
      if (members_[node].valid() &&
          (!plan_.faults[fault].wait->same_node || that(fault - 1) == node) &&
          MeetsCondition(down_[node] ? down : observers_[node].facts(),
                         waiter.condition)) {
        Schedule(fault, node);
      }
    }
  }
  for (uint32_t node = 0; node < observers_.size(); ++node) {
    if (!down_[node] && members_[node].valid()) {
      observers_[node].ForgetEvents();
    }
  }
}

void WaitingFaults::Schedule(size_t fault, std::optional<uint32_t> that) {
  Waiter& waiter = waiters_.at(fault);
  const Instant at = scheduler_.now() + plan_.faults[fault].wait->after_us;
  waiter.armed = false;
  waiter.held = true;
  waiter.that = that;
  waiter.scheduled = at < Instant(plan_.heal_at_us);
  if (waiter.scheduled) {
    scheduler_.At(at, {SimEvent::Kind::kFault, 0, fault});
  }
}

void WaitingFaults::OnBegun(size_t fault) {
  const auto next = waiters_.find(fault + 1);
  if (over_ || next == waiters_.end() || !plan_.faults[fault + 1].follows()) {
    return;
  }
  if (next->second.condition.empty()) {
    return Schedule(fault + 1, that(fault));
  }
  next->second.armed = true;
  changed_ = true;
}

std::optional<uint32_t> WaitingFaults::that(size_t fault) const {
  const auto found = waiters_.find(fault);
  return found == waiters_.end() ? std::nullopt : found->second.that;
}

std::map<size_t, std::string> WaitingFaults::GiveUp() {
  std::map<size_t, std::string> reasons;
  changed_ = false;
  if (std::exchange(over_, true)) {
    return reasons;
  }
  for (const auto& [fault, waiter] : waiters_) {
    if (waiter.armed) {
      reasons[fault] = "its condition did not hold before all faults ended";
    } else if (!waiter.held) {
      reasons[fault] = "the fault before it never began";
    } else if (!waiter.scheduled) {
      reasons[fault] = "its delay lasts beyond the heal";
    }
  }
  return reasons;
}

}  // namespace raregistry::sim
