#include "registry/ports/recorder.h"

#include <algorithm>
#include <cstring>

#include "absl/status/status.h"
#include "raft/base/check.h"
#include "raft/base/little_endian.h"
#include "raregistry/registry/ports/trace.pb.h"

namespace raregistry::registry {
namespace {

constexpr uint64_t kBlockMagic = 0x3130434552525252;  // "RRRREC01"
constexpr size_t kParts = 8;
constexpr size_t kHeaderRoom = 64 << 10;
constexpr size_t kLengthBytes = sizeof(uint32_t);

struct BlockHead {
  uint64_t magic = 0;
  uint64_t size = 0;
  uint64_t header_bytes = 0;
};

// The data that `value` exposes to a reader is written before `value`, even if
// the process dies here.
void Publish(uint64_t* place, uint64_t value) {
  __atomic_store_n(place, value, __ATOMIC_RELEASE);
}

size_t PartBytes(size_t block) {
  return (block - kHeaderRoom) / kParts / sizeof(uint64_t) * sizeof(uint64_t);
}

bool ReportsNewSnapshot(std::string_view record) {
  // A record has one field, whose tag comes first.
  constexpr char kTag = wire::TraceRecord::kBulkDoneFieldNumber << 3 | 2;
  if (!record.starts_with(kTag)) {
    return false;
  }
  wire::TraceRecord parsed;
  return parsed.ParseFromArray(record.data(),
                               static_cast<int>(record.size())) &&
         parsed.bulk_done().kind() == wire::TraceBulkDone::WRITTEN;
}

}  // namespace

struct Recorder::Part {
  uint64_t sequence;  // 0: it holds nothing; one more than that before, if it
                      // follows it
  uint64_t used;      // bytes of records, each behind its length
  int64_t since;      // the time of its checkpoint; INT64_MAX: it has none
};

Recorder::Recorder(std::span<char> block)
    : block_(block), part_bytes_(PartBytes(block.size())) {
  CHECK(block.size() >= kRecorderBytesMin);
  auto* head = reinterpret_cast<BlockHead*>(block_.data());
  Publish(&head->magic, 0);
  for (size_t i = 0; i < kParts; ++i) *PartAt(i) = {};
  head->size = block_.size();
  head->header_bytes = 0;
  Publish(&head->magic, kBlockMagic);
}

Recorder::Part* Recorder::PartAt(size_t number) const {
  return reinterpret_cast<Part*>(block_.data() + kHeaderRoom +
                                 number * part_bytes_);
}

Recorder::Part* Recorder::BeginPart(raft::Time since, bool continues) {
  sequence_ += continues ? 1 : 2;
  newest_ = (newest_ + 1) % kParts;
  Part* part = PartAt(newest_);
  Publish(&part->sequence, 0);
  part->used = 0;
  part->since = since.micros();
  Publish(&part->sequence, sequence_);
  return part;
}

void Recorder::Append(std::string_view record) {
  if (!begun_) {
    auto* head = reinterpret_cast<BlockHead*>(block_.data());
    CHECK(record.size() <= kHeaderRoom - sizeof(BlockHead));
    std::memcpy(block_.data() + sizeof(BlockHead), record.data(),
                record.size());
    Publish(&head->header_bytes, record.size());
    begun_ = true;
    return;
  }
  told_ += record.size();
  // A checkpoint is useless once its snapshot is deleted. On a quiet node, two
  // backups would otherwise leave no checkpoint to start from.
  if (ReportsNewSnapshot(record)) {
    ask_at_ = told_;
  }
  if (!recording_) return;
  Part* part = PartAt(newest_);
  const size_t bytes = sizeof(Part) + kLengthBytes + record.size();
  if (part->used + bytes > part_bytes_) {
    part = BeginPart(raft::Time::Never(), /*continues=*/true);
  }
  if (bytes > part_bytes_) return Skip();
  char* place = reinterpret_cast<char*>(part + 1) + part->used;
  const auto length = static_cast<uint32_t>(record.size());
  std::memcpy(place, &length, kLengthBytes);
  std::memcpy(place + kLengthBytes, record.data(), record.size());
  Publish(&part->used, part->used + kLengthBytes + record.size());
}

// One that takes more than a half would leave no room for turns. To make it
// costs time as well, so the next one is wanted only when a whole part has been
// written.
bool Recorder::AppendCheckpoint(raft::Time now, std::string_view record) {
  if (record.size() > part_bytes_ / 2) {
    ask_at_ = told_ + part_bytes_;
    return false;
  }
  ask_at_ = told_ + part_bytes_ / 4 * 3;
  BeginPart(now, /*continues=*/recording_);
  recording_ = true;
  Append(record);
  return true;
}

void Recorder::Skip() {
  recording_ = false;
  ask_at_ = told_;
}

Recorder::Kept Recorder::kept() const {
  Kept kept;
  uint64_t bytes = 0;
  uint64_t sequence = recording_ ? sequence_ : 0;
  for (size_t i = 0; i < kParts && sequence > 0; ++i, --sequence) {
    const Part* part = PartAt((newest_ + kParts - i) % kParts);
    if (part->sequence != sequence) break;
    bytes += part->used;
    if (part->since == INT64_MAX) continue;
    kept = {.bytes = bytes, .since = raft::Time(part->since)};
  }
  return kept;
}

absl::StatusOr<LastTurns> ReadLastTurns(std::string_view block) {
  BlockHead head;
  if (block.size() < kRecorderBytesMin) {
    return absl::DataLossError("this is no memory of a recorder");
  }
  std::memcpy(&head, block.data(), sizeof(head));
  if (head.magic != kBlockMagic || head.size != block.size() ||
      head.header_bytes > kHeaderRoom - sizeof(head)) {
    return absl::DataLossError(
        "this is no memory of a recorder that is known here");
  }
  struct Found {
    uint64_t sequence;
    std::vector<std::string_view> records;
  };
  std::vector<Found> found;
  const size_t part_bytes = PartBytes(block.size());
  for (size_t i = 0; i < kParts; ++i) {
    std::string_view rest =
        block.substr(kHeaderRoom + i * part_bytes, part_bytes);
    uint64_t about[3];  // as Recorder::Part
    std::memcpy(about, rest.data(), sizeof(about));
    if (about[0] == 0 || about[1] > part_bytes - sizeof(about)) continue;
    Found part{.sequence = about[0], .records = {}};
    rest = rest.substr(sizeof(about), about[1]);
    while (rest.size() >= kLengthBytes) {
      uint32_t length = 0;
      std::memcpy(&length, rest.data(), kLengthBytes);
      if (length > rest.size() - kLengthBytes) break;
      part.records.push_back(rest.substr(kLengthBytes, length));
      rest.remove_prefix(kLengthBytes + length);
    }
    found.push_back(std::move(part));
  }
  std::ranges::sort(found, {}, &Found::sequence);
  LastTurns turns{.header = block.substr(sizeof(head), head.header_bytes)};
  for (size_t i = 0; i < found.size(); ++i) {
    if (i > 0 && found[i].sequence != found[i - 1].sequence + 1) {
      turns.parts.clear();
    }
    turns.parts.push_back(std::move(found[i].records));
  }
  if (turns.parts.empty() || turns.header.empty()) {
    return absl::NotFoundError("no turn was recorded yet");
  }
  return turns;
}

}  // namespace raregistry::registry
