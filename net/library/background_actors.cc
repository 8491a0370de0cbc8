// The part of Background that handles actor hosts, subscriptions and records.
#include <memory>
#include <utility>

#include "net/caller.h"
#include "net/library/actor_errors.h"
#include "net/library/background.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

void Background::Host(registry::HostActors event,
                      std::shared_ptr<HostedActors> host) {
  actor_hosts_.emplace(event.host, std::move(host));
  link_.Do(std::move(event));
}

void Background::On(const registry::ActorHostChanged& changed) {
  const auto found = actor_hosts_.find(changed.host);
  if (found == actor_hosts_.end()) return;
  HostedActors& host = *found->second;
  host.HandOver();
  host.SetState(changed.state, WhyNotHosted(host.type(), changed.why));
  if (changed.state == registry::ActorHostState::kDrained) {
    actor_hosts_.erase(found);
  }
}

void Background::On(registry::RunBatch batch) {
  HostedActors& host = *actor_hosts_.at(batch.host);
  const Session& locks = sessions_[1];
  const bool leased = batch.process.session == locks.id;
  host.Add(std::move(batch), leased ? locks.clock : nullptr);
}

void Background::On(registry::RunStop stop) {
  HostedActors& host = *actor_hosts_.at(stop.host);
  host.Add(std::move(stop), nullptr);
}

void Background::On(const registry::RecallBatch& recall) {
  if (!actor_hosts_.at(recall.host)->Recall(recall.activation)) return;
  link_.Do(
      registry::BatchRun{.activation = recall.activation, .recalled = true});
}

void Background::On(const registry::InspectHandlers& inspect) {
  link_.Do(actor_hosts_.at(inspect.host)->Inspect());
}

void Background::On(const registry::ActorReport& report) {
  report_(OfActorReport(actor_hosts_.at(report.host)->type(), report));
}

void Background::Subscribe(registry::Subscribe event,
                           std::shared_ptr<SubscriptionState> state) {
  subscriptions_.emplace(event.subscription, std::move(state));
  link_.Do(std::move(event));
}

void Background::Unsubscribe(registry::SubscriptionId id) {
  if (subscriptions_.erase(id) > 0) link_.Do(registry::Unsubscribe{id});
}

// All subscribers share one result.
void Background::On(registry::SubscriptionChanged changed) {
  net::AddTlsFailure(programs_.get(), &changed.result);
  const bool last = changed.kind == registry::SubscriptionChanged::Kind::kEnded;
  std::shared_ptr<const Answer> result;
  for (const registry::SubscriptionId id : changed.subscriptions) {
    const auto found = subscriptions_.find(id);
    if (found == subscriptions_.end()) continue;
    SubscriptionState& state = *found->second;
    if (result == nullptr) {
      result = std::make_shared<const Answer>(
          OfSubscription(state.name(), state.method(), changed));
    }
    state.Put(id, result, last);
    if (last) subscriptions_.erase(found);
  }
}

std::vector<registry::MethodCounts> Background::CountsOf(
    registry::ActorHostId host) const {
  const auto& actors = link_.program().actors();
  if (!actors.has_value() || !actor_hosts_.contains(host)) return {};
  return actors->CountsOf(host);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
