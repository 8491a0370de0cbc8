#include "raft/storage/wal.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/check.h"
#include "raft/storage/format/identity.h"

namespace raregistry::raft::storage {
namespace {

// A buffer larger than this is given back after use.
constexpr size_t kBufferKeptBytes = 4 << 20;
// A start on a full disk takes this part of a segment, or of that, and so on so
// many times: 256 KiB at last, instead of 16 MiB.
constexpr uint64_t kSmallerBy = 4;
constexpr int kTimesSmaller = 3;

}  // namespace

absl::StatusOr<std::unique_ptr<Wal>> Wal::Start(
    Vfs* vfs, std::string dir, const StorageOptions& options,
    SegmentHeader header, std::span<const Persist> first_batch,
    std::vector<SegmentStart> older, LogIndex index) {
  CHECK_GE(options.block_bytes, kBlockBytesMin);
  CHECK_EQ(options.block_bytes % kBlockBytesMin, 0u);
  auto wal = std::unique_ptr<Wal>(new Wal(vfs, std::move(dir), options));
  wal->segments_ = std::move(older);
  wal->index_ = std::move(index);
  absl::StatusOr<std::vector<std::string>> names = vfs->List(wal->dir_);
  if (!names.ok()) return names.status();
  // Release 1.6 wrote zeros to the spare, and ignored a failed sync. Batches in
  // those blocks would be lost at a reboot, and nothing identifies such a file.
  if (std::ranges::find(*names, kOldSpareSegment) != names->end()) {
    absl::Status removed = vfs->Remove(wal->PathOf(kOldSpareSegment));
    // Some file systems free the space only when the deletion is durable.
    if (removed.ok()) removed = vfs->SyncDir(wal->dir_);
    if (!removed.ok() && !absl::IsResourceExhausted(removed)) return removed;
  }
  wal->spare_ = std::ranges::find(*names, kSpareSegment) != names->end();
  if (std::ranges::find(*names, kReserveSegment) != names->end()) {
    auto file = vfs->Open(wal->PathOf(kReserveSegment), OpenMode::kRead);
    const auto size = file.ok() ? (*file)->Size() : file.status();
    if (!size.ok()) return size.status();
    wal->reserve_ = *size;
  }
  absl::Status started =
      wal->StartSegment(header, first_batch, options.segment_bytes);
  // A node that cannot start again because its disk is full serves no reads,
  // and nobody could remove anything.
  if (absl::IsResourceExhausted(started)) {
    started = wal->StartSmaller(header, first_batch);
  }
  if (!started.ok()) return started;
  return wal;
}

// What the old segment did not use is given back only when there is a new one.
// That is not full at once:
//   the last batch has 1 MiB, the disk 1.1 MiB; the segment takes that batch,
//   and nothing more; the next one needs 16 MiB; nobody can be elected
absl::Status Wal::StartSmaller(const SegmentHeader& header,
                               std::span<const Persist> first_batch) {
  absl::Status status;
  uint64_t bytes = options_.segment_bytes;
  const uint64_t least = options_.block_bytes + BatchBytes(first_batch) +
                         options_.start_room_bytes();
  for (int i = 0; i < kTimesSmaller; ++i) {
    bytes /= kSmallerBy;
    status = StartSegment(header, first_batch, std::max(bytes, least));
    if (!absl::IsResourceExhausted(status)) return status;
  }
  if (reserve_ == 0) return status;
  return StartSegment(header, first_batch, reserve_, /*on_reserve=*/true);
}

std::string Wal::PathOf(const std::string& name) const {
  return absl::StrCat(dir_, "/", name);
}

absl::Status Wal::Append(std::span<const Persist> batch) {
  if (!halted_.ok()) {
    return absl::FailedPreconditionError(absl::StrCat(
        dir_, ": nothing is written after an error: ", halted_.message()));
  }
  if (batch.empty()) return absl::OkStatus();
  for (size_t i = batch.size(); i-- > 0;) {
    if (batch[i].base != EntryId()) {
      return StartAfter(batch[i].base, batch.subspan(i));
    }
  }

  const uint64_t batch_end =
      end_ + RoundUp(BatchBytes(batch), options_.block_bytes);
  if (batch_end > size_) {
    SegmentHeader next = header_;
    next.sequence = header_.sequence + 1;
    next.previous_end = end_;
    next.state = state_;
    return Roll(next, batch, /*needed=*/state_.last_index > released_);
  }

  WalState state = state_;
  buffer_.clear();
  EncodeBatch(batch, end_, header_.owner, header_.sequence, &state, &buffer_);
  PadAndZeroAhead(end_, batch);
  absl::Status status = file_->Write(end_, buffer_);
  if (status.ok()) status = file_->Sync();
  if (!status.ok()) return Halt(status);
  NoteBatch(end_, state_, batch);
  end_ = batch_end;
  zeroed_ = std::max(zeroed_, end_);
  state_ = state;
  refused_ = false;
  if (buffer_.capacity() > kBufferKeptBytes) std::string().swap(buffer_);
  return absl::OkStatus();
}

// `state` is that before the batch, which is durable in the current segment.
void Wal::NoteBatch(uint64_t offset, WalState state,
                    std::span<const Persist> batch) {
  for (const Persist& record : batch) {
    index_.Note(header_, offset, state.last_index, record);
    offset += BatchBytes({&record, 1});
    Advance(record, &state);
  }
}

absl::StatusOr<std::vector<Entry>> Wal::Read(Index after, Index through,
                                             uint64_t bytes) const {
  if (after >= state_.last_index) {
    return absl::OutOfRangeError(dir_ + " was truncated");
  }
  return index_.Read(vfs_, dir_, after, std::min(through, state_.last_index),
                     bytes);
}

absl::Status Wal::Seal() {
  // The header of a segment already proves its first batch.
  if (!halted_.ok() || short_of_room() || end_ == header_.synced_end) {
    return absl::OkStatus();
  }
  const Persist same{.term = state_.term, .vote = state_.vote};
  return Append({&same, 1});
}

absl::Status Wal::StartAfter(EntryId base, std::span<const Persist> batch) {
  std::vector<Persist> records(batch.begin(), batch.end());
  records.front().base = {};
  SegmentHeader next = header_;
  next.sequence = header_.sequence + 1;
  next.previous_end = end_;
  next.state = state_;
  next.state.last_index = base.index;
  next.base = base;
  return Roll(next, records, /*needed=*/false);
}

absl::Status Wal::Roll(const SegmentHeader& header,
                       std::span<const Persist> first_batch, bool needed) {
  absl::Status status =
      StartSegment(header, first_batch, options_.segment_bytes);
  // A smaller one only when a snapshot covers all that there is: the segment
  // before, which may hold the room that is missing, goes once there is a next.
  // Else what room is left is the snapshot's that lets the log go:
  //   a follower takes 20 MB in a second, in smaller and smaller segments;
  //   there is no room for a snapshot any more, and so there never will be
  if (absl::IsResourceExhausted(status) && !needed) {
    status = StartSmaller(header, first_batch);
  }
  refused_ = absl::IsResourceExhausted(status);
  if (!status.ok()) return status;
  status = HoldRoom();
  return status.ok() ? status : Halt(status);
}

// A segment is not needed any more when the next one begins behind no more than
// `through`: what it holds up to there is covered, and what it held beyond was
// removed again before the next one began. (What is removed later is beyond
// `through`, which is committed.) Oldest first, and each removal durable before
// the next: else a crash could bring back an older one alone, and the log would
// have a gap.
absl::Status Wal::Release(Index through) {
  released_ = std::max(released_, through);
  if (more_to_release()) {
    index_.ReleaseBefore(segments_[1].sequence);
    // Gone already, if the sync after it failed the last time.
    absl::Status status =
        RemoveIfThere(vfs_, PathOf(SegmentName(segments_.front().sequence)));
    if (status.ok()) status = vfs_->SyncDir(dir_);
    if (!status.ok()) return status;
    segments_.erase(segments_.begin());
  }
  if (!halted_.ok()) return absl::OkStatus();
  return HoldRoom();
}

// The small one first: what is left may do for that alone.
absl::Status Wal::HoldRoom() {
  absl::Status status = HoldReserve();
  if (status.ok() && !spare_) {
    status =
        Hold(kSpareSegment,
             RoundUp(options_.segment_bytes, options_.block_bytes), &spare_);
    if (spare_) refused_ = false;  // there is more room than there was then
  }
  return status;
}

// As much of it as there is room for: each start on a full disk, which takes
// it, leaves some blocks less. A small one is made anew when there is room
// again.
absl::Status Wal::HoldReserve() {
  uint64_t size = options_.reserve_bytes();
  if (reserve_ >= size || (reserve_ > 0 && !spare_)) return absl::OkStatus();
  reserve_ = 0;
  absl::Status status;
  for (int i = 0; i <= kTimesSmaller && status.ok() && reserve_ == 0; ++i) {
    bool held = false;
    status = Hold(kReserveSegment, size, &held);
    if (held) reserve_ = size;
    size = RoundUp(size / kSmallerBy, options_.block_bytes);
  }
  return status;
}

// No room is no error: *held tells. Durable, because a node that comes back on
// a full disk needs it. A start trusts the name, so that comes after the sync.
absl::Status Wal::Hold(const char* name, uint64_t size, bool* held) {
  const std::string path = PathOf(kTemporarySegment);
  absl::Status status = RemoveIfThere(vfs_, PathOf(name));
  if (status.ok()) status = RemoveIfThere(vfs_, path);
  if (absl::IsResourceExhausted(status)) return absl::OkStatus();
  if (!status.ok()) return status;
  absl::StatusOr<std::unique_ptr<File>> file =
      vfs_->Open(path, OpenMode::kCreate);
  status = file.status();
  if (status.ok()) status = (*file)->Preallocate(size);
  if (status.ok()) status = (*file)->Sync();
  if (status.ok()) status = vfs_->Rename(path, PathOf(name));
  const bool renamed = status.ok();
  if (renamed) status = vfs_->SyncDir(dir_);
  *held = status.ok();
  if (*held) return status;
  // The file takes up space.
  if (file.ok()) *file = nullptr;
  const absl::Status removed =
      RemoveIfThere(vfs_, renamed ? PathOf(name) : path);
  return absl::IsResourceExhausted(status) ? removed : status;
}

// Ends buffer_, which is to be written at `begin`, on a block boundary; and
// when it reaches into blocks never written before, goes on with zeros for a
// stretch. Preallocated blocks must be marked as written in the file system's
// own journal at their first sync, which makes that sync slower by a third;
// this way one sync in several pays for all of them. After one small entry, as
// from a single client, the stretch is short, to keep that sync fast.
void Wal::PadAndZeroAhead(uint64_t begin, std::span<const Persist> batch) {
  constexpr uint64_t kBlocksAhead = 6;
  buffer_.resize(RoundUp(buffer_.size(), options_.block_bytes), '\0');
  const uint64_t end = begin + buffer_.size();
  if (end <= zeroed_) return;
  zeroed_ = std::min(size_, end + options_.zero_ahead_bytes);
  if (batch.size() == 1 && batch[0].entries.size() <= 1 &&
      buffer_.size() <= options_.block_bytes) {
    zeroed_ = std::min(zeroed_, end + kBlocksAhead * options_.block_bytes);
  }
  buffer_.resize(zeroed_ - begin, '\0');
}

// The new segment is complete and durable, first batch included, before it gets
// a name that recovery looks at; the name is durable before anyone hears of the
// batch. So a crash leaves either no new segment or a whole one.
absl::Status Wal::StartSegment(SegmentHeader header,
                               std::span<const Persist> first_batch,
                               uint64_t segment_bytes, bool on_reserve) {
  const uint64_t block = options_.block_bytes;
  const uint64_t end = block + RoundUp(BatchBytes(first_batch), block);
  const uint64_t size = std::max(RoundUp(segment_bytes, block), end);
  std::unique_ptr<File> file;
  absl::Status status = PrepareTemporary(size, on_reserve, &file);
  if (absl::IsResourceExhausted(status)) return status;

  const uint64_t old_size = std::exchange(size_, size);
  const uint64_t old_zeroed = std::exchange(zeroed_, 0);
  header.block_bytes = options_.block_bytes;
  header.synced_end = end;
  header.segment_bytes = size;
  WalState state = header.state;
  buffer_ = EncodeSegmentHeader(header);
  buffer_.resize(block, '\0');
  EncodeBatch(first_batch, block, header.owner, header.sequence, &state,
              &buffer_);
  PadAndZeroAhead(0, first_batch);

  if (status.ok()) status = file->Write(0, buffer_);
  if (status.ok()) status = file->Sync();
  if (absl::IsResourceExhausted(status)) {
    // A file system that promised the room and does not have it. Nothing has
    // happened to the log; and what was written must not be found again.
    file.reset();
    (void)vfs_->Remove(PathOf(kTemporarySegment));
    size_ = old_size;
    zeroed_ = old_zeroed;
    return status;
  }
  if (status.ok()) {
    status = vfs_->Rename(PathOf(kTemporarySegment),
                          PathOf(SegmentName(header.sequence)));
  }
  if (status.ok()) status = vfs_->SyncDir(dir_);
  if (!status.ok()) return Halt(status);

  // Gives back what the old segment did not use. If this is lost or fails, the
  // loss is disk space; the log ends at previous_end whatever lies behind it.
  if (file_ != nullptr) (void)file_->Truncate(end_);
  if (file_ != nullptr && header.base != header_.base) index_ = {};
  file_ = std::move(file);
  if (segments_.empty() || segments_.back().sequence != header.sequence) {
    segments_.push_back({header.sequence, header.state.last_index});
  }
  header_ = header;
  NoteBatch(block, header.state, first_batch);
  end_ = end;
  state_ = state;
  return absl::OkStatus();
}

// An empty file of `size` bytes, which are its own. ResourceExhausted: nothing
// has changed.
absl::Status Wal::PrepareTemporary(uint64_t size, bool on_reserve,
                                   std::unique_ptr<File>* file) {
  const std::string path = PathOf(kTemporarySegment);
  absl::Status status = RemoveIfThere(vfs_, path);
  if (!status.ok()) return status;
  if (on_reserve || spare_) {
    status = TakeHeld(on_reserve ? kReserveSegment : kSpareSegment, size, file);
    if (*file == nullptr) return status;
    if (on_reserve) {
      reserve_ = 0;
    } else {
      spare_ = false;
    }
    return status;
  }
  absl::StatusOr<std::unique_ptr<File>> created =
      vfs_->Open(path, OpenMode::kCreate);
  if (!created.ok()) return created.status();
  status = (*created)->Preallocate(size);
  if (absl::IsResourceExhausted(status)) {
    created->reset();
    (void)vfs_->Remove(path);
  }
  *file = *std::move(created);
  return status;
}

// It gets the other name, durably, before the header is written to it.
// Else:
//   spare becomes next.tmp, is written, becomes segment 7; power cut before the
//   folder is synced; of the changes of names only the last one is kept
//   the spare and segment 7 are one file; the start takes the spare and writes
//   over it; power cut: a segment with a name has half a header
// or, cut short before that: the spare holds half a batch, which is found again
// behind the first batch of the segment that it becomes the next time.
absl::Status Wal::TakeHeld(const char* name, uint64_t size,
                           std::unique_ptr<File>* file) {
  absl::StatusOr<std::unique_ptr<File>> opened =
      vfs_->Open(PathOf(name), OpenMode::kReadWrite);
  if (!opened.ok()) return opened.status();
  const absl::StatusOr<uint64_t> before = (*opened)->Size();
  if (!before.ok()) return before.status();
  // For a large batch; or it is of an earlier life with other options, or of an
  // earlier release that crashed before its sync.
  absl::Status status = (*opened)->Preallocate(size);
  if (!status.ok()) {
    // A file system may keep what it did give, up to the last block of the
    // disk.
    (void)(*opened)->Truncate(*before);
    return status;
  }
  status = vfs_->Rename(PathOf(name), PathOf(kTemporarySegment));
  if (status.ok()) status = vfs_->SyncDir(dir_);
  *file = *std::move(opened);
  return status;
}

// No error of a write or sync is survivable, disk full included: the state of
// the bytes is unknown, and a second sync would say OK whatever happened.
absl::Status Wal::Halt(const absl::Status& why) {
  halted_ = absl::IsResourceExhausted(why)
                ? absl::UnknownError(
                      absl::StrCat("in the middle of a write: ", why.message()))
                : why;
  return halted_;
}

absl::Status CreateFirstSegment(Vfs* vfs, const std::string& dir,
                                const WalOwner& owner) {
  StorageOptions options;
  options.segment_bytes = options.block_bytes;
  options.zero_ahead_bytes = 0;
  return Wal::Start(vfs, dir, options, SegmentHeader{.owner = owner}, {})
      .status();
}

}  // namespace raregistry::raft::storage
