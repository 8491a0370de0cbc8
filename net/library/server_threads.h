// ServerThreads runs servers on threads, within the limit
// Options::max_server_threads. registry::ServerSlots decides which server runs
// next. Each actor host has its own instance, for HostOptions::threads.
#ifndef RAREGISTRY_NET_LIBRARY_SERVER_THREADS_H_
#define RAREGISTRY_NET_LIBRARY_SERVER_THREADS_H_

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>

#include "absl/container/flat_hash_map.h"
#include "net/library/threads.h"
#include "registry/program/server_slots.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// Thread-safe.
class ServerThreads : public std::enable_shared_from_this<ServerThreads> {
 public:
  using Job = registry::ServerSlots::Job;
  struct NewJob {
    std::function<void()> work;
    bool is_stop = false;
    bool is_urgent = false;
    bool is_nested = false;
    uint64_t tag = 0;  // see ServerSlots::Add
    // Lives as long as `work`, which would allocate if it captured this.
    std::shared_ptr<void> data = nullptr;
  };

  // `threads` is used until Drain returns. A `bound` of 0 means no limit.
  // `waiting_max` limits the jobs that are in a LibraryWait.
  ServerThreads(Threads* threads, size_t bound, size_t waiting_max = SIZE_MAX);

  // Limits the urgent jobs that have begun, also those in a LibraryWait.
  void SetUrgentMax(size_t jobs);
  bool bounded() const { return bounded_; }
  bool RunsOnThisThread() const;
  bool HasJobs();
  // Whether `running` jobs leave a thread free. Those in a LibraryWait do.
  bool HasFreeSlot(size_t running);

  // For use without a limit. Returns false if no thread is available.
  bool RunNow(std::function<void()> work, bool is_short);

  // For use with a limit. Returns 0 if no thread is available.
  Job Queue(std::function<void()> work, bool is_stop);
  // Queues jobs that are usually short. They share a thread until a job takes
  // long (Threads::RunShort). If no thread is available, they are destroyed.
  // The caller clears the elements, and can then use its buffer again.
  void QueueAll(std::span<NewJob> all);
  // The first step of a job that may still be queued has become a stop.
  void MarkStop(Job job);

  // Whether the work on this thread must return, and queue its remaining steps.
  bool MustYield();
  // Waits for all queued work, except the task that calls this. No work is
  // queued afterwards.
  void Drain();

 private:
  friend class LibraryWait;

  void Dispatch(bool is_short = false);  // under the lock
  void RunFrom(Job first);
  bool Wait(Job job);
  void Resume(Job job);

  Threads* const threads_;
  const bool bounded_;
  const size_t waiting_max_;
  std::mutex mutex_;
  std::condition_variable finished_;  // signaled when a job finishes
  registry::ServerSlots slots_;
  absl::flat_hash_map<Job, NewJob> work_;  // that no thread has taken
  size_t waiting_ = 0;
  bool drained_ = false;
};

// Marks the current thread as blocked inside a library call for the lifetime of
// this object, so that the thread does not count against the limit. It has an
// effect only on the threads of a ServerThreads that has a limit. Most code
// uses it through Condition (condition.h).
class LibraryWait {
 public:
  LibraryWait();
  ~LibraryWait();
  LibraryWait(const LibraryWait&) = delete;
  LibraryWait& operator=(const LibraryWait&) = delete;

  // True if too many jobs are waiting, so that this thread still counts. A call
  // that can fail checks this before it sends anything.
  bool refused() const { return refused_; }

 private:
  bool refused_ = false;
};

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_SERVER_THREADS_H_
