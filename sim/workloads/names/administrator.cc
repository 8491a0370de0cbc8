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
      turns_(seed_, process, scheduler_, NodeClock(Instant(), 0, 0)) {}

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
  turns_.NewLife();
  network_->StartProcess(process_);
  if (closes_) network_->SetSecret(process_, ConfiguredSecret(seed_, 0, 1));
  link_ = std::make_unique<registry::ClientLink>(
      options, network_->transport(process_), turns_.Read());
  link_->SetCompletion([this](registry::CallId, const registry::CallResult&) {
    waits_ = false;
  });
  turns_.Request();
  scheduler_->After(kPlanGapUs, {SimEvent::Kind::kClient, process_});
}

void Administrator::OnNetworkInput(NetworkInput input) {
  inbox_.push_back(std::move(input));
  turns_.Request();
}

void Administrator::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kClient) {
    if (rests_) return;
    if (planned_.empty()) Plan();
    Draws draws(seed_, Stream::kOperation, process_, plans_, 1);
    scheduler_->After(draws.Exponential(kPlanGapUs) + 1, event);
    return turns_.Request();
  }
  CHECK(event.kind == SimEvent::Kind::kTurn ||
        event.kind == SimEvent::Kind::kWake);
  if (turns_.OnEvent(event)) RunTurn();
}

void Administrator::Rest() {
  rests_ = true;
  planned_.push_back(registry::Unregister{
      .registry = kRenewed, .key = kRenewedName, .any_owner = true});
  planned_.push_back(registry::DropRegistry{kRenewed});
  turns_.Request();
}

void Administrator::RunTurn() {
  link_->OnTime(turns_.Read());
  for (const NetworkInput& input : std::exchange(inbox_, {})) {
    Dispatch(input, link_.get());
  }
  SendNextPlanned();
  link_->OnTurnEnd();
  if (!waits_ && !planned_.empty()) turns_.Request();
  turns_.SetDeadline(link_->NextDeadline());
}

// The administrator finishes the steps that it has planned, even after Rest.
void Administrator::SendNextPlanned() {
  if (waits_ || planned_.empty()) return;
  waits_ = true;
  if (context_->narrator) {
    context_->Narrate(process_, raft::Describe(planned_.front()));
  }
  link_->Call(registry::CallId(++last_call_), std::move(planned_.front()));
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
