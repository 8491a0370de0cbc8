#include "net/http/dispatcher_host.h"

#include <optional>
#include <variant>
#include <vector>

#include "net/client.h"
#include "net/runtime/event_loop.h"
#include "net/tls/secrets.h"

namespace raregistry::net {
namespace {

using registry::HttpRequestId;

RequestKind KindOfRequest(const registry::HttpRequest& request,
                          const registry::HttpTarget& target) {
  if (request.method != "GET" && request.method != "HEAD") {
    return RequestKind::kWrite;
  }
  return target.parameters.contains("max_age") ||
                 target.parameters.contains("at_least")
             ? RequestKind::kStaleRead
             : RequestKind::kRead;
}

}  // namespace

std::string DispatcherHost::NewNonce() { return WithEntropy({}).nonce; }

registry::RequestEntropy::Secret DispatcherHost::NewSecret() {
  const std::string text = net::NewSecret();
  return {.text = text, .sha256 = Sha256(text)};
}

void DispatcherHost::SetClusterVersion(raft::Version version) {
  dispatcher_.SetClusterVersion(version);
}

// Each input reads the clock. The time of the turn can be earlier than that of
// a call's result, and the dispatcher's time must not decrease.
void DispatcherHost::OnRequest(HttpRequestId id,
                               const registry::HttpRequest& request,
                               const registry::HttpTarget& target) {
  kinds_.emplace(id, KindOfRequest(request, target));
  dispatcher_.OnRequest(id, request, target, Now());
  PerformEffects();
}

void DispatcherHost::OnHalfClose(HttpRequestId id) {
  dispatcher_.OnHalfClose(id, Now());
  PerformEffects();
}

void DispatcherHost::OnConnectionLost(HttpRequestId id) {
  kinds_.erase(id);
  dispatcher_.OnConnectionLost(id, Now());
  PerformEffects();
}

void DispatcherHost::OnReaderCaughtUp(HttpRequestId id) {
  dispatcher_.SetPaused(id, false, Now());
  PerformEffects();
}

void DispatcherHost::OnTime() {
  dispatcher_.OnTime(Now());
  PerformEffects();
}

void DispatcherHost::OnCallResult(registry::ClusterCallId call,
                                  const registry::CallResult& result) {
  const raft::Time before = NextDeadline();
  dispatcher_.OnCallResult(call, result, Now());
  PerformEffects();
  if (NextDeadline() < before) wake_();
}

// An effect can cause an input, whose effects must wait for the earlier ones.
void DispatcherHost::PerformEffects() {
  if (std::exchange(performing_, true)) return;
  while (true) {
    std::vector<registry::DispatcherEffect> effects = dispatcher_.TakeEffects();
    if (effects.empty()) break;
    for (registry::DispatcherEffect& effect : effects) {
      std::visit([this](auto& one) { Perform(one); }, effect);
    }
  }
  performing_ = false;
  // Not earlier, or a refused request could still have a write in `effects`.
  connections_->Shed();
}

void DispatcherHost::Perform(registry::StartClusterCall& effect) {
  const bool in_session =
      std::holds_alternative<registry::Operation>(effect.body);
  connections_->ChargeResults(effect.request, effect.kept_bytes);
  if (registry::WaitsForChange(effect.body) &&
      !connections_->AdmitWait(effect.request)) {
    // The exchange knows what the request has changed so far.
    return dispatcher_.OnCallResult(
        effect.call,
        registry::Failure{registry::Error::kUnavailable,
                          std::string(registry::kClientHoldsTooMuch)},
        Now());
  }
  connections_->BeginCall(
      effect.request,
      !std::holds_alternative<registry::ReadRequest>(effect.body));
  clients_->Start(
      effect.secret, in_session, std::move(effect.body),
      [this, call = effect.call,
       request = effect.request](const registry::CallResult& result) {
        connections_->EndCall(request);
        OnCallResult(call, result);
      },
      effect.timeout);
}

void DispatcherHost::Perform(registry::SendResponse& effect) {
  const auto kind = kinds_.extract(effect.request);
  if (effect.routed && !kind.empty()) {
    metrics_->Count(effect.response.status, effect.latency, kind.mapped());
  }
  connections_->Respond(effect.request, effect.response);
}

void DispatcherHost::Perform(registry::BeginStream& effect) {
  kinds_.erase(effect.request);
  if (effect.kind == registry::StreamKind::kHold) {
    metrics_->Count(effect.first.status, std::nullopt);
  }
  connections_->BeginStream(effect);
}

void DispatcherHost::Perform(registry::SendStreamPart& effect) {
  if (!connections_->SendStreamPart(effect.request, std::move(effect.bytes))) {
    dispatcher_.SetPaused(effect.request, true, Now());
  }
}

void DispatcherHost::Perform(registry::EndStream& effect) {
  connections_->EndStream(effect.request);
}

void DispatcherHost::Perform(registry::DropRequest& effect) {
  kinds_.erase(effect.request);
  connections_->Drop(effect.request);
}

}  // namespace raregistry::net
