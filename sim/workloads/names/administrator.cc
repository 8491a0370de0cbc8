#include "sim/workloads/names/administrator.h"

#include <utility>

#include "raft/base/check.h"
#include "raft/base/digest.h"
#include "sim/clients/ledger.h"
#include "sim/scenario/accounts.h"
#include "sim/workloads/names/contended.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kPlanGapUs = 300'000;

registry::ChangeAccount Closing(const std::vector<registry::Grant>& others) {
  registry::AllowAccount allow{others};
  for (const char* name : {kUniqueNames, kDuplicateNames, kServers, kRenewed}) {
    allow.grants.push_back(
        {.right = registry::Right::kWrite, .registry = name});
  }
  return {"anonymous", allow};
}

}  // namespace

Administrator::Administrator(ClientContext* context, Process process,
                             bool closes, std::vector<registry::Grant> others)
    : context_(context),
      seed_(context->seed),
      process_(process),
      scheduler_(context->scheduler),
      network_(context->network),
      closes_(closes),
      others_(std::move(others)),
      self_(seed_, process, scheduler_, network_) {}

void Administrator::Start() {
  registry::ClientOptions options;
  options.learn_members = false;
  options.endpoints = context_->endpoints;
  options.nonce = kAdministrator;
  options.session_ttl = raft::Millis(5'000);
  options.attempt_timeout = options.dial_timeout = raft::Millis(300);
  options.backoff_max = raft::Millis(200);
  options.reopen = true;
  options.seed = seed_;
  context_->distance.Adapt(&options);
  self_.Begin(options);
  if (closes_) network_->SetSecret(process_, ConfiguredSecret(seed_, 0, 1));
  self_->SetCompletion([this](registry::CallId, const registry::CallResult&) {
    waits_ = false;
  });
  self_.Wake();
  scheduler_->After(kPlanGapUs, {SimEvent::Kind::kClient, process_});
}

void Administrator::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kClient) {
    if (rests_) return;
    if (planned_.empty()) Plan();
    Draws draws(seed_, Stream::kOperation, process_, plans_, 1);
    scheduler_->After(draws.Exponential(kPlanGapUs) + 1, event);
    return self_.Wake();
  }
  CHECK(event.kind == SimEvent::Kind::kTurn ||
        event.kind == SimEvent::Kind::kWake);
  if (self_.TakesTurn(event)) RunTurn();
}

void Administrator::Rest() {
  rests_ = true;
  planned_.push_back(registry::Unregister{
      .registry = kRenewed, .key = kRenewedName, .any_owner = true});
  planned_.push_back(registry::DropRegistry{kRenewed});
  self_.Wake();
}

void Administrator::RunTurn() {
  self_.BeginTurn();
  SendNextPlanned();
  self_->OnTurnEnd();
  if (!waits_ && !planned_.empty()) self_.Wake();
  self_.Sleep();
}

// The administrator finishes the steps that it has planned, even after Rest.
void Administrator::SendNextPlanned() {
  if (waits_ || planned_.empty()) return;
  waits_ = true;
  if (context_->narrator) {
    context_->Narrate(process_, raft::Describe(planned_.front()));
  }
  self_->Call(registry::CallId(++last_call_), std::move(planned_.front()));
  planned_.pop_front();
}

void Administrator::Plan() {
  if (!context_->TakeStep(process_, StepKind::kAction, ++plans_)) return;
  Draws draws(seed_, Stream::kOperation, process_, plans_);
  const uint64_t what = draws.Below(100);
  if (closes_ && what < 20) return planned_.push_back(Closing(others_));
  if (what < 60) return PlanRenewal(&draws);
  const auto names = ContendedNames();
  const auto& [registry, key] = names[draws.Below(names.size())];
  if (what < 85) {
    planned_.push_back(registry::Unregister{
        .registry = registry, .key = key, .any_owner = true});
    return;
  }
  const auto holders =
      context_->state().Read(registry::Lookup{registry, key}).registrations;
  if (holders.empty()) return;
  planned_.push_back(registry::EndSession{holders.front().pid.session});
}

// A registry that is in use cannot be dropped. The administrator therefore
// either waits until the name is free, or removes the name.
void Administrator::PlanRenewal(Draws* draws) {
  const bool takes = draws->Chance(300'000);
  const auto kind = draws->Chance(500'000) ? registry::RegistryKind::kUnique
                                           : registry::RegistryKind::kDuplicate;
  if (takes) {
    planned_.push_back(registry::Unregister{
        .registry = kRenewed, .key = kRenewedName, .any_owner = true});
  }
  planned_.push_back(registry::DropRegistry{kRenewed});
  // Otherwise, the next program that needs the registry creates it.
  if (draws->Chance(700'000)) {
    planned_.push_back(registry::CreateRegistry{kRenewed, kind});
  }
}

}  // namespace raregistry::sim
