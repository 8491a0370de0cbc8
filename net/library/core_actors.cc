// The part of Core that starts and ends actor hosts.
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "net/library/actor_errors.h"
#include "net/library/core.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

using registry::ActorHostState;

std::shared_ptr<HostedActors> Core::Host(HostSettings settings) {
  const Answer wrong =
      invalid_.code != Code::kOk ? invalid_ : CheckHost(settings);
  settings.event.host = registry::ActorHostId(++last_host_);
  registry::HostActors event = settings.event;
  HostedActors::Owner owner{
      .done = [queue = queue_](
                  ActorTaskDone done) { queue->Complete(std::move(done)); },
      .report = [this](const Answer& what) { Report(what); }};
  auto host = std::make_shared<HostedActors>(std::move(settings),
                                             &actor_threads_, std::move(owner));
  {
    // This precedes the event, so that Close sees every host that has actors.
    const std::lock_guard lock(mutex_);
    hosts_.push_back(host);
  }
  if (wrong.code != Code::kOk) {
    host->SetState(ActorHostState::kDrained, wrong);
  } else if (!Post([event = std::move(event), host](Background* background) {
               background->Host(event, host);
             })) {
    host->SetState(ActorHostState::kDrained, TheClientHasEnded());
  }
  return host;
}

Answer Core::Drain(HostedActors& host, int64_t timeout_ms) {
  if (host.state() == ActorHostState::kDrained) return {};
  Post([id = host.id()](Background* background) {
    background->Do(registry::DrainActors{id});
  });
  // A handler would wait for itself.
  if (host.RunsOnThisThread()) timeout_ms = 0;
  if (host.WaitFor(ActorHostState::kDrained, DeadlineAfter(timeout_ms))) {
    return {};
  }
  return StillDraining(host.type(), host.state(), Trouble());
}

void Core::EndHost(const std::shared_ptr<HostedActors>& host) {
  const bool drained = Drain(*host, INT64_MAX).code == Code::kOk;
  if (host->RunsOnThisThread()) return;  // Close finishes the host
  if (!drained && host->busy()) {
    Report(Problem(Code::kWaiting,
                   "The destructor of raregistry::ActorHost is waiting for a "
                   "handler or hook of the actor type " +
                       Quoted(host->type()) + "."));
  }
  host->Finish();
  const std::lock_guard lock(mutex_);
  std::erase(hosts_, host);
}

void Core::FinishHosts() {
  std::vector<std::shared_ptr<HostedActors>> hosts;
  {
    const std::lock_guard lock(mutex_);
    hosts.swap(hosts_);
  }
  for (const auto& host : hosts) host->Finish();
  actor_threads_.Finish();
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
