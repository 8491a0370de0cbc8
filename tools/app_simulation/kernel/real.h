// REAL(name) is libc's own function, which this library hides.
#ifndef RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_REAL_H_
#define RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_REAL_H_

#include <dlfcn.h>

#include <atomic>
#include <string_view>

namespace raregistry::tools::app {

inline void* FindReal(std::atomic<void*>* cache, const char* name) {
  void* function = cache->load(std::memory_order_relaxed);
  if (function == nullptr) {
    // Before glibc 2.36, dlsym returns the obsolete condition variables.
    if (std::string_view(name).starts_with("pthread_cond_")) {
      function = dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2");
    }
    if (function == nullptr) {
      function = dlsym(RTLD_NEXT, name);
    }
    cache->store(function, std::memory_order_relaxed);
  }
  return function;
}

}  // namespace raregistry::tools::app

// The cache needs no guard, which matters because guards are interposed too.
#define REAL_AS(type, name)                                   \
  reinterpret_cast<type>([] {                                 \
    static constinit std::atomic<void*> cache = nullptr;      \
    return ::raregistry::tools::app::FindReal(&cache, #name); \
  }())
#define REAL(name) REAL_AS(decltype(&(name)), name)

#endif  // RAREGISTRY_TOOLS_APP_SIMULATION_KERNEL_REAL_H_
