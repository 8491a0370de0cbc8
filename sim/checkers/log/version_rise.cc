#include "sim/checkers/log/version_rise.h"

namespace raregistry::sim {

VersionRise::VersionRise(uint32_t nodes) : told_(nodes) {}

void VersionRise::OnBoot(uint32_t node) { told_[node].clear(); }

void VersionRise::OnElected(uint32_t node) { told_[node].clear(); }

void VersionRise::OnAnswer(uint32_t node, raft::NodeId from,
                           raft::Versions versions) {
  told_[node][from] = versions;
}

std::string VersionRise::WhyTooEarly(
    uint32_t node, raft::Version version,
    const std::vector<raft::NodeId>& others) const {
  for (const raft::NodeId other : others) {
    const auto told = told_[node].find(other);
    if (told != told_[node].end() && told->second.allows >= version) continue;
    return "raises the cluster version to " + std::to_string(version.value()) +
           ", but " + ToString(other) +
           (told == told_[node].end()
                ? " has not answered"
                : " allows " + std::to_string(told->second.allows.value()));
  }
  return "";
}

}  // namespace raregistry::sim
