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
// This byte is 1 while the recorder omits turns.
constexpr size_t kPausedAt = kHeaderRoom - 1;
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

Recorder::Recorder(std::span<char> block) { Format(block); }

void Recorder::Format(std::span<char> block) {
  CHECK(block.size() >= kRecorderBytesMin);
  block_ = block;
  part_bytes_ = PartBytes(block.size());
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

bool Recorder::NextPartIsInUse() const {
  const void* records = PartAt((newest_ + 1) % kParts) + 1;
  return host_ != nullptr && host_->PartInUse() == records;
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
    if (host_ != nullptr) Format(host_->TakeBlock());
    auto* head = reinterpret_cast<BlockHead*>(block_.data());
    CHECK(record.size() <= kPausedAt - sizeof(BlockHead));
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
    if (bytes > part_bytes_ || (newest_ + 1) % kParts == checkpoint_part_ ||
        NextPartIsInUse()) {
      return Skip();
    }
    part = BeginPart(raft::Time::Never(), /*continues=*/true);
  }
  char* place = reinterpret_cast<char*>(part + 1) + part->used;
  const auto length = static_cast<uint32_t>(record.size());
  std::memcpy(place, &length, kLengthBytes);
  std::memcpy(place + kLengthBytes, record.data(), record.size());
  Publish(&part->used, part->used + kLengthBytes + record.size());
}

// A checkpoint that takes more than half of a part leaves little room for
// turns. A larger one is accepted when it is overdue, because a node under a
// load of large writes may never have a small one.
size_t Recorder::checkpoint_bytes(uint64_t uncommitted) const {
  constexpr size_t kOverdueExtraBytes = 1 << 20;
  constexpr size_t kFramingBytes = 256;
  const bool due = begun_ && (told_ >= ask_at_ || uncommitted < ask_below_);
  if (!due || NextPartIsInUse()) return 0;
  if (recording_ && newest_ == checkpoint_part_) return part_bytes_ / 2;
  return std::min(part_bytes_ / 2 + kOverdueExtraBytes,
                  part_bytes_ - kFramingBytes);
}

// Each attempt costs time, so the next one waits until a whole part has been
// written, or until half of the entries that were in the way are committed.
void Recorder::OnCheckpointTooLarge(uint64_t uncommitted) {
  ask_at_ = told_ + part_bytes_;
  ask_below_ = (uncommitted + 1) / 2;
}

void Recorder::AppendCheckpoint(raft::Time now, std::string_view record) {
  const bool large = record.size() > part_bytes_ / 2;
  ask_at_ = told_ + (large ? 2 * part_bytes_ : part_bytes_ / 4 * 3);
  ask_below_ = 0;
  BeginPart(now, /*continues=*/recording_);
  checkpoint_part_ = newest_;
  recording_ = true;
  block_[kPausedAt] = 0;
  Append(record);
}

void Recorder::Skip() {
  recording_ = false;
  block_[kPausedAt] = 1;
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
    std::string_view records;
  };
  std::vector<Found> found;
  const size_t part_bytes = PartBytes(block.size());
  for (size_t i = 0; i < kParts; ++i) {
    std::string_view rest =
        block.substr(kHeaderRoom + i * part_bytes, part_bytes);
    uint64_t about[3];  // as Recorder::Part
    std::memcpy(about, rest.data(), sizeof(about));
    if (about[0] == 0 || about[1] > part_bytes - sizeof(about)) continue;
    found.push_back({about[0], rest.substr(sizeof(about), about[1])});
  }
  std::ranges::sort(found, {}, &Found::sequence);
  LastTurns turns{.header = block.substr(sizeof(head), head.header_bytes),
                  .paused = block[kPausedAt] != 0};
  for (size_t i = 0; i < found.size(); ++i) {
    if (i > 0 && found[i].sequence != found[i - 1].sequence + 1) {
      turns.parts.clear();
    }
    turns.parts.push_back(found[i].records);
  }
  if (turns.parts.empty() || turns.header.empty()) {
    return absl::NotFoundError(
        "nothing was recorded yet: the flight recorder begins once the node "
        "has caught up and is not taking a snapshot; if this persists, raise "
        "recorder_mib");
  }
  return turns;
}

std::optional<std::string_view> TakeRecord(std::string_view* part) {
  if (part->size() < kLengthBytes) return std::nullopt;
  const size_t length = raft::little_endian::Get<uint32_t>(*part, 0);
  if (length > part->size() - kLengthBytes) return std::nullopt;
  const std::string_view record = part->substr(kLengthBytes, length);
  part->remove_prefix(kLengthBytes + length);
  return record;
}

void AppendRecords(std::string_view part, TraceSink* out) {
  while (const auto record = TakeRecord(&part)) out->Append(*record);
}

}  // namespace raregistry::registry
