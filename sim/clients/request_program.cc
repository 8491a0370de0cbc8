#include "sim/clients/request_program.h"

#include <algorithm>
#include <string>
#include <utility>

#include "raft/base/digest.h"

namespace raregistry::sim {

RequestProgram::RequestProgram(ClientContext* context, Process process,
                               raft::Duration lease,
                               std::function<void(Draws*)> act,
                               bool open_session)
    : context_(context),
      process_(process),
      lease_(lease),
      act_(std::move(act)),
      open_session_(open_session),
      turns_(context->seed, process, context->scheduler,
             NodeClock(Instant(), 0, 0)) {}

void RequestProgram::Start() {
  Restart();
  context_->scheduler->After(1, {SimEvent::Kind::kClient, process_});
}

void RequestProgram::Restart() {
  if (up()) return;
  registry::ClientOptions options;
  options.endpoints = context_->endpoints;
  options.nonce =
      "requests-" + std::to_string(process_) + "-" + std::to_string(++life_);
  options.open_session = open_session_;
  options.session_ttl = lease_;
  options.attempt_timeout = options.dial_timeout = raft::Millis(400);
  options.backoff_max = raft::Millis(200);
  options.deadline = raft::Millis(1'500);
  options.reopen = true;
  options.seed = raft::Mix(context_->seed, process_, life_);
  context_->distance.Adapt(&options);
  turns_.NewLife();
  context_->network->StartProcess(process_);
  link_ = std::make_unique<registry::ClientLink>(
      options, context_->network->transport(process_), turns_.Read());
  link_->SetObserver([this](const auto& event, const auto& effects) {
    context_->trail->OnStep(context_->scheduler->now(), process_, event,
                            effects,
                            [this] { return "life " + std::to_string(life_); });
  });
  link_->SetCompletion([this](registry::CallId call,
                              const registry::CallResult& result) {
    context_->trail->writes().OnResponse(context_->scheduler->now(), result);
    context_->ShowResult(process_, std::to_string(call.value()),
                         ToString(registry::ErrorOf(result)));
    calls_.extract(call).mapped()(result);
  });
  turns_.Request();
}

void RequestProgram::Call(registry::CallBody body, Done done) {
  if (!up()) return;
  const bool write = std::holds_alternative<registry::Operation>(body);
  if (write || std::holds_alternative<registry::ReadOperation>(body)) {
    done = [this, write, asked = context_->scheduler->now(),
            done = std::move(done)](const registry::CallResult& result) {
      context_->trail->writes().OnWaited(asked, context_->scheduler->now(),
                                         registry::ErrorOf(result), write);
      done(result);
    };
  }
  calls_[++last_call_] = std::move(done);
  if (context_->calls) {
    context_->ShowCall(process_, std::to_string(last_call_.value()),
                       raft::Describe(body));
  }
  unsent_[last_call_] = std::move(body);
  turns_.Request();
}

void RequestProgram::OnNetworkInput(NetworkInput input) {
  if (!up()) return;
  inbox_.push_back(std::move(input));
  turns_.Request();
}

void RequestProgram::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (event.arg == life_) Restart();
  } else if (event.kind != SimEvent::Kind::kClient) {
    if (turns_.OnEvent(event)) RunTurn();
  } else if (!rests_) {
    Draws draws(context_->seed, Stream::kOperation, process_, ++steps_);
    context_->scheduler->After(
        std::min(draws.Exponential(60'000) + 1, context_->pause_max_us), event);
    if (up() && context_->TakeStep(process_, StepKind::kAction, steps_)) {
      act_(&draws);
    }
  }
}

void RequestProgram::RunTurn() {
  link_->OnTime(turns_.Read());
  for (const NetworkInput& input : std::exchange(inbox_, {})) {
    Dispatch(input, link_.get());
  }
  for (auto& [call, body] : std::exchange(unsent_, {})) {
    link_->Call(call, std::move(body));
  }
  link_->OnTurnEnd();
  turns_.SetDeadline(link_->NextDeadline());
}

void RequestProgram::Rest() {
  rests_ = true;
  up() ? turns_.Resume() : Restart();
}

void RequestProgram::Crash(bool power, int64_t down_us) {
  if (!up()) return;
  power ? context_->network->PowerOff(process_)
        : context_->network->KillProcess(process_);
  link_.reset();
  inbox_.clear();
  unsent_.clear();
  calls_.clear();
  turns_.Die();
  context_->scheduler->After(down_us,
                             {SimEvent::Kind::kRestart, process_, life_});
  ReportFate(power ? ProgramFate::kLostPower : ProgramFate::kKilled, down_us);
}

void RequestProgram::Pause(int64_t length_us) {
  if (!up()) return;
  turns_.Pause(context_->scheduler->now() + length_us);
  ReportFate(ProgramFate::kPaused, length_us);
}

}  // namespace raregistry::sim
