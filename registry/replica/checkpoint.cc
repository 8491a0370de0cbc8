// A checkpoint contains what a running replica holds in memory, apart from its
// state and its Raft log, which come from the data directory. A replay can
// start from a checkpoint, so a recording of a member's last minutes need not
// begin when the member started.
//
// A checkpoint is taken near the end of a turn, when the node has emitted all
// its effects and the disk is idle: after Flush, and before anything from the
// turn is submitted or sent. Under load, there are hundreds of such moments per
// second. No checkpoint is taken
//   - during a snapshot, because it would have to contain the unwritten part;
//   - before the names of ended sessions are freed, because a loaded state has
//     no such names;
//   - before the cluster is founded;
//   - while evicted entries are read back, or are not committed yet;
//   - if it is too large for the recorder, as after a start, when the whole
//     Raft log counts as uncommitted.
//
// If more than 64 KiB of changes are kept for watches, a replay knows only the
// changes since the snapshot. It tells a watch that asks for earlier changes
// that there were none, and does not compare that response (skipped_watches.h).
//
// Every class that holds a part of a replica lists its fields in EachField. The
// simulator detects a missing field, because replays then diverge. FORMAT.md
// explains how to add or remove a field.
#include <algorithm>
#include <string>
#include <utility>

#include "raft/base/types.h"
#include "registry/replica/field_bytes.h"
#include "registry/replica/replica.h"

namespace raregistry::registry {
namespace {

// Stops counting once the result exceeds `enough`.
size_t UncommittedBytes(const raft::Raft& raft, size_t enough) {
  size_t bytes = 0;
  for (raft::Index index = raft.commit() + 1;
       index <= raft.last_index() && bytes <= enough; ++index) {
    bytes += raft::EntryBytes(raft.entry(index));
  }
  return bytes;
}

}  // namespace

uint32_t LayoutOf(const wire::TraceCheckpoint& checkpoint,
                  std::string_view release) {
  if (checkpoint.layout() != 0) return checkpoint.layout();
  return release.starts_with("1.5.") ? 1 : 0;
}

bool Replica::CanBeSaved() const {
  return !halted() && node_.CanBeSaved() && disk_.CanBeSaved() &&
         founding_.CanBeSaved();
}

void Replica::SaveCheckpoint(size_t bytes_max) {
  const uint64_t entries = node_.raft().last_index() - node_.raft().commit();
  const size_t entry_bytes = UncommittedBytes(node_.raft(), bytes_max);
  if (entry_bytes > bytes_max) return trace_.CheckpointTooLarge(entries);
  const raft::StateDigest digest = node_.state().digest();
  wire::TraceCheckpoint checkpoint;
  checkpoint.set_time(now_.micros());
  const raft::Index base =
      std::min(node_.raft().evicted(), node_.raft().snapshot().index);
  checkpoint.set_base(base.value());
  checkpoint.set_base_term(node_.raft().TermAt(base).value());
  checkpoint.set_snapshot(node_.raft().snapshot().index.value());
  checkpoint.set_commit(node_.raft().commit().value());
  checkpoint.set_applied(node_.state().applied().value());
  checkpoint.set_digest_high(digest.high);
  checkpoint.set_digest_low(digest.low);
  checkpoint.set_layout(kCheckpointLayout);
  FieldWriter writer(checkpoint.mutable_fields(), kCheckpointLayout, bytes_max);
  EachField(writer);
  if (writer.fits()) return trace_.Checkpoint(std::move(checkpoint));
  // A leader also has each entry in its queues for the disk and the followers.
  constexpr size_t kCopies = 16;
  trace_.CheckpointTooLarge(entry_bytes > bytes_max / kCopies ? entries : 0);
}

}  // namespace raregistry::registry
