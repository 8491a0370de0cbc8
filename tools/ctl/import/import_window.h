// ImportWindow decides how many lines an import has in flight. Large batches
// are cheaper for the cluster. But each line's timeout runs while it waits, for
// example under a quota, and large messages fill the queues of a node.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_WINDOW_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_WINDOW_H_

#include <algorithm>
#include <cstddef>

#include "raft/base/types.h"
#include "registry/protocol/values.h"

namespace raregistry::tools::registryctl {

class ImportWindow {
 public:
  static constexpr size_t kMin = 256;
  static constexpr size_t kMax = registry::kReplyWindow - 1;
  // Lines per write to the socket. If the whole window went out at once, the
  // client and the cluster would take turns instead of working in parallel.
  static constexpr size_t kBatch = 256;
  static constexpr size_t kSmallValueBytes = 1024;

  explicit ImportWindow(raft::Duration timeout)
      : fast_(std::min(timeout.value() / 16, raft::Millis(500).value())) {}

  size_t size() const { return size_; }
  // For files with large values, and for duplicate registries, whose lookups
  // return every holder.
  void KeepSmall() { size_ = limit_ = kMin; }
  void OnResponse(bool registered, raft::Duration took) {
    size_ = registered && took <= fast_ ? std::min(size_ + 1, limit_) : kMin;
  }

 private:
  raft::Duration fast_;
  size_t size_ = kMin;
  size_t limit_ = kMax;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_WINDOW_H_
