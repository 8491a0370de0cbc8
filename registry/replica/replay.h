// Replay: runs a replica again on what a node trace (trace.h) says it was fed,
// and compares what its node does, step by step, with what was recorded. A
// difference means: another build, another machine's mistake, or state that
// hides from the trace. Pure, like the replica itself: no disk, no network.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLAY_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLAY_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "registry/replica/replica.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// The first step that went another way.
struct ReplayMismatch {
  uint64_t step = 0;  // from 1
  size_t offset = 0;  // in the file, of the record that disagrees
  std::string what;   // what was recorded, and what happened instead
};

struct ReplayReport {
  std::string release;  // that recorded it; another one may decide otherwise
  raft::NodeId node;
  uint64_t boot = 0;
  uint64_t inputs = 0;
  uint64_t steps = 0;  // that agreed
  std::optional<ReplayMismatch> mismatch;
  size_t cut_off_bytes = 0;  // of a last record that was not written whole
  // The watches whose responses were not compared, because they read changes up
  // to `history_after`, which the checkpoint omits (skipped_watches.h).
  uint64_t watches_skipped = 0;
  Revision history_after;
  // After such a watch, the recorded node held back or closed a client that the
  // replay cannot identify. That may be the cause of the mismatch.
  bool congested = false;
  bool ends_early = false;  // the recorder paused, and the node kept running
  // Of the replica at the end.
  raft::Term term;
  raft::Index applied;
  StateDigest digest;
};

// One trace, run turn by turn.
class TraceRun {
 public:
  // `file`: the bytes of a trace file, which must outlive this. Errors are
  // those of ReplayTrace.
  static absl::StatusOr<std::unique_ptr<TraceRun>> Begin(std::string_view file);
  // Loads only the snapshot and the Raft log, and ignores the checkpoint. The
  // result can be inspected, but must not be run.
  static absl::StatusOr<std::unique_ptr<TraceRun>> Load(std::string_view file);
  ~TraceRun();

  // Told of each step that went as recorded, as Replica tells it.
  void SetObserver(Replica::Observer observer);
  // The member's clock as the next turn begins; nothing at the end.
  std::optional<raft::Time> NextTime();
  // Runs the next turn, or what there is of it. False: there is none.
  bool Turn();

  const Replica& replica() const;
  // Whether the host was told to stop in order, as the last thing that it did.
  bool stopping() const;
  // Whether the last turn ended the replay with a mismatch.
  bool diverged() const;
  // Damage, behind the last turn.
  const absl::Status& problem() const;
  // Of what has run so far.
  ReplayReport Report() const;

 private:
  class Player;
  explicit TraceRun(std::unique_ptr<Player> player);

  std::unique_ptr<Player> player_;
};

// `file`: the bytes of a trace file. DataLoss for a damaged file (with the
// offset), InvalidArgument for one that is no trace or of another version. A
// trace that ends in the middle, as that of a killed process does, is replayed
// as far as it goes.
absl::StatusOr<ReplayReport> ReplayTrace(std::string_view file);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLAY_H_
