// Archive keeps the segments and snapshots that a node deletes, within limits,
// so that past states can be computed. It has no thread and reads no clock.
// Its errors never reach the node. See ../FORMAT.md.
#ifndef RAREGISTRY_RAFT_STORAGE_ARCHIVE_ARCHIVE_H_
#define RAREGISTRY_RAFT_STORAGE_ARCHIVE_ARCHIVE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "raft/base/types.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/archive/marks.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::raft::storage {

struct ArchiveLimits {
  // Zero in either deletes the archive.
  Duration age;
  uint64_t bytes = 0;
  // The archive may exceed `bytes` by so many times its largest snapshot, which
  // may be a live one.
  uint64_t snapshots = 0;
  // The archive leaves this much free, plus the size of two snapshots.
  uint64_t free_bytes = 256 << 20;
  // The padding that may exceed `bytes` while it waits to be packed.
  uint64_t backlog_bytes = 256 << 20;
  // One step packs this much of a segment.
  uint64_t step_bytes = 512 << 10;
  // Nothing expires because of a step of the clock until the node has run this
  // long with the new time. With zero, the clock is always trusted.
  Duration clock_patience = Millis(3'600'000);
};

// After SetLocks, any thread may use vfs(), Activate and active().
// Only the constructor, Step and vfs() use the disk.
class Archive {
 public:
  // Create it before each start of the node. `vfs` must outlive it.
  // `free_bytes` returns the free space of the disk, or UINT64_MAX.
  Archive(Vfs* vfs, std::string data_dir, ArchiveLimits limits,
          std::function<uint64_t()> free_bytes);
  ~Archive();

  // The Vfs for the node. It archives instead of deleting. On a full disk, it
  // deletes the archive and retries, except for syncs and writes to the log.
  // Its files must not be used after the archive is destroyed.
  Vfs* vfs();
  // A host with threads passes two functions that run their argument under a
  // lock. `counters` is never held while the disk is used. `steps` excludes
  // Step, whose open files hold space; it is the last resort on a full disk.
  using Locked = std::function<void(const std::function<void()>&)>;
  void SetLocks(Locked counters, Locked steps);

  // Call this as soon as the state has a record, message or timer. Until then,
  // nothing is kept or written. The directory remembers it.
  void Activate();
  bool active() const;

  // Call this every kMarkInterval, also without changes, and at shutdown.
  void Observe(const Observation& observation);
  // Writes the marks, enforces the limits, and packs a little. Call it after
  // Observe, and again after a pause while it returns true. After an error, the
  // next call tries again.
  absl::StatusOr<bool> Step();

  // As of the last step: the size of the archive, and how far back times reach.
  uint64_t bytes() const;
  Duration coverage() const;
  // As of the last step: the size that the archive may have.
  uint64_t bytes_max() const;
  // As of the last step: why the coverage is less than half of the age limit.
  // It is kNone unless files were deleted for size or space, in any life.
  CoverageLimit cut() const;
  // Whether cut() has become worth a warning since the last call. A limit that
  // keeps deleting files is worth only one.
  bool TakeNewCut();

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_ARCHIVE_ARCHIVE_H_
