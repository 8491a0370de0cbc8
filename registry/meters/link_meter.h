// LinkMeter samples a leader's round trips to its peers, and counts the
// heartbeats whose responses are missing or late.
#ifndef RAREGISTRY_REGISTRY_METERS_LINK_METER_H_
#define RAREGISTRY_REGISTRY_METERS_LINK_METER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>

#include "raft/raft.h"
#include "raregistry/registry/meters/top.pb.h"

namespace raregistry::registry {

class LinkMeter {
 public:
  explicit LinkMeter(const raft::Raft* raft) : raft_(*raft) {}

  void OnTurnEnd(raft::Time now);
  void OnSecond(raft::Time now);
  void AddTo(top::NodeReport* out) const;

 private:
  // Minima ignore the delays of a busy machine.
  struct RoundTrips {
    std::array<int64_t, 4> recent = {};
    size_t samples = 0;
    std::array<int64_t, 2> usual = {INT64_MAX, INT64_MAX};
    raft::Time usual_until;
    raft::Time heard;
    bool timed = false;  // The leader has been punctual since `heard`.
    std::array<int64_t, 10> missed_us = {};  // in each of the last seconds
  };

  const raft::Raft& raft_;
  std::map<uint8_t, RoundTrips> links_;  // by node number
  raft::Time turn_;
  size_t second_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_LINK_METER_H_
