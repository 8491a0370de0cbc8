// The write-ahead log's writer: batches of records into preallocated segments,
// with a spare one at hand, so that a full disk is met before the log needs
// room. Layout and reasons: FORMAT.md; reading it back: wal_recovery.h.
#ifndef RAREGISTRY_RAFT_STORAGE_WAL_H_
#define RAREGISTRY_RAFT_STORAGE_WAL_H_

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/io/raft_io.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/format/wal_format.h"
#include "raft/storage/log_index.h"
#include "raft/storage/storage.h"

namespace raregistry::raft::storage {

// Appends to the newest segment. Never writes over anything but zeros, and
// never to a file that recovery read: what it read stays as it was, and bytes
// that a crash left behind can never be taken for records later.
class Wal {
 public:
  // Begins with a new segment in `dir` that starts with `first_batch` (may be
  // empty); all of it is durable on return. `header.synced_end` is filled in.
  // A file of that name is replaced atomically. `header.block_bytes` and sizes
  // come from `options`; on a disk without room for that the first segment is a
  // smaller one, if need be on the room that was held for this. Only without
  // that the answer is ResourceExhausted. The segment takes the place of an
  // existing spare; Release creates a new one.
  static absl::StatusOr<std::unique_ptr<Wal>> Start(
      Vfs* vfs, std::string dir, const StorageOptions& options,
      SegmentHeader header, std::span<const Persist> first_batch,
      std::vector<SegmentStart> older = {}, LogIndex index = {});

  // See Storage::Append: one write, one sync; ResourceExhausted (only while
  // starting a new segment) leaves everything as it was. A persist with a base
  // begins a new segment: all of it, and of what follows it in the batch, or
  // nothing is there after a crash. What the batch holds before it is void.
  absl::Status Append(std::span<const Persist> batch);
  // See Storage::Read.
  absl::StatusOr<std::vector<Entry>> Read(Index after, Index through,
                                          uint64_t bytes) const;
  // See Storage::Seal.
  absl::Status Seal();
  // See Storage::Release.
  absl::Status Release(Index through);
  // See Storage::more_to_release.
  bool more_to_release() const {
    return released_ > Index(0) && segments_.size() >= 2 &&
           segments_[1].after <= released_;
  }
  // See Storage::short_of_room.
  bool short_of_room() const { return !spare_ || refused_; }

  const WalState& state() const { return state_; }
  uint64_t sequence() const { return header_.sequence; }
  uint64_t end() const { return end_; }  // offset of the next batch

 private:
  Wal(Vfs* vfs, std::string dir, const StorageOptions& options)
      : vfs_(vfs), dir_(std::move(dir)), options_(options) {}

  absl::Status StartSegment(SegmentHeader header,
                            std::span<const Persist> first_batch,
                            uint64_t segment_bytes, bool on_reserve = false);
  absl::Status StartSmaller(const SegmentHeader& header,
                            std::span<const Persist> first_batch);
  absl::Status StartAfter(EntryId base, std::span<const Persist> batch);
  // Ends with making the next spare: a segment has begun.
  // If nothing durable is `needed`, also in a smaller segment.
  absl::Status Roll(const SegmentHeader& header,
                    std::span<const Persist> first_batch, bool needed);
  std::string PathOf(const std::string& name) const;
  absl::Status PrepareTemporary(uint64_t size, bool on_reserve,
                                std::unique_ptr<File>* file);
  absl::Status TakeHeld(const char* name, uint64_t size,
                        std::unique_ptr<File>* file);
  absl::Status Hold(const char* name, uint64_t size, bool* held);
  absl::Status HoldReserve();
  absl::Status HoldRoom();
  absl::Status Halt(const absl::Status& why);
  void PadAndZeroAhead(uint64_t begin, std::span<const Persist> batch);
  void NoteBatch(uint64_t offset, WalState state,
                 std::span<const Persist> batch);

  Vfs* const vfs_;
  const std::string dir_;
  const StorageOptions options_;

  // All that are there, oldest first; the last one is being written.
  std::vector<SegmentStart> segments_;
  LogIndex index_;
  SegmentHeader header_;
  std::unique_ptr<File> file_;
  uint64_t size_ = 0;     // of the segment, preallocated
  uint64_t end_ = 0;      // everything below is durable
  uint64_t zeroed_ = 0;   // everything below was written, if only with zeros
  WalState state_;        // at end_
  Index released_;        // entries up to here may go; 0: none
  bool refused_ = false;  // the last batch, for want of room
  bool spare_ = false;    // there is a file of that name, with only zeros
  uint64_t reserve_ = 0;  // likewise, so many bytes
  absl::Status halted_;   // the first error after which nothing may be written
  std::string buffer_;    // kept for its capacity
};

// The first segment of a log, one block long, holding no record. For Format.
absl::Status CreateFirstSegment(Vfs* vfs, const std::string& dir,
                                const WalOwner& owner);

// The name under which a segment is prepared.
inline constexpr char kTemporarySegment[] = "next.tmp";
// The name of a segment's room that is held for the next one. Nothing is
// written to a file of this name, and a file gets it only after its sync.
inline constexpr char kSpareSegment[] = "spare2";
// Its name up to release 1.7. Such a file is never used.
inline constexpr char kOldSpareSegment[] = "spare";
// Likewise a small part of one, for a start on a full disk alone.
inline constexpr char kReserveSegment[] = "reserve";

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_WAL_H_
