#include "net/http/subscriptions.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

namespace raregistry::net {

HttpSubscriptions::HttpSubscriptions(HttpConnections* connections,
                                     HttpClients* clients, HttpCalls* calls,
                                     NodeHealth* metrics,
                                     std::function<void()> wake)
    : connections_(connections),
      clients_(clients),
      calls_(calls),
      metrics_(metrics),
      wake_(std::move(wake)) {
  clients->SetSubscriber([this](const auto& changed) { OnChanged(changed); });
}

// Makes the client come back later. A browser does that only after a stream has
// begun.
void HttpSubscriptions::Postpone(registry::HttpRequestId id,
                                 const registry::MessageDone& why) {
  if (!streams_.contains(id)) return;
  OnChanged({{registry::SubscriptionId(id.value())},
             registry::SubscriptionChanged::Kind::kWaiting,
             why});
  streams_.SetPaused(id, false, Now());  // A slow reader needs the cause too.
  PerformEffects();
  OnConnectionLost(id);
  connections_->EndStream(id);
}

void HttpSubscriptions::OnStreamRefused(registry::HttpRequestId id,
                                        const std::string& detail) {
  Postpone(id, {.error = registry::Error::kUnavailable, .text = detail});
}

void HttpSubscriptions::OnRequest(registry::HttpRequestId id, HttpCall call) {
  streams_.Add(id);
  secrets_[id] = call.secret;
  if (call.target.host_crashes_max == uint64_t{1}) {
    guarded_.insert(id);
    if (calls_->stopping()) return OnNodeStops();
  }
  registry::Subscribe subscribe{
      .subscription = registry::SubscriptionId(id.value()),
      .type = call.target.registry,
      .key = call.target.key,
      .method = call.target.method.value_or(""),
      .request = std::move(call.message),
      .host_crashes_max = call.target.host_crashes_max,
      .after_crash = call.after_crash};
  connections_->BeginCall(id, /*may_have_effect=*/false);
  calls_->Authorize(call, [this, id, subscribe = std::move(subscribe)](
                              const registry::MessageDone& verdict) mutable {
    using Kind = registry::SubscriptionChanged::Kind;
    connections_->EndCall(id);
    if (!streams_.contains(id)) return;
    if (verdict.error == registry::Error::kOk) {
      return clients_->Subscribe(secrets_.at(id), std::move(subscribe));
    }
    if (verdict.error == registry::Error::kUnavailable) {
      return Postpone(id, verdict);
    }
    OnChanged({{subscribe.subscription}, Kind::kEnded, verdict});
  });
}

void HttpSubscriptions::OnNodeStops() {
  for (const registry::HttpRequestId id : std::exchange(guarded_, {})) {
    Postpone(id, HttpCalls::RefusalWhileStopping());
  }
}

void HttpSubscriptions::OnChanged(
    const registry::SubscriptionChanged& changed) {
  const bool of_this_node = changed.result.text == kNoRoomForSecret ||
                            changed.result.text == registry::kProgramEnds;
  if (of_this_node &&
      changed.kind == registry::SubscriptionChanged::Kind::kEnded) {
    for (const registry::SubscriptionId subscription : changed.subscriptions) {
      Postpone(registry::HttpRequestId(subscription.value()), changed.result);
    }
    return;
  }
  const raft::Time now = Now();
  const auto event = std::make_shared<registry::SubscriptionEvent>(changed);
  const auto is_behind = [this](registry::SubscriptionId subscription) {
    return connections_->IsBehind(
        registry::HttpRequestId(subscription.value()));
  };
  // The readers that are behind keep one copy of the event together.
  const size_t behind = std::ranges::count_if(changed.subscriptions, is_behind);
  for (const registry::SubscriptionId subscription : changed.subscriptions) {
    const registry::HttpRequestId id(subscription.value());
    if (behind > 0 && is_behind(subscription)) {
      connections_->ChargeResults(id, event->bytes.size() / behind);
    }
    streams_.OnEvent(id, event, now);
    if (event->last) {
      secrets_.erase(id);
      guarded_.erase(id);
    }
    PerformEffects();
    connections_->Shed();
  }
  wake_();  // Streams and connections may have new deadlines.
}

void HttpSubscriptions::OnConnectionLost(registry::HttpRequestId id) {
  const auto secret = secrets_.extract(id);
  if (secret.empty()) return;
  guarded_.erase(id);
  streams_.Remove(id);
  clients_->Unsubscribe(secret.mapped(), registry::SubscriptionId(id.value()));
}

void HttpSubscriptions::OnReaderCaughtUp(registry::HttpRequestId id) {
  if (!streams_.contains(id)) return;
  connections_->ChargeResults(id, 0);
  streams_.SetPaused(id, false, Now());
  PerformEffects();
}

void HttpSubscriptions::OnTime() {
  streams_.OnTime(Now());
  PerformEffects();
}

void HttpSubscriptions::PerformEffects() {
  for (registry::DispatcherEffect& effect : streams_.TakeEffects()) {
    if (auto* part = std::get_if<registry::SendStreamPart>(&effect)) {
      if (!connections_->SendStreamPart(part->request,
                                        std::move(part->bytes))) {
        streams_.SetPaused(part->request, true, Now());
      }
    } else if (const auto* head = std::get_if<registry::BeginStream>(&effect)) {
      metrics_->Count(head->first.status, std::nullopt);
      connections_->BeginStream(*head);
    } else if (const auto* end = std::get_if<registry::EndStream>(&effect)) {
      connections_->EndStream(end->request);
    } else {
      const auto& refusal = std::get<registry::SendResponse>(effect);
      metrics_->Count(refusal.response.status, std::nullopt);
      connections_->Respond(refusal.request, refusal.response);
    }
  }
}

}  // namespace raregistry::net
