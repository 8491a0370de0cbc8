// HostedActors holds the states of one ActorHost's actors, and runs their
// batches and stops on a bounded thread pool. The machines in registry/actors
// decide what runs, and never give one actor two tasks at once.
#ifndef RAREGISTRY_NET_LIBRARY_HOSTED_ACTORS_H_
#define RAREGISTRY_NET_LIBRARY_HOSTED_ACTORS_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <variant>
#include <vector>

#include "net/library/actor_code.h"
#include "net/library/condition.h"
#include "net/library/result.h"
#include "net/library/server_threads.h"
#include "net/library/threads.h"
#include "registry/actors/actors_io.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

using ActorTaskDone = std::variant<registry::BatchRun, registry::StopRun>;

// Thread-safe, except where noted.
class HostedActors : public std::enable_shared_from_this<HostedActors> {
 public:
  using Work = std::variant<registry::RunBatch, registry::RunStop>;
  using Lease = std::shared_ptr<const SessionClock>;  // see RunningActor
  // These functions are called on any thread, until Finish returns.
  struct Owner {
    std::function<void(ActorTaskDone)> done;
    std::function<void(const Answer&)> report;
  };

  // `threads` is used until Finish returns.
  HostedActors(HostSettings settings, Threads* threads, Owner owner);

  registry::ActorHostId id() const { return id_; }
  const std::string& type() const { return type_; }
  // The actor whose code runs on this thread, if any.
  static registry::Pid Running();
  bool RunsOnThisThread() const { return threads_->RunsOnThisThread(); }
  bool busy() const { return threads_->HasJobs(); }

  // Only the background thread calls these four. Work begins at HandOver, so
  // that threads are woken once per turn.
  void Add(Work work, Lease lease);
  void HandOver();
  // Returns whether the batch was still waiting for a thread.
  bool Recall(registry::ActivationId activation);
  registry::HandlersSeen Inspect();

  // `cause` is kOk if there is none.
  void SetState(registry::ActorHostState state, const Answer& cause);
  registry::ActorHostState state() const;
  Answer Status(const std::string& trouble) const;
  size_t active() const;
  // Returns whether `state` or a later state was reached before the deadline.
  bool WaitFor(registry::ActorHostState state, raft::Time deadline);
  // Call this after a drain has begun. It waits until all actors have stopped,
  // and then destroys the application's handlers and hooks.
  void Finish();

 private:
  class Task;
  using States = std::map<registry::ActivationId, std::shared_ptr<void>>;

  ActorTaskDone Run(const registry::RunBatch& batch, const SessionClock* lease,
                    TaskProgress* progress);
  ActorTaskDone Run(const registry::RunStop& stop, TaskProgress* progress);
  std::shared_ptr<void>* StateOf(registry::ActivationId activation);

  const registry::ActorHostId id_;
  const std::string type_;
  const Owner owner_;
  const std::shared_ptr<ServerThreads> threads_;
  ActorCode code_;  // constant while any task can run
  std::vector<ServerThreads::NewJob> added_;
  std::vector<std::weak_ptr<Task>> tasks_;  // of the background thread
  size_t prune_at_ = 0;                     // a size of tasks_
  std::atomic<bool> checked_default_state_ = false;

  mutable std::mutex mutex_;
  Condition changed_;
  registry::ActorHostState state_ = registry::ActorHostState::kWaiting;
  Answer cause_;
  std::string reported_;
  // A task uses its actor's element without the lock.
  States states_;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_HOSTED_ACTORS_H_
