// PastReader computes the state at an earlier revision from a snapshot and the
// Raft log entries after it. It takes no lock and writes nothing, so the node
// that owns the files may be running.
#ifndef RAREGISTRY_REGISTRY_PAST_PAST_READER_H_
#define RAREGISTRY_REGISTRY_PAST_PAST_READER_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/disk.h"
#include "raft/base/snapshot_name.h"
#include "raft/storage/archive/marks.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/vfs.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

struct PastState {
  StateMachine machine;
  raft::Term term;      // of the last entry
  std::string members;  // encoded; empty means the initial members
};

// Consecutive revisions that can be computed. All bounds are inclusive.
struct PastRange {
  using Visit = std::function<void(const raft::Entry&)>;

  bool IsCommitted(Revision revision) const {
    return first <= revision && revision <= committed;
  }

  Revision first;
  Revision committed;  // Nothing proves that later entries were committed.
  Revision last;
  // Ascending, from `first` on. Index 0 stands for the empty state.
  std::vector<raft::SnapshotName> snapshots;
  std::function<absl::Status(Revision after, Revision through, const Visit&)>
      read;
  raft::Term last_term = {};  // of the log's last entry; 0 if unknown
};

// What a data directory, a backup or a recording contains.
struct PastContents {
  raft::ClusterId cluster;
  raft::FoundingId founding;  // 0 if unknown, as for a backup
  raft::NodeId node;
  std::vector<PastRange> ranges;  // ascending, with a gap after each
  std::vector<raft::storage::Mark> marks;
  std::vector<std::string> problems;  // such as corrupt or foreign files
  std::function<absl::StatusOr<PastState>(Revision snapshot)> load;
};

class PastReader {
 public:
  // Called now and then with the revision that a long read has reached.
  using Progress = std::function<void(Revision)>;
  // The functions are optional, and are called around each entry.
  struct Visitor {
    PastRange::Visit before;
    std::function<void(const raft::Entry&, const CommandReply&)> after;
  };

  // `vfs` is the plain file system, and must outlive the reader. The reader
  // does not see what the node writes later.
  static absl::StatusOr<PastReader> OpenDirectory(
      raft::storage::Vfs* vfs, const std::string& dir,
      const Progress& progress = nullptr);
  // For a copy whose identity file is not written yet.
  static absl::StatusOr<PastReader> OpenDirectoryOf(
      const raft::storage::Identity& identity, raft::storage::Vfs* vfs,
      const std::string& dir, const Progress& progress = nullptr);
  static absl::StatusOr<PastReader> OpenBackup(raft::storage::Vfs* vfs,
                                               const std::string& path);
  explicit PastReader(PastContents contents, Progress progress = nullptr)
      : contents_(std::move(contents)), progress_(std::move(progress)) {}

  const PastContents& contents() const { return contents_; }
  const std::vector<PastRange>& ranges() const { return contents_.ranges; }
  // Takes the directory's current marks, which may prove the newest entries.
  void UpdateMarks(std::vector<raft::storage::Mark> marks);
  // Also offers the revisions after each range's `committed`.
  void AllowUncommitted() { uncommitted_ = true; }
  Revision EndOf(const PastRange& range) const {
    return uncommitted_ ? range.last : range.committed;
  }

  // Returns OutOfRange, which names the nearest revisions, if `revision` is not
  // offered. Other errors mean that a file is corrupt or has just expired.
  absl::StatusOr<PastState> StateAt(Revision revision) const;
  // Applies the entries up to `through`, which must be in the state's range.
  // After an error, the state must not be used.
  absl::Status Advance(PastState* state, Revision through,
                       const Visitor& visitor = {}) const;

 private:
  absl::StatusOr<const PastRange*> RangeOf(Revision revision) const;

  PastContents contents_;
  Progress progress_;
  bool uncommitted_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PAST_PAST_READER_H_
