// LogIndex finds entries in the segments of the write-ahead log. It remembers
// the first record of each segment, each record that truncates the log, and a
// few dozen further records per segment.
#ifndef RAREGISTRY_RAFT_STORAGE_LOG_INDEX_H_
#define RAREGISTRY_RAFT_STORAGE_LOG_INDEX_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/io/raft_io.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {

class LogIndex {
 public:
  // Call this for each record, in order. The log ended at `last` before it.
  void Note(const SegmentHeader& segment, uint64_t offset, Index last,
            const Persist& record);
  // The segments before `sequence` are gone.
  void ReleaseBefore(uint64_t sequence);

  // See Storage::Read. `dir` holds the segments.
  absl::StatusOr<std::vector<Entry>> Read(Vfs* vfs, const std::string& dir,
                                          Index after, Index through,
                                          uint64_t bytes) const;

 private:
  // The records from here on have the entries from `first` up to the next
  // place. Any later entries in them have been replaced.
  struct Place {
    Index first;
    uint64_t sequence = 0;
    uint64_t offset = 0;
    bool jumps = false;  // It begins a segment, or truncates the log.
  };

  std::vector<Place> places_;  // sorted by `first`
  std::map<uint64_t, SegmentHeader> segments_;
};

// Visits the entries in (after, through], which `read` returns in pieces.
absl::Status ForEachEntry(
    const std::function<absl::StatusOr<std::vector<Entry>>(
        Index after, Index through, uint64_t bytes)>& read,
    Index after, Index through, const std::function<void(const Entry&)>& visit);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_LOG_INDEX_H_
