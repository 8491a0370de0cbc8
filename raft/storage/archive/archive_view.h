// Reads the archive of a node that may be running. See ../FORMAT.md.
#ifndef RAREGISTRY_RAFT_STORAGE_ARCHIVE_ARCHIVE_VIEW_H_
#define RAREGISTRY_RAFT_STORAGE_ARCHIVE_ARCHIVE_VIEW_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "raft/storage/format/vfs.h"

namespace raregistry::raft::storage {

inline constexpr std::string_view kArchivedSuffix = ".old";
// Whether `name` is that of an archived segment or snapshot.
bool IsArchivedName(std::string_view name);

// What last made the node delete the oldest part of its past.
enum class CoverageLimit : uint8_t {
  kNone,          // nothing has expired, or the node never kept an archive
  kAge,           // past_hours
  kBytes,         // past_mib
  kSnapshotSize,  // one snapshot alone exceeds past_mib
  kFreeSpace,
  kDisabled,
};
// `names` are those of the files in the directory `past`.
CoverageLimit CoverageLimitAmong(const std::vector<std::string>& names);
CoverageLimit ReadCoverageLimit(Vfs* vfs, const std::string& data_dir);
absl::Status WriteCoverageLimit(Vfs* vfs, const std::string& data_dir,
                                CoverageLimit limit);

// A packed segment is this header, followed by the packed parts of the segment.
std::string PackedHeader(uint64_t segment_bytes);
std::string PackZeros(std::string_view part);

// Shows archived files, expanded, under their original names beside the live
// files. Segment numbers can have gaps, and a listed file can expire before it
// is opened. All changes fail with PermissionDenied.
class ArchiveView : public Vfs {
 public:
  // `vfs` must outlive this object.
  explicit ArchiveView(Vfs* vfs) : vfs_(vfs) {}

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path,
                                             OpenMode mode) override;
  absl::StatusOr<std::vector<std::string>> List(
      const std::string& path) override;
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& path) override;
  absl::Status MakeDir(const std::string& path) override;
  absl::Status SyncDir(const std::string& path) override;
  absl::StatusOr<std::unique_ptr<Lock>> LockDir(
      const std::string& path) override;

 private:
  Vfs* const vfs_;
};

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_ARCHIVE_ARCHIVE_VIEW_H_
