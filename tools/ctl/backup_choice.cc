#include "tools/ctl/backup_choice.h"

namespace raregistry::tools::registryctl {
namespace {

// Requires that each candidate has failed.
registry::Failure WhyNoBackup(const std::vector<BackupCandidate>& candidates) {
  std::string reasons;
  for (const BackupCandidate& candidate : candidates) {
    // The operator can act on a refusal, such as a missing permission.
    if (candidate.failure->error != registry::Error::kUnavailable) {
      return *candidate.failure;
    }
    reasons += reasons.empty() ? "" : "; ";
    reasons += candidate.endpoint + ": " + candidate.failure->detail;
  }
  return {.error = registry::Error::kUnavailable, .detail = reasons};
}

}  // namespace

BackupChoice ChooseBackupNode(const std::vector<BackupCandidate>& candidates,
                              bool skip_silent) {
  bool any_silent = false;
  for (size_t i = 0; i < candidates.size(); ++i) {
    const BackupCandidate& candidate = candidates[i];
    if (candidate.failure.has_value()) continue;
    if (candidate.status.has_value() && candidate.has_read) {
      return {.candidate = i};
    }
    if (!skip_silent) return {};
    any_silent = true;
  }
  if (any_silent) return {};
  return {.failure = WhyNoBackup(candidates)};
}

}  // namespace raregistry::tools::registryctl
