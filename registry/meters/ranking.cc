#include "registry/meters/ranking.h"

#include <algorithm>
#include <cstring>
#include <tuple>

namespace raregistry::registry {
namespace {

constexpr size_t kSlotsPerChoice = 64;

// Abseil's hash differs between processes.
uint64_t HashOfKey(std::string_view key) {
  const auto mix = [](uint64_t value) {
    value *= 0x9e3779b97f4a7c15;
    return value ^ (value >> 32);
  };
  const auto load = [key](size_t at, auto word) -> uint64_t {
    std::memcpy(&word, key.data() + at, sizeof(word));
    return word;
  };
  const size_t size = key.size();
  uint64_t hash = mix(size + 1);
  uint64_t last = 0;
  if (size >= 8) {
    for (size_t at = 0; at + 8 < size; at += 8) {
      hash = mix(hash ^ load(at, uint64_t{}));
    }
    last = load(size - 8, uint64_t{});
  } else if (size >= 4) {
    last = load(0, uint32_t{}) << 32 | load(size - 4, uint32_t{});
  } else {
    for (const char byte : key) last = last << 8 | static_cast<uint8_t>(byte);
  }
  return mix(mix(hash ^ last));
}

}  // namespace

void Ranking::Text::Set(std::string_view text) {
  size = static_cast<uint8_t>(text.copy(bytes.data(), bytes.size()));
}

std::string Ranking::Shortened(std::string_view text) {
  if (text.size() <= kTextBytesMax) return std::string(text);
  size_t size = kTextBytesMax;
  while (size > kTextBytesMax - 3 && (text[size] & 0xc0) == 0x80) --size;
  return std::string(text.substr(0, size)) + "...";
}

Ranking::Times* Ranking::Add(std::string_view key, uint64_t weight,
                             std::string_view label, uint64_t caller) {
  if (slots_.empty()) slots_.resize(2 * kSlotsPerChoice);
  const uint64_t hash = HashOfKey(key);
  Slot* slot = &slots_[hash % kSlotsPerChoice];
  Slot* other = &slots_[kSlotsPerChoice + (hash >> 16) % kSlotsPerChoice];
  if (other->hash == hash ||
      (slot->hash != hash && other->votes < slot->votes)) {
    slot = other;
  }
  if (Outvotes(slot->hash == hash, weight, &slot->votes)) {
    slot->hash = hash;
    slot->weight = slot->caller_votes = slot->label_votes = weight;
    slot->count = 1;
    slot->caller = caller;
    slot->times = {};
    slot->key.Set(key);
    slot->label.Set(label);
    return &slot->times;
  }
  if (slot->hash != hash) return nullptr;
  slot->weight += weight;
  ++slot->count;
  if (Outvotes(slot->caller == caller, weight, &slot->caller_votes)) {
    slot->caller = caller;
  }
  label = label.substr(0, slot->label.bytes.size());
  if (Outvotes(slot->label.view() == label, weight, &slot->label_votes)) {
    slot->label.Set(label);
  }
  return &slot->times;
}

std::vector<Ranking::Row> Ranking::Top(size_t rows_max) const {
  std::vector<const Slot*> used;
  for (const Slot& slot : slots_) {
    if (slot.count > 0) used.push_back(&slot);
  }
  std::ranges::sort(used, [](const Slot* a, const Slot* b) {
    return std::tie(b->weight, a->hash) < std::tie(a->weight, b->hash);
  });
  used.resize(std::min(used.size(), rows_max));
  std::vector<Row> rows;
  rows.reserve(used.size());
  for (const Slot* slot : used) {
    // Among equal callers, the vote ends with an arbitrary one barely ahead.
    const bool stands_out = slot->caller_votes > slot->weight / 10;
    rows.push_back({Shortened(slot->key.view()), Shortened(slot->label.view()),
                    slot->weight, slot->count, stands_out ? slot->caller : 0,
                    slot->times});
  }
  return rows;
}

}  // namespace raregistry::registry
