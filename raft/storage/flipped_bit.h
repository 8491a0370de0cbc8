// Distinguishes a record with one flipped bit from an interrupted write.
// FORMAT.md has the rule and its limits.
#ifndef RAREGISTRY_RAFT_STORAGE_FLIPPED_BIT_H_
#define RAREGISTRY_RAFT_STORAGE_FLIPPED_BIT_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {

struct FlippedBit {
  uint64_t offset = 0;  // of the byte in the segment
  // The record with the bit changed back.
  RecordHeader header;
  Persist persist;
};

// Returns the bit that alone keeps the bytes at `offset` from being a
// well-formed record, unless an interrupted write explains that bit. The time
// is linear in the size of the record.
std::optional<FlippedBit> FindFlippedBit(std::string_view segment,
                                         uint64_t offset,
                                         const SegmentHeader& header);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_FLIPPED_BIT_H_
