#include "tools/app_simulation/kernel/scheduler.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "tools/app_simulation/kernel/real.h"

// NOLINTNEXTLINE(bugprone-reserved-identifier): the sanitizer's name.
extern "C" [[gnu::weak]] void __asan_init();

namespace raregistry::tools::app {
namespace {

// A thread that takes more steps in one instant is polling.
constexpr int64_t kStepsPerInstant = 2'000;
constexpr int64_t kPollingSleep = 1'000;
constexpr int64_t kPreemptionDelayMax = 2'000;
constexpr size_t kSignalStackBytes = 64 << 10;

constinit thread_local Scheduler* own_scheduler = nullptr;

void AwaitBaton(Thread* thread) {
  while (thread->baton.exchange(0) == 0) {
    AwaitFlag(&thread->baton);
  }
}

}  // namespace

constinit thread_local Thread* self = nullptr;

void AwaitFlag(std::atomic<int>* flag, int64_t microseconds) {
  const timespec timeout{microseconds / kSecond, microseconds % kSecond * 1000};
  REAL(syscall)
  (SYS_futex, flag, FUTEX_WAIT_PRIVATE, 0,
   microseconds == kNever ? nullptr : &timeout);
}

void RaiseFlag(std::atomic<int>* flag) {
  flag->store(1);
  REAL(syscall)(SYS_futex, flag, FUTEX_WAKE_PRIVATE, 1);
}

std::string Describe(const Thread& thread) {
  char name[16] = "";
  if (!thread.done) {
    pthread_getname_np(thread.handle, name, sizeof name);
  }
  return "thread " + std::to_string(thread.id) +
         (name[0] == '\0' ? "" : " (" + std::string(name) + ")") + " of " +
         thread.process->name;
}

Scheduler::Scheduler(uint64_t seed)
    : seed_(seed),
      preemption_period_(uint64_t{8}
                         << sim::Draws(seed, sim::Stream::kShape).Below(5)),
      draws_(seed, sim::Stream::kTurn, 0) {
  CHECK_EQ(pthread_key_create(&exit_key_, &OnThreadExit), 0);
}

Thread* Scheduler::NewThread(Process* process, std::function<void*()> body,
                             std::optional<const pthread_attr_t*> attributes) {
  Thread* thread = &all_.emplace_back();
  thread->id = static_cast<int>(all_.size());
  thread->process = process;
  thread->body = [this, thread, body = std::move(body)] {
    own_scheduler = this;
    pthread_setspecific(exit_key_, thread);
    return body();
  };
  // A sanitizer must see each thread once. It has seen an application's call.
  const auto create = attributes.has_value()
                          ? REAL(pthread_create)
                          : reinterpret_cast<decltype(&pthread_create)>(
                                dlsym(RTLD_DEFAULT, "pthread_create"));
  Thread* const caller = std::exchange(self, nullptr);
  const int error =
      create(&thread->handle, attributes.value_or(nullptr), &RunThread, thread);
  self = caller;
  if (error != 0) {
    all_.pop_back();
    return nullptr;
  }
  live_.push_back(thread);
  return thread;
}

void* Scheduler::RunThread(void* thread) {
  AwaitBaton(static_cast<Thread*>(thread));
  self = static_cast<Thread*>(thread);
  // For the report of a stack overflow. AddressSanitizer has its own, and would
  // unmap this one when the thread ends.
  if (__asan_init == nullptr) {
    self->signal_stack =
        std::make_unique_for_overwrite<char[]>(kSignalStackBytes);
    const stack_t stack{.ss_sp = self->signal_stack.get(),
                        .ss_size = kSignalStackBytes};
    sigaltstack(&stack, nullptr);
  }
  return self->body();
}

// The destructors of thread-local variables need the baton. This one therefore
// asks to be called again, until the last round of destructors.
void Scheduler::OnThreadExit(void* thread) {
  Scheduler* scheduler = own_scheduler;
  if (++self->exit_rounds < PTHREAD_DESTRUCTOR_ITERATIONS) {
    pthread_setspecific(scheduler->exit_key_, thread);
    return;
  }
  if (self->signal_stack != nullptr) {
    const stack_t none{.ss_flags = SS_DISABLE};
    sigaltstack(&none, nullptr);
    self->signal_stack.reset();
  }
  self->done = true;
  scheduler->Wake(self);
  self = nullptr;
  scheduler->Switch();
}

Thread* Scheduler::Find(pthread_t handle) {
  const auto found = std::find_if(
      all_.rbegin(), all_.rend(),
      [handle](const Thread& thread) { return thread.handle == handle; });
  return found == all_.rend() ? nullptr : &*found;
}

void Scheduler::At(int64_t time, std::function<void()> event) {
  const KernelScope scope;
  events_.emplace(time, std::move(event));
}

// Some event is always left, because a run has a time limit.
Thread* Scheduler::PickThread() {
  const KernelScope scope;
  while (true) {
    while (!events_.empty() && events_.begin()->first <= now_) {
      events_.extract(events_.begin()).mapped()();
    }
    std::erase_if(live_, [](const Thread* thread) {
      return thread->done || thread->process->dead;
    });
    ready_.clear();
    Thread* patient = nullptr;
    int64_t soonest = events_.empty() ? kNever : events_.begin()->first;
    for (Thread* thread : live_) {
      const int64_t at =
          std::max(thread->wake_at, thread->process->frozen_until);
      if (at > now_) {
        soonest = std::min(soonest, at);
      } else if (thread->waits_for_idle) {
        patient = thread;
      } else {
        ready_.push_back(thread);
      }
    }
    if (!ready_.empty()) {
      return ready_[draws_.Below(ready_.size())];
    }
    if (patient != nullptr) {
      return patient;
    }
    CHECK_NE(soonest, kNever);
    now_ = soonest;
    progress_.store(now_, std::memory_order_relaxed);
    draws_ = sim::Draws(seed_, sim::Stream::kTurn, now_);
  }
}

void Scheduler::Switch() {
  const int error = errno;
  Thread* next = PickThread();
  digest_.AddNumber(raft::Mix(now_, next->id));
  if (next != self) {
    running_.store(next, std::memory_order_relaxed);
    environ = next->process->environment.data();
    RaiseFlag(&next->baton);
    if (self != nullptr) {
      AwaitBaton(self);
    }
  }
  errno = error;
}

bool Scheduler::Block(const void* key, const char* waits_for, int64_t until) {
  self->key = key;
  self->waits_for = waits_for;
  self->waits_since = now_;
  self->stack_in_use = __builtin_frame_address(0);
  self->wake_at = until;
  self->woken = false;
  Switch();
  self->key = nullptr;
  self->wake_at = 0;
  return self->woken;
}

// Without a waiter this takes no draw. Whether libstdc++ makes such a call
// depends on addresses.
int Scheduler::Wake(const void* key, int most) {
  const KernelScope scope;
  std::vector<Thread*> waiting;
  for (Thread* thread : live_) {
    if (thread->key == key && !thread->process->dead) {
      waiting.push_back(thread);
    }
  }
  while (std::cmp_greater(waiting.size(), std::max(most, 0))) {
    std::swap(waiting[draws_.Below(waiting.size())], waiting.back());
    waiting.pop_back();
  }
  for (Thread* thread : waiting) {
    thread->key = nullptr;
    thread->wake_at = 0;
    thread->woken = true;
  }
  return static_cast<int>(waiting.size());
}

void Scheduler::WaitUntilIdle() {
  self->waits_for_idle = true;
  SleepUntil(now_);
  self->waits_for_idle = false;
}

// An initializer takes no steps or draws, because it may already have run in an
// earlier test of the same executable.
void Scheduler::Step() {
  if (self->initializers > 0) {
    return;
  }
  if (std::exchange(self->instant, now_) != now_) {
    self->steps = 0;
  }
  if (++self->steps > kStepsPerInstant * (self->locks == 0 ? 1 : 100)) {
    SleepUntil(now_ + kPollingSleep);
  }
}

void Scheduler::Preempt(bool may_delay) {
  Step();
  if (steady || self->initializers > 0 ||
      draws_.Below(preemption_period_) != 0) {
    return;
  }
  const bool delays = may_delay && self->locks == 0 && draws_.Chance(250'000);
  SleepUntil(now_ + (delays ? draws_.Between(1, kPreemptionDelayMax) : 0));
}

}  // namespace raregistry::tools::app
