#include "registry/past/node_room.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/limits.h"
#include "raft/storage/archive/archive.h"
#include "raft/storage/archive/archive_view.h"
#include "raft/storage/format/snapshot_format.h"

namespace raregistry::registry {

absl::StatusOr<NodeRoom> NodeRoom::Of(raft::storage::Vfs* vfs,
                                      const std::string& data_dir,
                                      FreeBytes free_bytes) {
  raft::storage::ArchiveView view(vfs);
  const std::string folder = data_dir + "/snapshots";
  auto names = view.List(folder);
  if (absl::IsNotFound(names.status())) names.emplace();
  if (!names.ok()) return names.status();
  uint64_t snapshot_bytes = 0;  // of the newest snapshot
  for (const std::string& name : *names) {
    if (!raft::storage::ParseSnapshotFileName(name).has_value()) continue;
    const auto file = view.Open(absl::StrCat(folder, "/", name),
                                raft::storage::OpenMode::kRead);
    const auto size = file.ok() ? (*file)->Size() : file.status();
    if (!size.ok() && !absl::IsNotFound(size.status())) return size.status();
    snapshot_bytes = size.value_or(snapshot_bytes);
  }
  // The archive yields below `free_bytes` plus two snapshots. The rest is for
  // the snapshot and the segments that the node may be about to write.
  NodeRoom room;
  room.reserved_bytes_ = raft::storage::ArchiveLimits().free_bytes +
                         3 * snapshot_bytes + 2 * raft::kWalSegmentBytes;
  room.free_bytes_ = std::move(free_bytes);
  return room;
}

absl::Status NodeRoom::Check(uint64_t bytes) const {
  if (free_bytes_() >= reserved_bytes_ + bytes) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("the output shares a disk with the node, which needs ",
                   reserved_bytes_ >> 20,
                   " MiB of free space to keep its past and accept writes; the "
                   "output would leave less, so write to another disk"));
}

}  // namespace raregistry::registry
