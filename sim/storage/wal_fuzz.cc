// Reads the input as a segment of the write-ahead log. Checksums stop most such
// inputs early, so the input also says how to corrupt a valid segment. Readers
// may then refuse the log or shorten it, but never return a different entry.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "raft/base/check.h"
#include "raft/storage/flipped_bit.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/wal_reader.h"
#include "raft/storage/wal_recovery.h"
#include "sim/disk/sim_disk.h"

namespace raregistry::raft::storage {
namespace {

constexpr WalOwner kOwner = {.cluster = ClusterId(7), .node = {1, 1}};
constexpr size_t kPayloadBytesMax = 700;  // so that some records have a sum

// Three batches of two records, whose payloads are prefixes of `payload`.
struct WrittenLog {
  explicit WrittenLog(std::string_view payload) {
    bytes = EncodeSegmentHeader(header);
    WalState state;
    for (int batch = 0; batch < 3; ++batch) {
      bytes.resize(RoundUp(bytes.size(), kBlockBytesMin));
      std::vector<Persist> records(2, {.term = Term(1)});
      for (Persist& record : records) {
        const size_t number = entries.size() + 1;
        const std::string text(payload.substr(0, payload.size() / number));
        entries.push_back(
            {.index = Index(number), .term = Term(1), .payload = Bytes(text)});
        record.entries = {entries.back()};
      }
      last_record = bytes.size() + BatchBytes({records.data(), 1});
      EncodeBatch(records, bytes.size(), kOwner, 1, &state, &bytes);
    }
    end = bytes.size();
    bytes.resize(header.segment_bytes);
  }

  SegmentHeader header = {.owner = kOwner,
                          .block_bytes = kBlockBytesMin,
                          .synced_end = kBlockBytesMin,
                          .segment_bytes = uint64_t{12} * kBlockBytesMin};
  std::vector<Entry> entries;
  std::string bytes;
  size_t last_record = 0;
  size_t end = 0;
};

size_t TakeNumberBelow(size_t bound, std::string_view* input) {
  size_t number = 0;
  for (int i = 0; i < 2 && !input->empty(); ++i, input->remove_prefix(1)) {
    number = number * 256 + static_cast<uint8_t>(input->front());
  }
  return number % bound;
}

void FlipBit(size_t bit, std::string* bytes) {
  char& byte = (*bytes)[bit / 8];
  byte = static_cast<char>(byte ^ (1 << bit % 8));
}

// Flips a bit, zeroes a range, or writes a block to the wrong place.
void Corrupt(std::string_view* input, std::string* bytes) {
  const size_t kind = TakeNumberBelow(3, input);
  const size_t first = TakeNumberBelow(bytes->size(), input);
  const size_t second = TakeNumberBelow(bytes->size(), input);
  if (kind == 0) {
    FlipBit(8 * first + second % 8, bytes);
  } else if (kind == 1) {
    const size_t count = std::min(second, bytes->size() - first);
    bytes->replace(first, count, count, '\0');
  } else {
    bytes->replace(
        first - first % kBlockBytesMin, kBlockBytesMin,
        bytes->substr(second - second % kBlockBytesMin, kBlockBytesMin));
  }
}

// Returns the entries of each reader that accepts the segment.
std::vector<std::vector<Entry>> ReadWithEachReader(const std::string& segment,
                                                   const WalOwner& owner) {
  sim::SimDisk disk;
  CHECK(disk.MakeDir("wal").ok());
  CHECK(ReplaceFile(&disk, "wal", SegmentName(1), segment).ok());
  std::vector<std::vector<Entry>> logs;
  for (const CorruptEnd end : {CorruptEnd::kRefuse, CorruptEnd::kDrop}) {
    const auto recovered = RecoverWal(&disk, "wal", owner, "data", end);
    if (recovered.ok()) logs.push_back(recovered->log.entries);
  }
  WalReader reader(&disk, "wal", owner);
  if (reader.Open().ok() && reader.Scan().ok()) {
    std::vector<Entry>& log = logs.emplace_back();
    CHECK(reader
              .Read(reader.before(), reader.state().last_index,
                    [&log](const Entry& entry) { log.push_back(entry); })
              .ok());
  }
  return logs;
}

// Only a byte with zeros after it could come from an interrupted write.
void CheckFlippedBit(const WrittenLog& written, std::string_view* input) {
  const size_t bit =
      8 * written.last_record +
      TakeNumberBelow(8 * (written.end - written.last_record), input);
  std::string bytes = written.bytes;
  FlipBit(bit, &bytes);
  const auto found = FindFlippedBit(bytes, written.last_record, written.header);
  if (found.has_value()) {
    CHECK_EQ(found->offset, bit / 8);
    CHECK(found->persist.entries == std::vector{written.entries.back()});
  } else {
    const size_t sector = bit / 8 - bit / 8 % kBlockBytesMin;
    CHECK(bytes.find_first_not_of('\0', bit / 8) == std::string::npos ||
          bytes.find_first_not_of('\0', sector) >= sector + kBlockBytesMin);
  }
}

void Fuzz(std::string_view input) {
  const auto header = DecodeSegmentHeader(input);
  ReadWithEachReader(std::string(input), header.ok() ? header->owner : kOwner);

  const WrittenLog written(input.substr(0, kPayloadBytesMax));
  CHECK(ReadWithEachReader(written.bytes, kOwner) ==
        std::vector(3, written.entries));
  CheckFlippedBit(written, &input);
  std::string bytes = written.bytes;
  for (size_t faults = 1 + TakeNumberBelow(4, &input); faults > 0; --faults) {
    Corrupt(&input, &bytes);
  }
  for (const std::vector<Entry>& log : ReadWithEachReader(bytes, kOwner)) {
    CHECK(std::ranges::mismatch(log, written.entries).in1 == log.end());
  }
}

}  // namespace
}  // namespace raregistry::raft::storage

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  raregistry::raft::storage::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
