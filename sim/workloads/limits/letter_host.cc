#include "sim/workloads/limits/letter_host.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "sim/clients/program_steps.h"
#include "sim/clients/unread.h"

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
  raft::Time Now() override { return host_->turns_.Read(); }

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
      turns_(context->seed, process, context->scheduler,
             NodeClock(Instant(), 0, 0)) {}

std::string LetterHost::Address() const {
  return absl::StrCat("c", process_, ":1");
}

void LetterHost::Start() {
  context_->network->Listen(process_, registry::Listener::kClient, Address());
  Begin();
}

void LetterHost::Begin() {
  Draws draws(context_->seed, Stream::kClient, process_, ++life_);
  registry::ProgramOptions options;
  registry::ClientOptions& client = options.client;
  client.endpoints = context_->endpoints;
  client.nonce = absl::StrCat("letters-", process_, "-", life_, ".");
  client.session_ttl = raft::Millis(draws.Between(1'500, 3'000));
  client.dial_timeout = raft::Millis(400);
  client.backoff_max = raft::Millis(200);
  client.grace = raft::Duration(0);
  client.seed = draws.Next();
  client = registry::WithLeaderCheck(client);
  context_->distance.Adapt(&client);
  options.actors.lease = client.session_ttl;
  turns_.NewLife();
  context_->network->StartProcess(process_);
  link_ = std::make_unique<registry::ProgramLink>(
      options, context_->network->transport(process_), turns_.Read(),
      [this](registry::ProgramEffect effect) { OnEffect(std::move(effect)); });
  link_->SetObserver([this](const auto& event, const auto& effects) {
    RecordProgramStep(*context_, process_, life_, event, effects);
  });
  for (uint64_t type = 0; type < std::size(kLetterTypes); ++type) {
    link_->Do(registry::HostActors{
        .host = registry::ActorHostId(type + 1),
        .type = kLetterTypes[type],
        .durable = true,
        .idle = raft::Millis(draws.Between(300, 3'000)),
        .methods = {kLetterMethod, kCrashMethod, LongestMethod()},
        .delivery_threads = draws.Chance(500'000) ? 2U : 100U,
        .without_node = true});
  }
  turns_.Request();
}

void LetterHost::OnNetworkInput(NetworkInput input) {
  if (link_ == nullptr) return;
  inbox_.push_back(std::move(input));
  turns_.Request();
}

void LetterHost::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kRestart) {
    if (link_ == nullptr && event.arg == life_) Begin();
  } else if (turns_.OnEvent(event)) {
    RunTurn();
  }
}

void LetterHost::RunTurn() {
  link_->OnTime(turns_.Read());
  for (const NetworkInput& input : std::exchange(inbox_, {})) {
    Dispatch(input, link_.get());
  }
  for (const registry::RunBatch& batch : std::exchange(batches_, {})) {
    auto& object = objects_[batch.activation];
    if (batch.first) object = std::make_unique<Object>(this, batch);
    registry::BatchRun run = ExecuteBatch(batch, object.get());
    if (crashed_) {
      context_->Narrate(process_, "is crashed by a message");
      return Crash(/*power=*/false, /*down_us=*/50'000);
    }
    link_->Do(std::move(run));
  }
  link_->OnTurnEnd();
  turns_.SetDeadline(link_->NextDeadline());
}

void LetterHost::OnEffect(registry::ProgramEffect effect) {
  if (auto* batch = std::get_if<registry::RunBatch>(&effect)) {
    batches_.push_back(std::move(*batch));
    turns_.Request();
  } else if (const auto* stop = std::get_if<registry::RunStop>(&effect)) {
    objects_.erase(stop->activation);
    link_->Do(registry::StopRun{stop->activation});
  } else if (const auto* inspect =
                 std::get_if<registry::InspectHandlers>(&effect)) {
    link_->Do(registry::HandlersSeen{inspect->host, {}, true});
  } else if (std::holds_alternative<registry::Listen>(effect)) {
    link_->Do(registry::Listening{.address = Address()});
  }
}

void LetterHost::Rest() {
  letters_->Rest();
  link_ == nullptr ? Begin() : turns_.Resume();
}

void LetterHost::Crash(bool power, int64_t down_us) {
  if (link_ == nullptr) return;
  if (power) {
    context_->network->PowerOff(process_);
  } else {
    KillWithInbox(context_->network, process_, inbox_);
  }
  link_.reset();
  inbox_.clear();
  batches_.clear();
  objects_.clear();
  crashed_ = false;
  turns_.Die();
  context_->scheduler->After(down_us,
                             {SimEvent::Kind::kRestart, process_, life_});
}

void LetterHost::Pause(int64_t length_us) {
  if (link_ != nullptr) turns_.Pause(context_->scheduler->now() + length_us);
}

}  // namespace raregistry::sim
