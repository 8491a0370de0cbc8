// Reads the records of one segment in order, with one record in memory.
#ifndef RAREGISTRY_RAFT_STORAGE_RECORD_SCAN_H_
#define RAREGISTRY_RAFT_STORAGE_RECORD_SCAN_H_

#include <cstdint>
#include <functional>

#include "absl/status/statusor.h"
#include "raft/io/raft_io.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/format/wal_format.h"

namespace raregistry::raft::storage {

// Returns whether to continue.
using RecordVisitor = std::function<bool(const RecordHeader&, const Persist&)>;

// Visits the records from the offset `at` up to the offset `end`. Returns the
// offset at which it stopped: at or after `end`, or at the first record that is
// not intact or that `visit` has rejected.
absl::StatusOr<uint64_t> ScanRecords(File* file, const SegmentHeader& segment,
                                     uint64_t at, uint64_t end,
                                     const RecordVisitor& visit);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_RECORD_SCAN_H_
