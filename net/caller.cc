#include "net/caller.h"

#include <utility>
#include <variant>

#include "net/client.h"
#include "net/tls/program_tls.h"
#include "net/tls/tls_gate.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

void SimplifyError(registry::MessageDone* done) {
  using registry::Error;
  switch (done->error) {
    case Error::kOk:
    case Error::kNotFound:
    case Error::kOutcomeUnknown:
    case Error::kPermissionDenied:
    case Error::kInvalid:
      return;
    case Error::kUnavailable:
      if (done->text.empty()) done->text = "no member responded in time";
      return;
    case Error::kKindMismatch:
      done->text = "only a name in a unique registry can be called";
      break;
    default:
      done->text = std::string(ToString(done->error)) + ": " + done->text;
  }
  done->error = Error::kInvalid;
}

}  // namespace

std::shared_ptr<Gate> GateForRelayedCalls(const std::string& directory) {
  return GateForCalls(directory, {}, CallRole::kRelay);
}

bool AddTlsFailure(const TlsGate* gate, registry::MessageDone* done) {
  if (gate == nullptr || done->error != registry::Error::kUnavailable) {
    return false;
  }
  for (const std::string_view prefix :
       {registry::kServerUnreachable, registry::kHostUnreachable}) {
    if (!done->text.starts_with(prefix)) continue;
    const std::string failure =
        gate->RecentFailureAt(done->text.substr(prefix.size()));
    if (failure.empty()) break;
    done->text += " (last TLS failure: " + failure + ")";
    return true;
  }
  return false;
}

Caller::Caller(EventLoop* loop, registry::ClientOptions options,
               const Gates& gates, std::function<std::string()> secret)
    : programs_(gates.programs),
      transport_(loop, {.gates = gates, .secret = std::move(secret)}),
      link_({WithEntropy(std::move(options)), {}, {.reports = true}},
            &transport_, Now(),
            [this](registry::ProgramEffect effect) {
              OnEffect(std::move(effect));
            }),
      turns_(this) {
  const absl::Status started = transport_.Start(&turns_);
  CHECK(started.ok());  // it does not listen
}

void Caller::Call(CallTarget target, std::string message,
                  raft::Duration timeout, Done done) {
  calls_.emplace(++last_message_,
                 OpenCall{std::move(done), target.method.has_value()});
  queued_.emplace_back(
      registry::StartMessage{.message = last_message_,
                             .registry = std::move(target.registry),
                             .key = std::move(target.key),
                             .text = std::move(message),
                             .deadline = Now() + timeout,
                             .method = std::move(target.method),
                             .relayed = target.relayed,
                             .host_crashes_max = target.host_crashes_max,
                             .denied = target.denied});
  transport_.Wake();
}

void Caller::Subscribe(registry::Subscribe subscribe) {
  subscriptions_.insert(subscribe.subscription);
  queued_.emplace_back(std::move(subscribe));
  transport_.Wake();
}

void Caller::Unsubscribe(registry::SubscriptionId id) {
  if (subscriptions_.erase(id) == 0) return;
  queued_.emplace_back(registry::Unsubscribe{id});
  transport_.Wake();
}

void Caller::Close(raft::Duration timeout) {
  queued_.emplace_back(registry::EndProgram{Now() + timeout});
  transport_.Wake();
}

void Caller::Turns::OnTime(raft::Time now) {
  TurnAdapter::OnTime(now);
  for (registry::ProgramEvent& event : std::exchange(caller_->queued_, {})) {
    caller_->link_.Do(std::move(event));
  }
}

void Caller::OnEffect(registry::ProgramEffect effect) {
  if (auto* changed = std::get_if<registry::SubscriptionChanged>(&effect)) {
    if (changed->kind == registry::SubscriptionChanged::Kind::kEnded) {
      for (const auto id : changed->subscriptions) subscriptions_.erase(id);
    }
    AddTlsFailure(dynamic_cast<const TlsGate*>(programs_.get()),
                  &changed->result);
    return each_(*changed);
  }
  auto* done = std::get_if<registry::MessageDone>(&effect);
  if (done == nullptr) return;
  const auto call = calls_.extract(done->message);
  CHECK(!call.empty());
  if (!call.mapped().to_actor) SimplifyError(done);
  if (AddTlsFailure(dynamic_cast<const TlsGate*>(programs_.get()), done)) {
    link_.Do(registry::FailureExplained{done->text});
  }
  call.mapped().done(*done);
}

}  // namespace raregistry::net
