#include "sim/cluster/availability.h"

#include <algorithm>
#include <bit>
#include <string>

#include "absl/strings/str_cat.h"
#include "registry/client/client_options.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kElectionsOfOutage = 10;

// The client may try each node outside the majority, with a timeout that
// doubles up to four times its first value, and then back off once.
int64_t TimeToChangeNodesUs(uint32_t outside) {
  const registry::ClientOptions client;
  int64_t us = client.backoff_max.value();
  for (uint32_t i = 0; i < outside; ++i) {
    us += client.attempt_timeout.value() << std::min(i, 2U);
  }
  return us;
}

std::string NamesOfGroup(uint32_t group) {
  std::string names;
  for (; group != 0; group &= group - 1) {
    absl::StrAppend(&names, names.empty() ? "n" : ", n",
                    std::countr_zero(group) + 1);
  }
  return names;
}

}  // namespace

void Availability::Check(Violations* violations) {
  if (std::max(config_.degraded_sync_us, config_.disk.job_us) > kMillisecond) {
    return;
  }
  const Injection& at = faults_->injection();
  const Instant now = at.scheduler->now();
  const std::vector<uint32_t> groups = at.HealthyMajorities();
  for (uint32_t client = 0; client < config_.clients; ++client) {
    const uint32_t reached = at.ReachedBy(config_.nodes + client);
    uint32_t best = 0;
    for (const uint32_t group : groups) {
      if ((group & ~reached) == 0 &&
          std::popcount(group) > std::popcount(best)) {
        best = group;
      }
    }
    if (best == 0 || !at.clients->up(client)) {
      cut_off_at_[client] = now;
      continue;
    }
    const int64_t most_us =
        kElectionsOfOutage * config_.election_us +
        TimeToChangeNodesUs(config_.nodes - std::popcount(best));
    const Instant since =
        std::max(faults_->unchanged_since(), cut_off_at_[client]);
    if (now - since <= most_us) {
      continue;
    }
    violations->Judged("availability");
    const Workload::Wait wait = at.clients->WaitOf(client);
    if (now - wait.since > most_us) {
      violations->Add(
          Violation::Kind::kLiveness, "availability",
          absl::StrCat("client", client, " could not write for ",
                       (now - std::max(since, wait.since)) / kMillisecond,
                       " ms, although it reaches the connected majority ",
                       NamesOfGroup(best), "; last failure: ", wait.failure));
    }
  }
}

}  // namespace raregistry::sim
