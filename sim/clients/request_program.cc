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
      self_(context->seed, process, context->scheduler, context->network) {}

void RequestProgram::Start() {
  Restart();
  context_->scheduler->After(1, {SimEvent::Kind::kClient, process_});
}

void RequestProgram::Restart() {
  if (up()) return;
  registry::ClientOptions options;
  options.endpoints = context_->endpoints;
  options.nonce = "requests-" + std::to_string(process_) + "-" +
                  std::to_string(self_.life() + 1);
  options.open_session = open_session_;
  options.session_ttl = lease_;
  options.attempt_timeout = options.dial_timeout = raft::Millis(400);
  options.backoff_max = raft::Millis(200);
  options.deadline = raft::Millis(1'500);
  options.reopen = true;
  options.seed = raft::Mix(context_->seed, process_, self_.life() + 1);
  context_->distance.Adapt(&options);
  self_.Begin(options);
  self_->SetObserver([this](const auto& event, const auto& effects) {
    context_->trail->OnStep(
        context_->scheduler->now(), process_, event, effects,
        [this] { return "life " + std::to_string(self_.life()); });
  });
  self_->SetCompletion([this](registry::CallId call,
                              const registry::CallResult& result) {
    context_->trail->writes().OnResponse(context_->scheduler->now(), result);
    context_->ShowResult(process_, std::to_string(call.value()),
                         ToString(registry::ErrorOf(result)));
    calls_.extract(call).mapped()(result);
  });
  self_.Wake();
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
  self_.Wake();
}

void RequestProgram::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (self_.MustRestart(event)) Restart();
  } else if (event.kind != SimEvent::Kind::kClient) {
    if (self_.TakesTurn(event)) RunTurn();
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
  self_.BeginTurn();
  for (auto& [call, body] : std::exchange(unsent_, {})) {
    self_->Call(call, std::move(body));
  }
  self_.EndTurn();
}

void RequestProgram::Rest() {
  rests_ = true;
  up() ? self_.turns().Resume() : Restart();
}

void RequestProgram::Crash(bool power, int64_t down_us) {
  if (!up()) return;
  self_.Die(power);
  unsent_.clear();
  calls_.clear();
  self_.RestartAfter(down_us);
  ReportFate(power ? ProgramFate::kLostPower : ProgramFate::kKilled, down_us);
}

void RequestProgram::Pause(int64_t length_us) {
  if (!up()) return;
  self_.Pause(length_us);
  ReportFate(ProgramFate::kPaused, length_us);
}

}  // namespace raregistry::sim
