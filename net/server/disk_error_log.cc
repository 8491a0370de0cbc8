#include "net/server/disk_error_log.h"

#include "absl/strings/str_cat.h"

namespace raregistry::net {

void DiskErrorLog::Add(const std::string& call, const absl::Status& error,
                       raft::Time now) {
  constexpr raft::Duration kQuietTime = raft::Millis(60'000);
  // Callers ask for files that may or may not exist.
  if (absl::IsNotFound(error) || absl::IsAlreadyExists(error)) return;
  const std::lock_guard lock(mutex_);
  Repeats& repeats = repeats_[{call, error.code()}];
  if (now < repeats.quiet_until) {
    ++repeats.omitted;
    return;
  }
  log_.Warn("a disk operation failed: ", error.message(),
            repeats.omitted == 0
                ? ""
                : absl::StrCat(" (similar failures since the last report: ",
                               repeats.omitted, ")"));
  repeats = {.quiet_until = now + kQuietTime};
}

}  // namespace raregistry::net
