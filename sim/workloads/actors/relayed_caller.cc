#include "sim/workloads/actors/relayed_caller.h"

#include <utility>
#include <variant>

#include "sim/workloads/actors/application.h"

namespace raregistry::sim {

RelayedCaller::RelayedCaller(HostingContext* context, Process process,
                             std::vector<HostingProgram*> relays)
    : RequestProgram(context->world, process, raft::Millis(1'000),
                     std::bind_front(&RelayedCaller::Act, this)),
      context_(context),
      relays_(std::move(relays)),
      sessions_(relays_.size()) {}

void RelayedCaller::Act(Draws* draws) {
  if (!idle() || relaying_) return;
  key_ = ActorKey(draws->Below(kActorKeys));
  loses_response_ = draws->Chance(400'000);
  repeats_left_ = 3;
  const registry::ActFor open{.nonce = identity_.session_name,
                              .ttl = raft::Millis(1'500)};
  Call(registry::Operation(open), [this](const registry::CallResult& result) {
    if (registry::ErrorOf(result) != registry::Error::kOk) return;
    const auto session = std::get<registry::CommandReply>(result).session;
    Call(registry::KeepAliveRequest{.session = session}, [](const auto&) {});
    identity_.call = {.session = session,
                      .sequence = identity_.call.sequence + 1};
    call_ = context_->history.Begin(identity_.session_name, kDurableType, key_,
                                    kAppend);
    Attempt();
  });
}

void RelayedCaller::Attempt() {
  relay_ = (relay_ + 1) % relays_.size();
  Perform(sessions_[relay_].Begin(identity_, Now()));
}

void RelayedCaller::Perform(registry::CallSessions::Step step) {
  if (auto* body = std::get_if<registry::CallBody>(&step)) {
    return Call(std::move(*body), [this](const registry::CallResult& result) {
      Perform(sessions_[relay_].Continue(identity_, result, Now()));
    });
  }
  if (std::holds_alternative<registry::Failure>(step) ||
      !relays_[relay_]->up()) {
    return OnResult(registry::Error::kUnavailable, "");
  }
  relaying_ = true;
  relays_[relay_]->Relay({.registry = kDurableType,
                          .key = key_,
                          .text = std::to_string(call_),
                          .method = kAppend,
                          .relayed = identity_.call},
                         std::bind_front(&RelayedCaller::OnResult, this));
}

void RelayedCaller::OnResult(registry::Error error, const std::string& text) {
  using registry::Error;
  relaying_ = false;
  if (identity_.call.repeat && error != Error::kOk) {
    error = registry::ErrorOfRepeat(error);
  }
  if (std::exchange(loses_response_, false)) error = Error::kOutcomeUnknown;
  if (error == Error::kOutcomeUnknown && repeats_left_-- > 0) {
    identity_.call.repeat = true;
    return Attempt();
  }
  repeats_succeeded_ += identity_.call.repeat && error == Error::kOk ? 1 : 0;
  context_->history.OnResult(call_, error, text);
}

void RelayedCaller::Count(Counters* counters) const {
  AddCounter("calls_relayed_again", repeats_succeeded_, counters);
}

}  // namespace raregistry::sim
