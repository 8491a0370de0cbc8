#include "sim/workloads/actors/record_operator.h"

#include <algorithm>
#include <utility>

#include "raft/base/digest.h"
#include "sim/scenario/accounts.h"
#include "sim/workloads/actors/application.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kMeanOperatorGapUs = 200'000;
constexpr char kOperatorSecret[] = "rr_operator";

// The `arg` of the operator's kClient events.
enum OperatorTimer : uint64_t { kNextStep, kSendPlanned, kEndDelay };

// Gives programs the permissions that hosts need. Without `receipts`, they may
// write every durable actor's key, but not the whole registry.
registry::ChangeAccount RestrictPrograms(const HostingOptions& options,
                                         bool receipts) {
  using registry::Right;
  registry::AllowAccount allow{options.other_grants};
  for (const char* name :
       {kDurableHosts, kVolatileType, kVolatileHosts, kJobs}) {
    allow.grants.push_back({.right = Right::kWrite, .registry = name});
  }
  allow.grants.push_back({Right::kWrite, kDurableType, receipts ? "" : "k"});
  return {std::string(registry::kAnonymous), allow};
}

registry::ChangeAccount SetRevocable(registry::Right right) {
  return {kRevocableAccount, registry::AllowAccount{{{.right = right}}}};
}

registry::SaveRecord Ballast(uint64_t bytes) {
  return {
      .registry = kJobs, .key = kBallastKey, .value = std::string(bytes, 'x')};
}

}  // namespace

RecordOperator::RecordOperator(HostingContext* context, Process process)
    : context_(context),
      world_(context->world),
      process_(process),
      self_(world_->seed, process, world_->scheduler, world_->network) {}

void RecordOperator::Start() {
  self_.Boot();
  if (context_->options.accounts) {
    world_->network->SetSecret(process_, ConfiguredSecret(world_->seed, 0, 1));
  }
  Connect();
  world_->scheduler->After(kMeanOperatorGapUs,
                           {SimEvent::Kind::kClient, process_});
}

void RecordOperator::Connect() {
  registry::ClientOptions options;
  options.endpoints = world_->endpoints;
  options.nonce = std::string(kOperatorNonce) + (authenticated_ ? "-2" : "-1");
  options.session_ttl = raft::Millis(5'000);
  options.attempt_timeout = options.dial_timeout = raft::Millis(300);
  options.backoff_max = raft::Millis(200);
  options.reopen = true;
  options.seed = world_->seed;
  world_->distance.Adapt(&options);
  self_.Connect(options);
  self_->SetCompletion(
      [this](registry::CallId, const registry::CallResult& result) {
        if (resolves_) {
          denied_ = ErrorOf(result) == registry::Error::kPermissionDenied;
        }
        waits_ = false;
      });
  self_.Wake();
}

// The configured secret of `admin` changes when nodes restart. The operator
// therefore creates an account with which it can always undo a restriction.
void RecordOperator::Authenticate() {
  if (!context_->FindAccount(kOperatorNonce).has_value()) {
    planned_.emplace_back(registry::ChangeAccount{
        kOperatorNonce,
        registry::CreateAccount{{{.right = registry::Right::kAdmin},
                                 {.right = registry::Right::kCluster}},
                                HashOfSecret(kOperatorSecret)}});
    return;
  }
  authenticated_ = true;
  world_->network->SetSecret(process_, kOperatorSecret);
  Connect();
}

void RecordOperator::OnEvent(const SimEvent& event) {
  if (event.kind != SimEvent::Kind::kClient) {
    if (self_.TakesTurn(event)) RunTurn();
    return;
  }
  if (event.arg == kEndDelay) return DelayResponses(false);
  if (event.arg == kSendPlanned) {
    waits_ = false;
    return self_.Wake();
  }
  if (rests_) return;
  Draws draws(world_->seed, Stream::kOperation, process_, ++steps_);
  world_->scheduler->After(draws.Exponential(kMeanOperatorGapUs) + 1, event);
  if (waits_ || !planned_.empty()) return;
  if (world_->TakeStep(process_, StepKind::kAction, steps_)) Plan(&draws);
  self_.Wake();
}

void RecordOperator::RunTurn() {
  self_.BeginTurn();
  if (!waits_ && !planned_.empty()) {
    waits_ = true;
    if (world_->narrator) {
      world_->Narrate(process_,
                      raft::Describe(planned_.front()).substr(0, 300));
    }
    resolves_ =
        std::holds_alternative<registry::ResolveMessages>(planned_.front());
    self_->Call(registry::CallId(++last_call_), std::move(planned_.front()));
    planned_.pop_front();
  }
  self_->OnTurnEnd();
  if (!waits_ && !planned_.empty()) self_.Wake();
  self_.Sleep();
}

void RecordOperator::Plan(Draws* draws) {
  const HostingOptions& options = context_->options;
  if (options.accounts && !authenticated_) return Authenticate();
  if (options.messages && (!options.has_operator || draws->Chance(300'000))) {
    return PlanResolve(draws);
  }
  if (options.accounts &&
      !context_->FindAccount(kRevocableAccount).has_value()) {
    planned_.emplace_back(registry::ChangeAccount{
        kRevocableAccount,
        registry::CreateAccount{{{.right = registry::Right::kWrite}},
                                HashOfSecret(kRevocableAccount)}});
    return;
  }
  if (draws->Chance(600'000) && PlanRepair()) return;
  const uint64_t what = draws->Below(100);
  const uint64_t number = draws->Below(1 + draws->Below(kActorKeys));
  const std::string key = ActorKey(number);
  const auto remove = [this](const char* type, std::string_view name) {
    planned_.emplace_back(registry::Unregister{
        .registry = type, .key = std::string(name), .any_owner = true});
  };
  if (what < 20) {
    remove(what < 15 ? kDurableType : kVolatileType, key);
  } else if (what < 25) {
    remove(kJobs, kCheckpointKey);
  } else if (what < 28) {
    remove(kDurableHosts, registry::kActorHostsKey);
  } else if (what < 50) {
    if (draws->Chance(700'000)) remove(kDurableType, key);
    PlanOverwrite(number, draws);
  } else if (what < 60) {
    if (options.accounts) {
      planned_.emplace_back(RestrictPrograms(options, draws->Chance(400'000)));
    }
  } else if (what < 70) {
    PlanBallast();
  } else if (what < 80 && options.accounts) {
    planned_.emplace_back(SetRevocable(registry::Right::kRead));
  } else if (options.broken_leases) {
    const std::vector<registry::SessionId> sessions =
        context_->hosts.SessionsOfPrograms();
    if (sessions.empty()) return;
    planned_.emplace_back(
        registry::EndSession{sessions[draws->Below(sessions.size())]});
  }
}

// A series of writes races with the actor's next activation.
void RecordOperator::PlanOverwrite(uint64_t number, Draws* draws) {
  const std::string key = ActorKey(number);
  context_->overwritten_key = number;
  context_->overwritten_until = world_->scheduler->now() + 250'000;
  const bool hidden = draws->Chance(500'000);
  for (uint64_t n = hidden ? 1 : 1 + draws->Below(20); n > 0; --n) {
    const uint64_t call =
        context_->history.Begin(kOperatorNonce, kDurableType, key, kPut);
    planned_.emplace_back(registry::SaveRecord{
        .registry = kDurableType, .key = key, .value = ListItem(call)});
  }
  if (hidden) HideFromPrograms(draws);
}

// Sends the planned commands while programs receive nothing from the cluster.
// They then get responses that these commands have made obsolete.
void RecordOperator::HideFromPrograms(Draws* draws) {
  const int64_t length_us = draws->Between(100'000, 300'000);
  DelayResponses(true);
  waits_ = true;
  world_->scheduler->After(length_us / 2,
                           {SimEvent::Kind::kClient, process_, kSendPlanned});
  world_->scheduler->After(length_us,
                           {SimEvent::Kind::kClient, process_, kEndDelay});
}

void RecordOperator::DelayResponses(bool delay) {
  constexpr auto kHold = SimNetwork::Block::kHold;
  for (Process node = 0; node < world_->endpoints.size(); ++node) {
    for (uint32_t i = 0; i < context_->options.programs; ++i) {
      const Process program = context_->options.first_program + i;
      delay ? world_->network->AddBlock(node, program, kHold)
            : world_->network->RemoveBlock(node, program, kHold);
    }
  }
}

// The state may use half of a member's memory, and records stop growing at 90%
// of that half.
void RecordOperator::PlanBallast() {
  const uint64_t target = context_->options.memory / 2 * 93 / 100;
  const uint64_t used = world_->state().memory() - world_->state().text_bytes();
  if (used >= target) return;
  planned_.emplace_back(
      Ballast(std::min<uint64_t>(target - used, registry::kValueBytesMax)));
}

// Any message may be hit, also while a handler runs for it.
void RecordOperator::PlanResolve(Draws* draws) {
  if (draws->Chance(500'000)) return;
  const registry::StateMachine& state = world_->state();
  const bool schedules = state.version() >= registry::kSchedulingSince;
  // An import is refused while the type has hosts.
  if (schedules && (draws->Chance(50'000) ||
                    state.Read(registry::Count{kDurableHosts}).count == 0)) {
    return PlanImport(draws);
  }
  const bool discard = draws->Chance(300'000);
  registry::ResolveMessages resolve{
      .registry = kDurableType,
      .discard = discard,
      .reschedule = schedules && !discard && draws->Chance(300'000)};
  for (const auto& [key, message] : context_->messages.Stored()) {
    if (resolve.messages.size() < registry::kResolvedMessagesMax &&
        (resolve.reschedule ||
         draws->Chance(message.retried() || message.taken() ? 300'000
                                                            : 20'000))) {
      resolve.messages.push_back({key, message.id});
    }
  }
  if (!resolve.messages.empty()) planned_.emplace_back(std::move(resolve));
}

void RecordOperator::PlanImport(Draws* draws) {
  const std::string list = "import-" + std::to_string(steps_);
  registry::ImportMessages all{kDurableType, list};
  const std::string key = ActorKey(draws->Below(kActorKeys));
  for (int i = 0; i < 2; ++i) {
    const registry::OutgoingMessage out = context_->plans.Draw(key, draws);
    all.messages.push_back({key, registry::ActorMessage::Kind::kFromSession,
                            list, out.method, out.request,
                            registry::ClusterTime(1)});
  }
  planned_.insert(planned_.end(), 2, all);
}

// The operator helps only the messages that have a long wait ahead. Without the
// permission to do so, it cannot expect them to run.
Finding RecordOperator::UndeliveredMessages() {
  const auto stored = context_->messages.Stored();
  if (stored.empty() || denied_) return {};
  const registry::ClusterTime soon =
      context_->leader_time + raft::Millis(3'000);
  for (const auto& [key, message] : stored) {
    const bool hopeless =
        message.failures > 0 &&
        (message.method == kUnknownMethod || message.method == kNewMethod);
    if (message.taken() ||
        !(hopeless || message.parked() || message.due > soon)) {
      continue;
    }
    planned_.emplace_back(
        registry::ResolveMessages{kDurableType, {{key, message.id}}, hopeless});
    self_.Wake();
  }
  return {"never_lost", stored[0].first + " does not get " +
                            raft::Describe(stored[0].second).substr(0, 400)};
}

bool RecordOperator::PlanRepair() {
  const registry::StateMachine& state = world_->state();
  if (state.FindRecord(kJobs, kBallastKey) != nullptr) {
    planned_.emplace_back(Ballast(0));
  }
  const registry::Need receipts{.right = registry::Right::kWrite,
                                .registry = kDurableType};
  if (!state.WhyDenied(registry::Revision(), receipts).empty()) {
    planned_.emplace_back(
        RestrictPrograms(context_->options, /*receipts=*/true));
  }
  const auto revocable = context_->FindAccount(kRevocableAccount);
  if (revocable.has_value() && !Allows(revocable->grants, receipts)) {
    planned_.emplace_back(SetRevocable(registry::Right::kWrite));
  }
  return !planned_.empty();
}

Finding RecordOperator::Unsettled() {
  if (world_->state().version() < registry::SaveRecord::kSince) return {};
  if (!waits_ && planned_.empty() &&
      !(context_->options.has_operator && PlanRepair())) {
    return UndeliveredMessages();
  }
  self_.Wake();
  return {"calls_succeed", "the operator cannot finish its commands"};
}

}  // namespace raregistry::sim
