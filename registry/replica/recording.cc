#include "registry/replica/recording.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/storage.h"
#include "raft/storage/wal_recovery.h"
#include "raregistry/registry/ports/trace.pb.h"
#include "registry/ports/recorder.h"
#include "registry/ports/trace.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::storage::SnapshotReader;

// The contents of the data directory, as a starting node would find them.
struct Directory {
  raft::storage::Identity identity;
  raft::storage::RecoveredWal wal;
  std::unique_ptr<raft::storage::SnapshotStore> store;
  std::vector<Index> snapshots;

  // Whether a member can be started again as the checkpoint needs it.
  bool Reaches(const wire::TraceCheckpoint& checkpoint) const {
    const Index snapshot(checkpoint.snapshot());
    return wal.log.before <= snapshot &&
           wal.log.state.last_index >= Index(checkpoint.commit()) &&
           (snapshot == Index(0) ||
            std::ranges::find(snapshots, snapshot) != snapshots.end());
  }
};

absl::StatusOr<Directory> Look(raft::storage::Vfs* vfs,
                               const std::string& data_dir) {
  absl::StatusOr<raft::storage::Identity> identity =
      raft::storage::ReadIdentity(vfs, data_dir, raft::kNewestVersion);
  if (!identity.ok()) return identity.status();
  const raft::storage::WalOwner owner{.cluster = identity->cluster,
                                      .node = identity->node};
  absl::StatusOr<raft::storage::RecoveredWal> wal = raft::storage::RecoverWal(
      vfs, absl::StrCat(data_dir, "/wal"), owner, data_dir);
  if (!wal.ok()) return wal.status();
  Directory directory{
      .identity = *std::move(identity),
      .wal = *std::move(wal),
      .store = raft::storage::SnapshotStore::OpenToRead(vfs, data_dir, owner)};
  absl::StatusOr<std::vector<Index>> snapshots = directory.store->List();
  if (snapshots.ok()) {
    directory.snapshots = *std::move(snapshots);
  } else if (!absl::IsNotFound(snapshots.status())) {
    return snapshots.status();
  }
  return directory;
}

// Calls f(bytes) for each piece of the state.
template <typename F>
absl::Status ForEachPiece(SnapshotReader* reader, F&& f) {
  raft::storage::SnapshotChunk chunk;
  while (true) {
    const absl::StatusOr<bool> more = reader->Next(&chunk);
    if (!more.ok()) return more.status();
    if (!*more) return absl::OkStatus();
    const std::string_view payload = chunk.payload;
    f(payload);
  }
}

// Everything before the checkpoint.
absl::Status WriteBeginning(Directory directory,
                            const wire::TraceCheckpoint& checkpoint,
                            wire::TraceHeader header, TraceWriter* trace) {
  raft::storage::Recovered recovered{.identity = std::move(directory.identity)};
  std::unique_ptr<SnapshotReader> state;
  uint64_t state_bytes = 0;
  if (checkpoint.snapshot() > 0) {
    const Index index(checkpoint.snapshot());
    absl::StatusOr<std::unique_ptr<SnapshotReader>> counted =
        directory.store->Read(index);
    if (!counted.ok()) return counted.status();
    absl::Status status = ForEachPiece(
        counted->get(),
        [&](std::string_view bytes) { state_bytes += bytes.size(); });
    if (!status.ok()) return status;
    absl::StatusOr<std::unique_ptr<SnapshotReader>> again =
        directory.store->Read(index);
    if (!again.ok()) return again.status();
    state = *std::move(again);
    recovered.snapshot = state->header();
  }
  const raft::EntryId base{Index(checkpoint.base()),
                           raft::Term(checkpoint.base_term())};
  raft::storage::ReplayedLog& log = directory.wal.log;
  if (log.before <= base.index) {
    // The disk forgets the log by whole segments, later than the member.
    log.entries.erase(
        log.entries.begin(),
        log.entries.begin() + static_cast<ptrdiff_t>(base.index - log.before));
    log.before = base.index;
    log.base = base;
  } else {
    absl::Status status = raft::storage::Reconcile(
        state == nullptr ? raft::EntryId() : state->header().id.last, "",
        &directory.wal);
    if (!status.ok()) return status;
  }
  log.entries.resize(checkpoint.commit() - log.before.value());
  recovered.term = log.state.term;
  recovered.vote = log.state.vote;
  recovered.log = std::move(log.entries);
  recovered.base = log.base;
  header.set_version(kRecordingVersion);
  header.set_now(checkpoint.time());
  trace->Begin(std::move(header), recovered, state_bytes);
  if (state == nullptr) return absl::OkStatus();
  return ForEachPiece(state.get(),
                      [&](std::string_view bytes) { trace->State(bytes); });
}

bool IsOf(const wire::TraceHeader& header,
          const raft::storage::Identity& identity) {
  return header.cluster() == identity.cluster.value() &&
         header.node().slot() == identity.node.slot &&
         header.node().incarnation() == identity.node.incarnation;
}

// When the last turn began.
raft::Time LastTime(const std::vector<std::string_view>& records,
                    wire::TraceRecord record) {
  for (size_t i = records.size(); i > 0; --i) {
    if (record.ParseFromString(std::string(records[i - 1])) &&
        record.kind_case() == wire::TraceRecord::kTime) {
      return raft::Time(record.time());
    }
  }
  return raft::Time(record.checkpoint().time());
}

}  // namespace

absl::StatusOr<SavedRecording> SaveRecording(std::string_view recorder_memory,
                                             raft::storage::Vfs* vfs,
                                             const std::string& data_dir,
                                             TraceSink* out) {
  const absl::StatusOr<LastTurns> turns = ReadLastTurns(recorder_memory);
  if (!turns.ok()) return turns.status();
  wire::TraceRecord header;
  if (!header.ParseFromString(std::string(turns->header))) {
    return absl::DataLossError("the flight recorder's memory is corrupt");
  }
  absl::StatusOr<Directory> directory = Look(vfs, data_dir);
  if (!directory.ok()) return directory.status();
  if (!IsOf(header.header(), directory->identity)) {
    return absl::FailedPreconditionError(absl::StrCat(
        data_dir, " now belongs to a different node than the recording"));
  }
  const Index log_before = directory->wal.log.before;
  for (size_t first = 0; first < turns->parts.size(); ++first) {
    wire::TraceRecord record;
    const std::vector<std::string_view>& part = turns->parts[first];
    if (part.empty() || !record.ParseFromString(std::string(part.front())) ||
        record.kind_case() != wire::TraceRecord::kCheckpoint ||
        !directory->Reaches(record.checkpoint())) {
      continue;
    }
    TraceWriter trace(out);
    absl::Status status =
        WriteBeginning(*std::move(directory), record.checkpoint(),
                       std::move(*header.mutable_header()), &trace);
    if (!status.ok()) return status;
    for (size_t next = first; next < turns->parts.size(); ++next) {
      for (const std::string_view bytes : turns->parts[next]) {
        out->Append(bytes);
      }
    }
    return SavedRecording{
        .begin = raft::Time(record.checkpoint().time()),
        .end = LastTime(turns->parts.back(), record),
        .whole_log = log_before.value() <= record.checkpoint().base()};
  }
  return absl::FailedPreconditionError(absl::StrCat(
      data_dir, " no longer contains the state at which the recording begins"));
}

}  // namespace raregistry::registry
