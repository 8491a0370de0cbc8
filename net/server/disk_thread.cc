#include "net/server/disk_thread.h"

#include <pthread.h>
#include <sys/resource.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <future>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::net {
namespace {

// Loading a state takes a processor for a second; writes go first.
constexpr int kBulkNice = 10;
constexpr std::chrono::milliseconds kGuardInterval{500};

struct Job {
  uint64_t id = 0;
  std::function<absl::Status()> work;
  bool awaited = false;  // by RunAndWait, so the loop gets no completion
};

}  // namespace

// Known to posted completions, which may outlive the DiskThread.
struct DiskThread::Shared {
  Guard guard;             // constant
  bool failed = false;     // loop's thread
  OnDone on_done;          // loop's thread
  bool dropped = false;    // loop's thread
  size_t outstanding = 0;  // loop's thread
};

class DiskThread::Lane {
 public:
  Lane(registry::DiskLane lane, EventLoop* loop, std::shared_ptr<Shared> shared,
       DurationHistogram* times)
      : lane_(lane),
        loop_(loop),
        shared_(std::move(shared)),
        times_(times),
        thread_([this] {
          pthread_setname_np(pthread_self(), "rareg-disk");
          Run();
        }) {}

  ~Lane() {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      stop_ = true;
    }
    changed_.notify_one();
    thread_.join();
  }

  void Submit(Job job) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      jobs_.push_back(std::move(job));
    }
    changed_.notify_one();
  }

 private:
  void Run() {
    // On Linux a thread's own. Not SCHED_IDLE: one that got no time at all
    // while it holds a lock of the allocator would hold up everybody.
    if (lane_ == registry::DiskLane::kBulk) {
      setpriority(PRIO_PROCESS, 0, kBulkNice);
    }
    std::unique_lock<std::mutex> lock(mutex_);
    for (;;) {
      const auto has_work = [this] { return stop_ || !jobs_.empty(); };
      while (guards_ && !changed_.wait_for(lock, kGuardInterval, has_work)) {
        lock.unlock();
        CheckGuard();
        lock.lock();
      }
      changed_.wait(lock, has_work);
      if (jobs_.empty()) return;
      const Job job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      RunJob(job);
      lock.lock();
    }
  }

  void CheckGuard() {
    const absl::Status status = shared_->guard.check();
    if (status.ok()) return;
    guards_ = false;
    loop_->Post([shared = shared_, code = status.code(),
                 message = std::string(status.message())] {
      if (shared->dropped) return;
      shared->failed = true;
      shared->guard.on_failed(absl::Status(code, message));
    });
  }

  void RunJob(const Job& job) {
    const raft::Time begun = times_ == nullptr ? raft::Time() : Now();
    const absl::Status status = job.work();
    if (job.awaited) return;
    if (times_ != nullptr) times_->Add(Now() - begun);
    if (guards_) CheckGuard();
    // Taken apart: a status shared between two threads is counted by a library
    // that thread sanitizer cannot see into.
    loop_->Post([shared = shared_, id = job.id, code = status.code(),
                 message = std::string(status.message().data(),
                                       status.message().size())] {
      if (shared->dropped) return;
      --shared->outstanding;
      if (!shared->failed) shared->on_done(id, absl::Status(code, message));
    });
  }

  const registry::DiskLane lane_;
  EventLoop* const loop_;
  const std::shared_ptr<Shared> shared_;
  DurationHistogram* const times_;  // null: HTTP is off
  bool guards_ = lane_ == registry::DiskLane::kWal && shared_->guard.check;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Job> jobs_;  // under mutex_
  bool stop_ = false;     // under mutex_
  std::thread thread_;    // last: it uses all of the above
};

DiskThread::DiskThread(EventLoop* loop, OnDone on_done,
                       DurationHistogram* syncs, Guard guard)
    : shared_(std::make_shared<Shared>()) {
  shared_->on_done = std::move(on_done);
  shared_->guard = std::move(guard);
  for (const auto lane :
       {registry::DiskLane::kWal, registry::DiskLane::kBulk}) {
    lanes_[static_cast<size_t>(lane)] = std::make_unique<Lane>(
        lane, loop, shared_,
        lane == registry::DiskLane::kWal ? syncs : nullptr);
  }
}

DiskThread::~DiskThread() { shared_->dropped = true; }

void DiskThread::Submit(registry::DiskLane lane, uint64_t job,
                        std::function<absl::Status()> work) {
  const auto number = static_cast<size_t>(lane);
  CHECK_LT(number, size_t{2});
  ++shared_->outstanding;
  lanes_[number]->Submit({.id = job, .work = std::move(work)});
}

absl::Status DiskThread::RunAndWait(std::function<absl::Status()> work,
                                    std::chrono::milliseconds patience) {
  // The status is taken apart for the same reason as in RunJob.
  const auto done = std::make_shared<
      std::promise<std::pair<absl::StatusCode, std::string>>>();
  auto result = done->get_future();
  auto run = [done, work = std::move(work)] {
    const absl::Status status = work();
    done->set_value({status.code(), std::string(status.message())});
    return status;
  };
  lanes_[static_cast<size_t>(registry::DiskLane::kWal)]->Submit(
      {.work = std::move(run), .awaited = true});
  if (result.wait_for(patience) != std::future_status::ready) {
    ++shared_->outstanding;
    return absl::DeadlineExceededError("the disk did not respond in time");
  }
  const auto [code, message] = result.get();
  return absl::Status(code, message);
}

size_t DiskThread::outstanding() const { return shared_->outstanding; }

}  // namespace raregistry::net
