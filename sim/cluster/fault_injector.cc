#include "sim/cluster/fault_injector.h"

#include <algorithm>
#include <type_traits>
#include <variant>

#include "raft/base/check.h"
#include "sim/cluster/inject_client.h"
#include "sim/cluster/inject_clock.h"
#include "sim/cluster/inject_disk.h"
#include "sim/cluster/inject_member.h"
#include "sim/cluster/inject_network.h"
#include "sim/cluster/inject_process.h"

namespace raregistry::sim {
namespace {

// No fault repeats faster, whatever a plan says.
constexpr int64_t kStepMinUs = 1'000;
// The argument of a kFaultStep event that belongs to no active fault.
constexpr uint64_t kWakeWaiting = UINT64_MAX;

}  // namespace

FaultInjector::FaultInjector(const FaultPlan& plan, const LinkProfile& fair,
                             Scheduler* scheduler, SimNetwork* network,
                             Cluster* cluster, Workload* workload,
                             OperatorClients* operators, WaitingFaults* waiting)
    : plan_(plan),
      waiting_(waiting),
      at_(fair, scheduler, network, cluster, workload, operators) {}

void FaultInjector::Start(Process processes) {
  at_.processes = processes;
  at_.SetLinks();
  for (size_t i = 0; i < plan_.faults.size(); ++i) {
    const TimedFault& timed = plan_.faults[i];
    if (timed.wait.has_value()) {
      at_.scheduler->At(Instant(timed.at_us),
                        {SimEvent::Kind::kFaultStep, 0, kWakeWaiting});
      continue;
    }
    first_us_ = std::min(first_us_, timed.at_us);
    if (timed.at_us >= plan_.heal_at_us &&
        !HasTrait<kMayFollowHeal>(timed.fault)) {
      at_.strikes.push_back({i, std::nullopt, "it comes after the heal", true});
      continue;
    }
    at_.scheduler->At(Instant(timed.at_us), {SimEvent::Kind::kFault, 0, i});
  }
}

void FaultInjector::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kFaultStep) {
    return event.arg == kWakeWaiting ? waiting_->Wake() : Step(event.arg);
  }
  if (event.kind == SimEvent::Kind::kFaultEnd) {
    ReportOverlaps(active_.at(event.arg));
    return End(&active_.at(event.arg));
  }
  CHECK(event.kind == SimEvent::Kind::kFault);
  Fault& fault = plan_.faults[event.arg].fault;
  if (ended_early_ && !HasTrait<kMayFollowHeal>(fault)) {
    return at_.strikes.push_back(
        {event.arg, at_.cluster->leader(), "it comes after EndFaults", true, "",
         at_.scheduler->now().value(), waiting_->that(event.arg)});
  }
  first_us_ = std::min(first_us_, at_.scheduler->now().value());
  fault = BindThat(fault, waiting_->that(event.arg));
  if (std::holds_alternative<EndFaults>(fault)) {
    ended_early_ = true;
    Undo();
  }
  Begin(Aim(event.arg), fault);
  waiting_->OnBegun(event.arg);
}

Strike FaultInjector::Aim(size_t fault) const {
  const Fault& planned = plan_.at(fault);
  std::string why =
      WhyRedirected(planned, at_.cluster,
                    at_.ClientCount(HasTrait<kMayHitPrograms>(planned)));
  if (why.empty()) {
    why = std::visit([this](const auto& one) { return WhyAltered(one, at_); },
                     planned);
  }
  return {.fault = fault,
          .leader = at_.cluster->leader(),
          .problem = why,
          .at_us = at_.scheduler->now().value(),
          .that = waiting_->that(fault)};
}

void FaultInjector::Begin(Strike strike, const Fault& fault) {
  ++happened_;
  const int64_t partial_us =
      HasTrait<kAllOrNothing>(fault) ? 0 : PlannedLengthUs(fault);
  changed_at_ = std::max(changed_at_, at_.scheduler->now() + partial_us);
  planned_until_ =
      std::max(planned_until_, at_.scheduler->now() + PlannedLengthUs(fault));
  at_.strikes.push_back(std::move(strike));
  at_.Report({WhyWithoutEffect(fault, *at_.cluster, *at_.clients)});
  const auto inject = [&]<typename T>(const T& one) {
    if constexpr (requires { one.length_us; } &&
                  !T::kFacts.Has(kEndsByItself)) {
      // This does not compile unless the fault says how it ends.
      Keep(fault, Inject(one, &at_));
    } else {
      static_assert(std::is_void_v<decltype(Inject(one, &at_))>);
      Inject(one, &at_);
    }
  };
  std::visit(inject, fault);
}

bool FaultInjector::IsIdle() const {
  return at_.scheduler->now() >= planned_until_ &&
         std::ranges::all_of(active_, &Active::over);
}

void FaultInjector::Undo() {
  for (const auto& [fault, why] : waiting_->GiveUp()) {
    at_.strikes.push_back({fault, std::nullopt, why, true});
  }
  SettleArmed();
  for (Active& active : active_) End(&active);
  at_.cluster->Heal();
  at_.clients->Heal();
  planned_until_ = at_.scheduler->now();
}

void FaultInjector::EndAll() {
  Undo();
  healed_ = true;
  upsets_ = 1;
  sick_ = 0;
  restless_ = false;
}

void FaultInjector::Heal() {
  for (Strike& strike : at_.strikes) {
    if (!ended_early_ && strike.that.has_value() && strike.problem.empty() &&
        strike.at_us + PlannedLengthUs(plan_.at(strike.fault)) >
            plan_.heal_at_us) {
      strike.problem =
          "it began so late that the heal cut it short; set a later `heal`";
    }
  }
  EndAll();
  // Whoever leads when the first of them begins may not when the second does.
  lingering_ = plan_.lingering;
  std::vector<Strike> aimed;
  for (Fault& fault : lingering_) {
    aimed.push_back(Aim(plan_.faults.size() + aimed.size()));
    sick_ |= std::visit([this](auto& one) { return Pin(&one); }, fault);
  }
  // A minority may stay faulty; copies that are lost are part of it.
  if (!at_.cluster->CanSpare(sick_)) {
    lingering_.clear();
    sick_ = 0;
    for (const Strike& strike : aimed) {
      at_.strikes.push_back(strike);
      at_.Report({"only a minority may stay faulty after the heal"});
    }
  }
  for (size_t i = 0; i < lingering_.size(); ++i) {
    ++upsets_;
    Begin(aimed[i], lingering_[i]);
  }
}

// Names the victim by its number. Gives a bit for each node that the fault
// touches.
template <typename T>
uint32_t FaultInjector::Pin(T* fault) const {
  if constexpr (requires { fault->victim; }) {
    if constexpr (requires { fault->peer; }) {
      if (fault->peer.has_value())
        fault->peer->node = at_.Resolve(*fault->peer);
    }
    fault->victim.node = at_.Resolve(fault->victim);
    return uint32_t{1} << fault->victim.node;
  } else if constexpr (requires { fault->side; }) {
    fault->side = fault->Resolve(at_.cluster->leader(), at_.cluster->size());
    fault->with.node = at_.Resolve(fault->with);
    return fault->side;
  } else if constexpr (requires { fault->client; }) {
    return 0;
  } else {
    return (uint32_t{1} << at_.cluster->size()) - 1;
  }
}

void FaultInjector::Keep(const Fault& fault, Lasting lasting) {
  Active& active = active_.emplace_back(
      Active{&fault, std::move(lasting), at_.strikes.size() - 1});
  if (HasTrait<kNeedsVictimUpSometime>(fault)) {
    active.node = at_.Resolve(VictimsOf(fault).front());
    if (!at_.cluster->up(active.node))
      active.boots = at_.cluster->boots(active.node);
    restless_ |= healed_ && active.lasting.step != nullptr;
  }
  const size_t index = active_.size() - 1;
  at_.scheduler->After(PlannedLengthUs(fault),
                       {SimEvent::Kind::kFaultEnd, 0, index});
  if (active.lasting.step != nullptr) Step(index);
}

void FaultInjector::Step(size_t index) {
  Active& active = active_.at(index);
  if (active.over) return;
  upsets_ += healed_;
  const int64_t next_us = active.lasting.step(active.steps++);
  at_.scheduler->After(std::max(next_us, kStepMinUs),
                       {SimEvent::Kind::kFaultStep, 0, index});
}

// A node has one value of each setting, such as its disk's speed. Restoring an
// earlier value instead would change the meaning of existing scenarios.
void FaultInjector::ReportOverlaps(const Active& ending) {
  for (const Active& other : active_) {
    if (ending.over || other.over || &other == &ending ||
        other.node != ending.node || at_.strikes[other.strike].withheld ||
        !SharesSetting(*ending.fault, *other.fault)) {
      continue;
    }
    at_.strikes[other.strike].problem =
        "it ended with another fault of its kind; leave a gap between them";
  }
}

void FaultInjector::End(Active* active) {
  if (active->over) return;
  if (active->boots == at_.cluster->boots(active->node)) {
    at_.strikes[active->strike].problem =
        "the node was down for the whole time";
    at_.strikes[active->strike].withheld = true;
  }
  active->over = true;
  changed_at_ = std::max(changed_at_, at_.scheduler->now());
  upsets_ += healed_;
  active->lasting.end();
}

std::vector<std::pair<std::string, uint64_t>> FaultInjector::Effects() const {
  const TimeEffects nodes = at_.cluster->time_effects();
  const TimeEffects clients = at_.clients->time_effects();
  std::map<std::string, uint64_t> others = at_.effects;
  const auto counted = [&others](const std::string& name) {
    const auto found = others.extract(name);
    return std::pair(name, found.empty() ? 0 : found.mapped());
  };
  std::vector<std::pair<std::string, uint64_t>> effects = {
      counted("links_cut_by_topology"),
      counted("leaders_half_cut"),
      counted("node_flaps"),
      counted("links_swizzled"),
      counted("client_links_cut"),
      counted("crashes_in_loops"),
      {"turns_on_wild_clocks", nodes.turns_wild},
      {"turns_on_stopped_clocks", nodes.turns_stopped},
      {"turns_on_coarse_clocks", nodes.turns_coarse},
      {"turns_after_clock_jumps", nodes.turns_after_jump},
      {"timers_late", nodes.timers_late},
      {"timers_in_storms", nodes.timers_held},
      {"client_turns_on_wild_clocks", clients.turns_wild},
      {"client_turns_after_clock_jumps", clients.turns_after_jump},
      counted("replies_left_unread"),
      counted("client_hops"),
  };
  // A sweep requires the counters above, and reports others if they occur.
  for (const auto& [name, count] : others) {
    if (count > 0) effects.emplace_back(name, count);
  }
  return effects;
}

}  // namespace raregistry::sim
