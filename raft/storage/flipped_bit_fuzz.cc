// Stores the input in a record, and corrupts that record as the input's first
// bytes say. The search for a flipped bit must never return another record.
#include <cstddef>
#include <cstdint>
#include <string>

#include "raft/base/check.h"
#include "raft/storage/flipped_bit.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {
namespace {

constexpr size_t kChoiceBytes = 4;

void Fuzz(const std::string& bytes) {
  const SegmentHeader header;
  FindFlippedBit(bytes, 0, header);
  if (bytes.size() < kChoiceBytes) return;

  const Persist written{
      .term = Term(1),
      .entries = {
          {.index = Index(1), .term = Term(1), .payload = Bytes(bytes)}}};
  WalState state;
  std::string segment;
  EncodeBatch({&written, 1}, 0, header.owner, header.sequence, &state,
              &segment);
  const auto choice = [&](size_t at, size_t bound) {
    return (static_cast<uint8_t>(bytes[at]) * size_t{256} +
            static_cast<uint8_t>(bytes[at + 1])) %
           bound;
  };
  const size_t bit = choice(0, 8 * segment.size());
  segment[bit / 8] = static_cast<char>(segment[bit / 8] ^ (1 << bit % 8));
  if (const auto found = FindFlippedBit(segment, 0, header)) {
    CHECK_EQ(found->offset, bit / 8);
    CHECK(found->persist == written);
  }

  // An interrupted write leaves zeros, and a truncated file ends early.
  const size_t size = segment.size();
  segment.resize(choice(2, size));
  FindFlippedBit(segment, 0, header);
  segment.resize(size);
  if (const auto found = FindFlippedBit(segment, 0, header)) {
    CHECK(found->persist == written);
  }
}

}  // namespace
}  // namespace raregistry::raft::storage

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  raregistry::raft::storage::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
