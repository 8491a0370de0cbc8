// Node traces: what one replica was fed at its ports (bytes, time, disk
// completions, connections), with a digest of what its node did in each step.
// registryd --record writes one; replay.h runs it again and names the first
// step that went another way.
//
// FORMAT of a file: records one behind the other, each
//
//   u32 length   bytes of the record         (little-endian)
//   u32 crc32c   of the record
//   a wire::TraceRecord (trace.proto)
//
// A process that was killed leaves a cut-off last record, which is not an
// error. A TraceSink gets the record alone; the file's owner adds the rest.
#ifndef RAREGISTRY_REGISTRY_PORTS_TRACE_H_
#define RAREGISTRY_REGISTRY_PORTS_TRACE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/storage/storage.h"
#include "raregistry/registry/ports/trace.pb.h"
#include "registry/node/node_io.h"
#include "registry/ports/ports.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/protocol/protocol.h"

namespace raregistry::registry {

inline constexpr uint32_t kTraceVersion = 3;
// Of a recording: a checkpoint stands behind what a replica was started with,
// and turns have marks in place of digests.
inline constexpr uint32_t kRecordingVersion = 4;

// Appends one record as a trace file holds it.
void AppendTraceRecord(std::string_view record, std::string* file);

// The digest of one step, as the trace keeps it.
uint64_t StepDigest(const Event& event, const Effects& effects);
// So many effects a mark of a turn counts. Not probes, which tell of the log
// what a recording may have lost: how far back it went.
uint64_t CountEffects(const Effects& effects);
// The digest of what storage gave back.
uint64_t RecoveredDigest(const raft::storage::Recovered& recovered);

// The event of a job of the bulk lane, but for a state, which `state_bytes`
// becomes. DataLoss: the record makes no sense.
absl::StatusOr<BulkResult> BulkResultOf(const wire::TraceBulkDone& done,
                                        std::string_view state_bytes,
                                        size_t leases_per_check);

// A Raft log that can be read repeatedly without being in memory.
struct TracedLog {
  using Visitor = std::function<void(const raft::Entry&)>;
  uint64_t size = 0;
  std::function<void(const Visitor&)> for_each;
};

// Writes the records of one replica's life, in the order of the calls.
class TraceWriter {
 public:
  // `sink` must outlive this; nullptr: nothing is written.
  explicit TraceWriter(TraceSink* sink)
      : sink_(sink), recorder_(sink != nullptr && sink->keeps_last_turns()) {}

  // First: everything that the replica is made of. The caller fills in the
  // options; what storage gave back and its digest are added here. The state
  // that the snapshot holds follows, in any pieces.
  void Begin(wire::TraceHeader header,
             const raft::storage::Recovered& recovered, uint64_t state_bytes);
  // Likewise, with `log` in place of recovered.log.
  void Begin(wire::TraceHeader header,
             const raft::storage::Recovered& recovered, const TracedLog& log,
             uint64_t state_bytes);
  void State(std::string_view bytes);

  void Time(raft::Time now);
  void Accepted(ConnectionId connection, Listener listener);
  void Opened(ConnectionId connection);
  void Bytes(ConnectionId connection, std::string_view bytes);
  void Closed(ConnectionId connection);
  void Ended(ConnectionId connection);
  void Refused(ConnectionId connection);
  void WalDone(uint64_t job, const absl::Status& status,
               const WalResult& result);
  void BulkDone(uint64_t job, const absl::Status& status,
                const BulkResult& result);
  void ReadDone(uint64_t job, const absl::Status& status,
                const std::vector<raft::EntriesRead>& reads);
  void TurnEnd();
  void HandOver(raft::NodeId to);
  void AdminSecret(const std::string& sha256);
  void WallClock(ClusterTime reading);

  void Connected(ConnectionId connection);
  void Queued(size_t bytes);
  void Step(const Event& event, const Effects& effects);

  // For a sink that keeps the last turns.
  size_t checkpoint_bytes(uint64_t uncommitted) const {
    return recorder_ ? sink_->checkpoint_bytes(uncommitted) : 0;
  }
  void Checkpoint(wire::TraceCheckpoint checkpoint);
  void CheckpointTooLarge(uint64_t uncommitted) {
    sink_->OnCheckpointTooLarge(uncommitted);
  }
  void Turn(raft::Role role, raft::Term term, raft::Index commit,
            raft::Index last_index);

 private:
  void Append();

  TraceSink* const sink_;
  const bool recorder_;
  uint64_t effects_ = 0;      // since the last Turn
  uint32_t sends_ = 0;        // likewise
  wire::TraceRecord record_;  // scratch, with its allocations
  std::string bytes_;         // scratch
};

// Reads the records of a file, which must outlive it.
class TraceReader {
 public:
  explicit TraceReader(std::string_view file) : file_(file) {}

  // The next record; false at the end of the file or at a cut-off last record.
  // DataLoss, with the offset, for a damaged one.
  absl::StatusOr<bool> Next(wire::TraceRecord* record);

  size_t offset() const { return offset_; }  // of the next record
  // After Next returned false: bytes of a record that was cut off.
  size_t cut_off_bytes() const { return file_.size() - offset_; }

 private:
  std::string_view file_;
  size_t offset_ = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PORTS_TRACE_H_
