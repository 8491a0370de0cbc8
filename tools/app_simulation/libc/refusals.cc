// The functions that end a run, because they would leave the simulation.
#include <unistd.h>

#include <cstdarg>
#include <cstdint>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {

// Each of these takes at most eight integers or pointers. In the conventions of
// x86-64 and AArch64, one signature therefore forwards all of them.
using Word = void*;
using AnyFunction = intptr_t (*)(Word, Word, Word, Word, Word, Word, Word,
                                 Word);

#define REFUSE(name, advice)                                                \
  INTERPOSE(intptr_t, name, Word a, Word b, Word c, Word d, Word e, Word f, \
            Word g, Word h) {                                               \
    if (self != nullptr) {                                                  \
      kernel->Refuse("called " #name "; " advice);                          \
    }                                                                       \
    return REAL_AS(AnyFunction, name)(a, b, c, d, e, f, g, h);              \
  }

// A function cannot forward these. The ones that they call here refuse.
INTERPOSE(pid_t, vfork) { return fork(); }

#define FORWARD_EXEC(name, ...)                                         \
  INTERPOSE(int, name, const char* file, char* first, ...) {            \
    va_list rest;                                                       \
    va_start(rest, first);                                              \
    char* words[kExecWordsMax + 1] = {first};                           \
    for (size_t i = 0; i < kExecWordsMax && words[i] != nullptr; ++i) { \
      words[i + 1] = va_arg(rest, char*);                               \
    }                                                                   \
    const int result =                                                  \
        words[kExecWordsMax] == nullptr ? __VA_ARGS__ : Failure(E2BIG); \
    va_end(rest);                                                       \
    return result;                                                      \
  }

constexpr size_t kExecWordsMax = 256;
FORWARD_EXEC(execl, execv(file, words))
FORWARD_EXEC(execlp, execvp(file, words))
FORWARD_EXEC(execle, execve(file, words, va_arg(rest, char**)))

#define REFUSE_PROCESS(name) REFUSE(name, "start programs with World::Start")
REFUSE_PROCESS(fork)
REFUSE_PROCESS(daemon)
REFUSE_PROCESS(system)
REFUSE_PROCESS(popen)
REFUSE_PROCESS(posix_spawn)
REFUSE_PROCESS(posix_spawnp)
REFUSE_PROCESS(execv)
REFUSE_PROCESS(execve)
REFUSE_PROCESS(execvp)
REFUSE_PROCESS(execvpe)
REFUSE_PROCESS(fexecve)

#define REFUSE_LOOKUP(name) REFUSE(name, "only getaddrinfo is simulated")
REFUSE_LOOKUP(gethostbyaddr)
REFUSE_LOOKUP(gethostbyname)
REFUSE_LOOKUP(gethostbyname2)
REFUSE_LOOKUP(gethostbyname_r)
REFUSE_LOOKUP(res_nquery)
REFUSE_LOOKUP(res_query)
REFUSE_LOOKUP(res_nsearch)
REFUSE_LOOKUP(res_search)
REFUSE_LOOKUP(getaddrinfo_a)
REFUSE_LOOKUP(gethostbyaddr_r)
REFUSE_LOOKUP(gethostbyname2_r)

REFUSE(lockf, "use flock or fcntl")
REFUSE(lockf64, "use flock or fcntl")

#define REFUSE_SIGNALS(name) REFUSE(name, "use StopSignals, or a timed wait")
REFUSE_SIGNALS(alarm)
REFUSE_SIGNALS(setitimer)
REFUSE_SIGNALS(signalfd)
REFUSE_SIGNALS(sigsuspend)
REFUSE_SIGNALS(timer_create)

#define REFUSE_THREADS(name) REFUSE(name, "use the threads and locks of C++")
REFUSE_THREADS(pthread_barrier_wait)
REFUSE_THREADS(pthread_cancel)
REFUSE_THREADS(pthread_timedjoin_np)
REFUSE_THREADS(thrd_create)

#define REFUSE_IO(name) REFUSE(name, "use send, recv, poll or epoll")
REFUSE_IO(recvmmsg)
REFUSE_IO(sendmmsg)

}  // namespace raregistry::tools::app
