#include "raft/storage/flipped_bit.h"

#include <string>
#include <utility>

#include "raft/base/crc32c.h"

namespace raregistry::raft::storage {
namespace {

constexpr uint32_t kCrc32cPolynomial = 0x82F63B78;  // in reversed bit order

void Flip(uint64_t bit, std::string* bytes) {
  char& byte = (*bytes)[bit / 8];
  byte = static_cast<char>(byte ^ (1 << bit % 8));
}

bool IsAllZeros(std::string_view bytes) {
  return bytes.find_first_not_of('\0') == std::string_view::npos;
}

// A CRC is linear, so the change that one bit causes depends only on that bit's
// distance from the end.
std::optional<uint64_t> BitThatGives(uint32_t checksum, std::string_view body) {
  const uint32_t difference = Crc32c(body) ^ checksum;
  uint32_t change = 1;
  for (uint64_t bit = 8 * body.size(); bit-- > 0;) {
    change = (change >> 1) ^ ((change & 1) * kCrc32cPolynomial);
    if (change == difference) return bit;
  }
  return std::nullopt;
}

struct Candidate {
  uint64_t bit = 0;  // from the start of the record
  RecordHeader header;
};

std::optional<Candidate> FindCandidate(std::string_view rest, uint64_t offset,
                                       const SegmentHeader& segment) {
  std::string head(rest.substr(0, kRecordHeaderBytes));
  const auto decode = [&] {
    return DecodeRecordHeader(head, offset, segment.owner, segment.sequence);
  };
  if (const auto header = decode()) {
    const auto bit = BitThatGives(
        header->body_checksum,
        rest.substr(kRecordHeaderBytes, header->size - kRecordHeaderBytes));
    if (!bit.has_value()) return std::nullopt;
    return Candidate{8 * kRecordHeaderBytes + *bit, *header};
  }
  for (uint64_t bit = 0; bit < 8 * head.size(); ++bit) {
    Flip(bit, &head);
    if (const auto header = decode()) return Candidate{bit, *header};
    Flip(bit, &head);
  }
  return std::nullopt;
}

}  // namespace

std::optional<FlippedBit> FindFlippedBit(std::string_view segment,
                                         uint64_t offset,
                                         const SegmentHeader& header) {
  const std::string_view rest = segment.substr(offset);
  const std::optional<Candidate> found = FindCandidate(rest, offset, header);
  if (!found.has_value() || found->header.size > rest.size()) {
    return std::nullopt;
  }
  const std::string_view stored = rest.substr(0, found->header.size);
  std::string repaired(stored);
  Flip(found->bit, &repaired);
  if (!BodyIsIntact(repaired, 0, found->header)) return std::nullopt;
  // The CRC alone would point to some bit in one of 500 torn records of 1 MiB.
  if (found->header.body_sum != 0 &&
      found->header.body_sum !=
          BodySum(std::string_view{repaired}.substr(kRecordHeaderBytes))) {
    return std::nullopt;
  }
  absl::StatusOr<Persist> persist = DecodeRecord(repaired, 0, found->header);
  if (!persist.ok()) return std::nullopt;
  const uint64_t at = offset + found->bit / 8;
  const uint64_t sector = at - at % kBlockBytesMin;
  const uint64_t end = offset + stored.size();
  // An interrupted write leaves zeros, but no record after them in one sector.
  const bool continues =
      end < sector + kBlockBytesMin &&
      ReadRecordHeader(segment, end, header.owner, header.sequence).has_value();
  if (IsAllZeros(segment.substr(sector, kBlockBytesMin)) ||
      (IsAllZeros(stored.substr(found->bit / 8)) && !continues)) {
    return std::nullopt;
  }
  return FlippedBit{at, found->header, *std::move(persist)};
}

}  // namespace raregistry::raft::storage
