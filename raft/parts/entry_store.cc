#include "raft/parts/entry_store.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::raft {

Bytes PayloadPacker::Pack(Bytes payload) {
  // This bounds the unused end of a block.
  constexpr size_t kPayloadsPerBlockMin = 16;
  const size_t size = payload.size();
  total_ += size;
  const size_t next_capacity = std::min(total_, kBlockBytesMax);
  if (size == 0 || size > next_capacity / kPayloadsPerBlockMin) return payload;
  if (size > capacity_ - used_) {
    capacity_ = next_capacity;
    block_ = std::make_shared_for_overwrite<char[]>(capacity_);
    used_ = 0;
  }
  char* const copy = block_.get() + used_;
  used_ += payload.view().copy(copy, size);
  return {block_, {copy, size}};
}

void EntryStore::PushBack(Entry entry) {
  if (segments_.empty()) {
    segments_.emplace_back();
  } else if (segments_.back().size() == kSegmentEntries) {
    segments_.emplace_back().reserve(kSegmentEntries);
  }
  entry.payload = packer_.Pack(std::move(entry.payload));
  segments_.back().push_back(std::move(entry));
  ++size_;
}

void EntryStore::PopBack(size_t count) {
  CHECK_LE(count, size_);
  for (size_ -= count; count > 0; --count) {
    segments_.back().pop_back();
    if (segments_.back().empty()) segments_.pop_back();
  }
}

void EntryStore::PopFront(size_t count) {
  CHECK_LE(count, size_);
  for (size_ -= count; count > 0; --count) {
    segments_.front()[removed_++].payload = Bytes();
    if (removed_ == kSegmentEntries) {
      segments_.erase(segments_.begin());
      removed_ = 0;
    }
  }
}

}  // namespace raregistry::raft
