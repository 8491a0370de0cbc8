// The functions of Abseil and OpenSSL that bypass libc. The definitions are
// weak, so that a static copy of either library still links.
#include <sys/random.h>

#include <cstdint>
#include <ctime>

#include "tools/app_simulation/libc/interpose.h"

namespace raregistry::tools::app {

// The layout of absl::Time.
struct AbseilTime {
  int64_t seconds;
  uint32_t quarter_nanoseconds;
};

// Abseil's clock interpolates with the CPU's cycle counter, and a free mutex
// makes no call. No time passes at that mutex, because the kernel cannot see
// whether the thread holds another.
#define INTERPOSE_ABSEIL(release, lock)                                 \
  [[gnu::weak]] INTERPOSE(AbseilTime, _ZN4absl##release##3NowEv) {      \
    timespec now;                                                       \
    clock_gettime(CLOCK_REALTIME, &now);                                \
    return {now.tv_sec, static_cast<uint32_t>(now.tv_nsec) * 4};        \
  }                                                                     \
  [[gnu::weak]] INTERPOSE(int64_t,                                      \
                          _ZN4absl##release##19GetCurrentTimeNanosEv) { \
    timespec now;                                                       \
    clock_gettime(CLOCK_REALTIME, &now);                                \
    return now.tv_sec * 1'000'000'000 + now.tv_nsec;                    \
  }                                                                     \
  [[gnu::weak]] INTERPOSE(void, _ZN4absl##release##5Mutex4##lock##Ev,   \
                          void* mutex) {                                \
    if (self != nullptr && !self->of_library) {                         \
      kernel->scheduler.Preempt(/*may_delay=*/false);                   \
    }                                                                   \
    REAL_AS(void (*)(void*), _ZN4absl##release##5Mutex4##lock##Ev)      \
    (mutex);                                                            \
  }

// The inline namespaces of Debian 12, Debian 13 and Abseil's own releases.
INTERPOSE_ABSEIL(7debian3, Lock)
INTERPOSE_ABSEIL(7debian7, Lock)
INTERPOSE_ABSEIL(12lts_20230802, Lock)
INTERPOSE_ABSEIL(12lts_20240116, Lock)
INTERPOSE_ABSEIL(12lts_20240722, Lock)
INTERPOSE_ABSEIL(12lts_20250127, Lock)
INTERPOSE_ABSEIL(12lts_20250512, Lock)
INTERPOSE_ABSEIL(12lts_20250814, lock)
INTERPOSE_ABSEIL(12lts_20260107, lock)

// The linker drops libcrypto if the test needs nothing else of it.
#define INTERPOSE_OPENSSL_RANDOM(name)                                 \
  [[gnu::weak]] INTERPOSE(int, name, unsigned char* bytes, int size) { \
    const auto real = REAL_AS(int (*)(unsigned char*, int), name);     \
    if (self == nullptr && real != nullptr) {                          \
      return real(bytes, size);                                        \
    }                                                                  \
    return size >= 0 && getrandom(bytes, size, 0) == size ? 1 : 0;     \
  }

INTERPOSE_OPENSSL_RANDOM(RAND_bytes)
INTERPOSE_OPENSSL_RANDOM(RAND_priv_bytes)

}  // namespace raregistry::tools::app
