// NodeRecorder is a flight recorder that remembers the state in which a replay
// of its recording must end.
#ifndef RAREGISTRY_SIM_CLUSTER_NODE_RECORDER_H_
#define RAREGISTRY_SIM_CLUSTER_NODE_RECORDER_H_

#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "raft/base/state_digest.h"
#include "registry/ports/recorder.h"

namespace raregistry::sim {

class NodeRecorder : public registry::Recorder {
 public:
  NodeRecorder(std::span<char> block, std::function<raft::StateDigest()> state)
      : Recorder(block), state_(std::move(state)) {}

  // Call this before the replica is destroyed or the recording is saved.
  void NoteEnd() {
    if (kept().bytes > 0) end_ = state_();
  }
  // The end of a turn can apply entries, but has no record of its own. A replay
  // runs it only if the next record is kept.
  void BeforeTurnEnd() { before_turn_end_ = state_(); }
  void Append(std::string_view record) override {
    Recorder::Append(record);
    before_turn_end_.reset();
  }
  // A record that does not fit suspends the recorder until its next checkpoint.
  void Skip() override {
    if (kept().bytes > 0) end_ = before_turn_end_.value_or(state_());
    Recorder::Skip();
  }
  raft::StateDigest end() const { return end_; }

 private:
  const std::function<raft::StateDigest()> state_;
  std::optional<raft::StateDigest> before_turn_end_;
  raft::StateDigest end_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_NODE_RECORDER_H_
