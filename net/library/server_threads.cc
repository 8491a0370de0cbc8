#include "net/library/server_threads.h"

#include <pthread.h>

#include <optional>
#include <utility>

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

// The job that runs on this thread.
struct CurrentJob {
  ServerThreads* owner = nullptr;  // nullptr: none
  ServerThreads::Job job = 0;
  int waits = 0;  // LibraryWait objects, which may be nested
};
thread_local CurrentJob current_job;

}  // namespace

// A server may fork. A library call in the child must not start the parent's
// jobs, or take a mutex that another thread of the parent has locked.
ServerThreads::ServerThreads(Threads* threads, size_t bound, size_t waiting_max)
    : threads_(threads),
      bounded_(bound > 0),
      waiting_max_(waiting_max),
      slots_(bound) {
  if (!bounded_) return;
  static const int watched =
      pthread_atfork(nullptr, nullptr, [] { current_job = {}; });
  static_cast<void>(watched);
}

void ServerThreads::SetUrgentMax(size_t jobs) {
  const std::lock_guard<std::mutex> lock(mutex_);
  slots_.set_urgent_max(jobs);
  Dispatch();
}

bool ServerThreads::RunsOnThisThread() const {
  return current_job.owner == this;
}

bool ServerThreads::HasJobs() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return slots_.size() > 0;
}

bool ServerThreads::HasFreeSlot(size_t running) {
  const std::lock_guard<std::mutex> lock(mutex_);
  return running <= waiting_ || running - waiting_ < slots_.bound();
}

bool ServerThreads::RunNow(std::function<void()> work, bool is_short) {
  return is_short ? threads_->RunShort(std::move(work))
                  : threads_->Run(std::move(work));
}

ServerThreads::Job ServerThreads::Queue(std::function<void()> work,
                                        bool is_stop) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (drained_) return 0;
  const Job job = slots_.Add();
  if (is_stop) slots_.MarkStop(job);
  work_.emplace(job, NewJob{std::move(work)});
  Dispatch();
  return work_.contains(job) ? job : 0;
}

// A waiting job may occupy the shared thread, and may wait for these jobs.
void ServerThreads::QueueAll(std::span<NewJob> all) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (drained_) return;
  for (NewJob& one : all) {
    const Job job = slots_.Add(one.is_urgent, one.tag, one.is_nested);
    if (one.is_stop) slots_.MarkStop(job);
    work_.emplace(job, std::move(one));
  }
  Dispatch(/*is_short=*/all.size() > 1 && waiting_ == 0);
}

void ServerThreads::MarkStop(Job job) {
  const std::lock_guard<std::mutex> lock(mutex_);
  slots_.MarkStop(job);
  Dispatch();
}

// Threads refuses work only if it has no thread at all. No other job exists
// then, so only the jobs that are being added are dropped.
void ServerThreads::Dispatch(bool is_short) {
  while (const std::optional<Job> next = slots_.Next()) {
    const Job job = *next;
    if (!RunNow([self = shared_from_this(), job] { self->RunFrom(job); },
                is_short)) {
      slots_.Finish(job);
      work_.erase(job);
    }
  }
}

// The thread takes the next job itself. It is not free yet, so Threads would
// start another one.
void ServerThreads::RunFrom(Job first) {
  std::unique_lock<std::mutex> lock(mutex_);
  for (Job job = first; job != 0; job = slots_.Next().value_or(0)) {
    NewJob taken = std::move(work_.extract(job).mapped());
    lock.unlock();
    current_job = {.owner = this, .job = job};
    taken.work();
    taken = {};
    current_job = {};
    lock.lock();
    slots_.Finish(job);
    finished_.notify_all();
  }
}

bool ServerThreads::MustYield() {
  if (!bounded_) return false;
  const std::lock_guard<std::mutex> lock(mutex_);
  return !drained_ && slots_.MustYield(current_job.job);
}

void ServerThreads::Drain() {
  const size_t own = RunsOnThisThread() ? 1 : 0;
  // Urgent jobs may be queued behind the caller's own.
  if (own > 0) SetUrgentMax(SIZE_MAX);
  const LibraryWait waiting;
  std::unique_lock<std::mutex> lock(mutex_);
  finished_.wait(lock, [&] { return slots_.size() == own; });
  drained_ = true;
}

bool ServerThreads::Wait(Job job) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (waiting_ == waiting_max_) return false;
  ++waiting_;
  slots_.Wait(job);
  Dispatch();
  return true;
}

void ServerThreads::Resume(Job job) {
  const std::lock_guard<std::mutex> lock(mutex_);
  --waiting_;
  slots_.Resume(job);
  Dispatch();
}

LibraryWait::LibraryWait() {
  if (current_job.owner == nullptr) return;
  refused_ =
      current_job.waits == 0 && !current_job.owner->Wait(current_job.job);
  if (!refused_) ++current_job.waits;
}

LibraryWait::~LibraryWait() {
  if (current_job.owner != nullptr && !refused_ && --current_job.waits == 0) {
    current_job.owner->Resume(current_job.job);
  }
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
