#include "sim/workloads/limits/letter_host.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "sim/clients/program_steps.h"

namespace raregistry::sim {

class LetterHost::Object : public registry::ActorObject {
 public:
  using Result = registry::ActorResult;

  Object(LetterHost* host, const registry::RunBatch& first)
      : host_(host), type_(first.host.value() - 1), key_(first.key) {}

  Result Load(std::string_view bytes) override {
    state_ = bytes;
    return {};
  }
  Result Encode() override { return {.text = state_}; }
  Result Start() override { return {}; }
  Result Handle(const registry::ActorRequest& request) override {
    host_->crashed_ |= request.method == kCrashMethod;
    absl::StrAppend(&state_, std::stoull(*request.text), ",");
    return {.outgoing = host_->letters_->OnHandler(type_, key_, request)};
  }
  void Stop(registry::ActorStopReason /*reason*/) override {}
  raft::Time Now() override { return host_->self_.now(); }

 private:
  LetterHost* const host_;
  const size_t type_;
  const std::string key_;
  std::string state_;
};

LetterHost::LetterHost(ClientContext* context, Letters* letters,
                       Process process)
    : context_(context),
      letters_(letters),
      process_(process),
      self_(context->seed, process, context->scheduler, context->network) {}

std::string LetterHost::Address() const {
  return absl::StrCat("c", process_, ":1");
}

void LetterHost::Start() {
  context_->network->Listen(process_, registry::Listener::kClient, Address());
  Begin();
}

void LetterHost::Begin() {
  Draws draws(context_->seed, Stream::kClient, process_, self_.life() + 1);
  registry::ProgramOptions options;
  registry::ClientOptions& client = options.client;
  client.endpoints = context_->endpoints;
  client.nonce = absl::StrCat("letters-", process_, "-", self_.life() + 1, ".");
  client.session_ttl = raft::Millis(draws.Between(1'500, 3'000));
  client.dial_timeout = raft::Millis(400);
  client.backoff_max = raft::Millis(200);
  client.grace = raft::Duration(0);
  client.seed = draws.Next();
  client = registry::WithLeaderCheck(client);
  context_->distance.Adapt(&client);
  options.actors.lease = client.session_ttl;
  self_.Begin(options, [this](registry::ProgramEffect effect) {
    OnEffect(std::move(effect));
  });
  self_->SetObserver([this](const auto& event, const auto& effects) {
    RecordProgramStep(*context_, process_, self_.life(), event, effects);
  });
  for (uint64_t type = 0; type < std::size(kLetterTypes); ++type) {
    self_->Do(registry::HostActors{
        .host = registry::ActorHostId(type + 1),
        .type = kLetterTypes[type],
        .durable = true,
        .idle = raft::Millis(draws.Between(300, 3'000)),
        .methods = {kLetterMethod, kCrashMethod, LongestMethod()},
        .delivery_threads = draws.Chance(500'000) ? 2U : 100U,
        .without_node = true});
  }
  self_.Wake();
}

void LetterHost::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (self_.MustRestart(event)) Begin();
  } else if (self_.TakesTurn(event)) {
    RunTurn();
  }
}

void LetterHost::RunTurn() {
  self_.BeginTurn();
  for (const registry::RunBatch& batch : std::exchange(batches_, {})) {
    auto& object = objects_[batch.activation];
    if (batch.first) object = std::make_unique<Object>(this, batch);
    registry::BatchRun run = ExecuteBatch(batch, object.get());
    if (crashed_) {
      context_->Narrate(process_, "is crashed by a message");
      return Crash(/*power=*/false, /*down_us=*/50'000);
    }
    self_->Do(std::move(run));
  }
  self_.EndTurn();
}

void LetterHost::OnEffect(registry::ProgramEffect effect) {
  if (auto* batch = std::get_if<registry::RunBatch>(&effect)) {
    batches_.push_back(std::move(*batch));
    self_.Wake();
  } else if (const auto* stop = std::get_if<registry::RunStop>(&effect)) {
    objects_.erase(stop->activation);
    self_->Do(registry::StopRun{stop->activation});
  } else if (const auto* inspect =
                 std::get_if<registry::InspectHandlers>(&effect)) {
    self_->Do(registry::HandlersSeen{inspect->host, {}, true});
  } else if (std::holds_alternative<registry::Listen>(effect)) {
    self_->Do(registry::Listening{.address = Address()});
  }
}

void LetterHost::Rest() {
  letters_->Rest();
  !self_.up() ? Begin() : self_.turns().Resume();
}

void LetterHost::Crash(bool power, int64_t down_us) {
  if (!self_.up()) return;
  self_.Die(power);
  batches_.clear();
  objects_.clear();
  crashed_ = false;
  self_.RestartAfter(down_us);
}

void LetterHost::Pause(int64_t length_us) { self_.Pause(length_us); }

}  // namespace raregistry::sim
