// VersionRise checks that a leader raises the cluster version only when every
// member allows it.
#ifndef RAREGISTRY_SIM_CHECKERS_LOG_VERSION_RISE_H_
#define RAREGISTRY_SIM_CHECKERS_LOG_VERSION_RISE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "raft/base/version.h"

namespace raregistry::sim {

// Each member's latest response in the leader's term must allow the new
// version. For example:
//   1. n1 leads. n2 is upgraded and responds, then is downgraded and responds
//      again.
//   2. n3, the last member, is upgraded.
//   3. n1 must not raise the version, because n2 no longer supports it.
class VersionRise {
 public:
  explicit VersionRise(uint32_t nodes);

  void OnBoot(uint32_t node);
  void OnElected(uint32_t node);
  // `from` has answered the leader `node` in its term.
  void OnAnswer(uint32_t node, raft::NodeId from, raft::Versions versions);
  // Returns why the leader may not raise the version to `version` with these
  // other members, or an empty string.
  std::string WhyTooEarly(uint32_t node, raft::Version version,
                          const std::vector<raft::NodeId>& others) const;

 private:
  std::vector<std::map<raft::NodeId, raft::Versions>> told_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_LOG_VERSION_RISE_H_
