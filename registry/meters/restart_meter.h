// RestartMeter remembers recent elections, and the releases, restarts and
// absences of a node's peers. A node that dies forgets all of that, so a viewer
// unites the nodes' reports.
#ifndef RAREGISTRY_REGISTRY_METERS_RESTART_METER_H_
#define RAREGISTRY_REGISTRY_METERS_RESTART_METER_H_

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "raft/raft.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

class RestartMeter {
 public:
  // `raft` has just started. See NodeMeter::Sources for `crashes`.
  RestartMeter(const raft::Raft* raft, std::vector<raft::Time> crashes,
               raft::Time now);

  void OnPeerHello(raft::NodeId peer, uint64_t boot, std::string_view release,
                   raft::Time now);
  void OnVoteRequest(const raft::VoteRequest& request);
  void OnTurnEnd(raft::Time now) {
    if (raft_.term() != led_term_ && raft_.leader().valid()) OnLeader(now);
  }
  void OnSecond(raft::Time now);
  void AddTo(raft::Time now, top::NodeReport* out) const;
  void AddPeerReleases(StatusReply* status) const;

 private:
  struct Election {
    raft::Term term;
    raft::Time at;
  };
  struct Lives {
    uint64_t boot = 0;
    uint64_t previous_boot = 0;
    PeerRelease stated;
    bool absent = false;
    std::vector<raft::Time> restarts;
    std::vector<raft::Time> absences;
  };

  void OnLeader(raft::Time now);

  const raft::Raft& raft_;
  const raft::Time started_;
  const std::vector<raft::Time> crashes_;
  const bool stopped_as_leader_;
  raft::Term led_term_;  // the last term whose leader this process has known
  // The last terms in which a peer stood without a transfer, and with one.
  raft::Term contested_term_;
  raft::Term transfer_term_;
  std::vector<Election> unplanned_;
  std::vector<raft::Term> transfers_;
  std::map<uint8_t, Lives> peers_;  // by node number
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_RESTART_METER_H_
