// PeerProcess decides whether the program that embeds a peer has been killed.
//
// An embedded node resets the connections that it has dialed, so only the exit
// of its process ends one in order. The end of an indirect connection does not
// count (IsIndirect). A refusal alone could come from a firewall, or from a
// program that has only stopped its node.
#ifndef RAREGISTRY_REGISTRY_REPLICA_PEER_PROCESS_H_
#define RAREGISTRY_REGISTRY_REPLICA_PEER_PROCESS_H_

#include <optional>
#include <string>
#include <utility>

#include "raft/base/types.h"

namespace raregistry::registry {

class PeerProcess {
 public:
  static constexpr raft::Duration kRefusalWithin = raft::Millis(1'000);

  // The peer has dialed this node. `life` is empty unless it is embedded.
  void OnHello(std::string life) {
    life_ = std::move(life);
    until_ = raft::Time();
  }
  // That connection has ended in order. Returns whether a redial would tell.
  bool OnEnded(raft::Time now) {
    if (!life_.empty()) until_ = now + kRefusalWithin;
    return !life_.empty();
  }
  bool embedded() const { return !life_.empty(); }
  // A process has responded at the peer's address.
  void OnReached() { until_ = raft::Time(); }
  // TCP has refused a dial. Returns the life that has ended, if any.
  std::optional<std::string> OnRefused(raft::Time now) {
    if (now >= std::exchange(until_, raft::Time())) return std::nullopt;
    return life_;
  }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(life_, until_);
  }

 private:
  std::string life_;
  raft::Time until_;  // a refusal counts before this time
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_PEER_PROCESS_H_
