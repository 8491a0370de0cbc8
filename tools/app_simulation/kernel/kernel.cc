#include "tools/app_simulation/kernel/kernel.h"

#include <cxxabi.h>
#include <fcntl.h>
#include <link.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <exception>
#include <filesystem>
#include <utility>

#include "tools/app_simulation/kernel/real.h"

// Only jemalloc defines this.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, size_t*, void*,
                                     size_t);

namespace raregistry::tools::app {
namespace {

// Above every real process ID.
constexpr pid_t kFirstPid = 5'000'000;
constexpr size_t kThreadsDescribedMax = 20;

// The standard descriptors do not count: a log collector may use sockets.
std::set<int> OpenSockets() {
  std::set<int> sockets;
  std::error_code error;
  for (const auto& entry :
       std::filesystem::directory_iterator("/proc/self/fd", error)) {
    const int descriptor = std::stoi(entry.path().filename().string());
    struct stat about;
    if (descriptor > STDERR_FILENO && fstat(descriptor, &about) == 0 &&
        S_ISSOCK(about.st_mode)) {
      sockets.insert(descriptor);
    }
  }
  return sockets;
}

struct CodeSegment {
  std::pair<uintptr_t, size_t> range;
  bool of_executable = false;
};

CodeSegment FindJemalloc() {
  CodeSegment found;
  const auto search = [](dl_phdr_info* object, size_t, void* result) {
    for (const auto& part : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
      const uintptr_t start = object->dlpi_addr + part.p_vaddr;
      if (part.p_type == PT_LOAD &&
          reinterpret_cast<uintptr_t>(&mallctl) - start < part.p_memsz) {
        *static_cast<CodeSegment*>(result) = {{start, part.p_memsz},
                                              object->dlpi_name[0] == '\0'};
      }
    }
    return 0;
  };
  if (mallctl != nullptr) {
    dl_iterate_phdr(search, &found);
  }
  return found;
}

// A new process inherits nothing from the thread that has started it.
void ResetThread() {
  sigset_t none;
  sigemptyset(&none);
  REAL(pthread_sigmask)(SIG_SETMASK, &none, nullptr);
  pthread_setname_np(pthread_self(), "main");
}

int RunMain(const std::function<int()>& main) {
  const std::string who = self->process->name;
  try {
    return main();
  } catch (const std::exception& exception) {
    kernel->Finish("uncaught exception", who + " threw: " + exception.what());
  } catch (const abi::__forced_unwind&) {
    kernel->Refuse("called pthread_exit or was canceled");
  } catch (...) {
    kernel->Finish("uncaught exception",
                   who + " threw an object that is not a std::exception");
  }
}

}  // namespace

constinit Kernel* kernel = nullptr;

bool HasStaticJemalloc() { return FindJemalloc().of_executable; }

Kernel::Kernel(uint64_t seed, std::string directory, bool debugged)
    : scheduler(seed),
      locks(&scheduler,
            [this](const std::string& text) { Finish("deadlock", text); }),
      disk(&scheduler, directory),
      journal(&scheduler),
      library(&evidence),
      directory_(std::move(directory)),
      debugged_(debugged),
      real_sockets_(OpenSockets()),
      allocator_(FindJemalloc().range) {}

void Kernel::DisconnectRealSockets() const {
  const int unusable = open("/dev/null", O_PATH | O_CLOEXEC);
  for (const int descriptor : real_sockets_) {
    dup2(unusable, descriptor);
  }
  close(unusable);
}

Process* Kernel::Spawn(std::string name, Machine* machine,
                       const std::vector<std::string>& environment,
                       std::function<int()> main) {
  Process* process = &processes_.emplace_back();
  process->name = std::move(name);
  process->machine = machine;
  process->started_at = scheduler.now();
  process->pid = kFirstPid + static_cast<pid_t>(processes_.size());
  for (const std::string& entry : environment) {
    process->environment.push_back(strdup(entry.c_str()));
  }
  process->environment.push_back(nullptr);
  const auto body = [this, main = std::move(main)]() -> void* {
    ResetThread();
    Exit(RunMain(main));
  };
  if (scheduler.NewThread(process, body) == nullptr) {
    Finish(kUnsupported, "the system refuses another thread (ulimit -u)");
  }
  return process;
}

void Kernel::End(Process* process, int code) {
  if (std::exchange(process->dead, true)) {
    return;
  }
  for (File* file : files.OpenFilesOf(process)) {
    file->Close();
  }
  for (const auto& [file, descriptor] : process->record_locks) {
    REAL(close)(descriptor);
  }
  for (const Thread* thread : scheduler.threads()) {
    if (thread->process == process && thread->shared && !thread->done) {
      evidence.Warn(
          "a thread of a global object, such as a logger's pool, ended with " +
          process->name +
          ". Programs that share the object may hang; create it in the test's "
          "function, or once for each program.");
    }
  }
  // Replacing the descriptors releases their locks, and keeps their numbers.
  const int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
  for (const int descriptor : process->locked_files) {
    REAL(dup2)(nothing, descriptor);
  }
  REAL(close)(nothing);
  locks.WakeWaitersOf(process);
  journal.EndAllOf(process, "killed", false);
  process->on_end(code);
}

void Kernel::Exit(int code) {
  scheduler.WaitUntilIdle();
  End(self->process, code);
  while (true) {
    scheduler.SleepUntil(kNever);
  }
}

// As in Linux, the signal stays pending while every thread blocks it.
void Kernel::Terminate(Process* process) {
  const auto accepts = [process](const Thread* thread) {
    return thread->process == process && !thread->done && !thread->blocks_term;
  };
  const auto found = std::ranges::find_if(scheduler.threads(), accepts);
  if (found == scheduler.threads().end()) {
    process->term_pending = true;
    scheduler.Wake(&process->term_pending);
    return;
  }
  const struct sigaction action = process->handlers[SIGTERM];
  if (action.sa_handler == SIG_DFL) {
    return End(process, 128 + SIGTERM);
  }
  if (action.sa_handler == SIG_IGN) {
    return;
  }
  Thread* handler =
      scheduler.NewThread(process, [action, victim = *found]() -> void* {
        siginfo_t info = {.si_signo = SIGTERM};
        (action.sa_flags & SA_SIGINFO) != 0
            ? action.sa_sigaction(SIGTERM, &info, nullptr)
            : action.sa_handler(SIGTERM);
        if (victim->interruption == Interruption::kAlways ||
            (victim->interruption == Interruption::kWithoutRestart &&
             (action.sa_flags & SA_RESTART) == 0)) {
          victim->interruption = Interruption::kHappened;
          victim->wake_at = 0;
        }
        return nullptr;
      });
  CHECK(handler != nullptr);
  handler->blocks_term = true;
}

// The injector waits until all threads do, which this sleep includes.
void Kernel::FaultPoint(bool after_file_call) {
  if (!on_trigger || self->of_library || self->initializers > 0) {
    return;
  }
  const bool locked = self->locks > 0;
  if ((locked && (!after_file_call || !strikes_inside_locks ||
                  locks.HoldsGlobalLock())) ||
      !on_trigger(locked ? Trigger::kLockedPoint : Trigger::kPoint)) {
    return;
  }
  self->abandons_locks = locked;
  scheduler.SleepUntil(scheduler.now() + 1);
  self->abandons_locks = false;
}

std::string Kernel::DescribeThreads(const Process* process) const {
  std::string text;
  size_t count = 0;
  for (const Thread* thread : scheduler.threads()) {
    if (thread->process == process && !thread->done &&
        ++count <= kThreadsDescribedMax) {
      text += "\n" + Describe(*thread) + " waits for " + thread->waits_for +
              (thread->wake_at == kNever ? ", without a timeout" : "");
    }
  }
  return count > kThreadsDescribedMax ? text + "\n..." : text;
}

void Kernel::Finish(std::string_view rule, std::string_view detail) {
  verdict_ = {std::string(rule), std::string(detail)};
  if (debugged_ && !rule.empty()) {
    fprintf(stderr, "%s: %s\n", verdict_.rule.c_str(), verdict_.detail.c_str());
    pthread_kill(pthread_self(), SIGTRAP);  // `bt` shows the failure.
  }
  RaiseFlag(&ended_);
  while (true) {
    REAL(pause)();
  }
}

void Kernel::Refuse(std::string_view what) {
  Finish(kUnsupported, Describe(*self) + " " + std::string(what));
}

bool Kernel::AwaitEnd(int64_t real_microseconds) {
  AwaitFlag(&ended_, real_microseconds);
  return ended_.load() != 0;
}

}  // namespace raregistry::tools::app
