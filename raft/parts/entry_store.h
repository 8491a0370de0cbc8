// EntryStore is the memory of the Raft log: a queue of entries in large blocks.
//
// The log grows while the state does. With an allocation for each entry, the
// two would share every page, and compacting the log would free none.
#ifndef RAREGISTRY_RAFT_PARTS_ENTRY_STORE_H_
#define RAREGISTRY_RAFT_PARTS_ENTRY_STORE_H_

#include <cstddef>
#include <memory>
#include <vector>

#include "raft/base/bytes.h"
#include "raft/io/message.h"

namespace raregistry::raft {

// Copies small payloads into shared blocks. A block is freed with the last
// payload in it. Blocks grow with use, so a short log stays small.
class PayloadPacker {
 public:
  static constexpr size_t kBlockBytesMax = 256 << 10;

  PayloadPacker() = default;
  // A copy starts a block of its own, because a block has only one writer.
  PayloadPacker(const PayloadPacker&) noexcept {}
  PayloadPacker& operator=(const PayloadPacker&) noexcept { return *this; }

  Bytes Pack(Bytes payload);

 private:
  std::shared_ptr<char[]> block_;
  size_t capacity_ = 0;
  size_t used_ = 0;
  size_t total_ = 0;  // of all payloads so far
};

class EntryStore {
 public:
  static constexpr size_t kSegmentEntries = 4096;

  size_t size() const { return size_; }
  // The reference is valid until the next change.
  const Entry& operator[](size_t position) const {
    position += removed_;
    return segments_[position / kSegmentEntries][position % kSegmentEntries];
  }

  void PushBack(Entry entry);
  // Both require count <= size().
  void PopBack(size_t count);
  void PopFront(size_t count);

 private:
  std::vector<std::vector<Entry>> segments_;  // all but the last one are full
  size_t removed_ = 0;  // from the front of the first segment
  size_t size_ = 0;
  PayloadPacker packer_;
};

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_PARTS_ENTRY_STORE_H_
