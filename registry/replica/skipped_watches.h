// SkippedWatches decides which differences between a recording and its replay
// come from the part of the watch history that the checkpoint omits.
//
// If a history is too long for a checkpoint, the replay knows only the changes
// since the snapshot. A watch that reads earlier changes is *skipped*: the
// recorded node may have responded to it sooner, and with more bytes. Reading
// those changes also used the turn's budget, which can move the responses to
// other watches by a few turns. The number of all other effects must agree.
#ifndef RAREGISTRY_REGISTRY_REPLICA_SKIPPED_WATCHES_H_
#define RAREGISTRY_REGISTRY_REPLICA_SKIPPED_WATCHES_H_

#include <cstdint>
#include <map>
#include <optional>

#include "raft/base/types.h"
#include "raregistry/registry/ports/trace.pb.h"
#include "registry/node/node.h"
#include "registry/node/node_io.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

// Whether `node`, just restored from `checkpoint`, lacks a part of its history.
bool OmitsHistory(const wire::TraceCheckpoint& checkpoint, const Node& node);

class SkippedWatches {
 public:
  // `node` has just been restored from `checkpoint`, and must outlive this.
  SkippedWatches(const Node* node, ReplicaOptions options,
                 const wire::TraceCheckpoint& checkpoint);

  void OnStep(const Event& event, const Effects& effects);
  // The recorded node's transport had not sent so many bytes yet.
  void OnQueued(uint64_t bytes) { queued_ += bytes; }
  // A later checkpoint restarts the count of the turn's effects.
  void OnCheckpoint() { responses_ = 0; }
  // Returns whether the two numbers of effects agree, apart from skipped ones.
  bool EndTurn(uint64_t replayed, uint64_t recorded);

  uint64_t count() const { return count_; }
  // The replay has all changes after this revision.
  Revision known_after() const { return known_after_; }
  // Whether, since the first skipped watch, so many bytes were queued that a
  // node holds back or closes a client. The recording identifies a send only by
  // its number within the turn, and a skipped response shifts those numbers. So
  // the replay cannot tell which client that was.
  bool congested() const { return congested_; }

 private:
  // A client may reuse the number of a request.
  struct Pending {
    uint64_t requests = 0;
    bool skipped = false;
  };

  void AddWatch(WatchId id, const Changes& asked);
  void OnReply(const Reply& reply);
  void OnClosed(ConnectionId connection);
  bool ReadsOmitted(const Changes& asked) const;
  bool HasSkipped() const;
  void AllowShifts(raft::Duration length = {});

  const Node* const node_;
  const ReplicaOptions options_;
  const Revision known_after_;
  raft::Time now_;
  std::map<WatchId, Pending> pending_;  // without a response in the replay
  uint64_t pending_requests_ = 0;
  // The most watches to which the recorded node can still respond.
  uint64_t unanswered_ = 0;
  // While this is set, a watch may get its response in a different turn.
  std::optional<raft::Time> shifts_until_;
  uint64_t refused_;
  uint64_t responses_ = 0;  // to watches, in this turn of the replay
  uint64_t queued_ = 0;     // in this turn
  uint64_t count_ = 0;
  bool congested_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_SKIPPED_WATCHES_H_
