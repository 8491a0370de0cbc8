#include "net/library/threads.h"

#include <pthread.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "net/library/worker.h"

namespace raregistry {
inline namespace v1 {
namespace internal {
namespace {

// A thread exits after it has been idle for this long.
constexpr auto kIdle = std::chrono::seconds(10);
// Short work that takes longer holds up no other.
constexpr auto kShort = std::chrono::milliseconds(1);

}  // namespace

struct Threads::State : std::enable_shared_from_this<Threads::State> {
  std::mutex mutex;
  std::condition_variable changed;  // for threads that are free
  std::deque<std::function<void()>> waiting;
  size_t free = 0;
  bool finish = false;
  bool finished = false;
  std::vector<std::thread> threads;
  std::vector<std::thread::id> over;  // they have ended, and can be joined
  sigset_t mask;                      // of the threads
  const char* name = nullptr;

  std::deque<std::function<void()>> short_ones;  // that wait
  size_t short_runners = 0;
  size_t short_running = 0;
  std::function<void()> crowded;
  uint64_t short_begun = 0;
  bool watched = false;  // a thread looks whether the short ones get on

  // Under the lock. The caller notifies `changed`.
  bool Queue(std::function<void()> work) {
    if (free <= waiting.size()) {
      std::thread thread = StartThread(
          name, mask, [self = shared_from_this()] { self->RunAll(); });
      if (thread.joinable()) {
        threads.push_back(std::move(thread));
      } else if (threads.empty()) {
        return false;
      }
    }
    waiting.push_back(std::move(work));
    return true;
  }

  void RunAll() {
    std::unique_lock<std::mutex> lock(mutex);
    while (true) {
      ++free;
      changed.wait_for(lock, kIdle, [&] { return finish || !waiting.empty(); });
      --free;
      if (waiting.empty()) break;
      RunFirst(&waiting, &lock);
    }
    over.push_back(std::this_thread::get_id());
  }

  static void RunFirst(std::deque<std::function<void()>>* queue,
                       std::unique_lock<std::mutex>* lock) {
    std::function<void()> work = std::move(queue->front());
    queue->pop_front();
    lock->unlock();
    work();
    work = nullptr;  // what it owns goes here, outside of the lock
    lock->lock();
  }

  // Under the lock. What is running may take long, and the new one must not
  // wait for it. The caller notifies `changed` if `waiting` has grown.
  bool AddShort(std::function<void()> work) {
    if (short_runners == 0) {
      if (!QueueShortRunner()) return false;
    } else if (!watched) {
      watched = Queue([self = shared_from_this()] { self->Watch(); });
    }
    short_ones.push_back(std::move(work));
    return true;
  }

  // Under the lock. The caller notifies `changed`.
  bool QueueShortRunner() {
    if (!Queue([self = shared_from_this()] { self->RunShortOnes(); })) {
      return false;
    }
    ++short_runners;
    return true;
  }

  void RunShortOnes() {
    std::unique_lock<std::mutex> lock(mutex);
    while (!short_ones.empty()) {
      ++short_begun;
      if (++short_running == kCrowd && crowded != nullptr) crowded();
      RunFirst(&short_ones, &lock);
      --short_running;
    }
    --short_runners;
  }

  // Keeps short tasks from waiting long. After each interval in which a task
  // has waited, this function adds one thread, or doubles the threads if no
  // task has started. Even 1,000 slow tasks have therefore all started after
  // ten intervals.
  void Watch() {
    std::unique_lock<std::mutex> lock(mutex);
    size_t waited = 0;  // queued tasks at the previous check
    for (uint64_t before = 0; before != short_begun || !short_ones.empty();) {
      const uint64_t begun = short_begun - before;
      const size_t more = begun == 0       ? short_runners
                          : begun < waited ? size_t{1}
                                           : size_t{0};
      for (size_t i = 0; i < std::min(more, short_ones.size()); ++i) {
        if (QueueShortRunner()) changed.notify_one();
      }
      before = short_begun;
      waited = short_ones.size();
      lock.unlock();
      std::this_thread::sleep_for(kShort);
      lock.lock();
    }
    watched = false;
  }

  // Those that can be joined without waiting.
  std::vector<std::thread> TakeOver() {
    std::vector<std::thread> taken;
    // A new thread may have the ID of a thread that Finish has joined.
    if (over.empty() || finish) return taken;
    for (const std::thread::id id : std::exchange(over, {})) {
      for (std::thread& thread : threads) {
        if (thread.get_id() == id) taken.push_back(std::move(thread));
      }
    }
    std::erase_if(threads,
                  [](const auto& thread) { return !thread.joinable(); });
    return taken;
  }
};

Threads::Threads(const char* name, std::function<void()> crowded)
    : state_(std::make_shared<State>()) {
  state_->crowded = std::move(crowded);
  state_->name = name;
  pthread_sigmask(SIG_SETMASK, nullptr, &state_->mask);
}

Threads::~Threads() { Finish(); }

bool Threads::Run(std::function<void()> work) {
  std::vector<std::thread> over;
  bool runs = false;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    over = state_->TakeOver();
    runs = !state_->finish && state_->Queue(std::move(work));
  }
  state_->changed.notify_one();
  for (std::thread& thread : over) thread.join();
  return runs;
}

bool Threads::RunShort(std::function<void()> work, bool delays_finish) {
  std::vector<std::thread> over;
  bool runs = false;
  bool wakes = false;
  {
    const std::lock_guard<std::mutex> lock(state_->mutex);
    over = state_->TakeOver();
    const size_t before = state_->waiting.size();
    const bool refuses = delays_finish ? state_->finished : state_->finish;
    runs = !refuses && state_->AddShort(std::move(work));
    wakes = state_->waiting.size() > before;
  }
  if (wakes) state_->changed.notify_one();
  for (std::thread& thread : over) thread.join();
  return runs;
}

// Short work may start further threads until all of it has begun: one piece may
// wait for the next.
void Threads::Finish() {
  while (true) {
    std::vector<std::thread> all;
    {
      const std::lock_guard<std::mutex> lock(state_->mutex);
      state_->finish = true;
      state_->changed.notify_all();
      all.swap(state_->threads);
      state_->over.clear();
      if (all.empty()) state_->finished = true;
    }
    if (all.empty()) return;
    for (std::thread& thread : all) {
      if (thread.get_id() == std::this_thread::get_id()) {
        thread.detach();
      } else {
        thread.join();
      }
    }
  }
}

}  // namespace internal
}  // namespace v1
}  // namespace raregistry
