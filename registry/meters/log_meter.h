// LogMeter times a node's syncs and commits, and the requests that wait for the
// Raft log.
#ifndef RAREGISTRY_REGISTRY_METERS_LOG_METER_H_
#define RAREGISTRY_REGISTRY_METERS_LOG_METER_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "raregistry/registry/meters/top.pb.h"
#include "registry/meters/node_meter.h"
#include "registry/node/node.h"

namespace raregistry::registry {

class LogMeter {
 public:
  using Durations = NodeMeter::Durations;

  // See NodeMeter::Sources for `syncs`.
  LogMeter(const Node* node, std::function<Durations()> syncs)
      : node_(*node), syncs_(std::move(syncs)) {}

  void OnTurnEnd(raft::Time now);
  void OnSecond(raft::Time now);
  void BeginWindow();
  void AddTo(raft::Time now, top::NodeReport* out);

 private:
  // Times one log entry at a time, from its append until `done` reaches it.
  class EntryTimer {
   public:
    void Update(raft::Index last, raft::Index done, raft::Time now,
                Durations* sum = nullptr);
    uint64_t Pending(raft::Time now) const {
      return timed_.has_value() ? (now - since_).value() : 0;
    }

   private:
    std::optional<raft::Index> timed_;
    raft::Time since_;
  };
  struct Window {
    Durations syncs;
    Durations commits;
  };

  void CollectSyncs();

  const Node& node_;
  const std::function<Durations()> syncs_;
  Window previous_;
  Window current_;
  EntryTimer sync_;
  EntryTimer commit_;
  EntryTimer write_;  // until it is applied
  EntryTimer read_;   // until its read index is applied
  Durations timed_syncs_;
  Durations collected_syncs_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_LOG_METER_H_
