// RoundTrip estimates how long the cluster takes to respond to a request that
// waits behind no other request of this client.
#ifndef RAREGISTRY_REGISTRY_CLIENT_ROUND_TRIP_H_
#define RAREGISTRY_REGISTRY_CLIENT_ROUND_TRIP_H_

#include <algorithm>
#include <cstdint>

#include "raft/base/types.h"

namespace raregistry::registry {

class RoundTrip {
 public:
  // The lower of two samples counts, so one slow response changes nothing.
  void Add(raft::Duration sample) {
    estimate_ = sampled_ ? std::min(last_, sample) : sample;
    last_ = sample;
    sampled_ = true;
  }
  // For a response that may have waited for up to `delay` on its way.
  void AddDelayed(raft::Duration sample, raft::Duration delay) {
    Add(std::clamp(last_, raft::Duration(sample.value() - delay.value()),
                   sample));
  }
  raft::Duration estimate() const { return estimate_; }
  // The factor that gives a window of requests about the same rate at any
  // distance. The default window times the maximum is below kReplyWindow.
  uint32_t pipeline() const {
    return static_cast<uint32_t>(std::clamp<int64_t>(
        estimate_.value() / kLocal.value(), 1, kPipelineMax));
  }

 private:
  static constexpr raft::Duration kLocal = raft::Millis(5);
  static constexpr int64_t kPipelineMax = 15;

  raft::Duration estimate_ = raft::Duration(0);
  raft::Duration last_ = raft::Duration(0);
  bool sampled_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_ROUND_TRIP_H_
