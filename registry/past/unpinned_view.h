// UnpinnedView is an ArchiveView that keeps no file open between two calls. An
// open file keeps its disk space after it is deleted, so otherwise:
//   a reader stops in a snapshot, at a full pipe or after Ctrl-Z
//   the disk fills; the node deletes its archive, but that space stays in use
//   the node refuses a write
#ifndef RAREGISTRY_REGISTRY_PAST_UNPINNED_VIEW_H_
#define RAREGISTRY_REGISTRY_PAST_UNPINNED_VIEW_H_

#include <memory>
#include <string>

#include "raft/storage/archive/archive_view.h"

namespace raregistry::registry {

// A file stays readable when the node archives or packs it. Once the node has
// deleted the file, reading returns NotFound.
class UnpinnedView : public raft::storage::ArchiveView {
 public:
  // `vfs` must outlive this object, and this object must outlive its files.
  explicit UnpinnedView(Vfs* vfs);

  absl::StatusOr<std::unique_ptr<raft::storage::File>> Open(
      const std::string& path, raft::storage::OpenMode mode) override;

 private:
  const std::unique_ptr<Vfs> reopening_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PAST_UNPINNED_VIEW_H_
