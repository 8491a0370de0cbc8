// A mutex for data that a forked child goes on to use.
#ifndef RAREGISTRY_NET_TLS_FORK_SAFE_MUTEX_H_
#define RAREGISTRY_NET_TLS_FORK_SAFE_MUTEX_H_

#include <pthread.h>

#include <mutex>

namespace raregistry::net {

// There is one for each `Owner`. It is never locked in a new child. A thread
// that holds one may lock only those that were first used before it.
template <typename Owner>
std::mutex& ForkSafeMutex() {
  static auto* const mutex = new std::mutex;
  static const int registered = pthread_atfork(
      [] { mutex->lock(); }, [] { mutex->unlock(); }, [] { mutex->unlock(); });
  static_cast<void>(registered);
  return *mutex;
}

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_TLS_FORK_SAFE_MUTEX_H_
