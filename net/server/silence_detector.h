// SilenceDetector finds the peers that should respond and do not. It is a pure
// machine. An open connection proves nothing, because the kernel acknowledges
// data for a process that hangs.
//
// Silence is evidence only if messages are expected. Followers do not talk to
// each other, so a follower cannot detect that another follower hangs.
#ifndef RAREGISTRY_NET_SERVER_SILENCE_DETECTOR_H_
#define RAREGISTRY_NET_SERVER_SILENCE_DETECTOR_H_

#include <map>
#include <vector>

#include "raft/base/types.h"

namespace raregistry::net {

class SilenceDetector {
 public:
  explicit SilenceDetector(raft::Duration timeout) : timeout_(timeout) {}

  void OnResponse(raft::NodeId peer, raft::Time now);
  // From now on, messages are expected from exactly these peers. Returns those
  // that have been expected and silent for the whole timeout, in the same
  // order.
  std::vector<raft::NodeId> Check(const std::vector<raft::NodeId>& expected,
                                  raft::Time now);

 private:
  raft::Duration timeout_;
  std::map<raft::NodeId, raft::Time> silent_since_;  // Of expected peers only.
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SILENCE_DETECTOR_H_
