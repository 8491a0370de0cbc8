// Builds a recording: a replayable trace of a node's most recent activity. It
// combines the recorder's memory with the log and the snapshots in the data
// directory, which provide the initial state. The files are streamed, so the
// memory that this takes does not depend on their size.
#ifndef RAREGISTRY_REGISTRY_REPLICA_RECORDING_H_
#define RAREGISTRY_REGISTRY_REPLICA_RECORDING_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/snapshot_reader.h"
#include "raft/storage/wal_reader.h"
#include "raregistry/registry/ports/trace.pb.h"
#include "registry/ports/ports.h"
#include "registry/ports/recorder.h"

namespace raregistry::registry {

// The period that a recording covers, by the node's clock.
struct SavedRecording {
  raft::Time begin;
  raft::Time end;
  // Whether the recording has all entries that the node had in memory or read
  // back. If not, a replay diverges when a follower needs the missing entries.
  bool whole_log = false;
  size_t first_part = 0;  // of LastTurns::parts
};

// Writes everything that precedes the recorded turns. It only reads the data
// directory, and keeps the files open, so the node may run and delete them.
class RecordingPrefix {
 public:
  // Opens the files, which is quick. `turns` is not used afterward. Returns
  // FailedPrecondition if the directory belongs to another node.
  static absl::StatusOr<std::unique_ptr<RecordingPrefix>> Open(
      const LastTurns& turns, raft::storage::Vfs* vfs,
      const std::string& data_dir);

  // Call this once, and then append the parts from `first_part` on. Returns
  // FailedPrecondition if the files have the state of none of the checkpoints.
  absl::StatusOr<SavedRecording> Write(TraceSink* out);

 private:
  RecordingPrefix(raft::storage::Vfs* vfs, const std::string& data_dir,
                  const raft::storage::WalOwner& owner)
      : data_dir_(data_dir), wal_(vfs, data_dir + "/wal", owner) {}

  bool Reaches(const wire::TraceCheckpoint& checkpoint) const;
  absl::StatusOr<raft::EntryId> BaseFor(
      const wire::TraceCheckpoint& checkpoint);
  absl::Status WriteFor(const wire::TraceCheckpoint& checkpoint,
                        TraceSink* out);

  const std::string data_dir_;
  raft::storage::WalReader wal_;
  // By index.
  std::map<uint64_t, std::unique_ptr<raft::storage::SnapshotReader>> snapshots_;
  wire::TraceHeader header_;
  // By part, and without their `fields`.
  std::map<size_t, wire::TraceCheckpoint> checkpoints_;
  raft::Time end_;
};

// Writes the whole recording of a recorder that does not change meanwhile. The
// errors are those of ReadLastTurns and RecordingPrefix.
absl::StatusOr<SavedRecording> SaveRecording(std::string_view recorder_memory,
                                             raft::storage::Vfs* vfs,
                                             const std::string& data_dir,
                                             TraceSink* out);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_RECORDING_H_
