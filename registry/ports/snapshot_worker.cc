#include "registry/ports/snapshot_worker.h"

#include <utility>
#include <vector>

#include "raft/base/check.h"
#include "registry/node/snapshot_pacing.h"
#include "registry/state/snapshot_loader.h"

namespace raregistry::registry {
namespace {

using raft::SnapshotPlace;
using raft::storage::SnapshotChunk;
using raft::storage::SnapshotHeader;
using raft::storage::SnapshotReader;
using raft::storage::SnapshotStore;

// A follower that asks no more gets its snapshot anew when it does.
constexpr raft::Duration kSendingKept = raft::Millis(10'000);
// How long no snapshot is received after one for which there was no room, as a
// multiple of the time that it took.
constexpr int64_t kNoRoomPause = 4;

absl::StatusOr<LoadedState> Finish(SnapshotLoader* loader,
                                   size_t leases_per_check, raft::Time now) {
  absl::StatusOr<StateMachine> state = loader->Finish();
  if (!state.ok()) return state.status();
  LoadedState loaded(leases_per_check);
  loaded.bytes = loader->bytes();
  loaded.state = *std::move(state);
  loaded.state.ForEachLeasedSession(
      [&loaded, now](SessionId session, raft::Duration ttl, uint32_t silent) {
        loaded.leases.Add(session, ttl, now);
        loaded.leases.Mark(session, silent);
      });
  return loaded;
}

}  // namespace

absl::StatusOr<LoadedState> LoadState(SnapshotReader* reader,
                                      size_t leases_per_check, raft::Time now,
                                      std::string* bytes) {
  SnapshotLoader loader;
  SnapshotChunk chunk;
  for (;;) {
    const absl::StatusOr<bool> more = reader->Next(&chunk);
    if (!more.ok()) return more.status();
    if (!*more) break;
    if (bytes != nullptr) bytes->append(chunk.payload);
    absl::Status added = loader.Add(chunk.payload);
    if (!added.ok()) return added;
  }
  absl::StatusOr<LoadedState> loaded = Finish(&loader, leases_per_check, now);
  if (!loaded.ok()) return loaded;
  const raft::SnapshotName& id = reader->header().id;
  if (loaded->state.applied() != id.last.index ||
      loaded->state.digest() != id.digest ||
      loaded->state.version() != reader->header().version) {
    return absl::DataLossError(
        "the state in the snapshot is another one than its header says");
  }
  return loaded;
}

absl::StatusOr<LoadedState> LoadState(std::string_view bytes,
                                      size_t leases_per_check, raft::Time now) {
  SnapshotLoader loader;
  absl::Status added = loader.Add(bytes);
  if (!added.ok()) return added;
  return Finish(&loader, leases_per_check, now);
}

StateReceived MakeStateReceived(const raft::SnapshotReceived& received,
                                LoadedState loaded) {
  return {.received = received,
          .digest = loaded.state.digest(),
          .state = std::make_shared<LoadedState>(std::move(loaded))};
}

SnapshotWorker::SnapshotWorker(Options options, raft::storage::Vfs* vfs,
                               std::unique_ptr<SnapshotStore> store)
    : options_(std::move(options)), vfs_(vfs), store_(std::move(store)) {}

absl::Status SnapshotWorker::Do(const BulkWork& work, BulkResult* result) {
  // Whoever asks no more is dead, or has another leader.
  std::erase_if(sending_, [result](const auto& entry) {
    return entry.second.asked_at + kSendingKept < result->asked_at;
  });
  return std::visit([this, result](const auto& one) { return Do(one, result); },
                    work);
}

absl::Status SnapshotWorker::EnsureStore() {
  if (store_ != nullptr) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<SnapshotStore>> store =
      SnapshotStore::Open(vfs_, options_.data_dir, options_.owner);
  if (store.ok()) store_ = *std::move(store);
  return store.status();
}

// The snapshot before the newest is kept for the case that the newest is found
// damaged. The room that it takes may be what the next one lacks.
absl::Status SnapshotWorker::MakeRoom() {
  if (store_ == nullptr) return absl::OkStatus();
  const absl::Status status = store_->Retain(1);
  return absl::IsResourceExhausted(status) ? absl::OkStatus() : status;
}

// ------------------------------------------------------------- its own

absl::Status SnapshotWorker::WriteLocal(const WriteSnapshot& write) {
  absl::Status status = EnsureStore();
  if (!status.ok()) return status;
  if (local_ == nullptr || local_name_ != write.snapshot) {
    local_.reset();
    local_name_ = write.snapshot;
    absl::StatusOr<Writer> writer = store_->Create(
        write.snapshot, std::string(write.configuration.view()), write.version);
    if (!writer.ok()) return writer.status();
    local_ = *std::move(writer);
  }
  constexpr size_t kChunkBytes = kSliceGrowthMax * kSnapshotSliceBytes;
  const std::string_view slice = write.slice.view();
  for (size_t at = 0; status.ok() && at < slice.size(); at += kChunkBytes) {
    status = local_->Append(slice.substr(at, kChunkBytes));
  }
  if (!status.ok() || !write.end) return status;
  status = local_->Finish();
  local_.reset();
  return status.ok() ? store_->Retain(kSnapshotsKept) : status;
}

absl::Status SnapshotWorker::Do(const WriteSnapshot& write,
                                BulkResult* result) {
  const absl::Status status = WriteLocal(write);
  if (!status.ok()) local_.reset();
  if (!status.ok() && !absl::IsResourceExhausted(status)) return status;
  result->event =
      SnapshotWritten{.snapshot = write.snapshot, .failed = !status.ok()};
  return status.ok() ? status : MakeRoom();
}

absl::Status SnapshotWorker::Do(const AbandonSnapshot&, BulkResult*) {
  if (local_ == nullptr) return absl::OkStatus();
  const absl::Status status = local_->Abort();
  local_.reset();
  return status;
}

// ------------------------------------------------------------- for a follower

// That snapshot, or, if it is gone, the newest.
absl::StatusOr<SnapshotWorker::Reader> SnapshotWorker::OpenToSend(
    raft::EntryId snapshot) {
  absl::Status status = EnsureStore();
  if (!status.ok()) return status;
  absl::StatusOr<Reader> reader = store_->Read(snapshot.index);
  if (!absl::IsNotFound(reader.status())) return reader;
  const absl::StatusOr<std::vector<raft::Index>> indexes = store_->List();
  if (!indexes.ok()) return indexes.status();
  if (indexes->empty()) return absl::NotFoundError("there is no snapshot");
  return store_->Read(indexes->back());
}

// One slice, and as many more as there is room for.
absl::Status SnapshotWorker::ReadSlices(SnapshotReader* reader,
                                        raft::SnapshotRequest* piece) {
  SnapshotChunk chunk;
  for (size_t bytes = 0;;) {
    const SnapshotPlace at = reader->cursor();
    const absl::StatusOr<bool> more = reader->Next(&chunk);
    if (!more.ok()) return more.status();
    if (!*more) {
      piece->end = piece->payload.empty();
      piece->last = !piece->end;
      return absl::OkStatus();
    }
    bytes += raft::kSnapshotSliceOverheadBytes + chunk.payload.size();
    if (piece->payload.empty()) {
      piece->checksum = chunk.checksum;
      piece->payload = raft::Bytes(std::move(chunk.payload));
    } else if (bytes <= options_.message_bytes) {
      piece->more.push_back(
          {chunk.checksum, raft::Bytes(std::move(chunk.payload))});
    } else {
      reader->Seek(at);
      return absl::OkStatus();
    }
  }
}

absl::Status SnapshotWorker::ReadPiece(const raft::ReadSnapshot& read,
                                       raft::Time now,
                                       raft::SnapshotRead* answer) {
  Sending& sending = sending_[read.to];
  sending.asked_at = now;
  Reader& reader = sending.reader;
  const bool offer = read.at == SnapshotPlace();
  if (offer || reader == nullptr) {
    absl::StatusOr<Reader> opened = OpenToSend(read.snapshot);
    if (!opened.ok()) return opened.status();
    reader = *std::move(opened);
  }
  const SnapshotHeader& header = reader->header();
  raft::SnapshotRequest& piece = answer->piece;
  piece.snapshot = header.id;
  if (offer || piece.snapshot.last != read.snapshot) {
    piece.configuration = raft::Bytes(header.configuration);
    piece.version = header.version;
    return absl::OkStatus();
  }
  piece.at = read.at;
  reader->Seek(read.at);
  const absl::Status status = ReadSlices(reader.get(), &piece);
  answer->next = reader->cursor();
  return status;
}

// Reading changes nothing, so no error of it need stop the node.
absl::Status SnapshotWorker::Do(const raft::ReadSnapshot& read,
                                BulkResult* result) {
  raft::SnapshotRead answer{.to = read.to};
  if (!ReadPiece(read, result->asked_at, &answer).ok()) {
    answer = {.to = read.to, .failed = true};
  }
  // An end is rarely asked for twice; a removed file's room should come back.
  if (answer.failed || answer.piece.end || answer.piece.last) {
    sending_.erase(read.to);
  }
  result->event = std::move(answer);
  return absl::OkStatus();
}

// ------------------------------------------------------------- from a leader

absl::Status SnapshotWorker::TakeOffer(const raft::SnapshotRequest& offer) {
  if (received_ != nullptr && received_name_ == offer.snapshot) {
    return absl::OkStatus();
  }
  absl::Status status = EnsureStore();
  if (!status.ok()) return status;
  received_.reset();
  absl::StatusOr<Writer> writer = store_->Receive(
      offer.snapshot, std::string(offer.configuration.view()), offer.version);
  if (!writer.ok()) return writer.status();
  received_ = *std::move(writer);
  received_name_ = offer.snapshot;
  return status;
}

// In their order; after an error those before it are stored.
absl::Status SnapshotWorker::TakeSlices(const raft::SnapshotRequest& piece) {
  SnapshotChunk chunk{.at = piece.at,
                      .checksum = piece.checksum,
                      .payload = std::string(piece.payload.view())};
  absl::Status status = received_->AppendReceived(chunk);
  for (const raft::SnapshotSlice& slice : piece.more) {
    if (!status.ok()) break;
    chunk = {.at = After(chunk),
             .checksum = slice.checksum,
             .payload = std::string(slice.payload.view())};
    status = received_->AppendReceived(chunk);
  }
  return status;
}

// All is there: its state first, and its name, by which a boot finds it, only
// if that is one. What the leader's disk keeps well may still be of no state,
// by a bit that changed in its memory; and this node can do without it.
absl::Status SnapshotWorker::TakeEnd(const raft::StoreSnapshot& store,
                                     BulkResult* result) {
  const raft::SnapshotRequest& piece = store.piece;
  absl::Status status =
      received_->SealReceived(piece.end ? piece.at : received_->cursor());
  if (!status.ok()) return status;
  absl::StatusOr<Reader> reader = store_->ReadReceived();
  absl::StatusOr<LoadedState> loaded =
      reader.ok()
          ? LoadState(
                reader->get(), options_.leases_per_check, result->asked_at,
                options_.tell_state_bytes ? &result->state_bytes : nullptr)
          : reader.status();
  if (!loaded.ok()) {
    result->state_bytes.clear();
    raft::SnapshotStored stored{.from = store.from,
                                .snapshot = piece.snapshot.last,
                                .at = piece.at,
                                .pass = piece.pass};
    status = RefuseState(loaded.status(), &stored);
    result->event = stored;
    return status;
  }
  status = received_->Publish();
  received_.reset();
  if (status.ok()) status = store_->Retain(kSnapshotsKept);
  if (!status.ok()) return status;
  result->event = MakeStateReceived(
      {.from = store.from,
       .snapshot = piece.snapshot.last,
       .at = piece.at,
       .configuration = raft::Bytes((*reader)->header().configuration),
       .version = (*reader)->header().version},
      *std::move(loaded));
  return status;
}

// Whose fault is it? If the bytes are what was sent, another copy of them is no
// better.
absl::Status SnapshotWorker::RefuseState(const absl::Status& why,
                                         raft::SnapshotStored* stored) {
  const absl::StatusOr<Reader> reader = store_->ReadReceived();
  absl::StatusOr<bool> more = reader.ok();
  SnapshotChunk chunk;
  while (more.ok() && *more) more = (*reader)->Next(&chunk);
  stored->no_state = absl::IsDataLoss(why) && reader.ok() && more.ok();
  const absl::Status status = received_->Abort();
  received_.reset();
  return status;
}

absl::Status SnapshotWorker::Do(const raft::StoreSnapshot& store,
                                BulkResult* result) {
  const raft::SnapshotRequest& piece = store.piece;
  const bool offer = piece.at == SnapshotPlace();
  // Nowhere: the sender begins with the offer again.
  raft::SnapshotStored stored{.from = store.from,
                              .snapshot = piece.snapshot.last,
                              .at = piece.at,
                              .pass = piece.pass};
  const raft::Time now = result->asked_at;
  absl::Status status;
  if (offer) {
    if (received_ == nullptr && now < no_room_until_) {
      result->event = stored;
      return status;
    }
    // The time since an interrupted transfer must not lengthen the next pause.
    received_from_ = now;
    status = TakeOffer(piece);
  } else if (received_ == nullptr || received_name_ != piece.snapshot) {
    result->event = stored;
    return status;
  } else {
    if (!piece.end) status = TakeSlices(piece);
    if (status.ok() && (piece.end || piece.last)) {
      status = TakeEnd(store, result);
      if (status.ok()) return status;
    }
  }
  const bool refused =
      absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status);
  if (!status.ok() && !refused) received_.reset();
  // The sender begins again at once: a disk that is full must not be filled all
  // day. What took long to fail has time for others.
  if (absl::IsResourceExhausted(status)) {
    no_room_until_ =
        now + raft::Duration(kNoRoomPause * (now - received_from_).value());
    const absl::Status made = MakeRoom();
    if (!made.ok()) return made;
  }
  if (!status.ok() && !refused && !absl::IsResourceExhausted(status)) {
    return status;
  }
  if (received_ != nullptr) stored.next = received_->cursor();
  result->event = stored;
  return absl::OkStatus();
}

// The job may be destroyed on any thread; what it frees, here.
absl::Status SnapshotWorker::Do(const DropState& drop, BulkResult*) {
  const LoadedState gone(std::move(*drop.state));
  return absl::OkStatus();
}

}  // namespace raregistry::registry
