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
// A batch of the largest records takes 17 MiB. Without this limit, a corrupt
// size could make a reader load the whole file.
constexpr size_t kBlockBytesMax = 32 << 20;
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
absl::StatusOr<raft::Bytes> BlockAt(const PlanSource& read, uint64_t offset) {
  absl::StatusOr<raft::Bytes> head = read(offset, kBlockHeadBytes);
  if (!head.ok()) return head;
  if (head->size() < kBlockHeadBytes ||
      Get<uint64_t>(head->view(), 0) != offset) {
    return raft::Bytes();
  }
  const auto size = Get<uint32_t>(head->view(), 8);
  if (size > kBlockBytesMax) return raft::Bytes();
  absl::StatusOr<raft::Bytes> block = read(offset + kBlockHeadBytes, size);
  if (!block.ok()) return block;
  const bool intact =
      block->size() == size &&
      raft::Crc32c(block->view()) == Get<uint32_t>(head->view(), 12);
  return intact ? *block : raft::Bytes();
}

absl::Status CorruptAfter(uint64_t offset) {
  return absl::DataLossError(
      absl::StrCat("the file is corrupt or truncated after byte ", offset));
}

// Checks what follows the intact bytes. Each block of an undo file is synced
// before the next is written, so only the last block can tear.
absl::Status CheckPlanTail(const PlanSource& read, const UndoPlan& plan) {
  constexpr size_t kWindowBytes = 1 << 16;
  for (uint64_t start = plan.intact_bytes;; start += kWindowBytes) {
    const auto window = read(start, kWindowBytes + kBlockHeadBytes);
    if (!window.ok()) return window.status();
    if (plan.header.reverts == 0 && (!plan.complete || !window->empty())) {
      return CorruptAfter(plan.intact_bytes);
    }
    if (window->empty()) return absl::OkStatus();
    for (size_t i = 0; i + kBlockHeadBytes < window->size(); ++i) {
      if (Get<uint64_t>(window->view(), i) != start + i) continue;
      const absl::StatusOr<raft::Bytes> block = BlockAt(read, start + i);
      if (!block.ok()) return block.status();
      if (!block->empty()) return CorruptAfter(plan.intact_bytes);
    }
  }
}

// Call this before `key` gets a step with `value`.
void KeepOlderValue(const std::string& key, const raft::Bytes& value,
                    UndoPlan* plan) {
  const auto step = plan->steps.find(key);
  if (step != plan->steps.end() && step->second.uncertain()) {
    // A copy does not keep the value's block in memory.
    plan->older[key].emplace_back(std::string(step->second.value.view()));
  }
  const auto older = plan->older.find(key);
  if (older == plan->older.end()) return;
  std::erase(older->second, value);
  if (older->second.empty()) plan->older.erase(older);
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
      if (value.size() == sizeof(uint64_t)) {
        plan->header.continues = Get<uint64_t>(value.view(), 0);
      }
      return !key.empty();
    case PlanEntry::kStep:
      if (plan->header.reverts != 0) KeepOlderValue(key, value, plan);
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

// `after_block` may remove what later entries cannot change. After an error,
// `plan` has the entries before it.
absl::Status ScanPlan(const PlanSource& read, UndoPlan* plan,
                      const std::function<void()>& after_block) {
  const absl::StatusOr<raft::Bytes> magic = read(0, kPlanMagic.size());
  if (!magic.ok()) return magic.status();
  if (magic->view() != kPlanMagic) {
    return absl::InvalidArgumentError(
        "the file is neither a plan nor an undo file");
  }
  plan->intact_bytes = kPlanMagic.size();
  while (true) {
    absl::StatusOr<raft::Bytes> block = BlockAt(read, plan->intact_bytes);
    if (!block.ok()) return block.status();
    if (block->empty()) break;
    const size_t size = kBlockHeadBytes + block->size();
    while (!block->empty()) {
      if (!TakeEntry(&*block, plan)) return CorruptAfter(plan->intact_bytes);
    }
    plan->intact_bytes += size;
    after_block();
  }
  return CheckPlanTail(read, *plan);
}

}  // namespace

uint64_t PlanDigest(std::string_view bytes) {
  raft::Digest digest;
  digest.AddText(bytes);
  return std::max<uint64_t>(digest.value(), 1);
}

absl::StatusOr<UndoPlan> DecodePlan(const raft::Bytes& file) {
  const auto read = [&file](uint64_t offset, size_t size) {
    if (offset >= file.size()) return raft::Bytes();
    return file.Slice(offset, std::min(size, file.size() - offset));
  };
  UndoPlan plan;
  const absl::Status status = ScanPlan(read, &plan, [] {});
  if (!status.ok()) return status;
  plan.id = PlanDigest(file.view().substr(0, plan.intact_bytes));
  return plan;
}

absl::StatusOr<UndoPlan> VisitPlan(const PlanSource& read,
                                   const PlanVisitor& visit) {
  // A later entry of an undo file can void or replace an uncertain step.
  const auto flush = [&visit](UndoPlan* plan, bool at_end) {
    for (auto step = plan->steps.begin(); step != plan->steps.end();) {
      if (!at_end && plan->header.reverts != 0 && step->second.uncertain()) {
        ++step;
        continue;
      }
      visit(plan->header, step->first, step->second);
      step = plan->steps.erase(step);
    }
    plan->finished.clear();
  };
  UndoPlan plan;
  const absl::Status status =
      ScanPlan(read, &plan, [&] { flush(&plan, /*at_end=*/false); });
  flush(&plan, /*at_end=*/true);
  if (!status.ok()) return status;
  return plan;
}

void PlanWriter::Header(const PlanHeader& header) {
  std::string continues;
  if (header.continues != 0) Put(header.continues, &continues);
  PutEntry(PlanEntry::kHeader, header.registry, continues,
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
