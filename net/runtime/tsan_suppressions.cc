// The reports that ThreadSanitizer omits. Every program with threads links this
// library's unit, so the list also holds for the processes that a test starts.
#if defined(__SANITIZE_THREAD__)

// Copies of an absl::Status share their message. Debian's Abseil is not
// instrumented, so the sanitizer misses the atomic count that orders the last
// copy's destruction after all reads. This also hides a dangling message(),
// which AddressSanitizer still finds.
// NOLINTNEXTLINE(bugprone-reserved-identifier): the sanitizer calls this name.
extern "C" const char* __tsan_default_suppressions() {
  return "race:Status::Unref\n";
}

#endif
