#include "registry/ports/trace.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "google/protobuf/io/coded_stream.h"
#include "raft/base/check.h"
#include "raft/base/crc32c.h"
#include "raft/base/digest.h"
#include "raft/base/limits.h"
#include "raft/base/little_endian.h"
#include "raft/wire/codec.h"

namespace raregistry::registry {
namespace {

constexpr size_t kRecordHeaderBytes = 8;
// Above the largest frame, far below what would hurt to read.
constexpr size_t kRecordBytesMax = 16 << 20;
constexpr size_t kEntriesBytesPerRecord = 256 << 10;

void PutVarint(uint64_t value, std::string* out) {
  uint8_t bytes[10];
  const uint8_t* end =
      google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(value,
                                                                    bytes);
  out->append(reinterpret_cast<const char*>(bytes),
              static_cast<size_t>(end - bytes));
}
// A number, and what stands before a text or a message of `size` bytes.
void PutField(int number, uint64_t value, std::string* out) {
  PutVarint(static_cast<uint64_t>(number) << 3, out);
  PutVarint(value, out);
}
void PutHead(int number, size_t size, std::string* out) {
  PutVarint(static_cast<uint64_t>(number) << 3 | 2, out);
  PutVarint(size, out);
}

void SetEntryId(raft::EntryId id, raft::wire::EntryId* out) {
  out->set_index(id.index.value());
  out->set_term(id.term.value());
}

void SetPeer(raft::NodeId peer, wire::TraceBulkDone* done) {
  done->mutable_peer()->set_slot(peer.slot);
  done->mutable_peer()->set_incarnation(peer.incarnation);
}

void SetMessage(const raft::Message& message, wire::TraceBulkDone* done) {
  raft::EncodeMessage(message, done->mutable_peer_message());
}

// No message speaks of a later term than its own; a piece has none yet.
void SetPiece(raft::SnapshotRequest piece, wire::TraceBulkDone* done) {
  piece.term = piece.snapshot.last.term;
  SetMessage(piece, done);
}

// A node only forwards the slices that it reads for a backup or a follower, so
// a replay needs no more than their sizes. One byte keeps the message valid.
raft::SnapshotRequest OmitSlices(raft::SnapshotRequest piece,
                                 wire::TraceBulkDone* done) {
  const auto omit = [done](raft::Bytes* payload) {
    done->add_omitted_bytes(static_cast<uint32_t>(payload->size()));
    *payload = payload->Slice(0, std::min<size_t>(payload->size(), 1));
  };
  omit(&piece.payload);
  for (raft::SnapshotSlice& slice : piece.more) omit(&slice.payload);
  return piece;
}

// Returns false if the sizes do not fit the piece.
bool FillOmittedSlices(const wire::TraceBulkDone& done,
                       raft::SnapshotRequest* piece) {
  size_t slice = 0;
  uint64_t sum = 0;
  for (const uint32_t size : done.omitted_bytes()) {
    sum += size;
    if (slice > piece->more.size() || sum > kRecordBytesMax) return false;
    (slice == 0 ? piece->payload : piece->more[slice - 1].payload) =
        raft::Bytes(std::string(size, '\0'));
    ++slice;
  }
  return true;
}

void SetAnswer(const Event& event, bool omit_slices,
               wire::TraceBulkDone* done) {
  if (const auto* written = std::get_if<SnapshotWritten>(&event)) {
    done->set_kind(wire::TraceBulkDone::WRITTEN);
    done->set_failed(written->failed);
    SetPiece({.snapshot = written->snapshot}, done);
  } else if (const auto* read = std::get_if<raft::SnapshotRead>(&event)) {
    done->set_kind(wire::TraceBulkDone::READ);
    done->set_failed(read->failed);
    SetPeer(read->to, done);
    if (!read->failed) {
      SetPiece(omit_slices ? OmitSlices(read->piece, done) : read->piece, done);
    }
    raft::wire::SnapshotPlace* next = done->mutable_next();
    next->set_offset(read->next.offset);
    next->set_sequence(read->next.sequence);
    next->set_checksum(read->next.checksum);
  } else if (const auto* stored = std::get_if<raft::SnapshotStored>(&event)) {
    done->set_kind(wire::TraceBulkDone::STORED);
    SetPeer(stored->from, done);
    SetMessage(raft::SnapshotReply{.snapshot = stored->snapshot,
                                   .at = stored->at,
                                   .next = stored->next,
                                   .pass = stored->pass,
                                   .no_state = stored->no_state},
               done);
  } else {
    const auto& received = std::get<StateReceived>(event);
    done->set_kind(wire::TraceBulkDone::RECEIVED);
    SetPeer(received.received.from, done);
    SetMessage(raft::SnapshotReply{.snapshot = received.received.snapshot,
                                   .at = received.received.at},
               done);
    const raft::Bytes& members = received.received.configuration;
    done->set_configuration(members.data(), members.size());
  }
}

absl::StatusOr<BulkResult> Received(const raft::SnapshotReply& told,
                                    raft::NodeId from,
                                    const std::string& configuration,
                                    std::string_view state_bytes,
                                    size_t leases_per_check, raft::Time now) {
  absl::StatusOr<LoadedState> loaded =
      LoadState(state_bytes, leases_per_check, now);
  if (!loaded.ok()) return loaded.status();
  const raft::Version version = loaded->state.version();
  return BulkResult{
      .event = MakeStateReceived({.from = from,
                                  .snapshot = told.snapshot,
                                  .at = told.at,
                                  .configuration = raft::Bytes(configuration),
                                  .version = version},
                                 *std::move(loaded))};
}

TracedLog LogOf(const raft::storage::Recovered& recovered) {
  return {.size = recovered.log.size(),
          .for_each = [&recovered](const TracedLog::Visitor& visit) {
            for (const raft::Entry& entry : recovered.log) visit(entry);
          }};
}

uint64_t DigestWithLog(const raft::storage::Recovered& recovered,
                       const TracedLog& log) {
  raft::Digest digest;
  digest.Add(recovered.term);
  digest.Add(recovered.vote);
  digest.Add(log.size);
  log.for_each([&digest](const raft::Entry& entry) { digest.Add(entry); });
  if (recovered.base != raft::EntryId()) digest.Add(recovered.base);
  return digest.value();
}

}  // namespace

absl::StatusOr<BulkResult> BulkResultOf(const wire::TraceBulkDone& done,
                                        std::string_view state_bytes,
                                        size_t leases_per_check) {
  if (done.kind() == wire::TraceBulkDone::NOTHING) return BulkResult();
  const raft::NodeId peer{static_cast<uint8_t>(done.peer().slot()),
                          done.peer().incarnation()};
  if (done.kind() == wire::TraceBulkDone::READ && done.failed()) {
    return BulkResult{.event = raft::SnapshotRead{.to = peer, .failed = true}};
  }
  raft::Message message;
  const bool decoded = raft::DecodeMessage(done.peer_message(), &message);
  auto* piece = std::get_if<raft::SnapshotRequest>(&message);
  if (piece != nullptr) piece->term = raft::Term(0);
  const auto* reply = std::get_if<raft::SnapshotReply>(&message);
  if (decoded && piece != nullptr &&
      done.kind() == wire::TraceBulkDone::WRITTEN) {
    return BulkResult{.event = SnapshotWritten{.snapshot = piece->snapshot,
                                               .failed = done.failed()}};
  }
  if (decoded && piece != nullptr && done.kind() == wire::TraceBulkDone::READ &&
      FillOmittedSlices(done, piece)) {
    return BulkResult{.event = raft::SnapshotRead{
                          .to = peer,
                          .piece = *piece,
                          .next = {done.next().offset(), done.next().sequence(),
                                   done.next().checksum()}}};
  }
  if (decoded && reply != nullptr &&
      done.kind() == wire::TraceBulkDone::STORED) {
    return BulkResult{.event =
                          raft::SnapshotStored{.from = peer,
                                               .snapshot = reply->snapshot,
                                               .at = reply->at,
                                               .next = reply->next,
                                               .pass = reply->pass,
                                               .no_state = reply->no_state}};
  }
  if (decoded && reply != nullptr &&
      done.kind() == wire::TraceBulkDone::RECEIVED) {
    return Received(*reply, peer, done.configuration(), state_bytes,
                    leases_per_check, raft::Time(done.asked_at()));
  }
  return absl::DataLossError("a job of the bulk lane answered nonsense");
}

void AppendTraceRecord(std::string_view record, std::string* file) {
  CHECK_LE(record.size(), size_t{UINT32_MAX});
  raft::little_endian::Put(static_cast<uint32_t>(record.size()), file);
  raft::little_endian::Put(raft::Crc32c(record), file);
  file->append(record);
}

uint64_t StepDigest(const Event& event, const Effects& effects) {
  raft::Digest digest;
  digest.Add(event);
  digest.Add(effects);
  return digest.value();
}

uint64_t CountEffects(const Effects& effects) {
  return static_cast<uint64_t>(
      std::ranges::count_if(effects, [](const Effect& effect) {
        return !std::holds_alternative<raft::Probe>(effect);
      }));
}

uint64_t RecoveredDigest(const raft::storage::Recovered& recovered) {
  return DigestWithLog(recovered, LogOf(recovered));
}

void TraceWriter::Append() {
  bytes_.clear();
  CHECK(record_.AppendToString(&bytes_));
  sink_->Append(bytes_);
}

void TraceWriter::Begin(wire::TraceHeader header,
                        const raft::storage::Recovered& recovered,
                        uint64_t state_bytes) {
  // A recorder needs no log, because a saved recording takes it from the disk.
  const TracedLog empty{.for_each = [](const TracedLog::Visitor&) {}};
  Begin(std::move(header), recovered, recorder_ ? empty : LogOf(recovered),
        state_bytes);
}

void TraceWriter::Begin(wire::TraceHeader header,
                        const raft::storage::Recovered& recovered,
                        const TracedLog& log, uint64_t state_bytes) {
  if (sink_ == nullptr) return;
  if (header.version() == 0) header.set_version(kTraceVersion);
  header.set_term(recovered.term.value());
  header.mutable_vote()->set_slot(recovered.vote.slot);
  header.mutable_vote()->set_incarnation(recovered.vote.incarnation);
  header.set_log_entries(log.size);
  header.set_recovered_digest(DigestWithLog(recovered, log));
  if (recovered.snapshot.has_value()) {
    const raft::SnapshotName& id = recovered.snapshot->id;
    SetEntryId(id.last, header.mutable_snapshot());
    SetEntryId(recovered.base, header.mutable_base());
    header.set_state_bytes(state_bytes);
    header.set_configuration(recovered.snapshot->configuration);
    header.set_snapshot_version(recovered.snapshot->version.value());
  }
  *record_.mutable_header() = std::move(header);
  Append();
  size_t bytes = 0;
  log.for_each([&](const raft::Entry& entry) {
    raft::wire::Entry* added = record_.mutable_entries()->add_entries();
    added->set_term(entry.term.value());
    added->set_kind(static_cast<uint32_t>(entry.kind));
    added->set_payload(entry.payload.data(), entry.payload.size());
    bytes += raft::EntryBytes(entry);
    if (bytes < kEntriesBytesPerRecord) return;
    Append();
    record_.Clear();
    bytes = 0;
  });
  if (bytes > 0) Append();
}

void TraceWriter::State(std::string_view bytes) {
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kEntriesBytesPerRecord);
    record_.mutable_state()->set_bytes(part.data(), part.size());
    Append();
    bytes.remove_prefix(part.size());
  }
}

void TraceWriter::BulkDone(uint64_t job, const absl::Status& status,
                           const BulkResult& result) {
  if (sink_ == nullptr) return;
  if (recorder_ && result.event.has_value() &&
      std::holds_alternative<StateReceived>(*result.event)) {
    return sink_->Skip();  // a whole state came
  }
  State(result.state_bytes);
  wire::TraceBulkDone* done = record_.mutable_bulk_done();
  done->Clear();
  done->set_job(job);
  done->set_code(static_cast<uint32_t>(status.code()));
  done->set_message(std::string(status.message()));
  done->set_state_bytes(result.state_bytes.size());
  done->set_asked_at(result.asked_at.micros());
  if (result.event.has_value()) SetAnswer(*result.event, recorder_, done);
  Append();
}

// The records that a busy member writes by the million are put together by
// hand: a message of protobuf would allocate each anew. The numbers are those
// of trace.proto.
void TraceWriter::Time(raft::Time now) {
  if (sink_ == nullptr) return;
  bytes_.clear();
  PutField(wire::TraceRecord::kTimeFieldNumber,
           static_cast<uint64_t>(now.micros()), &bytes_);
  sink_->Append(bytes_);
}

void TraceWriter::Accepted(ConnectionId connection, Listener listener) {
  if (sink_ == nullptr) return;
  record_.mutable_accepted()->set_connection(connection.value());
  record_.mutable_accepted()->set_listener(static_cast<uint32_t>(listener));
  Append();
}

void TraceWriter::Opened(ConnectionId connection) {
  if (sink_ == nullptr) return;
  record_.set_opened(connection.value());
  Append();
}

void TraceWriter::Bytes(ConnectionId connection, std::string_view bytes) {
  if (sink_ == nullptr) return;
  std::string head;  // short: in place
  PutField(wire::TraceBytes::kConnectionFieldNumber, connection.value(), &head);
  PutHead(wire::TraceBytes::kBytesFieldNumber, bytes.size(), &head);
  bytes_.clear();
  PutHead(wire::TraceRecord::kBytesFieldNumber, head.size() + bytes.size(),
          &bytes_);
  bytes_.append(head);
  bytes_.append(bytes);
  sink_->Append(bytes_);
}

void TraceWriter::Closed(ConnectionId connection) {
  if (sink_ == nullptr) return;
  record_.set_closed(connection.value());
  Append();
}

void TraceWriter::Ended(ConnectionId connection) {
  if (sink_ == nullptr) return;
  record_.set_ended(connection.value());
  Append();
}

void TraceWriter::Refused(ConnectionId connection) {
  if (sink_ == nullptr) return;
  record_.set_refused(connection.value());
  Append();
}

void TraceWriter::WalDone(uint64_t job, const absl::Status& status,
                          const WalResult& result) {
  if (sink_ == nullptr) return;
  wire::TraceDiskDone* done = record_.mutable_disk_done();
  done->set_job(job);
  done->set_code(static_cast<uint32_t>(status.code()));
  done->set_message(std::string(status.message()));
  done->set_short_of_room(result.short_of_room);
  done->set_more_to_release(result.more_to_release);
  done->set_version(result.version.value());
  Append();
}

void TraceWriter::ReadDone(uint64_t job, const absl::Status& status,
                           const std::vector<raft::EntriesRead>& reads) {
  if (sink_ == nullptr) return;
  wire::TraceReadDone* done = record_.mutable_read_done();
  done->Clear();
  done->set_job(job);
  done->set_code(static_cast<uint32_t>(status.code()));
  done->set_message(std::string(status.message()));
  for (const raft::EntriesRead& read : reads) {
    wire::TraceReadDone::Range* range = done->add_ranges();
    SetEntryId(read.asked.after, range->mutable_after());
    range->set_count(read.piece == nullptr ? 0 : read.piece->size());
  }
  Append();
}

void TraceWriter::TurnEnd() {
  if (sink_ == nullptr || recorder_) return;
  record_.set_turn_end(true);
  Append();
}

void TraceWriter::HandOver(raft::NodeId to) {
  if (sink_ == nullptr) return;
  wire::Member* member = record_.mutable_hand_over()->mutable_to();
  member->set_slot(to.slot);
  member->set_incarnation(to.incarnation);
  Append();
}

void TraceWriter::WallClock(ClusterTime reading) {
  if (sink_ == nullptr) return;
  record_.set_wall_clock(reading.micros());
  Append();
}

void TraceWriter::AdminSecret(const std::string& sha256) {
  if (sink_ == nullptr) return;
  record_.set_admin_secret(sha256);
  Append();
}

void TraceWriter::Connected(ConnectionId connection) {
  if (sink_ == nullptr) return;
  record_.set_connected(connection.value());
  Append();
}

void TraceWriter::Queued(size_t bytes) {
  if (sink_ == nullptr) return;
  if (!recorder_) {
    record_.set_queued(bytes);
    return Append();
  }
  ++sends_;
  if (bytes == 0) return;
  record_.mutable_still_queued()->set_send(sends_);
  record_.mutable_still_queued()->set_bytes(bytes);
  Append();
}

// It avoids the scratch buffers, which would keep their size.
void TraceWriter::Checkpoint(wire::TraceCheckpoint checkpoint) {
  const raft::Time time(checkpoint.time());
  wire::TraceRecord record;
  *record.mutable_checkpoint() = std::move(checkpoint);
  sink_->AppendCheckpoint(time, record.SerializeAsString());
  // A replay that begins here has seen no effects of this turn.
  effects_ = 0;
  sends_ = 0;
}

void TraceWriter::Turn(raft::Role role, raft::Term term, raft::Index commit,
                       raft::Index last_index) {
  if (!recorder_) return;
  std::string turn;  // of some bytes, mostly in place
  PutField(wire::TraceTurn::kRoleFieldNumber, static_cast<uint64_t>(role),
           &turn);
  PutField(wire::TraceTurn::kTermFieldNumber, term.value(), &turn);
  PutField(wire::TraceTurn::kCommitFieldNumber, commit.value(), &turn);
  PutField(wire::TraceTurn::kLastIndexFieldNumber, last_index.value(), &turn);
  PutField(wire::TraceTurn::kEffectsFieldNumber, std::exchange(effects_, 0),
           &turn);
  sends_ = 0;
  bytes_.clear();
  PutHead(wire::TraceRecord::kTurnFieldNumber, turn.size(), &bytes_);
  bytes_.append(turn);
  sink_->Append(bytes_);
}

void TraceWriter::Step(const Event& event, const Effects& effects) {
  if (sink_ == nullptr) return;
  if (recorder_) {
    effects_ += CountEffects(effects);
    return;
  }
  record_.set_step(StepDigest(event, effects));
  Append();
}

absl::StatusOr<bool> TraceReader::Next(wire::TraceRecord* record) {
  const std::string_view rest = file_.substr(offset_);
  if (rest.size() < kRecordHeaderBytes) return false;
  // After a power failure, the end of a file can read as zeros.
  if (rest.find_first_not_of('\0') == std::string_view::npos) return false;
  const size_t length = raft::little_endian::Get<uint32_t>(rest, 0);
  const auto damaged = [this](const std::string& what) {
    return absl::DataLossError("the record at offset " +
                               std::to_string(offset_) + " " + what);
  };
  if (rest.size() - kRecordHeaderBytes < length) {
    // A checkpoint of a large recorder may be longer, and is saved whole.
    if (length > kRecordBytesMax) return damaged("is too long to be one");
    return false;
  }
  const std::string_view bytes = rest.substr(kRecordHeaderBytes, length);
  if (raft::little_endian::Get<uint32_t>(rest, 4) != raft::Crc32c(bytes)) {
    return damaged("does not match its checksum");
  }
  if (!record->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return damaged("is no record of a trace");
  }
  offset_ += kRecordHeaderBytes + length;
  return true;
}

}  // namespace raregistry::registry
