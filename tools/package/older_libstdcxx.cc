// g++ 16 calls three functions that the libstdc++ of g++ 12 lacks. The
// installed libraries and programs contain their own, so that they run on a
// Debian 12 without the compiler, as earlier releases do.
//
// The definitions are weak, because a static libstdc++ has them too. The
// programs also need the target :atomic_wait.

#include <cxxabi.h>

#include <exception>
#include <ios>
#include <string>

#if _GLIBCXX_USE_CXX11_ABI
template void std::string::_M_replace_cold(char*, size_type, const char*,
                                           size_type, size_type);
#endif

namespace raregistry::package {

// Ends the program when an exception leaves a noexcept function.
[[noreturn, gnu::weak]] void CallTerminate(void* exception) noexcept
    __asm__("__cxa_call_terminate");

// <iostream> refers to this function to demand a libstdc++ that initializes the
// standard streams by itself. Nothing calls it.
[[gnu::weak]] void StreamsAreInitialized() __asm__(
    "_ZSt21ios_base_library_initv");

void CallTerminate(void* exception) noexcept {
  // The terminate handler can then print the exception.
  if (exception != nullptr) abi::__cxa_begin_catch(exception);
  std::terminate();
}

void StreamsAreInitialized() {}

namespace {

// With an older libstdc++, this object initializes the streams.
[[gnu::init_priority(101)]] const std::ios_base::Init kStreams;

}  // namespace
}  // namespace raregistry::package
