// Ranking finds the heaviest keys of a stream in constant memory, with constant
// work for each event. It is deterministic, and only its first Add allocates.
//
// A key can live in one of two slots. If other keys hold both, it takes votes
// from the weaker one, and replaces it when they run out. Keys with a few
// percent of the weight therefore stay, and rare keys displace each other.
#ifndef RAREGISTRY_REGISTRY_METERS_RANKING_H_
#define RAREGISTRY_REGISTRY_METERS_RANKING_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace raregistry::registry {

// One step of a majority vote. Returns whether the challenger takes over.
inline bool Outvotes(bool same, uint64_t weight, uint64_t* votes) {
  if (!same && weight > *votes) {
    *votes = weight - *votes;
    return true;
  }
  *votes = same ? *votes + weight : *votes - weight;
  return false;
}

class Ranking {
 public:
  static constexpr size_t kTextBytesMax = 96;

  // Sums that the user of the table may keep with a key.
  struct Times {
    uint64_t runs = 0;
    uint64_t run_micros = 0;
    uint64_t wait_micros = 0;
  };
  // The numbers cover the time since the key got its slot, so they are lower
  // bounds. A label or caller with over 55% of that weight is always found.
  struct Row {
    std::string key;  // see Shortened
    std::string label;
    uint64_t weight = 0;
    uint64_t count = 0;
    uint64_t caller = 0;  // 0 if none stands out
    Times times;
  };

  // Cuts a longer text to kTextBytesMax bytes, between characters, and appends
  // "..." to it.
  static std::string Shortened(std::string_view text);

  // Returns null if the key has not won a slot.
  Times* Add(std::string_view key, uint64_t weight = 1,
             std::string_view label = {}, uint64_t caller = 0);
  // Returns the heaviest keys first.
  std::vector<Row> Top(size_t rows_max) const;
  void Clear() { slots_.clear(); }

 private:
  struct Text {
    uint8_t size = 0;
    std::array<char, kTextBytesMax + 1> bytes;  // one more shows truncation
    void Set(std::string_view text);
    std::string_view view() const { return {bytes.data(), size}; }
  };
  struct Slot {
    uint64_t hash = 0;  // of the whole key
    uint64_t votes = 0;
    uint64_t weight = 0;
    uint64_t count = 0;
    uint64_t caller = 0;
    uint64_t caller_votes = 0;
    uint64_t label_votes = 0;
    Times times;
    Text key;
    Text label;
  };

  std::vector<Slot> slots_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_RANKING_H_
