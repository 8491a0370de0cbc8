// The part of Core that starts and ends actor hosts, sends messages, and makes
// the kinds of calls that only actors have.
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "net/library/actor_errors.h"
#include "net/library/core.h"
#include "net/library/endpoints.h"
#include "net/library/handles.h"
#include "net/runtime/event_loop.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

using registry::ActorHostState;

std::shared_ptr<HostedActors> Core::Host(HostSettings settings) {
  const Answer wrong =
      invalid_.code != Code::kOk ? invalid_ : CheckHost(settings);
  settings.event.host = registry::ActorHostId(++last_host_);
  settings.event.threads = settings.threads;
  settings.event.delivery_threads = DeliveryThreads(settings);
  settings.event.without_node = !ProcessMayRunNode();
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

Answer Core::CallEach(
    const std::string& type, const std::string& method,
    const std::vector<std::pair<std::string, std::string>>& calls,
    int64_t timeout_ms) {
  const LibraryWait waiting;
  if (waiting.refused()) return TooManyWaits();
  const raft::Time deadline = DeadlineOfWait(timeout_ms);
  std::vector<std::shared_ptr<WaiterFor<Answer>>> waiters;
  for (const auto& [key, request] : calls) {
    const NameText name{type, key, /*unique=*/true};
    const auto waiter =
        waiters.emplace_back(std::make_shared<WaiterFor<Answer>>());
    const auto told = [waiter, name,
                       method](const registry::MessageDone& done) {
      waiter->Answer(OfActorCall(name, method, done));
    };
    if (const Answer wrong = CheckCall(name, request);
        wrong.code != Code::kOk) {
      waiter->Answer(wrong);
    } else if (!StartCall(name, request, deadline, CallerDoes::kWait,
                          std::nullopt, told, method)) {
      waiter->Answer(TheClientHasEnded());
    }
  }
  Answer all;
  for (const auto& waiter : waiters) all.each.push_back(waiter->Wait());
  return all;
}

void Core::CallAndForget(const NameText& name, std::string_view text,
                         int64_t timeout_ms, const std::string& method) {
  if (CheckCall(name, text).code != Code::kOk) return;
  const auto told = [this, name, method](const registry::MessageDone& done) {
    if (closing_ && done.error != registry::Error::kOk &&
        done.error != registry::Error::kInvalid &&
        !reported_dropped_call_.exchange(true)) {
      Report(DroppedAtExit(name, method, done));
    }
  };
  StartCall(name, text, DeadlineAfter(timeout_ms), CallerDoes::kForget,
            std::nullopt, told, method);
}

Answer Core::StoreMessage(const registry::SendToActor& send) {
  if (invalid_.code != Code::kOk) return invalid_;
  Answer wrong = CheckSend(send, RunningActor::InDurableHandler());
  if (wrong.code != Code::kOk) return wrong;
  return OfSend(send,
                Await({registry::StoreMessage{
                    .send = send, .deadline = DeadlineOfWait(INT64_MAX)}}));
}

void Core::StoreMessageThen(registry::SendToActor send, int64_t timeout_ms,
                            Each then) {
  const auto finish =
      [this, name = NameText{send.registry, send.key},
       then = std::make_shared<Each>(std::move(then))](Answer result) {
        if (*then != nullptr) {
          RunCallback("SendThen", name, std::exchange(*then, nullptr),
                      std::move(result));
        } else if (result.code != Code::kOk) {
          Report(result);
        }
      };
  Answer wrong = invalid_.code != Code::kOk
                     ? invalid_
                     : CheckSend(send, RunningActor::InDurableHandler());
  if (wrong.code != Code::kOk) return finish(std::move(wrong));
  const registry::SendToActor about{send.registry, send.key, send.method};
  const auto place = open_requests_.Admit(send.request.size());
  if (!place.has_value()) return finish(OfSend(about, TooManyRequests()));
  const auto answered = [finish, about,
                         place](const registry::CallResult& result) {
    place->Release();
    finish(OfSend(about, result));
  };
  queue_->Ask({registry::StoreMessage{.send = std::move(send),
                                      .deadline = DeadlineAfter(timeout_ms)},
               answered});
}

Answer Core::CancelMessage(const NameText& name, registry::ActorMessageId id) {
  if (RunningActor::InDurableHandler()) return CancelInDurableHandler(name, id);
  const registry::Operation discard = registry::ResolveMessages{
      .registry = name.registry, .messages = {{name.key, id}}, .discard = true};
  return OfCancel(name, id,
                  Exchange({.registry = name.registry,
                            .key = name.key,
                            .body = discard,
                            .deadline = DeadlineOfWait(INT64_MAX)}));
}

std::vector<registry::MethodCounts> Core::CountsOf(const HostedActors& host) {
  using Counts = std::vector<registry::MethodCounts>;
  const auto waiter = std::make_shared<WaiterFor<Counts>>();
  if (!Post([waiter, id = host.id()](Background* background) {
        waiter->Answer(background->CountsOf(id));
      })) {
    return {};
  }
  return waiter->Wait();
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

bool Core::EndHost(const std::shared_ptr<HostedActors>& host) {
  const CallbackWait wait(host.get());
  const bool waits = wait.allowed() && !host->RunsOnThisThread();
  if (host->state() >= ActorHostState::kStopped) {  // It may have finished.
    const std::lock_guard lock(mutex_);
    if (!closing_ && std::ranges::count(hosts_, host) == 0) return true;
  }
  const bool drained = Drain(*host, waits ? INT64_MAX : 0).code == Code::kOk;
  if (!waits) return false;  // Close finishes the host
  if (!drained && host->busy()) {
    Report(Problem(Code::kWaiting,
                   "The destructor of raregistry::ActorHost is waiting for a "
                   "handler or hook of the actor type " +
                       Quoted(host->type()) + "."));
  }
  host->Finish();
  const std::lock_guard lock(mutex_);
  std::erase(hosts_, host);
  return true;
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
