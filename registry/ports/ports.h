// The four interfaces through which a replica does I/O, which the simulator and
// production implement differently: Vfs (raft/storage/format/vfs.h), Transport,
// DiskQueue and TraceSink. All calls to and from one replica happen on one
// thread, except that the body of a disk job runs on its lane's thread.
#ifndef RAREGISTRY_REGISTRY_PORTS_PORTS_H_
#define RAREGISTRY_REGISTRY_PORTS_PORTS_H_

#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/status/status.h"
#include "raft/base/types.h"
#include "raft/base/version.h"
#include "raft/storage/format/vfs.h"
#include "registry/protocol/protocol.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

// kWal runs the log's writes in token order, and its reads. kBulk runs the work
// on snapshots.
enum class DiskLane : uint8_t { kWal = 0, kBulk = 1 };

// The result of a job in the WAL lane, in addition to its status.
struct WalResult {
  bool short_of_room = false;  // see raft::storage::Storage
  bool more_to_release = false;
  raft::Version version = raft::kFirstVersion;  // of the directory
};

// Runs blocking storage work off the replica's thread: in order within a lane,
// lanes independent. Completion comes back as Replica::OnDiskDone(job, status)
// on the replica's thread, never from inside Submit.
class DiskQueue {
 public:
  virtual ~DiskQueue() = default;
  virtual void Submit(DiskLane lane, uint64_t job,
                      std::function<absl::Status()> work) = 0;
};

// Takes the records of a node trace (trace.h), in order. Must not block for
// long; losing the tail in a crash is allowed.
class TraceSink {
 public:
  virtual ~TraceSink() = default;
  virtual void Append(std::string_view record) = 0;

  // True for a Recorder (recorder.h), which keeps only the most recent turns.
  // It takes neither the initial state nor digests, which would slow writes by
  // 4%, and it asks for a checkpoint periodically.
  virtual bool keeps_last_turns() const { return false; }
  // The most bytes that the fields of a checkpoint may have, or 0 if none is
  // wanted now. The node has `uncommitted` entries.
  virtual size_t checkpoint_bytes(uint64_t /*uncommitted*/) const { return 0; }
  // Appends a checkpoint, from which a replay can start without the earlier
  // records.
  virtual void AppendCheckpoint(raft::Time, std::string_view) {}
  // `uncommitted` is 0 unless those entries may be the reason.
  virtual void OnCheckpointTooLarge(uint64_t /*uncommitted*/) {}
  // Marks a gap: records are omitted here, so a replay cannot continue past it.
  virtual void Skip() {}
};

struct Ports {
  raft::storage::Vfs* vfs = nullptr;
  Transport* transport = nullptr;
  DiskQueue* disk = nullptr;
  TraceSink* trace = nullptr;  // optional
  // What the host adds to the status that a client asks for. May be null.
  std::function<void(StatusReply*)> describe_host;
  // Adds wall-clock times to a response with a history page. May be null.
  std::function<void(ReadReply*)> add_times;
};

// Only a full trace needs the bytes of loaded states.
inline bool TracesState(const Ports& ports) {
  return ports.trace != nullptr && !ports.trace->keeps_last_turns();
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PORTS_PORTS_H_
