#include "registry/replica/recording.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/snapshot_store.h"
#include "raft/storage/storage.h"
#include "registry/ports/trace.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::storage::SnapshotReader;

// Calls f(bytes) for each piece of the state, and then rewinds the reader.
template <typename F>
absl::Status ForEachPiece(SnapshotReader* reader, F&& f) {
  const raft::SnapshotPlace start = reader->cursor();
  raft::storage::SnapshotChunk chunk;
  absl::StatusOr<bool> more;
  while ((more = reader->Next(&chunk)).value_or(false)) f(chunk.payload);
  reader->Seek(start);
  return more.status();
}

bool IsOf(const wire::TraceHeader& header,
          const raft::storage::Identity& identity) {
  return header.cluster() == identity.cluster.value() &&
         header.node().slot() == identity.node.slot &&
         header.node().incarnation() == identity.node.incarnation;
}

bool Parse(std::string_view bytes, wire::TraceRecord* record) {
  return record->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// When the last turn began.
raft::Time LastTime(const LastTurns& turns) {
  // A record has one field, whose tag comes first.
  constexpr char kTag = wire::TraceRecord::kTimeFieldNumber << 3;
  std::string_view last;
  for (size_t i = turns.parts.size(); i > 0 && last.empty(); --i) {
    std::string_view rest = turns.parts[i - 1];
    while (const std::optional<std::string_view> bytes = TakeRecord(&rest)) {
      if (bytes->starts_with(kTag)) last = *bytes;
    }
  }
  wire::TraceRecord record;
  return raft::Time(Parse(last, &record) ? record.time() : 0);
}

// Moves the checkpoints' base back to the entries that `part` reads from the
// disk, so that the recording includes those entries.
void IncludeReads(std::string_view part,
                  std::map<size_t, wire::TraceCheckpoint>* checkpoints) {
  // The tag of this field has two bytes.
  constexpr int kTag = wire::TraceRecord::kReadDoneFieldNumber << 3 | 2;
  constexpr char kFirstByte = static_cast<char>(kTag | 0x80);
  wire::TraceRecord record;
  while (const std::optional<std::string_view> bytes = TakeRecord(&part)) {
    if (!bytes->starts_with(kFirstByte) || !Parse(*bytes, &record)) continue;
    for (const auto& range : record.read_done().ranges()) {
      for (auto& [number, checkpoint] : *checkpoints) {
        if (range.count() == 0 || range.after().index() >= checkpoint.base()) {
          continue;
        }
        checkpoint.set_base(range.after().index());
        checkpoint.set_base_term(range.after().term());
      }
    }
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<RecordingPrefix>> RecordingPrefix::Open(
    const LastTurns& turns, raft::storage::Vfs* vfs,
    const std::string& data_dir) {
  wire::TraceRecord record;
  if (!Parse(turns.header, &record)) {
    return absl::DataLossError("the flight recorder's memory is corrupt");
  }
  const absl::StatusOr<raft::storage::Identity> identity =
      raft::storage::ReadIdentity(vfs, data_dir, raft::kNewestVersion);
  if (!identity.ok()) return identity.status();
  if (!IsOf(record.header(), *identity)) {
    return absl::FailedPreconditionError(absl::StrCat(
        data_dir, " now belongs to a different node than the recording"));
  }
  const raft::storage::WalOwner owner{.cluster = identity->cluster,
                                      .node = identity->node};
  std::unique_ptr<RecordingPrefix> prefix(
      new RecordingPrefix(vfs, data_dir, owner));
  if (absl::Status status = prefix->wal_.Open(); !status.ok()) return status;
  prefix->header_ = record.header();
  prefix->header_.set_ends_early(turns.paused);
  const auto store =
      raft::storage::SnapshotStore::OpenToRead(vfs, data_dir, owner);
  for (size_t part = 0; part < turns.parts.size(); ++part) {
    if (part > 0) IncludeReads(turns.parts[part - 1], &prefix->checkpoints_);
    std::string_view rest = turns.parts[part];
    if (!Parse(TakeRecord(&rest).value_or(""), &record) ||
        !record.has_checkpoint()) {
      continue;
    }
    record.mutable_checkpoint()->clear_fields();
    const uint64_t index = record.checkpoint().snapshot();
    if (index > 0 && !prefix->snapshots_.contains(index)) {
      auto reader = store->Read(Index(index));
      if (absl::IsNotFound(reader.status())) continue;
      if (!reader.ok()) return reader.status();
      prefix->snapshots_[index] = *std::move(reader);
    }
    prefix->checkpoints_[part] = record.checkpoint();
  }
  IncludeReads(turns.parts.back(), &prefix->checkpoints_);
  prefix->end_ = LastTime(turns);
  return prefix;
}

bool RecordingPrefix::Reaches(const wire::TraceCheckpoint& checkpoint) const {
  return wal_.before() <= Index(checkpoint.snapshot()) &&
         wal_.state().last_index >= Index(checkpoint.commit());
}

// The recording's log begins at the checkpoint's base, if the disk still has
// those entries. Otherwise it begins at the first index whose term is known.
absl::StatusOr<raft::EntryId> RecordingPrefix::BaseFor(
    const wire::TraceCheckpoint& checkpoint) {
  raft::EntryId base{Index(checkpoint.base()),
                     raft::Term(checkpoint.base_term())};
  const Index before = wal_.before();
  if (before <= base.index) return base;
  if (before == wal_.base().index) return wal_.base();
  if (before.value() == checkpoint.snapshot()) {
    return snapshots_.at(before.value())->header().id.last;
  }
  absl::Status status =
      wal_.Read(before, before + 1, [&base](const raft::Entry& entry) {
        base = {entry.index, entry.term};
      });
  if (!status.ok()) return status;
  return base;
}

absl::Status RecordingPrefix::WriteFor(const wire::TraceCheckpoint& checkpoint,
                                       TraceSink* out) {
  const absl::StatusOr<raft::EntryId> base = BaseFor(checkpoint);
  if (!base.ok()) return base.status();
  raft::storage::Recovered recovered{
      .term = wal_.state().term, .vote = wal_.state().vote, .base = *base};
  SnapshotReader* state = nullptr;
  uint64_t state_bytes = 0;
  absl::Status status;
  if (checkpoint.snapshot() > 0) {
    state = snapshots_.at(checkpoint.snapshot()).get();
    recovered.snapshot = state->header();
    status = ForEachPiece(
        state, [&](std::string_view bytes) { state_bytes += bytes.size(); });
    if (!status.ok()) return status;
  }
  header_.set_version(kRecordingVersion);
  header_.set_now(checkpoint.time());
  const Index commit(checkpoint.commit());
  const TracedLog log{.size = commit - base->index,
                      .for_each = [&](const TracedLog::Visitor& visit) {
                        status.Update(wal_.Read(base->index, commit, visit));
                      }};
  TraceWriter trace(out);
  trace.Begin(header_, recovered, log, state_bytes);
  if (!status.ok() || state == nullptr) return status;
  return ForEachPiece(state,
                      [&](std::string_view bytes) { trace.State(bytes); });
}

absl::StatusOr<SavedRecording> RecordingPrefix::Write(TraceSink* out) {
  if (absl::Status status = wal_.Scan(); !status.ok()) return status;
  for (const auto& [part, checkpoint] : checkpoints_) {
    if (!Reaches(checkpoint)) continue;
    absl::Status status = WriteFor(checkpoint, out);
    if (!status.ok()) return status;
    const raft::Time begin(checkpoint.time());
    return SavedRecording{
        .begin = begin,
        .end = std::max(begin, end_),
        .whole_log = wal_.before().value() <= checkpoint.base(),
        .first_part = part};
  }
  return absl::FailedPreconditionError(
      absl::StrCat(data_dir_,
                   " no longer contains the state at which the recording "
                   "begins; under heavy load, a larger recorder_mib helps"));
}

absl::StatusOr<SavedRecording> SaveRecording(std::string_view recorder_memory,
                                             raft::storage::Vfs* vfs,
                                             const std::string& data_dir,
                                             TraceSink* out) {
  const absl::StatusOr<LastTurns> turns = ReadLastTurns(recorder_memory);
  if (!turns.ok()) return turns.status();
  const auto prefix = RecordingPrefix::Open(*turns, vfs, data_dir);
  if (!prefix.ok()) return prefix.status();
  absl::StatusOr<SavedRecording> saved = (*prefix)->Write(out);
  if (!saved.ok()) return saved;
  for (size_t part = saved->first_part; part < turns->parts.size(); ++part) {
    AppendRecords(turns->parts[part], out);
  }
  return saved;
}

}  // namespace raregistry::registry
