#include "sim/workloads/actors/hosting_program.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "sim/clients/program_steps.h"
#include "sim/workloads/actors/application.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kMeanActionGapUs = 40'000;
// A call to an actor that is moving may wait for two activations.
constexpr int64_t kRoundTripsPerProbe = 20;
constexpr raft::Duration kUnusedProbeMax = raft::Millis(6'000);
constexpr uint64_t kFirstRelayed = 1'000'000'000;  // above all call numbers

}  // namespace

HostingProgram::HostingProgram(HostingContext* context, Process process)
    : context_(context),
      world_(context->world),
      process_(process),
      self_(world_->seed, process, world_->scheduler, world_->network,
            DrawProcessClock(world_->seed, process)) {}

std::string HostingProgram::Name() const {
  return InstanceName(process_, self_.life());
}

std::string HostingProgram::Address() const {
  return "c" + std::to_string(process_) + ":1";
}

void HostingProgram::Start() {
  world_->network->Listen(process_, registry::Listener::kClient, Address());
  Draws draws(world_->seed, Stream::kClient, process_);
  self_.RestartAfter(draws.Between(0, 200'000));
  world_->scheduler->After(kMeanActionGapUs,
                           {SimEvent::Kind::kClient, process_});
}

void HostingProgram::Begin() {
  self_.Boot();
  Draws draws(world_->seed, Stream::kClient, process_, self_.life());
  if (process_ + 1U ==
          context_->options.first_program + context_->options.programs &&
      context_->FindAccount(kRevocableAccount).has_value()) {
    world_->network->SetSecret(process_, kRevocableAccount);
    has_account_ = true;
  }
  context_->hosts.OnStarted(Name());
  run_.unreachable = draws.Chance(50'000) && !calm_;
  counts_.unreachable += run_.unreachable;
  registry::ProgramOptions options = DrawOptions(&draws);
  options.actors.poll_timeout =
      raft::Duration(2 * options.actors.save_timeout.value());
  self_.Connect(options, [this](registry::ProgramEffect effect) {
    OnEffect(std::move(effect));
  });
  if (!context_->options.own_calls || (options.client.seed >> 20) % 2 == 0) {
    self_->KeepOwnCallsOnSocket();
  }
  if (context_->options.subscriptions) {
    run_.subscribers =
        std::make_unique<Subscribers>(context_, self_.link(), options);
  }
  self_->SetObserver([this](const auto& event, const auto& effects) {
    Observe(event, effects);
  });
  run_.threads = std::make_unique<HandlerThreads>(
      context_, draws, [this](uint64_t key, raft::Time deadline) -> uint64_t {
        if (run_.exit_by.has_value()) return 0;
        ++nested_calls_;
        return Call(kDurableType, key, kAppend, deadline - self_.now());
      });
  if (calm_) run_.threads->Rest();
  self_.Wake();
}

void HostingProgram::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (self_.MustRestart(event)) Begin();
  } else if (event.kind != SimEvent::Kind::kClient) {
    if (self_.TakesTurn(event)) RunTurn();
  } else if (!rests_) {
    Draws draws(world_->seed, Stream::kOperation, process_, ++actions_);
    world_->scheduler->After(draws.Exponential(kMeanActionGapUs) + 1, event);
    if (!up() || !world_->TakeStep(process_, StepKind::kAction, actions_)) {
      return;
    }
    run_.action_due = true;
    run_.step = actions_;
    self_.Wake();
    run_.turns_until_fault = 1 + draws.Below(5);
  }
}

void HostingProgram::RunTurn() {
  const raft::Time now = self_.now();
  self_.BeginTurn();
  if (std::exchange(run_.action_due, false) && !run_.exit_by.has_value()) Act();
  if (std::exchange(run_.unsubscribe_due, false)) {
    run_.subscribers->UnsubscribeAll();
  }
  if (const char* method = std::exchange(run_.probe_due, nullptr)) {
    const raft::Duration timeout = raft::Micros(
        2'000'000 + kRoundTripsPerProbe * world_->distance.round_trip_us);
    for (uint64_t key = 0; key < kActorKeys; ++key) {
      Call(kDurableType, key, method, timeout);
      Call(kVolatileType, key, method, timeout);
    }
  }
  for (registry::StartMessage& call : std::exchange(run_.to_relay, {})) {
    call.deadline = now + raft::Millis(10'000);  // It can outlast a recovery.
    if (!run_.exit_by.has_value()) self_->Do(std::move(call));
  }
  run_.threads->Work(now, self_.link());
  if (run_.threads->crashed()) {
    world_->Narrate(process_, "is crashed by a message");
    return Crash(/*power=*/false, /*down_us=*/50'000);
  }
  if (!run_.exit_by.has_value()) UpdateHosts();
  self_->OnTurnEnd();
  if (self_->ended()) {
    if (!run_.deadlines.empty()) Late("exits with a call that has no result");
    ++counts_.exits;
    self_.Disconnect();  // After an orderly exit, its connections are closed.
    Die(/*power=*/false, /*down_us=*/1'000);
    return ReportFate(ProgramFate::kEnded, 0);
  }
  CheckDeadlines(now);
  self_.Sleep(run_.threads->NextDeadline());
  if (run_.turns_until_fault > 0 && --run_.turns_until_fault == 0 && !calm_) {
    InjectFault();
  }
}

void HostingProgram::CheckDeadlines(raft::Time now) {
  // After a pause, a program may first read what has arrived in the meantime.
  if (now - std::exchange(run_.last_turn, now) >= registry::kOverslept) return;
  if (run_.exit_by.has_value() && now > *run_.exit_by) Late("does not exit");
  for (const auto& [call, deadline] : run_.deadlines) {
    world_->violations->Judged("answer_in_time");
    if (now > deadline) Late("has no result of call " + std::to_string(call));
  }
}

void HostingProgram::Observe(const registry::ProgramEvent& event,
                             const registry::ProgramEffects& effects) {
  RecordProgramStep(*world_, process_, self_.life(), event, effects);
  if (context_->options.messages) CountLeaderChecks(event, effects);
  if (run_.subscribers != nullptr) run_.subscribers->Observe(event, effects);
  if (const auto* received = std::get_if<registry::ResponseReceived>(&event)) {
    if (const auto* failure =
            std::get_if<registry::Failure>(&received->response.body)) {
      counts_.refused_for_memory += failure->error == registry::Error::kNoSpace;
      counts_.refused_for_permission +=
          failure->error == registry::Error::kPermissionDenied;
    }
  }
  for (const registry::ProgramEffect& effect : effects) {
    if (const auto* send = std::get_if<registry::SendActorRequest>(&effect)) {
      context_->history.OnAttempt(send->request);
    } else if (const auto* ask = std::get_if<registry::SendRequest>(&effect)) {
      const auto* read = std::get_if<registry::ReadRequest>(&ask->request.body);
      counts_.joint_confirmations +=
          read != nullptr &&
          std::holds_alternative<registry::CountHeld>(read->operation);
    }
  }
}

void HostingProgram::CountLeaderChecks(
    const registry::ProgramEvent& event,
    const registry::ProgramEffects& effects) {
  const auto* received = std::get_if<registry::ResponseReceived>(&event);
  const bool answered =
      received != nullptr && run_.probes.contains(received->link);
  leader_checks_.answered += answered;
  if (const auto* closed = std::get_if<registry::LinkClosed>(&event)) {
    run_.probes.erase(closed->link);
  }
  for (const registry::ProgramEffect& effect : effects) {
    const auto* open = std::get_if<registry::OpenLink>(&effect);
    const auto* send = std::get_if<registry::SendRequest>(&effect);
    if (open != nullptr && open->probe) run_.probes.insert(open->link);
    if ((open != nullptr && open->probe) ||
        (send != nullptr && run_.probes.contains(send->link))) {
      run_.probed_at = self_.now();
    }
    const auto* close = std::get_if<registry::CloseLink>(&effect);
    if (close == nullptr) continue;
    run_.probes.erase(close->link);
    leader_checks_.followed += answered && close->link == received->link;
  }
  const auto* tick = std::get_if<raft::Tick>(&event);
  if (tick == nullptr || run_.probes.empty()) return;
  world_->violations->Judged("probes_end");
  if (tick->now - run_.probed_at <= kUnusedProbeMax) return;
  world_->violations->Add(Violation::Kind::kSafety, "probes_end",
                          Name() + " keeps an unused link of its leader check");
}

void HostingProgram::OnEffect(registry::ProgramEffect effect) {
  if (auto* batch = std::get_if<registry::RunBatch>(&effect)) {
    CheckFounding(*batch);
    run_.threads->Add(std::move(*batch), self_.now());
  } else if (auto* stop = std::get_if<registry::RunStop>(&effect)) {
    run_.threads->Add(std::move(*stop), self_.now());
  } else if (const auto* recall = std::get_if<registry::RecallBatch>(&effect)) {
    run_.threads->Recall(recall->activation, self_.link());
  } else if (const auto* inspect =
                 std::get_if<registry::InspectHandlers>(&effect)) {
    self_->Do(run_.threads->Inspect(inspect->host));
  } else if (const auto* done = std::get_if<registry::MessageDone>(&effect)) {
    OnDone(*done);
  } else if (const auto* saved =
                 std::get_if<registry::RequestCompleted>(&effect)) {
    const uint64_t number = saved->question.value();
    const registry::Error error = registry::ErrorOf(saved->result);
    context_->plans.IsMessage(number) ? context_->messages.OnSent(number, error)
                                      : OnResult(number, error, "");
  } else if (const auto* changed =
                 std::get_if<registry::ActorHostChanged>(&effect)) {
    OnHostChanged(*changed);
  } else if (const auto* seen = std::get_if<registry::SessionSeen>(&effect)) {
    run_.threads->OnSession(*seen);
  } else if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
    run_.lock_token = held->token;
  } else if (std::holds_alternative<registry::NameLost>(effect)) {
    run_.lock.reset();
  } else if (std::holds_alternative<registry::Listen>(effect)) {
    self_->Do(registry::Listening{.address = run_.unreachable ? kRefusingAddress
                                                              : Address()});
  } else if (std::holds_alternative<registry::ProgramLeaves>(effect)) {
    run_.leaves = true;
  }
}

void HostingProgram::Relay(registry::StartMessage call, Relayed done) {
  call.message = registry::MessageId(kFirstRelayed + ++run_.last_id);
  run_.relayed[call.message] = std::move(done);
  run_.to_relay.push_back(std::move(call));
  self_.Wake();
}

void HostingProgram::OnDone(const registry::MessageDone& done) {
  if (const auto relayed = run_.relayed.extract(done.message)) {
    return relayed.mapped()(done.error, done.text);
  }
  const uint64_t call = done.message.value();
  if (run_.deadlines.erase(call) == 0) Late("gets a second result");
  run_.threads->OnResult(call, self_.now());
  OnResult(call, done.error, done.text);
}

// The batch may still belong to an activation in the lost cluster.
void HostingProgram::CheckFounding(const registry::RunBatch& batch) const {
  if (!world_->state().HasSession(batch.process.session)) return;
  const raft::FoundingId own = self_->program().client().founding();
  for (const registry::ActorRequest& request : batch.requests) {
    if (std::min(request.founding, own) == raft::FoundingId()) continue;
    world_->violations->Judged("same_founding");
    if (request.founding == own) continue;
    world_->violations->Add(
        Violation::Kind::kSafety, "same_founding",
        Name() + " runs call " + *request.text + " of another cluster");
  }
}

void HostingProgram::OnHostChanged(const registry::ActorHostChanged& changed) {
  for (Host& host : run_.hosts) {
    if (host.id == changed.host) host.state = changed.state;
  }
  counts_.drains += changed.state == registry::ActorHostState::kDrained;
  if (changed.state >= registry::ActorHostState::kStopped && !run_.leaves) {
    run_.threads->OnHostStopped(changed.host);
  }
}

void HostingProgram::OnResult(uint64_t call, registry::Error error,
                              const std::string& text) {
  context_->history.OnResult(call, error, text);
  if (error == registry::Error::kOk) return;
  run_.failure =
      "call " + std::to_string(call) + " of " + Name() + " fails: " + text;
}

void HostingProgram::Late(const std::string& text) {
  world_->violations->Add(Violation::Kind::kSafety, "answer_in_time",
                          Name() + " " + text);
}

void HostingProgram::Crash(bool power, int64_t down_us) {
  if (!up()) return;
  ++counts_.kills;
  Die(power, down_us);
  ReportFate(power ? ProgramFate::kLostPower : ProgramFate::kKilled, down_us);
}

void HostingProgram::Die(bool power, int64_t down_us) {
  self_.Die(power);
  context_->hosts.OnExited(Name());
  const auto relayed = std::move(run_.relayed);
  run_ = Run();
  for (const auto& [id, done] : relayed) {
    done(registry::Error::kOutcomeUnknown, "");
  }
  self_.RestartAfter(down_us);
}

void HostingProgram::Pause(int64_t length_us) {
  if (!up()) return;
  self_.Pause(length_us);
  ReportFate(ProgramFate::kPaused, length_us);
}

void HostingProgram::Calm() {
  calm_ = true;
  self_.turns().clock().SetRate(world_->scheduler->now(), 0);
  if (run_.unreachable) Crash(/*power=*/false, /*down_us=*/1);
  if (!up()) {
    return self_.RestartAfter(1);
  }
  run_.threads->Rest();
  self_.turns().Resume();
  self_.Wake();
}

void HostingProgram::Rest() {
  rests_ = true;
  run_.action_due = false;
  for (Host& host : run_.hosts) host.wanted = true;
  Calm();
}

// A restore can remove the program's account.
void HostingProgram::OnRecovery() {
  if (has_account_ && !context_->FindAccount(kRevocableAccount).has_value()) {
    has_account_ = false;
    world_->network->SetSecret(process_, "");
    Crash(/*power=*/false, /*down_us=*/1);
  }
}

void HostingProgram::Probe(const char* method) {
  run_.failure.clear();
  run_.probe_due = method;
  self_.Wake();
}

void HostingProgram::SetDrained(bool drained) {
  run_.hosts[0].wanted = !drained;
  self_.Wake();
}

std::string HostingProgram::WhyBehind() const {
  return run_.subscribers == nullptr ? "" : run_.subscribers->WhyBehind();
}

void HostingProgram::UnsubscribeAll() {
  if (run_.subscribers == nullptr) return;
  run_.unsubscribe_due = true;
  self_.Wake();
}

bool HostingProgram::HasSubscriptionState() const {
  if (run_.subscribers == nullptr) return false;
  const auto& actors = self_->program().actors();
  if (!actors.has_value()) return false;
  for (const Host& host : run_.hosts) {
    for (const registry::MethodCounts& counts : actors->CountsOf(host.id)) {
      if (counts.polls > 0) return true;
    }
  }
  return actors->subscribed();
}

std::string HostingProgram::WhyBusy() const {
  using State = registry::ActorHostState;
  if (!up() || run_.exit_by.has_value()) return Name() + " is not running";
  for (const Host& host : run_.hosts) {
    if (host.state == (host.wanted ? State::kAccepting : State::kDrained)) {
      continue;
    }
    return Name() + (host.state == State::kWaiting
                         ? " cannot host"
                         : " does not finish draining");
  }
  const bool calls = run_.probe_due != nullptr || !run_.deadlines.empty();
  return calls ? Name() + " has open calls" : "";
}

void HostingProgram::Count(Counters* counters) const {
  AddCounters("programs_", counts_, counters);
  if (context_->options.messages) {
    AddCounters("leader_checks_", leader_checks_, counters);
  }
  if (context_->options.nested) {
    AddCounter("calls_nested", nested_calls_, counters);
  }
}

}  // namespace raregistry::sim
