// The radix tree against a std::map: after each step both give the same
// answers.
#include "registry/state/radix_tree.h"

#include <gtest/gtest.h>
#include <malloc.h>
#include <rapidcheck/gtest.h>

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <new>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "registry/protocol/draws.h"

namespace {
// All memory that this program got by `new` and has not freed.
int64_t used_bytes = 0;
}  // namespace

// If it is inlined, g++ for AArch64 reports that malloc and delete do not
// match.
[[gnu::noinline]] void* operator new(size_t bytes) {
  void* memory = std::malloc(bytes);
  if (memory == nullptr) std::abort();
  used_bytes += static_cast<int64_t>(malloc_usable_size(memory));
  return memory;
}
void operator delete(void* memory) noexcept {
  used_bytes -= static_cast<int64_t>(malloc_usable_size(memory));
  std::free(memory);
}
void operator delete(void* memory, size_t) noexcept { operator delete(memory); }

namespace raregistry::registry {
namespace {

using testing::DrawInRange;

using Place = std::pair<std::string, uint64_t>;

class Record {
 public:
  explicit Record(Place place) : place_(std::move(place)) {}
  std::string_view key() const { return place_.first; }
  Revision revision() const { return Revision(place_.second); }
  const Place& place() const { return place_; }

 private:
  Place place_;
};

// A tree and its model, which owns the records.
class TreeAndModel {
 public:
  size_t size() const { return model_.size(); }
  // The one with this number in order.
  const Place& At(size_t number) const {
    return std::next(model_.begin(), static_cast<ptrdiff_t>(number))->first;
  }

  // Whether both say the same about its being new.
  bool Insert(const Place& place) {
    auto record = std::make_unique<Record>(place);
    const bool is_new = !model_.contains(place);
    const auto first = model_.lower_bound({place.first, 0});
    const bool has_key =
        first != model_.end() && first->first.first == place.first;
    if (has_key && tree_.Insert(record.get(), /*alone=*/true)) return false;
    if (tree_.Insert(record.get(), /*alone=*/!has_key) != is_new) return false;
    if (is_new) model_.emplace(place, std::move(record));
    return true;
  }

  // Nothing if it is not there.
  void Erase(const Place& place) {
    const auto found = model_.find(place);
    if (found == model_.end()) return;
    tree_.Erase(found->second.get());
    model_.erase(found);
  }

  // Compares all that the tree says about one place, and `walk` records from
  // there on. Returns the function that is wrong, or nothing.
  std::string Wrong(const Place& place, size_t walk) const {
    const auto& [key, number] = place;
    const Revision revision(number);
    if (tree_.empty() != model_.empty()) return "empty";
    if (tree_.Find(key, revision) != Get(model_.find(place))) return "Find";
    const auto first = model_.lower_bound({key, 0});
    const bool has_key = first != model_.end() && first->first.first == key;
    if (tree_.FindFirst(key) != (has_key ? Get(first) : nullptr)) {
      return "FindFirst";
    }
    auto next = model_.lower_bound(place);
    if (tree_.LowerBound(key, revision) != Get(next)) return "LowerBound";
    size_t seen = 0;
    bool equal = true;
    tree_.ForEachFrom(key, revision, [&](Record& record) {
      equal = &record == Get(next);
      if (!equal) return false;
      ++next;
      return ++seen < walk;
    });
    const bool complete = seen == walk || next == model_.end();
    return equal && complete ? "" : "ForEachFrom";
  }

 private:
  using Model = std::map<Place, std::unique_ptr<Record>>;
  Record* Get(Model::const_iterator at) const {
    return at == model_.end() ? nullptr : at->second.get();
  }

  RadixTree<Record> tree_;
  Model model_;
};

// ------------------------------------------------------------ random places

// Few different bytes, so that keys share beginnings and are the beginnings of
// others; the lowest and the highest byte among them.
std::string DrawKey() {
  const std::string prefix = *rc::gen::elementOf(std::vector<std::string>{
      "", "", "", std::string(20, 'p'), std::string(1000, '\0')});
  return prefix +
         *rc::gen::resize(6, rc::gen::container<std::string>(rc::gen::element(
                                 '\0', '\1', 'a', '\x7f', '\x80', '\xff')));
}
uint64_t DrawRevision() {
  return *rc::gen::oneOf(rc::gen::element<uint64_t>(0, 1, 2, 3),
                         rc::gen::element<uint64_t>(254, 255, 256, 257),
                         rc::gen::element<uint64_t>(
                             uint64_t{1} << 32, uint64_t{1} << 63, UINT64_MAX));
}

RC_GTEST_PROP(RadixTree, AnswersAsAnOrderedMap, ()) {
  TreeAndModel both;
  const int steps = DrawInRange(0, 60);
  for (int i = 0; i < steps; ++i) {
    const Place place = {DrawKey(), DrawRevision()};
    if (both.size() > 0 && DrawInRange(0, 3) == 0) {
      both.Erase(both.At(DrawInRange<size_t>(0, both.size())));
    } else {
      RC_ASSERT(both.Insert(place));
    }
    RC_ASSERT(both.Wrong({DrawKey(), DrawRevision()}, 5) == "");
    RC_ASSERT(both.Wrong(place, 5) == "");
    RC_ASSERT(both.Wrong({"", 0}, SIZE_MAX) == "");
  }
}

// Grows and shrinks a tree between `low` and `high` records several times, and
// empties it at last. Each node gets all sizes on its way.
template <typename Draw>
void GrowAndShrink(size_t low, size_t high, Draw&& draw) {
  std::mt19937_64 random(20261122);
  TreeAndModel both;
  for (int round = 0; round < 5; ++round) {
    while (both.size() < high) {
      const Place place = draw(random);
      // Now and then one goes while the tree grows, and the reverse below.
      if (random() % 4 == 0) {
        both.Erase(place);
      } else {
        ASSERT_TRUE(both.Insert(place));
      }
      ASSERT_EQ(both.Wrong(place, 3), "");
      ASSERT_EQ(both.Wrong(draw(random), 3), "");
    }
    ASSERT_EQ(both.Wrong({"", 0}, SIZE_MAX), "");
    const size_t rest = round == 4 ? 0 : low;
    while (both.size() > rest) {
      if (random() % 4 == 0) {
        ASSERT_TRUE(both.Insert(draw(random)));
      }
      for (int i = 0; i < 2 && both.size() > 0; ++i) {
        const Place place = both.At(random() % both.size());
        both.Erase(place);
        ASSERT_EQ(both.Wrong(place, 3), "");
      }
    }
    ASSERT_EQ(both.Wrong({"", 0}, SIZE_MAX), "");
  }
}

TEST(RadixTree, NodesOfAllSizes) {
  // Up to 256 bytes and an end in the first node, and up to 256 revisions below
  // each end.
  GrowAndShrink(20, 1500, [](std::mt19937_64& random) {
    const uint64_t draw = random();
    std::string key(draw % 3, static_cast<char>(draw >> 8));
    if (key.size() == 2) key[1] = static_cast<char>((draw >> 16) % 12);
    return Place(key, (draw >> 32) % (key.empty() ? 256 : 2));
  });
}

TEST(RadixTree, ManyRevisionsUnderOneKey) {
  GrowAndShrink(100, 2000, [](std::mt19937_64& random) {
    const uint64_t draw = random();
    return Place(draw % 8 == 0 ? "popular, too" : "popular",
                 (draw >> 8) % 5000);
  });
}

// The first node has as many children as there are symbols.
TEST(RadixTree, EachByteAndTheEnd) {
  TreeAndModel both;
  std::vector<Place> places = {{"", 1}};
  for (int byte = 255; byte >= 0; --byte) {
    places.push_back({std::string(1, static_cast<char>(byte)), 1});
  }
  for (const Place& place : places) ASSERT_TRUE(both.Insert(place));
  for (const Place& place : places) {
    ASSERT_EQ(both.Wrong(place, SIZE_MAX), "");
    both.Erase(place);
    ASSERT_EQ(both.Wrong(place, SIZE_MAX), "");
  }
}

// The deepest tree that there can be: each key is the beginning of the next.
TEST(RadixTree, LongestKeys) {
  TreeAndModel both;
  for (size_t bytes = 0; bytes <= kKeyBytesMax; ++bytes) {
    for (uint64_t revision = 0; revision < 2; ++revision) {
      ASSERT_TRUE(both.Insert({std::string(bytes, '\xff'), revision}));
    }
  }
  for (size_t bytes = 0; bytes <= kKeyBytesMax; bytes += 64) {
    const std::string key(bytes, '\xff');
    ASSERT_EQ(both.Wrong({key, 1}, SIZE_MAX), "");
    ASSERT_EQ(both.Wrong({key, 2}, SIZE_MAX), "");
    ASSERT_EQ(both.Wrong({key + '\0', 0}, SIZE_MAX), "");
  }
  for (size_t bytes = 0; bytes <= kKeyBytesMax; ++bytes) {
    both.Erase({std::string(bytes, '\xff'), bytes % 2});
  }
  ASSERT_EQ(both.Wrong({"", 0}, SIZE_MAX), "");
}

TEST(RadixTree, MovesWithItsRecords) {
  Record record({"key", 1});
  Record other({"other", 2});
  RadixTree<Record> tree;
  tree.Insert(&record);
  tree.Insert(&other);
  RadixTree<Record> moved = std::move(tree);
  EXPECT_EQ(moved.FindFirst("key"), &record);
  RadixTree<Record> assigned;
  assigned.Insert(&other);
  assigned = std::move(moved);
  EXPECT_EQ(assigned.FindFirst("key"), &record);
  EXPECT_EQ(assigned.FindFirst("other"), &other);
}

TEST(RadixTreeDeathTest, ErasesOnlyWhatIsThere) {
  Record record({"key", 1});
  Record same({"key", 1});
  Record other({"key", 2});
  RadixTree<Record> tree;
  EXPECT_DEATH(tree.Erase(&record), "radix_tree");
  tree.Insert(&record);
  EXPECT_DEATH(tree.Erase(&same), "radix_tree");
  EXPECT_DEATH(tree.Erase(&other), "radix_tree");
}

// ------------------------------------------------------------------- memory

// The names of tools/loadgen: 100 clients with 1,000 names each.
TEST(RadixTree, TakesFewBytesForEachName) {
  std::vector<Record> records;
  for (int client = 0; client < 100; ++client) {
    for (int name = 0; name < 1000; ++name) {
      char key[64];
      std::snprintf(key, sizeof(key), "services/%08d/node-%09d", client, name);
      records.emplace_back(Place(key, records.size()));
    }
  }
  const int64_t before = used_bytes;
  RadixTree<Record> tree;
  for (Record& record : records) ASSERT_TRUE(tree.Insert(&record));
  EXPECT_GT(used_bytes, before);
  EXPECT_LE(used_bytes - before, 20 * static_cast<int64_t>(records.size()));
  // Of every ten names one stays: their nodes have shrunk.
  for (size_t i = 0; i < records.size(); ++i) {
    if (i % 10 != 0) tree.Erase(&records[i]);
  }
  EXPECT_LE(used_bytes - before,
            20 * static_cast<int64_t>(records.size() / 10));
  for (size_t i = 0; i < records.size(); i += 10) tree.Erase(&records[i]);
  EXPECT_TRUE(tree.empty());
  EXPECT_EQ(used_bytes, before);
}

TEST(RadixTree, FreesItsNodes) {
  std::vector<Record> records;
  for (uint64_t i = 0; i < 3000; ++i) {
    records.emplace_back(Place(std::string(i % 700, 'k'), i));
  }
  const int64_t before = used_bytes;
  {
    RadixTree<Record> tree;
    for (Record& record : records) tree.Insert(&record);
    EXPECT_GT(used_bytes, before);
  }
  EXPECT_EQ(used_bytes, before);
}

}  // namespace
}  // namespace raregistry::registry
