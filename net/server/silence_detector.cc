#include "net/server/silence_detector.h"

#include <utility>

namespace raregistry::net {

void SilenceDetector::OnResponse(raft::NodeId peer, raft::Time now) {
  const auto found = silent_since_.find(peer);
  if (found != silent_since_.end()) found->second = now;
}

std::vector<raft::NodeId> SilenceDetector::Check(
    const std::vector<raft::NodeId>& expected, raft::Time now) {
  const auto previous = std::exchange(silent_since_, {});
  std::vector<raft::NodeId> silent;
  for (const raft::NodeId peer : expected) {
    const auto found = previous.find(peer);
    const raft::Time since = found == previous.end() ? now : found->second;
    silent_since_.emplace(peer, since);
    if (now - since >= timeout_) silent.push_back(peer);
  }
  return silent;
}

}  // namespace raregistry::net
