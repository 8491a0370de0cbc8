// Finds the conditions that plain statuses show. `registryctl status` prints
// them, and `top` adds them to what it learns from the nodes' reports.
#ifndef RAREGISTRY_REGISTRY_TOP_STATUS_CHECKS_H_
#define RAREGISTRY_REGISTRY_TOP_STATUS_CHECKS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "registry/protocol/protocol.h"
#include "registry/top/findings.h"

namespace raregistry::registry {

struct EndpointStatus {
  std::string endpoint;
  const StatusReply* status = nullptr;  // Null if the endpoint gave none.
  bool denied = false;
};
using EndpointStatuses = std::vector<EndpointStatus>;

// The texts and their order are the released output of `registryctl status`.
// The texts are not escaped, and those of kNoLeader and kVersionHeld can have
// several lines.
std::vector<TopWarning> CheckStatuses(const EndpointStatuses& answers);
// Turns such a text into one escaped sentence.
TopWarning AsSentence(TopWarning finding);

// The release of each member, by its own status or else by a peer's.
std::map<raft::NodeId, std::string> KnownReleases(
    const EndpointStatuses& answers);
std::set<raft::NodeId> VotersWithoutLeader(const EndpointStatuses& answers);
// The voters that have stalled by any report, or that no leader reaches.
// Stopping another voter could then cost the majority.
std::set<raft::NodeId> StalledVoters(const EndpointStatuses& answers);
// How many more voters may fail before the cluster loses its majority. Unset if
// no node knows the members.
std::optional<uint64_t> SpareVoters(const EndpointStatuses& answers);
std::string SpareVotersText(uint64_t count);
// By the newest membership among `answers`.
bool IsLearner(const EndpointStatuses& answers, raft::NodeId node);
// Requires a `count` above 0.
std::string LateTimersText(uint64_t count, const std::string& shown_type);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_TOP_STATUS_CHECKS_H_
