// StepFacts summarizes a few steps of one node, usually one turn of its event
// loop. Collecting the facts builds no text.
#ifndef RAREGISTRY_REGISTRY_CONDITIONS_STEP_FACTS_H_
#define RAREGISTRY_REGISTRY_CONDITIONS_STEP_FACTS_H_

#include <cstdint>

#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "registry/node/node_io.h"

namespace raregistry::registry {

class Node;

struct StepFacts {
  // What happened in the steps.
  struct Events {
    bool started = false;
    bool election = false;
    bool sync_failed = false;
    uint64_t applied = 0;  // the number of entries
    uint64_t records = 0;  // of the largest write to the Raft log
    // Each of these has one bit for each ProbeId, or for each alternative of
    // raft::Message or Operation.
    uint64_t probes = 0;
    uint64_t sent = 0;
    uint64_t received = 0;
    uint64_t requests = 0;
  };

  // The state after the steps.
  raft::NodeId member;
  bool down = false;  // If so, only `member` has a meaning.
  raft::Role role = raft::Role::kFollower;
  raft::Term term;
  raft::Index commit;
  raft::Index applied;
  uint64_t voters = 0;
  bool joint = false;
  bool transferring = false;
  bool installing = false;
  bool snapshotting = false;
  Events events;
};

// Follows one process of a node.
class StepObserver {
 public:
  // `node` is the state after the step.
  void OnStep(const Event& event, const Effects& effects, const Node& node);
  const StepFacts& facts() const { return facts_; }
  void ForgetEvents() { facts_.events = {}; }

 private:
  void OnEvent(const Event& event);
  void OnEffect(const Effect& effect);

  StepFacts facts_{.events = {.started = true}};
  raft::Index incoming_;     // the end of the snapshot that it receives
  bool last_slice_ = false;  // of its own snapshot is being written
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CONDITIONS_STEP_FACTS_H_
