#include "tools/ctl/backup_choice.h"

#include "registry/protocol/counters.h"

namespace raregistry::tools::registryctl {
namespace {

// Backups exist since release 1.2, and an older node closes the connection when
// it is asked for one. A status names no release, and the cluster version stays
// low during an upgrade, but release 1.2 also added the counter "denied".
bool PredatesBackups(const BackupCandidate& candidate) {
  constexpr raft::Version kVersionOfBackups{3};
  return candidate.status.has_value() &&
         candidate.status->version < kVersionOfBackups &&
         !FindCounter(*candidate.status, counters::kDenied).has_value();
}

// Requires that each candidate has failed or is too old.
registry::Failure WhyNoBackup(const std::vector<BackupCandidate>& candidates) {
  std::string reasons;
  for (const BackupCandidate& candidate : candidates) {
    // The operator can act on a refusal, such as a missing permission.
    if (candidate.failure.has_value() &&
        candidate.failure->error != registry::Error::kUnavailable) {
      return *candidate.failure;
    }
    reasons += reasons.empty() ? "" : "; ";
    reasons += candidate.endpoint;
    if (PredatesBackups(candidate)) {
      reasons += " runs a release before 1.2, which cannot take backups";
    } else if (candidate.failure.has_value()) {
      reasons += ": " + candidate.failure->detail;
    }
  }
  return {.error = registry::Error::kUnavailable, .detail = reasons};
}

}  // namespace

BackupChoice ChooseBackupNode(const std::vector<BackupCandidate>& candidates,
                              bool skip_silent) {
  bool any_silent = false;
  for (size_t i = 0; i < candidates.size(); ++i) {
    const BackupCandidate& candidate = candidates[i];
    if (candidate.failure.has_value() || PredatesBackups(candidate)) continue;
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
