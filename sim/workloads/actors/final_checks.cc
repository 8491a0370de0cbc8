#include "sim/workloads/actors/final_checks.h"

#include <algorithm>

#include "registry/actors/host_list.h"
#include "sim/workloads/actors/application.h"

namespace raregistry::sim {

Finding FinalChecks::Poll() {
  // Durable actors do not run in a cluster that was never fully upgraded.
  if (programs_.empty() || next_ == Stage::kPassed ||
      context_->world->state().version() < registry::kSchedulingSince) {
    return {};
  }
  std::string busy;
  for (const HostingProgram* program : programs_) {
    if (busy.empty()) busy = program->WhyBusy();
    if (next_ != Stage::kWrite && !program->failure().empty()) {
      Restart({"calls_succeed", program->failure()});
    }
  }
  if (Finding late = busy.empty() ? AwaitSubscriptions() : Finding();
      !late.checker.empty()) {
    return late;
  }
  if (busy.empty() && context_->world->scheduler->now() >= next_at_) RunStage();
  if (!failure_.checker.empty()) return failure_;
  return {"calls_succeed",
          busy.empty() ? "the final calls began too late" : busy};
}

Finding FinalChecks::AwaitSubscriptions() const {
  for (const HostingProgram* program : programs_) {
    if (context_->options.subscriptions) {
      Violations* const violations = context_->world->violations;
      if (next_ == Stage::kReturn) violations->Judged("watch_catches_up");
      if (next_ == Stage::kCheckMoves) {
        violations->Judged("watch_leaves_nothing");
      }
    }
    if (next_ == Stage::kReturn && !program->WhyBehind().empty()) {
      return {"watch_catches_up", program->WhyBehind()};
    }
    if (next_ == Stage::kCheckMoves && program->HasSubscriptionState()) {
      return {"watch_leaves_nothing", "a canceled subscription remains"};
    }
  }
  return {};
}

void FinalChecks::RunStage() {
  const Instant after_a_pass =
      context_->world->scheduler->now() + (kStableAfter.value() + 500'000);
  const Stage stage = next_;
  next_ = static_cast<Stage>(static_cast<int>(stage) + 1);
  switch (stage) {
    case Stage::kWrite:
      for (HostingProgram* program : programs_) program->Probe(kAppend);
      return;
    case Stage::kDrain:
      context_->world->violations->Judged("calls_succeed");
      return programs_.back()->SetDrained(programs_.size() > 1);
    case Stage::kDisplace:
    case Stage::kReactivate:
      return programs_.front()->Probe(kGet);
    case Stage::kReturn:
      for (HostingProgram* program : programs_) program->UnsubscribeAll();
      return programs_.back()->SetDrained(false);
    case Stage::kRebalance:
      next_at_ = after_a_pass;
      return;
    case Stage::kCheckBalance:
      if (std::string why = WhyUnbalanced(); !why.empty()) {
        return Restart({"balanced", std::move(why)});
      }
      moves_ = Moves();
      next_at_ = after_a_pass;
      return;
    case Stage::kCheckMoves:
      context_->world->violations->Judged("no_moves_when_stable");
      if (Moves() == moves_) return;
      return Restart({"no_moves_when_stable",
                      "actors move although the hosts have not changed"});
    case Stage::kPassed:
      return;
  }
}

void FinalChecks::Restart(Finding finding) {
  failure_ = std::move(finding);
  next_ = Stage::kWrite;
  programs_.back()->SetDrained(false);
}

uint64_t FinalChecks::Moves() const {
  const HostCounts& counts = context_->hosts.counts();
  return counts.moves + counts.lost_activations;
}

std::string FinalChecks::WhyUnbalanced() const {
  const registry::StateMachine& state = context_->world->state();
  const registry::HostList hosts =
      registry::HostListIn(state.Read(registry::LookupOfHosts(kDurableType)));
  if (hosts.size() != programs_.size()) {
    return std::to_string(programs_.size()) + " programs have " +
           std::to_string(hosts.size()) + " host entries";
  }
  if (std::ranges::any_of(programs_, &HostingProgram::can_be_full)) return "";
  for (uint64_t number = 0; number < kActorKeys; ++number) {
    const std::string key = ActorKey(number);
    const auto holders =
        state.Read(registry::Lookup{kDurableType, key}).registrations;
    const registry::ListedHost* first =
        BestHost(hosts, key, [](const auto&) { return true; });
    if (holders.empty() || context_->messages.IsOfTake(holders[0].revision)) {
      continue;
    }
    // No host hands an actor over to a host that has fewer methods.
    if (std::ranges::any_of(hosts, [&](const registry::ListedHost& host) {
          return host.process.session == holders[0].pid.session &&
                 first->LacksMethodOf(host);
        })) {
      continue;
    }
    context_->world->violations->Judged("balanced");
    if (holders[0].pid.session != first->process.session) {
      return key + " is not on the host that ranks first for it";
    }
  }
  return "";
}

}  // namespace raregistry::sim
