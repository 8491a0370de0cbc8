#include "sim/workloads/names/busy_program.h"

#include <utility>
#include <variant>

#include "sim/clients/program_steps.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

constexpr char kBusyRegistry[] = "busy";
constexpr raft::Duration kBusyLease = raft::Millis(6'000);
constexpr int64_t kPromptUs = 1'500'000;
// Each life has a slot of this length, and ends with it at the latest.
constexpr int64_t kBusySlotUs = 600'000;
constexpr int kWritesInFlight = 4;

}  // namespace

BusyProgram::BusyProgram(ClientContext* context, Process process,
                         Leadership leadership)
    : context_(context),
      process_(process),
      leadership_(std::move(leadership)),
      self_(context->seed, process, context->scheduler, context->network) {}

void BusyProgram::Start() {
  const raft::Duration slot =
      context_->distance.Lease(raft::Micros(kBusySlotUs));
  context_->scheduler->After(slot.value(),
                             {SimEvent::Kind::kRestart, process_});
}

void BusyProgram::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kClient) {
    if (event.arg == lives_) Kill();
  } else if (event.kind == SimEvent::Kind::kRestart) {
    Kill();
    Judge();
    Start();
    ++lives_;
    if (!rests_ && context_->TakeStep(process_, StepKind::kAction, lives_)) {
      Begin();
    }
  } else if (self_.TakesTurn(event)) {
    self_.BeginTurn();
    self_.EndTurn();
  }
}

void BusyProgram::Begin() {
  Draws draws(context_->seed, Stream::kClient, process_, lives_);
  registry::ProgramOptions options;
  options.client.endpoints = context_->endpoints;
  options.client.nonce = "busy-program-" + std::to_string(lives_);
  options.client.session_ttl = kBusyLease;
  options.client.seed = draws.Next();
  life_ = Life{.leadership = leadership_(),
               .answers_left = static_cast<uint64_t>(draws.Between(10, 50))};
  self_.Begin(options, [this](const registry::ProgramEffect& effect) {
    OnTold(effect);
  });
  self_->SetObserver([this](const registry::ProgramEvent& event,
                            const registry::ProgramEffects& effects) {
    Observe(event, effects);
  });
  self_->Do(registry::HoldName{.held = registry::HeldId(1),
                               .registry = kBusyRegistry,
                               .key = Key(),
                               .value = int64_t{0},
                               .deadline = self_.now() + kBusyLease});
  self_.Wake();
}

void BusyProgram::OnTold(const registry::ProgramEffect& effect) {
  if (const auto* held = std::get_if<registry::NameHeld>(&effect)) {
    life_->session = held->session;
    for (int i = 0; i < kWritesInFlight; ++i) Write();
  }
  const auto* answer = std::get_if<registry::RequestCompleted>(&effect);
  if (answer == nullptr ||
      registry::ErrorOf(answer->result) != registry::Error::kOk) {
    return;
  }
  Write();
  if (life_->answers_left == 0 || --life_->answers_left > 0) return;
  // A program that is stopped before the kill leaves its responses unread.
  Draws draws(context_->seed, Stream::kOperation, process_, lives_);
  const bool stopped = draws.Chance(500'000);
  const int64_t after_us = 1 + draws.Exponential(stopped ? 20'000 : 2'000);
  if (stopped) self_.Pause(after_us + 1);
  context_->scheduler->After(after_us,
                             {SimEvent::Kind::kClient, process_, lives_});
}

void BusyProgram::Write() {
  self_->Do(
      registry::AskAboutName{.question = registry::QuestionId(++life_->writes),
                             .registry = kBusyRegistry,
                             .key = Key(),
                             .body = registry::Operation(registry::UpdateValue{
                                 .registry = kBusyRegistry,
                                 .key = Key(),
                                 .change = registry::AddValue{1},
                                 .any_owner = true}),
                             .deadline = self_.now() + kBusyLease});
}

void BusyProgram::Observe(const registry::ProgramEvent& event,
                          const registry::ProgramEffects& effects) {
  RecordProgramStep(*context_, process_, lives_, event, effects);
  Life& life = *life_;
  const bool holds = life.session != registry::SessionId();
  if (const auto* opened = std::get_if<registry::LinkOpened>(&event)) {
    life.dials.erase(opened->link);
  } else if (const auto* closed = std::get_if<registry::LinkClosed>(&event)) {
    life.dials.erase(closed->link);
    life.disturbed |= holds;
  } else if (const auto* got =
                 std::get_if<registry::ResponseReceived>(&event)) {
    life.keep_alives.erase(got->response.id);
    life.disturbed |=
        holds && registry::ErrorOf(got->response.body) != registry::Error::kOk;
  }
  for (const registry::ProgramEffect& effect : effects) {
    if (const auto* dial = std::get_if<registry::OpenLink>(&effect)) {
      life.dials.insert(dial->link);
    } else if (const auto* close = std::get_if<registry::CloseLink>(&effect)) {
      life.dials.erase(close->link);
      life.disturbed |= holds;
    } else if (const auto* send = std::get_if<registry::SendRequest>(&effect);
               send != nullptr &&
               std::holds_alternative<registry::KeepAliveRequest>(
                   send->request.body)) {
      life.keep_alives.insert(send->request.id);
    }
  }
}

void BusyProgram::Kill() {
  if (!life_.has_value()) return;
  const Life& life = *life_;
  context_->Narrate(process_, "is killed");
  const bool unread = self_.Die(/*power=*/false);
  ++counts_.killed;
  if (life.answers_left == 0 && life.leadership.has_value() &&
      !life.disturbed && life.dials.empty() && life.keep_alives.empty() &&
      context_->state().version() >= registry::CloseSessions::kSince) {
    expected_.push_back({.session = life.session,
                         .leadership = *life.leadership,
                         .by = context_->scheduler->now() + kPromptUs,
                         .unread = unread});
  }
  life_.reset();
}

void BusyProgram::Judge() {
  std::erase_if(expected_, [this](const Expected& one) {
    if (leadership_() != one.leadership) return true;
    context_->violations->Judged("prompt_cleanup");
    if (!context_->state().HasSession(one.session)) {
      ++counts_.cleaned_up;
      counts_.cleaned_up_with_unread += one.unread ? 1 : 0;
      return true;
    }
    if (context_->scheduler->now() < one.by) return false;
    context_->violations->Add(
        Violation::Kind::kSafety, "prompt_cleanup",
        "session " + std::to_string(one.session.value()) +
            " of a busy program that was killed is left to its lease");
    return true;
  });
}

Finding BusyProgram::Unsettled() {
  Judge();
  if (expected_.empty()) return {};
  return {"prompt_cleanup", "the session of a killed program is still open"};
}

void BusyProgram::Count(Counters* counters) const {
  AddCounters("busy_", counts_, counters);
}

}  // namespace raregistry::sim
