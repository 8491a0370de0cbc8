// NodeRoom keeps a command's output from taking the disk space of the node
// whose past the command reads.
#ifndef RAREGISTRY_REGISTRY_PAST_NODE_ROOM_H_
#define RAREGISTRY_REGISTRY_PAST_NODE_ROOM_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "raft/storage/format/vfs.h"

namespace raregistry::registry {

class NodeRoom {
 public:
  // Returns the free space that the output shares with the node, or UINT64_MAX
  // if the output goes to another disk.
  using FreeBytes = std::function<uint64_t()>;

  // Allows any output.
  NodeRoom() = default;
  static absl::StatusOr<NodeRoom> Of(raft::storage::Vfs* vfs,
                                     const std::string& data_dir,
                                     FreeBytes free_bytes);

  // Call this before each write. Returns ResourceExhausted if so many more
  // bytes could make the node delete its past, or refuse a write.
  absl::Status Check(uint64_t bytes) const;
  uint64_t reserved_bytes() const { return reserved_bytes_; }

 private:
  uint64_t reserved_bytes_ = 0;
  FreeBytes free_bytes_ = [] { return UINT64_MAX; };
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PAST_NODE_ROOM_H_
