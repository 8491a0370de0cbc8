#include "tools/app_simulation/stuck_threads.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "tools/app_simulation/kernel/kernel.h"

namespace raregistry::tools::app {
namespace {

using Threads = std::vector<const Thread*>;

// A shorter wait is taken for work in progress.
constexpr int64_t kSuspiciousWait = 5 * kSecond;
constexpr size_t kWordBytes = sizeof(uintptr_t);

// Reads memory that may not exist; what is missing reads as zeros.
template <typename T>
std::vector<T> PeekMemory(uintptr_t address, size_t count) {
  std::vector<T> values(count);
  const int memory = open("/proc/self/mem", O_RDONLY | O_CLOEXEC);
  std::ignore = pread(memory, values.data(), count * sizeof(T),
                      static_cast<off_t>(address));
  close(memory);
  return values;
}

// By the Itanium ABI: the object's table, its type_info, and that one's name.
bool HasType(uintptr_t object, std::string_view prefix) {
  const auto word = [](uintptr_t at) {
    return PeekMemory<uintptr_t>(at, 1)[0];
  };
  const uintptr_t name = word(word(word(object) - kWordBytes) + kWordBytes);
  return std::ranges::equal(PeekMemory<char>(name, prefix.size()), prefix);
}

// In libstdc++, a future waits on the third word of its shared state.
uintptr_t StateOf(const Thread* thread) {
  return reinterpret_cast<uintptr_t>(thread->key) - 2 * kWordBytes;
}

bool WaitsForFuture(const Thread* thread) {
  return thread->waits_for == kFutexWait &&
         HasType(StateOf(thread), "NSt13__future_base");
}

// A std::promise consists of its state, that one's counts, and its result.
bool HasPromise(const Thread* owner, uintptr_t state) {
  pthread_attr_t attributes;
  void* base = nullptr;
  size_t size = 0;
  if (pthread_getattr_np(owner->handle, &attributes) != 0) {
    return false;
  }
  pthread_attr_getstack(&attributes, &base, &size);
  pthread_attr_destroy(&attributes);
  const auto low = reinterpret_cast<uintptr_t>(owner->stack_in_use);
  const uintptr_t used = reinterpret_cast<uintptr_t>(base) + size - low;
  const auto words =
      PeekMemory<uintptr_t>(low, used > size ? 0 : used / kWordBytes);
  for (size_t i = 0; i + 2 < words.size(); ++i) {
    if (words[i] == state && words[i + 1] == state - 2 * kWordBytes &&
        HasType(words[i + 2], "NSt13__future_base7_Result")) {
      return true;
    }
  }
  return false;
}

bool WaitsForever(const Thread* thread, const std::set<const char*>& kinds) {
  return thread->key != nullptr && thread->wake_at == kNever &&
         kinds.contains(thread->waits_for);
}

// The thread that alone can end this one's wait, or nullptr.
const Thread* AwaitedBy(const Thread* thread) {
  if (WaitsForever(thread, {kJoinWait})) {
    return static_cast<const Thread*>(thread->key);
  }
  return WaitsForever(thread, {kMutexWait}) ? kernel->locks.OwnerOf(thread->key)
                                            : nullptr;
}

bool IsInCycle(const Thread* thread) {
  std::set<const Thread*> seen;
  const Thread* next = AwaitedBy(thread);
  while (next != nullptr && seen.insert(next).second) {
    next = AwaitedBy(next);
  }
  return seen.contains(thread);
}

// A single future, or promises elsewhere, may be a way to idle until the test
// or a callback has work.
bool AllPromisesAreStuck(const Threads& threads) {
  std::set<uintptr_t> futures;
  bool crosses = false;
  for (const Thread* thread : threads) {
    const Thread* awaited = AwaitedBy(thread);
    if (awaited != nullptr && awaited->process == thread->process) {
      continue;
    }
    if (!WaitsForever(thread, {kFutexWait}) || !WaitsForFuture(thread)) {
      return false;
    }
    const auto owner = std::ranges::find_if(threads, [=](const Thread* one) {
      return HasPromise(one, StateOf(thread));
    });
    if (owner == threads.end()) {
      return false;
    }
    futures.insert(StateOf(thread));
    crosses |= *owner != thread;
  }
  return futures.size() > 1 && crosses;
}

bool MayBeStuck(const Threads& threads, bool lacks_threads) {
  std::set<const void*> futures;
  bool waits_long = false;
  bool active = false;
  for (const Thread* thread : threads) {
    if (thread->of_library) {
      continue;
    }
    const bool is_long =
        kernel->scheduler.now() - thread->waits_since >= kSuspiciousWait;
    if (WaitsForever(thread, {kFutexWait, kMutexWait}) && is_long) {
      waits_long = true;
      if (WaitsForFuture(thread)) {
        futures.insert(thread->key);
      }
    } else if (WaitsForever(thread, {kConditionWait})) {
      waits_long |= lacks_threads && is_long;
    } else {
      active |= !WaitsForever(thread, {kJoinWait});
    }
  }
  return futures.size() > 1 || (waits_long && !active);
}

}  // namespace

void CheckForStuckThreads(const Process* process, bool lacks_threads) {
  Threads threads;
  for (const Thread* thread : kernel->scheduler.threads()) {
    if (thread->process == process && !thread->done && !process->dead) {
      threads.push_back(thread);
    }
  }
  const auto term = process->handlers.find(SIGTERM);
  const bool handles_term =
      term != process->handlers.end() && term->second.sa_handler != SIG_DFL;
  if (std::ranges::any_of(threads, IsInCycle) ||
      (!handles_term && AllPromisesAreStuck(threads))) {
    kernel->Finish("deadlock", "the threads of " + process->name +
                                   " wait for each other" +
                                   kernel->DescribeThreads(process));
  }
  if (MayBeStuck(threads, lacks_threads)) {
    kernel->evidence.Warn(
        process->name +
        " may be stuck: at the end, it had waited for over 5 s for another "
        "thread, without a timeout." +
        (lacks_threads ? " Threads from before Explore do not run in it."
                       : ""));
  }
}

}  // namespace raregistry::tools::app
