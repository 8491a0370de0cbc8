// MarkWriter writes and expires the mark files of an Archive.
#ifndef RAREGISTRY_RAFT_STORAGE_ARCHIVE_MARK_WRITER_H_
#define RAREGISTRY_RAFT_STORAGE_ARCHIVE_MARK_WRITER_H_

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/storage/archive/archive.h"

namespace raregistry::raft::storage {

class MarkWriter {
 public:
  MarkWriter(Vfs* vfs, std::string data_dir, const ArchiveLimits& limits)
      : vfs_(vfs), dir_(std::move(data_dir)), limits_(limits) {}

  void Observe(const Observation& observation);
  absl::Status Flush();
  // Deletes old files. Returns an index before which all states are too old.
  Index Expire();

  // Indexes that are a quarter of the age limit apart have different periods.
  uint64_t PeriodOf(Index index) const;
  // The time since the first mark at or after `index`.
  Duration AgeOf(Index index);
  uint64_t bytes() const;

 private:
  struct MarkFile {
    uint64_t number = 0;
    uint64_t bytes = 0;
    int64_t begin_ms = 0;
    Mark last;
    int64_t covered_ms = 0;  // by all its marks
  };

  int64_t FileMs() const;
  absl::Status Load();
  absl::Status Write(const Mark& mark);
  // With `grown`, `mark` replaces the last mark.
  void Remember(const Mark& mark, bool grown);
  int64_t TrustedMs() const;

  Vfs* const vfs_;
  const std::string dir_;
  const ArchiveLimits limits_;
  std::optional<ClusterId> cluster_;  // set by Load
  std::vector<MarkFile> files_;
  Observation latest_;
  std::vector<Mark> pending_;  // The last mark stays, because it can grow.
  // The last written marks, as far back as the patience with the clock reaches,
  // and the running time that they stand for.
  std::deque<Mark> recent_;
  int64_t recent_ms_ = 0;
  // AgeOf has looked up this file number and index, and found `aged_ms_`.
  std::pair<uint64_t, Index> aged_;
  int64_t aged_ms_ = 0;
};

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_ARCHIVE_MARK_WRITER_H_
