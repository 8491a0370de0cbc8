#include "registry/undo/undo_plan.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/base/crc32c.h"
#include "raft/base/digest.h"
#include "raft/base/little_endian.h"

namespace raregistry::registry {
namespace {

using raft::little_endian::Get;
using raft::little_endian::Put;

// FORMAT.
constexpr size_t kBlockHeadBytes = 16;
constexpr size_t kEntryHeadBytes = 39;
enum class PlanEntry : uint8_t {
  kHeader = 1,
  kStep,
  kFinished,
  kRefused,
  kEnd
};
using EntryNumbers = std::array<uint64_t, 4>;

void PutEntry(PlanEntry kind, std::string_view key, std::string_view value,
              const EntryNumbers& numbers, std::string* out) {
  Put(kind, out);
  Put(static_cast<uint16_t>(key.size()), out);
  Put(static_cast<uint32_t>(value.size()), out);
  Put(numbers, out);
  out->append(key).append(value);
}

// Returns the entries of the block at `offset`, or nothing if it is not intact.
raft::Bytes BlockAt(const raft::Bytes& file, size_t offset) {
  const std::string_view rest = file.view().substr(offset);
  if (rest.size() < kBlockHeadBytes || Get<uint64_t>(rest, 0) != offset) {
    return {};
  }
  const auto size = Get<uint32_t>(rest, 8);
  if (size > rest.size() - kBlockHeadBytes) return {};
  const raft::Bytes block = file.Slice(offset + kBlockHeadBytes, size);
  const bool intact = raft::Crc32c(block.view()) == Get<uint32_t>(rest, 12);
  return intact ? block : raft::Bytes();
}

// Moves the first entry of `block` into `plan`. Returns whether it is valid.
bool TakeEntry(raft::Bytes* block, UndoPlan* plan) {
  if (block->size() < kEntryHeadBytes) return false;
  const auto kind = Get<PlanEntry>(block->view(), 0);
  const size_t key_size = Get<uint16_t>(block->view(), 1);
  const size_t value_size = Get<uint32_t>(block->view(), 3);
  const auto numbers = Get<EntryNumbers>(block->view(), 7);
  const size_t size = kEntryHeadBytes + key_size + value_size;
  if (size > block->size() || key_size > kKeyBytesMax ||
      value_size > kValueBytesMax ||
      (kind == PlanEntry::kHeader) != plan->header.registry.empty()) {
    return false;
  }
  const std::string key(block->view().substr(kEntryHeadBytes, key_size));
  const raft::Bytes value = block->Slice(size - value_size, value_size);
  *block = block->Slice(size, block->size() - size);
  plan->complete = kind == PlanEntry::kEnd;
  switch (kind) {
    case PlanEntry::kHeader:
      plan->header = {raft::ClusterId(numbers[0]), raft::FoundingId(numbers[1]),
                      key, Revision(numbers[2]), numbers[3]};
      return !key.empty();
    case PlanEntry::kStep:
      plan->steps[key] = {value, Revision(numbers[0]),
                          static_cast<uint32_t>(numbers[1]),
                          Revision(numbers[2]), numbers[3]};
      return true;
    case PlanEntry::kFinished:
      if (const auto step = plan->steps.find(key); step != plan->steps.end()) {
        step->second.modified = Revision(numbers[0]);
        step->second.token = Revision();
      }
      plan->finished.insert(key);
      return true;
    case PlanEntry::kRefused:
      return plan->steps.erase(key) == 1;
    case PlanEntry::kEnd:
      return true;
  }
  return false;
}

}  // namespace

uint64_t PlanDigest(std::string_view bytes) {
  raft::Digest digest;
  digest.AddText(bytes);
  return std::max<uint64_t>(digest.value(), 1);
}

absl::StatusOr<UndoPlan> DecodePlan(const raft::Bytes& file) {
  if (!file.view().starts_with(kPlanMagic)) {
    return absl::InvalidArgumentError(
        "the file is neither a plan nor an undo file");
  }
  UndoPlan plan;
  size_t offset = kPlanMagic.size();
  const auto corrupt = [&offset] {
    return absl::DataLossError(
        absl::StrCat("the file is corrupt or truncated after byte ", offset));
  };
  for (raft::Bytes block; !(block = BlockAt(file, offset)).empty();) {
    const size_t size = kBlockHeadBytes + block.size();
    while (!block.empty()) {
      if (!TakeEntry(&block, &plan)) return corrupt();
    }
    offset += size;
  }
  if (plan.header.reverts == 0 && (!plan.complete || offset < file.size())) {
    return corrupt();
  }
  // Each block is synced before the next is written, so only the last can tear.
  for (size_t later = offset; later < file.size(); ++later) {
    if (!BlockAt(file, later).empty()) return corrupt();
  }
  plan.intact_bytes = offset;
  plan.id = PlanDigest(file.view().substr(0, offset));
  return plan;
}

void PlanWriter::Header(const PlanHeader& header) {
  PutEntry(PlanEntry::kHeader, header.registry, "",
           {header.cluster.value(), header.founding.value(),
            header.planned.value(), header.reverts},
           &entries_);
}

void PlanWriter::Step(std::string_view key, const PlanStep& step) {
  PutEntry(PlanEntry::kStep, key, step.value.view(),
           {step.modified.value(), step.replaced_bytes, step.token.value(),
            step.saved_digest},
           &entries_);
}

void PlanWriter::Finished(std::string_view key, Revision modified) {
  PutEntry(PlanEntry::kFinished, key, "", {modified.value()}, &entries_);
}

void PlanWriter::Refused(std::string_view key) {
  PutEntry(PlanEntry::kRefused, key, "", {}, &entries_);
}

void PlanWriter::End() { PutEntry(PlanEntry::kEnd, "", "", {}, &entries_); }

std::string PlanWriter::Take() {
  if (entries_.empty()) return "";
  std::string out(offset_ == 0 ? kPlanMagic : "");
  Put<uint64_t>(offset_ + out.size(), &out);
  Put(static_cast<uint32_t>(entries_.size()), &out);
  Put(raft::Crc32c(entries_), &out);
  out += std::exchange(entries_, {});
  offset_ += out.size();
  return out;
}

}  // namespace raregistry::registry
