// HandlerThreads simulates the client library's thread pool. It runs the
// production ExecuteBatch and ExecuteStop after a delay, and reports their
// results after the time that the handlers took. Some handlers hang for
// seconds, and some programs have few threads or start hooks that always fail.
//   object_lifecycle  an object is created once, has one job at a time, and is
//                     stopped before its host reports kStopped
//   starts_in_time    no handler starts after its call's deadline
#ifndef RAREGISTRY_SIM_WORKLOADS_ACTORS_HANDLER_THREADS_H_
#define RAREGISTRY_SIM_WORKLOADS_ACTORS_HANDLER_THREADS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <variant>

#include "registry/actors/batch_execution.h"
#include "registry/program/program_link.h"
#include "sim/workloads/actors/hosting_context.h"
#include "sim/world/random.h"

namespace raregistry::sim {

// One object exists for each run of a program.
class HandlerThreads {
 public:
  // Calls an actor, and returns the number of the call, or 0.
  using NestedCall = std::function<uint64_t(uint64_t key, raft::Time deadline)>;

  HandlerThreads(HostingContext* context, Draws draws, NestedCall call);
  ~HandlerThreads();

  void OnHost(const registry::HostActors& host) {
    delivery_threads_[host.host] = host.delivery_threads;
  }
  void Add(registry::RunBatch batch, raft::Time now);
  void Add(registry::RunStop stop, raft::Time now);
  void OnSession(const registry::SessionSeen& seen) {
    if (seen.of_locks) lease_ = seen;
  }
  // Unblocks the handler that has made this call, if any.
  void OnResult(uint64_t call, raft::Time now);
  void OnHostStopped(registry::ActorHostId host);
  void Recall(registry::ActivationId id, registry::ProgramLink* link);
  registry::HandlersSeen Inspect(registry::ActorHostId host) const;
  size_t threads() const { return threads_; }
  bool has_new_method() const { return has_new_method_; }
  // A handler has crashed the program.
  bool crashed() const { return crashed_; }
  // Runs the jobs that are due, and passes their results to `link`.
  void Work(raft::Time now, registry::ProgramLink* link);
  raft::Time NextDeadline() const {
    return jobs_.empty() ? raft::Time::Never() : jobs_.begin()->first;
  }
  // From now on, handlers are quick and start hooks succeed.
  void Rest() { rests_ = true; }

 private:
  class Object;
  struct Activation {
    registry::ActorHostId host;
    std::unique_ptr<Object> object;
    bool busy = false;
    bool delivers = false;  // its latest batch is of messages
    raft::Time since = {};  // of the batch that has a thread
    uint64_t awaited = 0;   // the nested call that blocks this thread
  };
  using Job =
      std::variant<registry::RunBatch, registry::RunStop, registry::BatchRun>;

  void Schedule(registry::ActivationId id, Job job, raft::Time now);
  void MaybeCall(const registry::RunBatch& batch);
  raft::Duration DrawDuration();
  bool HasThreadFor(const registry::RunBatch& batch) const;
  raft::Time NextFreeThread(registry::ActorHostId host) const;
  void Fail(registry::ActivationId id, const std::string& text);

  HostingContext* const context_;
  Draws draws_;
  const NestedCall call_;
  const size_t threads_ = draws_.Chance(300'000) ? 2 : 16;  // for each type
  const bool cannot_start_ = draws_.Chance(50'000);
  const bool has_new_method_ = draws_.Chance(500'000);
  std::map<registry::ActivationId, Activation> activations_;
  std::map<registry::ActorHostId, size_t> delivery_threads_;
  std::multimap<raft::Time, Job> jobs_;
  raft::Time thread_clock_;      // as the running job sees it
  registry::SessionSeen lease_;  // of volatile actors
  bool rests_ = false;
  bool crashed_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_ACTORS_HANDLER_THREADS_H_
