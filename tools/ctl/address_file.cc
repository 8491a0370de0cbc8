#include "tools/ctl/address_file.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <vector>

#include "tools/ctl/registryctl_command.h"
#include "tools/ctl/target_file.h"

namespace raregistry::tools::registryctl {
namespace {

// A burst of changes causes one write after the first delay, and further writes
// at most at the interval.
constexpr raft::Duration kBurstDelay = raft::Millis(100);
constexpr raft::Duration kRewriteInterval = raft::Millis(1'000);

}  // namespace

void AddressFile::OnUpdate(const registry::ViewUpdate& update, raft::Time now) {
  if (!update.listed && update.changes.empty()) return;
  const size_t kept_before = lines_.kept();
  const std::vector<std::string> skipped = lines_.Apply(update, now);
  if (kept_before == 0 && lines_.kept() > 0) {
    std::fprintf(
        stderr,
        "registryctl watch: the last lease has expired; the file keeps "
        "the addresses that expired during the last minute (%zu)\n",
        lines_.kept());
  } else if (kept_before > 0 && lines_.kept() == 0) {
    std::fputs(
        "registryctl watch: an address was registered; the file no longer "
        "keeps expired addresses\n",
        stderr);
  }
  if (update.listed && lines_.keeps_expired() && lines_.Text().empty()) {
    std::fputs(
        "registryctl watch: no address is registered, and this watch has seen "
        "none expire, so the file is empty\n",
        stderr);
  }
  if (!skipped.empty()) {
    const std::string others =
        skipped.size() == 1
            ? ""
            : " and " + std::to_string(skipped.size() - 1) + " more";
    std::fprintf(stderr,
                 "registryctl watch: skipped %s%s: the value is not an address "
                 "of the form HOST:PORT\n",
                 Shown(skipped.front()).c_str(), others.c_str());
  }
  due_ = std::min(due_, written_.has_value()
                            ? std::max(now + kBurstDelay, not_before_)
                            : now);
}

absl::StatusOr<bool> AddressFile::Flush(raft::Time now) {
  const bool deleted = written_.has_value() && due_ == raft::Time::Never() &&
                       access(path_.c_str(), F_OK) != 0;
  if (now < due_ && !deleted) return false;
  due_ = raft::Time::Never();
  std::string text = lines_.Text();
  // After a failure, the file may have either text.
  if (text == written_ && last_failure_.empty() && !deleted) return false;
  not_before_ = now + kRewriteInterval;
  const absl::Status replaced = ReplaceFile(path_, text);
  if (replaced.ok()) {
    written_ = std::move(text);
    last_failure_.clear();
    return true;
  }
  if (!written_.has_value()) return replaced;
  due_ = not_before_;
  const std::string failure(replaced.message());
  if (std::exchange(last_failure_, failure) != failure) {
    std::fprintf(stderr, "registryctl watch: %s; retrying\n", failure.c_str());
  }
  return false;
}

}  // namespace raregistry::tools::registryctl
