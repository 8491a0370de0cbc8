// Reads the input as a segment of the write-ahead log. Checksums stop most such
// inputs early, so the input also says how to corrupt a valid segment. Readers
// may then refuse the log or shorten it, but never return a different entry,
// unless the corruption happens to preserve a CRC.
#include <algorithm>
#include <cstdint>
#include <optional>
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
        const std::string text(payload.substr(0, payload.size() * number / 6));
        entries.push_back(
            {.index = Index(number), .term = Term(1), .payload = Bytes(text)});
        record.entries = {entries.back()};
      }
      last_batch = bytes.size();
      last_record = last_batch + BatchBytes({records.data(), 1});
      EncodeBatch(records, bytes.size(), kOwner, 1, &state, &bytes);
    }
    end = bytes.size();
    bytes.resize(header.segment_bytes);
  }

  SegmentHeader header = {.owner = kOwner,
                          .block_bytes = kBlockBytesMin,
                          .synced_end = kBlockBytesMin,
                          .segment_bytes = uint64_t{14} * kBlockBytesMin};
  std::vector<Entry> entries;
  std::string bytes;
  size_t last_batch = 0;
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

// The entries that each reader returns, unless it refuses the log.
struct Logs {
  std::optional<std::vector<Entry>> strict;
  std::optional<std::vector<Entry>> dropping;
  std::optional<std::vector<Entry>> streamed;
};

Logs ReadWithEachReader(const std::string& segment,
                        const SegmentHeader& header) {
  sim::SimDisk disk;
  CHECK(disk.MakeDir("wal").ok());
  CHECK(ReplaceFile(&disk, "wal", SegmentName(header.sequence), segment).ok());
  const auto recover = [&](CorruptEnd end) {
    const auto wal = RecoverWal(&disk, "wal", header.owner, "data", end);
    return wal.ok() ? std::optional(wal->log.entries) : std::nullopt;
  };
  Logs logs{.strict = recover(CorruptEnd::kRefuse),
            .dropping = recover(CorruptEnd::kDrop)};
  WalReader reader(&disk, "wal", header.owner);
  if (reader.Open().ok() && reader.Scan().ok()) {
    std::vector<Entry>& log = logs.streamed.emplace();
    const auto keep = [&log](const Entry& entry) { log.push_back(entry); };
    CHECK(reader.Read(reader.before(), reader.state().last_index, keep).ok());
  }
  return logs;
}

// An interrupted write explains a flipped bit only if it leaves zeros there.
void CheckFlippedBit(const WrittenLog& written, std::string_view* input) {
  const size_t bit =
      8 * written.last_record +
      TakeNumberBelow(8 * (written.end - written.last_record), input);
  std::string bytes = written.bytes;
  FlipBit(bit, &bytes);
  const auto found = FindFlippedBit(bytes, written.last_record, written.header);
  const size_t sector = bit / 8 - bit / 8 % kBlockBytesMin;
  const bool explained =
      bytes.find_first_not_of('\0', bit / 8) == std::string::npos ||
      bytes.find_first_not_of('\0', sector) >= sector + kBlockBytesMin;
  CHECK(found.has_value() != explained);
  if (explained) return;
  CHECK_EQ(found->offset, bit / 8);
  CHECK(found->persist.entries == std::vector{written.entries.back()});
}

void CheckCorruption(const WrittenLog& written, std::string_view* input) {
  std::string bytes = written.bytes;
  for (size_t faults = 1 + TakeNumberBelow(4, input); faults > 0; --faults) {
    Corrupt(input, &bytes);
  }
  const Logs logs = ReadWithEachReader(bytes, written.header);
  for (const auto& log : {logs.strict, logs.dropping, logs.streamed}) {
    if (!log.has_value()) continue;
    CHECK(std::ranges::mismatch(*log, written.entries).in1 == log->end());
  }
  // The last batch proves that the earlier ones were durable.
  if (logs.strict.has_value() &&
      bytes.ends_with(written.bytes.substr(written.last_batch))) {
    CHECK(logs.strict == written.entries);
  }
}

void Fuzz(std::string_view input) {
  const WrittenLog written(input.substr(0, kPayloadBytesMax));
  ReadWithEachReader(std::string(input),
                     DecodeSegmentHeader(input).value_or(written.header));
  const Logs logs = ReadWithEachReader(written.bytes, written.header);
  for (const auto& log : {logs.strict, logs.dropping, logs.streamed}) {
    CHECK(log == written.entries);
  }
  CheckFlippedBit(written, &input);
  CheckCorruption(written, &input);
}

}  // namespace
}  // namespace raregistry::raft::storage

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  raregistry::raft::storage::Fuzz({reinterpret_cast<const char*>(data), size});
  return 0;
}
