// The identity, environment, signals and exit of a simulated process. Only
// SIGTERM and SIGKILL can be sent.
#include <signal.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <string>
#include <string_view>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {
namespace {

using SignalAction = struct sigaction;

constexpr int kSimulatedCores = 4;

// A launcher such as systemd may leave SIGPIPE ignored. That is not the test's
// choice, and must not change its result.
bool inherits_sigpipe_action = [] {
  SignalAction action;
  return REAL(sigaction)(SIGPIPE, nullptr, &action) == 0 &&
         action.sa_handler == SIG_IGN;
}();

// An action for SIGPIPE from before Explore applies to all programs.
SignalAction ActionOf(int number) {
  SignalAction action = {};
  if (self->process->handlers.contains(number)) {
    action = self->process->handlers[number];
  } else if (number == SIGPIPE && !inherits_sigpipe_action) {
    REAL(sigaction)(number, nullptr, &action);
  }
  return action;
}

void ChangeVariable(std::string_view name, const char* value) {
  std::vector<char*>& entries = self->process->environment;
  const std::string prefix = std::string(name) + "=";
  std::erase_if(entries, [&prefix](const char* entry) {
    return entry != nullptr && std::string_view(entry).starts_with(prefix);
  });
  if (value != nullptr) {
    entries.insert(entries.end() - 1, strdup((prefix + value).c_str()));
  }
  environ = entries.data();
}

void Raise(int number) {
  kernel->scheduler.WaitUntilIdle();
  if (number == SIGKILL) {
    kernel->End(self->process, 128 + SIGKILL);
  } else if (number == SIGTERM) {
    kernel->Terminate(self->process);
  } else {
    kernel->Refuse("sent signal " + std::to_string(number));
  }
  kernel->scheduler.SleepUntil(After(1));  // A dead process stays here.
}

int AwaitSignal(const sigset_t* set, siginfo_t* info, int64_t until) {
  bool* pending = &self->process->term_pending;
  while (sigismember(set, SIGTERM) != 1 || !std::exchange(*pending, false)) {
    if (!kernel->scheduler.Block(pending, "a signal", until)) {
      return Failure(EAGAIN);
    }
  }
  if (info != nullptr) {
    *info = {.si_signo = SIGTERM};
  }
  return SIGTERM;
}

}  // namespace

INTERPOSE(pid_t, getpid) {
  UNLESS_SIMULATED(getpid);
  return self->process->pid;
}

INTERPOSE(pid_t, getppid) {
  UNLESS_SIMULATED(getppid);
  return 1;
}

INTERPOSE(pid_t, gettid) {
  UNLESS_SIMULATED(gettid);
  return self->id;
}

// std::thread::hardware_concurrency
INTERPOSE(int, get_nprocs) {
  UNLESS_SIMULATED(get_nprocs);
  return kSimulatedCores;
}

INTERPOSE(int, setenv, const char* name, const char* value, int overwrite) {
  UNLESS_SIMULATED(setenv, name, value, overwrite);
  if (overwrite != 0 || getenv(name) == nullptr) {
    ChangeVariable(name, value);
  }
  return 0;
}

INTERPOSE(int, unsetenv, const char* name) {
  UNLESS_SIMULATED(unsetenv, name);
  ChangeVariable(name, nullptr);
  return 0;
}

INTERPOSE(int, putenv, char* entry) {
  UNLESS_SIMULATED(putenv, entry);
  const size_t length = strcspn(entry, "=");
  ChangeVariable({entry, length},
                 entry[length] == '=' ? entry + length + 1 : nullptr);
  return 0;
}

#define INTERPOSE_EXIT(name)              \
  INTERPOSE(void, name, int code) {       \
    if (self == nullptr) {                \
      REAL_AS(void (*)(int), name)(code); \
    }                                     \
    kernel->Exit(code & 255);             \
  }

INTERPOSE_EXIT(exit)
INTERPOSE_EXIT(_exit)
INTERPOSE_EXIT(_Exit)
INTERPOSE_EXIT(quick_exit)

// A blocked fault would kill the run before it could say where it happened.
INTERPOSE(int, pthread_sigmask, int how, const sigset_t* set, sigset_t* old) {
  UNLESS_SIMULATED(pthread_sigmask, how, set, old);
  if (set == nullptr) {
    return REAL(pthread_sigmask)(how, set, old);
  }
  sigset_t allowed = *set;
  for (const int fault : {SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP}) {
    sigdelset(&allowed, fault);
  }
  const bool has_term = sigismember(set, SIGTERM) == 1;
  const int result = REAL(pthread_sigmask)(how, &allowed, old);
  if (how == SIG_SETMASK || has_term) {
    self->blocks_term = has_term && how != SIG_UNBLOCK;
  }
  if (!self->blocks_term && std::exchange(self->process->term_pending, false)) {
    Raise(SIGTERM);
  }
  return result;
}

INTERPOSE(int, sigprocmask, int how, const sigset_t* set, sigset_t* old) {
  UNLESS_SIMULATED(sigprocmask, how, set, old);
  return static_cast<int>(
      WithErrno(-Interposed_pthread_sigmask(how, set, old)));
}

INTERPOSE(int, sigaction, int number, const SignalAction* action,
          SignalAction* old) {
  if (self == nullptr && number == SIGPIPE && action != nullptr) {
    inherits_sigpipe_action = false;
  }
  UNLESS_SIMULATED(sigaction, number, action, old);
  const SignalAction before = ActionOf(number);
  if (action != nullptr) {
    self->process->handlers[number] = *action;
    // An initializer runs once for all programs and restarts.
    kernel->raises_sigpipe &= number != SIGPIPE || self->initializers == 0;
  }
  if (old != nullptr) {
    *old = before;
  }
  return 0;
}

INTERPOSE(sighandler_t, signal, int number, sighandler_t handler) {
  if (self == nullptr && number == SIGPIPE) {
    inherits_sigpipe_action = false;
  }
  UNLESS_SIMULATED(signal, number, handler);
  SignalAction action = {};
  action.sa_handler = handler;
  action.sa_flags = SA_RESTART;
  SignalAction old;
  Interposed_sigaction(number, &action, &old);
  return old.sa_handler;
}

INTERPOSE(int, sigtimedwait, const sigset_t* set, siginfo_t* info,
          const timespec* timeout) {
  UNLESS_SIMULATED(sigtimedwait, set, info, timeout);
  return AwaitSignal(set, info, After(timeout));
}

INTERPOSE(int, sigwaitinfo, const sigset_t* set, siginfo_t* info) {
  UNLESS_SIMULATED(sigwaitinfo, set, info);
  return AwaitSignal(set, info, kNever);
}

INTERPOSE(int, sigwait, const sigset_t* set, int* number) {
  UNLESS_SIMULATED(sigwait, set, number);
  *number = AwaitSignal(set, nullptr, kNever);
  return 0;
}

INTERPOSE(int, pause) {
  UNLESS_SIMULATED(pause);
  IsInterrupted(nullptr, "a signal", kNever);
  return Failure(EINTR);
}

INTERPOSE(int, raise, int number) {
  if (self == nullptr || number == SIGABRT || number == SIGSEGV ||
      number == SIGTRAP) {
    return REAL(raise)(number);
  }
  Raise(number);
  return 0;
}

INTERPOSE(int, kill, pid_t pid, int number) {
  if (self != nullptr && pid == self->process->pid) {
    return number == 0 ? 0 : Interposed_raise(number);
  }
  if (self != nullptr && number != 0) {
    kernel->Refuse("sent a signal to another process; use Program::Stop");
  }
  return REAL(kill)(pid, number);
}

// AddressSanitizer may start a real symbolizer for its report.
[[gnu::weak]] INTERPOSE(void, __asan_on_error) { self = nullptr; }

}  // namespace raregistry::tools::app
