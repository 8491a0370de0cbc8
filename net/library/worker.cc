#include "net/library/worker.h"

#include <pthread.h>

#include <condition_variable>
#include <deque>
#include <mutex>
#include <system_error>
#include <utility>

namespace raregistry {
inline namespace v1 {
namespace internal {

struct Worker::Queue {
  std::mutex mutex;
  std::condition_variable changed;
  std::deque<std::function<void()>> waiting;
  bool finish = false;
  bool ended = true;  // no thread

  void RunAll() {
    std::unique_lock<std::mutex> lock(mutex);
    while (true) {
      changed.wait(lock, [&] { return finish || !waiting.empty(); });
      if (waiting.empty()) {
        ended = true;
        return;
      }
      std::function<void()> work = std::move(waiting.front());
      waiting.pop_front();
      lock.unlock();
      work();
      work = nullptr;  // what it owns goes here, outside of the lock
      lock.lock();
    }
  }
};

Worker::Worker() : queue_(std::make_shared<Queue>()) {
  pthread_sigmask(SIG_SETMASK, nullptr, &mask_);
}

Worker::~Worker() { Finish(); }

bool Worker::Run(std::function<void()> work) {
  const std::lock_guard<std::mutex> lock(queue_->mutex);
  if (queue_->finish) return false;
  if (!thread_.joinable()) {
    thread_ = StartThread("rareg-callback", mask_,
                          [queue = queue_] { queue->RunAll(); });
    queue_->ended = !thread_.joinable();
  }
  queue_->waiting.push_back(std::move(work));
  queue_->changed.notify_one();
  return true;
}

void Worker::Finish() {
  {
    const std::lock_guard<std::mutex> lock(queue_->mutex);
    queue_->finish = true;
    queue_->changed.notify_one();
  }
  if (!thread_.joinable()) return;
  if (thread_.get_id() == std::this_thread::get_id()) {
    thread_.detach();
  } else {
    thread_.join();
  }
}

void Worker::Retire() {
  const std::lock_guard<std::mutex> lock(queue_->mutex);
  queue_->finish = true;
  queue_->changed.notify_one();
}

bool Worker::Ended() const {
  const std::lock_guard<std::mutex> lock(queue_->mutex);
  return queue_->finish && queue_->ended;
}

std::shared_ptr<Worker> Workers::Add() {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::erase_if(workers_, [](const auto& worker) { return worker->Ended(); });
  return workers_.emplace_back(std::make_shared<Worker>());
}

void Workers::Finish() {
  std::vector<std::shared_ptr<Worker>> all;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    all.swap(workers_);
  }
  for (const std::shared_ptr<Worker>& worker : all) worker->Finish();
}

std::thread StartThread(const char* name, const sigset_t& mask,
                        std::function<void()> body) {
  sigset_t before;
  pthread_sigmask(SIG_SETMASK, &mask, &before);
  std::thread thread;
  try {
    thread = std::thread([name, body = std::move(body)] {
      pthread_setname_np(pthread_self(), name);
      body();
    });
  } catch (const std::system_error&) {
    // The caller sees a thread that is not joinable.
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
