// The functions that end a run, because they would leave the simulation.
#include <cstdint>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {

// Each of these takes at most six integers or pointers, which the x86-64 and
// AArch64 conventions pass in registers. One signature therefore forwards all.
using AnyFunction = intptr_t (*)(void*, void*, void*, void*, void*, void*);

#define REFUSE(name, advice)                                             \
  INTERPOSE(intptr_t, name, void* a, void* b, void* c, void* d, void* e, \
            void* f) {                                                   \
    if (self != nullptr) {                                               \
      kernel->Refuse("called " #name "; " advice);                       \
    }                                                                    \
    return REAL_AS(AnyFunction, name)(a, b, c, d, e, f);                 \
  }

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

#define REFUSE_LOOKUP(name) REFUSE(name, "only getaddrinfo is simulated")
REFUSE_LOOKUP(gethostbyaddr)
REFUSE_LOOKUP(gethostbyname)
REFUSE_LOOKUP(gethostbyname2)
REFUSE_LOOKUP(gethostbyname_r)
REFUSE_LOOKUP(res_nquery)
REFUSE_LOOKUP(res_query)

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
REFUSE_IO(pselect)
REFUSE_IO(recvmmsg)
REFUSE_IO(sendmmsg)

}  // namespace raregistry::tools::app
