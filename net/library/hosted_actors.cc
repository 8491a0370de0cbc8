#include "net/library/hosted_actors.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "net/library/actor_errors.h"
#include "net/library/callbacks.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/simulation_events.h"
#include "registry/actors/batch_execution.h"

// Only the library raregistry-simulation defines this. `actor` is TYPE/KEY.
extern "C" [[gnu::weak]] bool raregistry_postpones_messages(const char* actor);

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

constexpr size_t kWaitingHandlersMax = 256;

thread_local registry::Pid running_actor;

}  // namespace

// Reports its completion exactly once, even if no thread could run it.
class HostedActors::Task {
 public:
  Task(std::shared_ptr<HostedActors> host, Work&& work, Lease lease)
      : host_(std::move(host)),
        activation_(std::visit([](auto& one) { return one.activation; }, work)),
        work_(std::move(work)),
        lease_(std::move(lease)) {}
  Task(const Task&) = delete;
  Task& operator=(const Task&) = delete;
  ~Task() {
    if (taken_) return;
    if (const auto* stop = std::get_if<registry::RunStop>(&work_)) {
      host_->owner_.done(registry::StopRun{stop->activation});
    } else if (const auto* batch = std::get_if<registry::RunBatch>(&work_)) {
      host_->owner_.done(
          registry::BatchRun{.activation = batch->activation,
                             .broken = "its host could not create a thread"});
    }
  }

  void Run() {
    if (taken_.exchange(true)) return;
    const CallbackScope scope(host_.get());
    running_actor = std::visit([](auto& work) { return work.process; }, work_);
    const auto* batch = std::get_if<registry::RunBatch>(&work_);
    ActorTaskDone done =
        batch != nullptr
            ? host_->Run(*batch, lease_.get(), &progress_)
            : host_->Run(std::get<registry::RunStop>(work_), &progress_);
    progress_.since.store(0, std::memory_order_relaxed);
    host_->owner_.done(std::move(done));
    running_actor = {};
  }

  // The job stays in the pool's queue, but holds no requests and does nothing.
  bool Recall(registry::ActivationId activation) {
    auto* batch = std::get_if<registry::RunBatch>(&work_);
    if (activation != activation_ || batch == nullptr ||
        taken_.exchange(true)) {
      return false;
    }
    *batch = {};
    return true;
  }

  void AddIfRunning(registry::HandlersSeen* seen) const {
    const registry::ActorRequest* request = progress_.request;
    const int64_t since = progress_.since;
    if (since == 0) return;
    seen->running.push_back({activation_,
                             request == nullptr ? "" : request->method,
                             raft::Time(since)});
  }

 private:
  const std::shared_ptr<HostedActors> host_;
  const registry::ActivationId activation_;
  Work work_;
  const Lease lease_;
  std::atomic<bool> taken_ = false;  // by a thread, or by Recall
  TaskProgress progress_;
};

HostedActors::HostedActors(HostSettings settings, Threads* threads, Owner owner)
    : id_(settings.event.host),
      type_(std::move(settings.event.type)),
      owner_(std::move(owner)),
      threads_(std::make_shared<ServerThreads>(threads, settings.threads,
                                               kWaitingHandlersMax)),
      code_(std::move(settings.code)) {
  threads_->SetUrgentMax(settings.event.delivery_threads);
}

registry::Pid HostedActors::Running() { return running_actor; }

void HostedActors::Add(Work work, Lease lease) {
  const auto* batch = std::get_if<registry::RunBatch>(&work);
  const bool is_stop = batch == nullptr;
  const bool is_delivery = !is_stop && batch->is_delivery();
  const uint64_t tag = is_stop ? 0 : batch->tag;
  const bool is_nested = !is_stop && batch->nested;
  auto task = std::make_shared<Task>(shared_from_this(), std::move(work),
                                     std::move(lease));
  if (tasks_.size() >= prune_at_) {
    std::erase_if(tasks_, [](const auto& one) { return one.expired(); });
    prune_at_ = 2 * tasks_.size() + 1;
  }
  tasks_.push_back(task);
  added_.push_back({[run = task.get()] { run->Run(); }, is_stop, is_delivery,
                    is_nested, tag, std::move(task)});
}

void HostedActors::HandOver() {
  if (added_.empty()) return;
  threads_->QueueAll(added_);
  added_.clear();
}

bool HostedActors::Recall(registry::ActivationId activation) {
  return std::ranges::any_of(tasks_, [&](const std::weak_ptr<Task>& one) {
    const std::shared_ptr<Task> task = one.lock();
    return task != nullptr && task->Recall(activation);
  });
}

registry::HandlersSeen HostedActors::Inspect() {
  registry::HandlersSeen seen{.host = id_};
  for (const std::weak_ptr<Task>& one : tasks_) {
    if (const std::shared_ptr<Task> task = one.lock()) {
      task->AddIfRunning(&seen);
    }
  }
  seen.has_free_thread = threads_->HasFreeSlot(seen.running.size());
  return seen;
}

std::shared_ptr<void>* HostedActors::StateOf(
    registry::ActivationId activation) {
  const std::lock_guard lock(mutex_);
  return &states_[activation];
}

ActorTaskDone HostedActors::Run(const registry::RunBatch& batch,
                                const SessionClock* lease,
                                TaskProgress* progress) {
  if (net::HasSimulation()) {
    const std::string name = type_ + "/" + batch.key;
    // The messages return to the cluster, so that calls can overtake them.
    if (batch.is_delivery() && raregistry_postpones_messages != nullptr &&
        raregistry_postpones_messages(name.c_str())) {
      return registry::BatchRun{.activation = batch.activation,
                                .recalled = true};
    }
    net::TellSimulation(net::SimulationEvent::kActorRuns, 0, name.c_str());
  }
  RunningActor actor(&code_, StateOf(batch.activation), batch.key, batch.token,
                     lease, progress);
  registry::BatchRun run = registry::ExecuteBatch(batch, &actor);
  if (actor.emptied() && !checked_default_state_.exchange(true)) {
    std::shared_ptr<void> state;
    RunningActor fresh(&code_, &state, batch.key, batch.token, lease, progress);
    if (fresh.Load("").ok() && fresh.Encode().ok() && !fresh.emptied()) {
      owner_.report(EmptiedStateReturns({type_, batch.key}));
    }
  }
  return run;
}

ActorTaskDone HostedActors::Run(const registry::RunStop& stop,
                                TaskProgress* progress) {
  progress->since = net::Now().micros();
  std::shared_ptr<void>* state = StateOf(stop.activation);
  RunningActor actor(&code_, state, stop.key, stop.token, nullptr, progress);
  registry::ExecuteStop(stop, &actor);
  if (!actor.stop_result().ok()) {
    owner_.report(ThrewIt("the stop hook of " + ActorText({type_, stop.key}),
                          actor.stop_result().text));
  }
  state->reset();  // the application's destructor runs outside the lock
  const std::lock_guard lock(mutex_);
  states_.erase(stop.activation);
  return registry::StopRun{stop.activation};
}

// Host does not wait and few programs poll error(), so a cause that only a
// person can remove is also reported, once.
void HostedActors::SetState(registry::ActorHostState state,
                            const Answer& cause) {
  const std::lock_guard lock(mutex_);
  state_ = state;
  cause_ = cause;
  if (state == registry::ActorHostState::kAccepting) reported_.clear();
  if (cause.code == Code::kInvalid && cause.message != reported_) {
    reported_ = cause.message;
    owner_.report(OfHostState(type_, state, cause, ""));
  }
  changed_.notify_all();
}

registry::ActorHostState HostedActors::state() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

Answer HostedActors::Status(const std::string& trouble) const {
  const std::lock_guard lock(mutex_);
  return OfHostState(type_, state_, cause_, trouble);
}

size_t HostedActors::active() const {
  const std::lock_guard lock(mutex_);
  return states_.size();
}

bool HostedActors::WaitFor(registry::ActorHostState state,
                           raft::Time deadline) {
  std::unique_lock lock(mutex_);
  while (state_ < state) {
    const raft::Time now = net::Now();
    if (now >= deadline) return false;
    changed_.wait_for(lock,
                      std::chrono::microseconds((deadline - now).value()));
  }
  return true;
}

void HostedActors::Finish() {
  // A handler that calls exit() may destroy a static Client. The handler cannot
  // wait for its own actor to stop.
  if (RunsOnThisThread()) return threads_->Drain();
  ActorCode code;  // these two are destroyed outside the lock
  States states;
  std::unique_lock lock(mutex_);
  changed_.wait(lock,
                [&] { return state_ >= registry::ActorHostState::kStopped; });
  lock.unlock();
  threads_->Drain();
  lock.lock();
  std::swap(code, code_);
  states.swap(states_);
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
