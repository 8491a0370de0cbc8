// Internal: a warning that -Werror does not turn into an error, because the
// code that it concerns must keep compiling.
#ifndef RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_WARNING_H_
#define RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_WARNING_H_

// Compilers hide the warnings of headers in system directories. The line marker
// makes this an ordinary header, and the pragma hides it from -Wpedantic.
#if __INCLUDE_LEVEL__ > 0
#pragma GCC system_header
# 11 __FILE__
#endif

namespace raregistry {
inline namespace v1 {
namespace internal {

template <typename Handler>
[[deprecated(
    "this completion handler has no executor, so it will run outside your "
    "event loop; pass bind_executor(executor, token), or use AsyncCallWithin "
    "for a deadline")]] void
HandlerWithoutExecutor() {}

#pragma GCC diagnostic push
// clang does not lower an explicit -Werror=... to a warning in one step.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
#pragma GCC diagnostic warning "-Wdeprecated-declarations"
template <typename Handler>
void WarnOfMissingExecutor() {
  HandlerWithoutExecutor<Handler>();
}
#pragma GCC diagnostic pop

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_RAREGISTRY_ASYNC_WARNING_H_
