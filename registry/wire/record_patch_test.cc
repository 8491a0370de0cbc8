// A patch restores the new value, and a malformed one is refused.
#include "registry/protocol/record_patch.h"

#include <cstdint>
#include <optional>
#include <string>

#include "gtest/gtest.h"
#include "raft/base/digest.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {
namespace {

class PatchDraws {
 public:
  explicit PatchDraws(uint64_t seed) : seed_(seed) {}

  size_t Below(size_t n) { return raft::Mix(seed_, ++draws_) % n; }
  // Few letters make blocks repeat.
  std::string Text(size_t size) {
    const size_t letters = Below(2) == 0 ? 2 : 256;
    std::string text(size, '\0');
    for (char& c : text) c = static_cast<char>(Below(letters));
    return text;
  }
  // Inserts, deletes, replaces and copies ranges.
  std::string Edited(std::string text) {
    for (size_t n = Below(5); n > 0; --n) {
      const std::string added =
          Below(2) == 0 ? Text(Below(20))
                        : text.substr(Below(text.size() + 1), Below(200));
      const size_t at = Below(text.size() + 1);
      text.replace(at, Below(20), added);
    }
    return text.substr(0, kValueBytesMax);
  }

 private:
  uint64_t seed_;
  uint64_t draws_ = 0;
};

TEST(RecordPatch, RestoresEditsAndSurvivesCorruption) {
  int patches = 0;
  int refused = 0;
  for (uint64_t seed = 1; seed <= 5'000; ++seed) {
    SCOPED_TRACE(seed);
    PatchDraws draws(seed);
    const std::string base =
        draws.Text(seed % 100 == 0 ? kValueBytesMax : draws.Below(1'000));
    const std::string next = draws.Edited(base);
    std::optional<std::string> patch = MakePatch(base, next);
    if (!patch.has_value()) continue;
    ++patches;
    ASSERT_LE(patch->size(), next.size() / 2);
    ASSERT_EQ(PatchedSize(*patch), next.size());
    ASSERT_EQ(ApplyPatch(base, *patch), next);

    const size_t at = draws.Below(patch->size());
    patch->replace(at, draws.Below(3), draws.Text(draws.Below(3)));
    const std::optional<std::string> damaged = ApplyPatch(base, *patch);
    refused += !damaged.has_value();
    ASSERT_TRUE(!damaged || damaged->size() == PatchedSize(*patch));
  }
  EXPECT_GT(patches, 4'000);
  EXPECT_GT(refused, 1'000);
}

TEST(RecordPatch, OverwritesGiveTheSameResultAsThePatch) {
  int overwritten = 0;
  for (uint64_t seed = 1; seed <= 5'000; ++seed) {
    SCOPED_TRACE(seed);
    PatchDraws draws(seed);
    std::string value = draws.Text(100 + draws.Below(1'000));
    std::string next = value;
    if (draws.Below(2) == 0) next.resize(next.size() + draws.Below(40) - 20);
    for (size_t n = draws.Below(4); n > 0; --n) {
      next[draws.Below(next.size())] ^= 1;
    }
    std::string patch = MakePatch(value, next).value_or("");
    if (!patch.empty() && draws.Below(2) == 0) {
      patch[draws.Below(patch.size())] = static_cast<char>(draws.Below(256));
    }
    const std::optional<std::string> expected = ApplyPatch(value, patch);
    const auto overwrites = OverwritesOf(value.size(), patch);
    if (!overwrites.has_value()) continue;
    ++overwritten;
    value.resize(PatchedSize(patch));
    for (const auto& [offset, bytes] : *overwrites) {
      value.replace(offset, bytes.size(), bytes);
    }
    ASSERT_EQ(value, expected);
  }
  EXPECT_GT(overwritten, 2'000);
}

TEST(RecordPatch, ChangesAtBothEndsMakeASmallPatch) {
  std::string base;
  for (int i = 0; i < 10'000; ++i) base += std::to_string(i) + ",";
  const std::string next = "new" + base.substr(100) + "end";
  EXPECT_LT(MakePatch(base, next).value().size(), 30U);
  EXPECT_EQ(MakePatch(base, std::string(1'000, 'x')), std::nullopt);
}

TEST(RecordPatch, RefusesMalformedPatches) {
  using std::string_literals::operator""s;
  EXPECT_EQ(ApplyPatch("abcd", "\x03\x01x\x02\x01"), "xbc");
  for (const std::string& patch :
       {""s,
        "\x00"s,                      // an empty result
        "\x03\x01x\x02"s,             // an incomplete piece
        "\x03\x09x\x02\x01"s,         // too few new bytes
        "\x03\x01x\x02\x03"s,         // a range beyond the stored value
        "\x04\x01x\x02\x01"s,         // a shorter result
        "\x02\x01x\x02\x01"s,         // a longer result
        "\x81\x80\x04\x00\x04\x00"s,  // more than a record may have
        "\x83\x80\x80\x00\x01x\x02\x01"s}) {
    EXPECT_EQ(ApplyPatch("abcd", patch), std::nullopt);
    EXPECT_FALSE(OverwritesOf(4, patch).has_value());
  }
}

}  // namespace
}  // namespace raregistry::registry
