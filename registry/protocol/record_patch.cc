#include "registry/protocol/record_patch.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstring>
#include <vector>

#include "registry/protocol/values.h"

namespace raregistry::registry {
namespace {

// Moved bytes are found in blocks of this size.
constexpr size_t kPatchBlock = 8;
constexpr size_t kCompareStep = 128;

void PutPatchNumber(size_t number, std::string* out) {
  for (; number >= 0x80; number >>= 7) {
    out->push_back(static_cast<char>(number | 0x80));
  }
  out->push_back(static_cast<char>(number));
}

// No valid number needs more than three bytes.
bool TakePatchNumber(std::string_view* in, size_t* number) {
  *number = 0;
  for (int shift = 0; shift <= 14 && !in->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(in->front());
    in->remove_prefix(1);
    *number |= size_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return *number <= kValueBytesMax;
  }
  return false;
}

struct PatchPiece {
  std::string_view added;
  size_t length = 0;  // of the copied range
  size_t from = 0;
};

bool TakePatchPiece(std::string_view* patch, size_t base_size,
                    PatchPiece* piece) {
  size_t added = 0;
  if (!TakePatchNumber(patch, &added) || added > patch->size()) return false;
  piece->added = patch->substr(0, added);
  patch->remove_prefix(added);
  return TakePatchNumber(patch, &piece->length) &&
         TakePatchNumber(patch, &piece->from) &&
         piece->from + piece->length <= base_size;
}

size_t CommonPrefix(std::string_view a, std::string_view b) {
  const size_t most = std::min(a.size(), b.size());
  size_t n = 0;
  while (n + kCompareStep <= most &&
         std::memcmp(&a[n], &b[n], kCompareStep) == 0) {
    n += kCompareStep;
  }
  while (n < most && a[n] == b[n]) ++n;
  return n;
}

size_t CommonSuffix(std::string_view a, std::string_view b) {
  const size_t most = std::min(a.size(), b.size());
  size_t n = 0;
  while (n + kCompareStep <= most &&
         std::memcmp(&a[a.size() - n - kCompareStep],
                     &b[b.size() - n - kCompareStep], kCompareStep) == 0) {
    n += kCompareStep;
  }
  while (n < most && a[a.size() - n - 1] == b[b.size() - n - 1]) ++n;
  return n;
}

// Finds where a block may occur in a range of the stored value.
class BlockIndex {
 public:
  BlockIndex(std::string_view base, size_t begin, size_t end)
      : offsets_(std::bit_ceil(2 * (end - begin) / kPatchBlock + 1)) {
    for (size_t at = begin; at + kPatchBlock <= end; at += kPatchBlock) {
      offsets_[SlotOf(&base[at])] = static_cast<uint16_t>(at);
    }
  }
  size_t Find(const char* block) const { return offsets_[SlotOf(block)]; }

 private:
  size_t SlotOf(const char* block) const {
    uint64_t word = 0;
    std::memcpy(&word, block, kPatchBlock);
    return (word * 0x9e3779b97f4a7c15U >> 40) & (offsets_.size() - 1);
  }
  std::vector<uint16_t> offsets_;
};

}  // namespace

std::optional<std::string> MakePatch(std::string_view base,
                                     std::string_view next) {
  if (base.empty()) return std::nullopt;
  const size_t limit = next.size() / 2;
  std::string patch;
  PutPatchNumber(next.size(), &patch);
  size_t covered = 0;
  const auto copy = [&](size_t at, size_t from, size_t length) {
    PutPatchNumber(at - covered, &patch);
    patch += next.substr(covered, at - covered);
    PutPatchNumber(length, &patch);
    PutPatchNumber(from, &patch);
    covered = at + length;
  };
  const size_t prefix = CommonPrefix(base, next);
  const size_t suffix = CommonSuffix(base.substr(prefix), next.substr(prefix));
  const std::string_view head = next.substr(0, next.size() - suffix);
  if (prefix > 0) copy(0, 0, prefix);
  const BlockIndex index(base, prefix, base.size() - suffix);
  for (size_t at = covered; at + kPatchBlock <= head.size();) {
    if (patch.size() + (at - covered) > limit) return std::nullopt;
    const size_t from = index.Find(&head[at]);
    const size_t ahead = CommonPrefix(base.substr(from), head.substr(at));
    if (ahead < kPatchBlock) {
      ++at;
      continue;
    }
    const size_t back =
        CommonSuffix(base.substr(0, from), head.substr(covered, at - covered));
    copy(at - back, from - back, back + ahead);
    at = covered;
  }
  copy(head.size(), base.size() - suffix, suffix);
  if (patch.size() > limit) return std::nullopt;
  return patch;
}

std::optional<std::string> ApplyPatch(std::string_view base,
                                      std::string_view patch) {
  size_t size = 0;
  if (!TakePatchNumber(&patch, &size) || size == 0) return std::nullopt;
  std::string result;
  result.reserve(size);
  while (!patch.empty() && result.size() <= size) {
    PatchPiece piece;
    if (!TakePatchPiece(&patch, base.size(), &piece)) return std::nullopt;
    result.append(piece.added).append(base.substr(piece.from, piece.length));
  }
  if (result.size() != size) return std::nullopt;
  return result;
}

std::optional<std::vector<Overwrite>> OverwritesOf(size_t base_size,
                                                   std::string_view patch) {
  size_t size = 0;
  if (!TakePatchNumber(&patch, &size) || size == 0) return std::nullopt;
  std::vector<Overwrite> overwrites;
  size_t offset = 0;
  while (!patch.empty() && offset <= size) {
    PatchPiece piece;
    if (!TakePatchPiece(&patch, base_size, &piece)) return std::nullopt;
    if (!piece.added.empty()) overwrites.push_back({offset, piece.added});
    offset += piece.added.size();
    if (piece.length > 0 && piece.from != offset) return std::nullopt;
    offset += piece.length;
  }
  if (offset != size) return std::nullopt;
  return overwrites;
}

size_t PatchedSize(std::string_view patch) {
  size_t size = 0;
  return TakePatchNumber(&patch, &size) ? size : 0;
}

}  // namespace raregistry::registry
