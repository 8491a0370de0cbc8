// WalReader reads the write-ahead log of a node that may be running. Unlike
// RecoverWal, it holds only one record in memory, and does not judge whether
// the node could start from the log.
#ifndef RAREGISTRY_RAFT_STORAGE_WAL_READER_H_
#define RAREGISTRY_RAFT_STORAGE_WAL_READER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "raft/io/raft_io.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/format/wal_format.h"
#include "raft/storage/record_scan.h"

namespace raregistry::raft::storage {

struct WalPart;

class WalReader {
 public:
  // `vfs` must outlive this object.
  WalReader(Vfs* vfs, std::string dir, WalOwner owner)
      : vfs_(vfs), dir_(std::move(dir)), owner_(owner) {}

  // Lists the segments, and opens the oldest ones, so that they stay readable
  // when the node deletes them. It reads nothing.
  absl::Status Open();
  // Finds the extent of the log, which ends before the first record that is
  // incomplete or corrupt. Call it once, after Open.
  absl::Status Scan();
  // Replaces Open and Scan for a log that may have gaps. Returns its unbroken
  // parts, oldest first, which keep no file open. A part ends where a snapshot
  // has replaced the log, or at a missing segment, or at one that `problems`
  // describes.
  absl::StatusOr<std::vector<WalPart>> ScanParts(
      std::vector<std::string>* problems,
      const std::function<void(Index)>& progress);

  // The log has the entries after before(), through state().last_index.
  Index before() const { return before_; }
  const WalState& state() const { return state_; }
  // Where a snapshot has last replaced the log; see SegmentHeader.
  EntryId base() const { return base_; }

  // Visits the entries after `after` through `through`, in order, as Scan has
  // found them. Returns DataLoss if one is missing.
  absl::Status Read(Index after, Index through,
                    const std::function<void(const Entry&)>& visit);

 private:
  struct Segment {
    uint64_t sequence = 0;
    std::shared_ptr<File> file;  // null: it is opened for each use
    SegmentHeader header;
    uint64_t end = UINT64_MAX;  // later bytes are not part of the log
    Index last_index;           // of the log, at the end of this segment
  };
  // The record with this number removed the entries from `from` on.
  struct Truncation {
    uint64_t record = 0;
    Index from;
  };

  absl::StatusOr<std::shared_ptr<File>> FileOf(const Segment& segment);
  absl::Status ReadHeaders();
  absl::Status ReadHeader(Segment* segment);
  absl::Status ListReadable(std::vector<std::string>* problems);
  absl::Status ScanNext(Segment segment, std::vector<EntryId>* terms);
  // Sets `clean` if it has reached the end of the segment's records.
  absl::Status ReadRecords(const Segment& segment, const RecordVisitor& visit,
                           bool* clean = nullptr);
  bool Follow(const RecordHeader& header, const Persist& persist);

  Vfs* const vfs_;
  const std::string dir_;
  const WalOwner owner_;
  std::vector<Segment> segments_;
  std::vector<Truncation> truncations_;  // ascending in both fields
  Index before_;
  EntryId base_;
  WalState state_;
};

struct WalPart {
  // Returns 0 if the part has no entry at `index`.
  Term TermAt(Index index) const;

  WalReader log;
  std::vector<EntryId> terms;  // the first entry of each term
};

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_WAL_READER_H_
