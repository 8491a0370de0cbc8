#include "raft/storage/record_scan.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace raregistry::raft::storage {
namespace {

constexpr size_t kReadAheadBytes = 256 << 10;
// Small segments take several reads too, so that simulations refill the buffer.
constexpr uint64_t kReadsPerSegment = 4;

// Reads a file from front to back, in large pieces.
class ReadAhead {
 public:
  ReadAhead(File* file, size_t piece_bytes)
      : file_(file), piece_bytes_(piece_bytes) {}

  // Returns fewer bytes at the end of the file, and none after an error.
  std::string_view At(uint64_t offset, size_t size) {
    if (offset + size > offset_ + bytes_.size()) {
      offset_ = offset;
      status_ = file_->Read(offset, std::max(size, piece_bytes_), &bytes_);
      if (!status_.ok()) bytes_.clear();
    }
    const std::string_view bytes = bytes_;
    return bytes.substr(offset - offset_, size);
  }
  const absl::Status& status() const { return status_; }

 private:
  File* const file_;
  const size_t piece_bytes_;
  uint64_t offset_ = 0;  // of bytes_
  std::string bytes_;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<uint64_t> ScanRecords(File* file, const SegmentHeader& segment,
                                     uint64_t at, uint64_t end,
                                     const RecordVisitor& visit) {
  ReadAhead reader(
      file, std::min<uint64_t>(kReadAheadBytes,
                               segment.segment_bytes / kReadsPerSegment));
  while (at < end) {
    const std::optional<RecordHeader> header = DecodeRecordHeader(
        reader.At(at, kRecordHeaderBytes), at, segment.owner, segment.sequence);
    if (!header.has_value()) break;
    const std::string_view bytes = reader.At(at, header->size);
    if (bytes.size() < header->size || !BodyIsIntact(bytes, 0, *header)) break;
    const absl::StatusOr<Persist> persist = DecodeRecord(bytes, 0, *header);
    if (!persist.ok() || !visit(*header, *persist)) break;
    at += header->size;
    if (header->records_left == 0) at = RoundUp(at, segment.block_bytes);
  }
  if (!reader.status().ok()) return reader.status();
  return at;
}

}  // namespace raregistry::raft::storage
