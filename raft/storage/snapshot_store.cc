#include "raft/storage/snapshot_store.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/storage/format/identity.h"

namespace raregistry::raft::storage {
namespace {

constexpr char kLocal[] = "local.tmp";
// A multiple of the block size of ext4, XFS and btrfs.
constexpr uint64_t kFileBlockBytesMax = 64 << 10;

absl::Status ReadToEnd(SnapshotReader* reader) {
  SnapshotChunk chunk;
  for (;;) {
    absl::StatusOr<bool> more = reader->Next(&chunk);
    if (!more.ok()) return more.status();
    if (!*more) return absl::OkStatus();
  }
}

}  // namespace

// ------------------------------------------------------------------ writing

SnapshotWriter::SnapshotWriter(SnapshotStore* store, SnapshotHeader header,
                               bool received)
    : store_(store),
      header_(std::move(header)),
      received_(received),
      cursor_(FirstChunk(header_)),
      syncs_(cursor_) {
  store_->writing_[received_] = true;
}

SnapshotWriter::~SnapshotWriter() { store_->writing_[received_] = false; }

std::string SnapshotWriter::path() const {
  return store_->PathOf(received_ ? kReceivedSnapshot : kLocal);
}

absl::Status SnapshotWriter::Usable() const {
  if (sealed_ && ended_.ok()) {
    return absl::FailedPreconditionError(absl::StrCat(path(), ": is sealed"));
  }
  if (ended_.ok()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      path(), ": nothing is written any more: ", ended_.message()));
}

// Blocks whose write or sync has failed may lose later data too, so the file is
// abandoned. If it cannot be removed, Begin replaces it or Continue frees them.
absl::Status SnapshotWriter::Fail(const absl::Status& why) {
  ended_ = why;
  file_.reset();
  (void)store_->vfs_->Remove(path());
  return why;
}

absl::Status SnapshotWriter::Begin() {
  absl::Status status = RemoveIfThere(store_->vfs_, path());
  if (!status.ok()) return Fail(status);
  absl::StatusOr<std::unique_ptr<File>> file =
      store_->vfs_->Open(path(), OpenMode::kCreate);
  if (!file.ok()) return Fail(file.status());
  file_ = *std::move(file);
  status = file_->Write(0, EncodeSnapshotHeader(header_));
  // So that there is something to continue after a crash.
  if (status.ok() && received_) status = file_->Sync();
  if (status.ok() && received_) status = store_->vfs_->SyncDir(store_->dir_);
  return status.ok() ? status : Fail(status);
}

// False: there is nothing that can be continued.
absl::StatusOr<bool> SnapshotWriter::Continue() {
  std::optional<SnapshotReader::Damage> damage;
  absl::StatusOr<std::unique_ptr<SnapshotReader>> reader =
      SnapshotReader::Open(store_->vfs_, path(), &damage);
  if (absl::IsNotFound(reader.status()) || damage.has_value()) return false;
  if (!reader.ok()) return Fail(reader.status());
  if ((*reader)->header() != header_) return false;
  // The syncs that the writer had behind it when it wrote each chunk.
  for (;;) {
    const SnapshotPlace at = (*reader)->cursor();
    SnapshotChunk chunk;
    absl::StatusOr<bool> more = (*reader)->Next(&chunk);
    if (!more.ok() && !(*reader)->damage().has_value()) {
      return Fail(more.status());
    }
    if (!more.ok() || !*more) break;
    if (syncs_.DueBefore(at)) syncs_.Synced(at);
  }
  cursor_ = syncs_.synced();
  if (cursor_.sequence == 0) return false;
  absl::StatusOr<std::unique_ptr<File>> file =
      store_->vfs_->Open(path(), OpenMode::kReadWrite);
  if (!file.ok()) return Fail(file.status());
  file_ = *std::move(file);
  // The process may have been killed right after a failed sync. That sync also
  // covered the block that contains the cursor, so this block is freed too.
  const uint64_t block = cursor_.offset - cursor_.offset % kFileBlockBytesMax;
  std::string kept;
  absl::Status status = file_->Read(block, cursor_.offset - block, &kept);
  if (status.ok()) status = file_->Truncate(block);
  if (status.ok()) status = file_->Write(block, kept);
  if (status.ok()) status = file_->Sync();
  if (!status.ok()) return Fail(status);
  return true;
}

absl::Status SnapshotWriter::Append(std::string_view payload) {
  absl::Status status = Usable();
  if (!status.ok()) return status;
  if (syncs_.DueBefore(cursor_)) {
    // Nobody continues a local one; and while a file system commits its journal
    // for a sync, those of the log wait.
    if (!received_) file_->StartSync();
    if (received_) status = file_->Sync();
    if (!status.ok()) return Fail(status);
    syncs_.Synced(cursor_);
  }
  const SnapshotChunk chunk = {
      .at = cursor_,
      .checksum = ChunkChecksum(header_.owner, header_.id, cursor_, payload),
      .payload = std::string(payload)};
  status = file_->Write(cursor_.offset, EncodeSnapshotChunk(chunk));
  if (!status.ok()) return Fail(status);
  cursor_ = After(chunk);
  return status;
}

absl::Status SnapshotWriter::AppendReceived(const SnapshotChunk& chunk) {
  absl::Status status = Usable();
  if (!status.ok()) return status;
  if (chunk.at != cursor_) {
    return absl::FailedPreconditionError(absl::StrCat(
        path(), ": chunk ", chunk.at.sequence, " at offset ", chunk.at.offset,
        " is not the next: chunk ", cursor_.sequence, " at offset ",
        cursor_.offset, " is, after the one received"));
  }
  if (chunk.payload.empty() || chunk.payload.size() > kSnapshotChunkBytesMax ||
      chunk.checksum !=
          ChunkChecksum(header_.owner, header_.id, chunk.at, chunk.payload)) {
    return absl::InvalidArgumentError(absl::StrCat(
        path(), ": chunk ", chunk.at.sequence, " was damaged on its way"));
  }
  return Append(chunk.payload);
}

absl::Status SnapshotWriter::Finish() {
  const absl::Status status = Seal();
  return status.ok() ? Publish() : status;
}

absl::Status SnapshotWriter::Seal() {
  absl::Status status = Usable();
  if (!status.ok()) return status;
  status = file_->Write(cursor_.offset, EncodeSnapshotFooter(header_, cursor_));
  if (status.ok()) status = file_->Sync();
  if (!status.ok()) return Fail(status);
  file_.reset();
  sealed_ = true;
  return status;
}

absl::Status SnapshotWriter::SealReceived(const SnapshotPlace& end) {
  absl::Status status = Usable();
  if (!status.ok()) return status;
  if (end != cursor_) {
    return absl::FailedPreconditionError(absl::StrCat(path(), ": received ",
                                                      cursor_.sequence, " of ",
                                                      end.sequence, " chunks"));
  }
  return Seal();
}

absl::Status SnapshotWriter::Publish() {
  CHECK(sealed_);
  if (!ended_.ok()) return Usable();
  absl::Status status = store_->vfs_->Rename(
      path(), store_->PathOf(SnapshotFileName(header_.id.last.index)));
  if (!status.ok()) return Fail(status);
  ended_ = absl::FailedPreconditionError("it is finished");
  store_->damaged_.erase(header_.id.last.index);
  return store_->vfs_->SyncDir(store_->dir_);
}

absl::Status SnapshotWriter::Abort() {
  if (!ended_.ok()) return Usable();
  ended_ = absl::FailedPreconditionError("it was aborted");
  file_.reset();
  return RemoveIfThere(store_->vfs_, path());
}

// -------------------------------------------------------------------- store

SnapshotStore::SnapshotStore(Vfs* vfs, const std::string& data_dir,
                             const WalOwner& owner)
    : vfs_(vfs),
      data_dir_(data_dir),
      dir_(data_dir + "/" + kSnapshotFolder),
      owner_(owner) {}

std::string SnapshotStore::PathOf(const std::string& name) const {
  return absl::StrCat(dir_, "/", name);
}

absl::StatusOr<std::unique_ptr<SnapshotStore>> SnapshotStore::Open(
    Vfs* vfs, const std::string& data_dir, const WalOwner& owner) {
  auto store =
      std::unique_ptr<SnapshotStore>(new SnapshotStore(vfs, data_dir, owner));
  absl::Status status = vfs->MakeDir(store->dir_);
  if (status.ok()) status = vfs->SyncDir(data_dir);
  if (status.ok()) status = RemoveIfThere(vfs, store->PathOf(kLocal));
  // Also a name that a process killed in Finish has not made durable.
  if (status.ok()) status = vfs->SyncDir(store->dir_);
  if (!status.ok()) return status;
  return store;
}

std::unique_ptr<SnapshotStore> SnapshotStore::OpenToRead(
    Vfs* vfs, const std::string& data_dir, const WalOwner& owner) {
  return std::unique_ptr<SnapshotStore>(
      new SnapshotStore(vfs, data_dir, owner));
}

absl::StatusOr<std::vector<Index>> SnapshotStore::List() const {
  absl::StatusOr<std::vector<std::string>> names = vfs_->List(dir_);
  if (!names.ok()) return names.status();
  std::vector<Index> indexes;
  for (const std::string& name : *names) {
    if (const auto index = ParseSnapshotFileName(name))
      indexes.push_back(*index);
  }
  return indexes;  // in the order of their names, which is theirs
}

absl::StatusOr<std::unique_ptr<SnapshotReader>> SnapshotStore::Read(
    Index index) const {
  std::optional<SnapshotReader::Damage> damage;
  return OpenFinished(index, &damage);
}

absl::StatusOr<std::unique_ptr<SnapshotReader>> SnapshotStore::ReadReceived()
    const {
  std::optional<SnapshotReader::Damage> damage;
  return SnapshotReader::Open(vfs_, PathOf(kReceivedSnapshot), &damage);
}

// Somebody put another node's file here; another header of this node's, the
// disk.
absl::StatusOr<std::unique_ptr<SnapshotReader>> SnapshotStore::OpenFinished(
    Index index, std::optional<SnapshotReader::Damage>* damage) const {
  const std::string path = PathOf(SnapshotFileName(index));
  auto reader = SnapshotReader::Open(vfs_, path, damage);
  if (!reader.ok()) return reader;
  const WalOwner& owner = (*reader)->header().owner;
  if (owner != owner_) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, ": offset 0: this snapshot is of cluster ",
                     owner.cluster.value(), ", node ", ToString(owner.node)));
  }
  const absl::Status status = (*reader)->ExpectIndex(index);
  *damage = (*reader)->damage();
  if (!status.ok()) return status;
  return reader;
}

absl::Status SnapshotStore::Verify(
    Index index, const SnapshotVisitor& visit, SnapshotHeader* header,
    std::optional<SnapshotReader::Damage>* damage) const {
  auto reader = OpenFinished(index, damage);
  if (!reader.ok()) return reader.status();
  *header = (*reader)->header();
  absl::Status status = visit ? visit(reader->get()) : ReadToEnd(reader->get());
  *damage = (*reader)->damage();
  return status;
}

absl::StatusOr<SnapshotRecovery> SnapshotStore::Recover(
    Index log_first, Index log_last, const SnapshotVisitor& visit) {
  absl::StatusOr<std::vector<Index>> indexes = List();
  if (!indexes.ok()) return indexes.status();
  SnapshotRecovery recovery;
  absl::Status refusal;  // of the newest damaged one
  Index must_reach;      // its index
  while (!indexes->empty() && !recovery.newest.has_value()) {
    const Index index = indexes->back();
    indexes->pop_back();
    SnapshotHeader header;
    std::optional<SnapshotReader::Damage> damage;
    absl::Status status = Verify(index, visit, &header, &damage);
    if (status.ok()) {
      recovery.newest = std::move(header);
      break;
    }
    if (!damage.has_value() || damage->other_version) return status;
    damaged_.insert(index);
    recovery.passed_over.push_back(std::string(status.message()));
    if (refusal.ok()) {
      refusal = absl::DataLossError(absl::StrCat(
          status.message(), ". ", HowToComeBack(data_dir_, owner_.node)));
      must_reach = index;
    }
  }
  if (refusal.ok()) return recovery;
  const uint64_t covered =
      recovery.newest.has_value() ? recovery.newest->id.last.index.value() : 0;
  if (log_first.value() > covered + 1 || log_last < must_reach) return refusal;
  return recovery;
}

Version SnapshotStore::VersionNeeded() const {
  const absl::StatusOr<std::vector<Index>> indexes = List();
  if (!indexes.ok()) return kNewestVersion;
  Version needed = kFirstVersion;
  for (const Index index : *indexes) {
    const absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = Read(index);
    if (!reader.ok()) return kNewestVersion;
    needed = std::max(needed, (*reader)->header().version);
  }
  return needed;
}

absl::StatusOr<std::unique_ptr<SnapshotWriter>> SnapshotStore::Start(
    SnapshotHeader header, bool received) {
  CHECK_LE(header.configuration.size(), kSnapshotConfigurationBytesMax);
  if (writing_[received]) {
    return absl::FailedPreconditionError(
        absl::StrCat(PathOf(received ? kReceivedSnapshot : kLocal),
                     ": another one is being written"));
  }
  auto writer = std::unique_ptr<SnapshotWriter>(
      new SnapshotWriter(this, std::move(header), received));
  if (received) {
    absl::StatusOr<bool> continued = writer->Continue();
    if (!continued.ok()) return continued.status();
    if (*continued) return writer;
  }
  absl::Status begun = writer->Begin();
  if (!begun.ok()) return begun;
  return writer;
}

absl::StatusOr<std::unique_ptr<SnapshotWriter>> SnapshotStore::Create(
    const SnapshotName& id, const std::string& configuration, Version version) {
  return Start({owner_, id, configuration, version}, /*received=*/false);
}

absl::StatusOr<std::unique_ptr<SnapshotWriter>> SnapshotStore::Receive(
    const SnapshotName& id, const std::string& configuration, Version version) {
  return Start({owner_, id, configuration, version}, /*received=*/true);
}

absl::Status SnapshotStore::Retain(size_t keep) {
  CHECK_GE(keep, 1u);
  // Nothing older goes before the names of what replaces it are durable.
  absl::Status status = vfs_->SyncDir(dir_);
  absl::StatusOr<std::vector<Index>> indexes =
      status.ok() ? List() : absl::StatusOr<std::vector<Index>>(status);
  if (!indexes.ok()) return indexes.status();
  size_t kept = 0;
  for (auto at = indexes->rbegin(); at != indexes->rend(); ++at) {
    const bool damaged = damaged_.contains(*at);
    if (damaged ? kept == 0 : kept < keep) {
      kept += !damaged;
      continue;
    }
    status = vfs_->Remove(PathOf(SnapshotFileName(*at)));
    if (!status.ok()) return status;
    damaged_.erase(*at);
  }
  if (!writing_[false]) status = RemoveIfThere(vfs_, PathOf(kLocal));
  if (status.ok() && !writing_[true] && !indexes->empty()) {
    std::optional<SnapshotReader::Damage> damage;
    auto part = SnapshotReader::Open(vfs_, PathOf(kReceivedSnapshot), &damage);
    if (damage.has_value() ||
        (part.ok() && (*part)->header().id.last.index <= indexes->back())) {
      status = RemoveIfThere(vfs_, PathOf(kReceivedSnapshot));
    } else if (!part.ok() && !absl::IsNotFound(part.status())) {
      status = part.status();
    }
  }
  return status.ok() ? vfs_->SyncDir(dir_) : status;
}

}  // namespace raregistry::raft::storage
