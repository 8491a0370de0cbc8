#include "raft/parts/entry_store.h"

#include <deque>
#include <memory>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "raft/parts/log.h"

namespace raregistry::raft {
namespace {

Entry StoredEntry(uint64_t index, Bytes payload) {
  Entry entry;
  entry.index = Index(index);
  entry.term = Term(1);
  entry.payload = std::move(payload);
  return entry;
}

TEST(EntryStoreTest, BehavesLikeADequeWhileCopiesDiverge) {
  std::mt19937 random(1);
  EntryStore store;
  std::deque<Entry> model;
  for (int round = 0; round < 60; ++round) {
    EntryStore copy = store;
    const size_t added =
        round % 3 == 0 ? EntryStore::kSegmentEntries : random() % 9000;
    for (size_t i = 0; i < added; ++i) {
      const size_t size = random() % (i % 1000 == 0 ? 40'000 : 50);
      model.push_back(
          StoredEntry(i, Bytes(std::string(size, static_cast<char>(i)))));
      store.PushBack(model.back());
    }
    copy.PushBack(StoredEntry(0, Bytes("only in the copy")));
    const size_t back = round % 4 == 0 ? 0 : random() % (model.size() + 1);
    store.PopBack(back);
    model.resize(model.size() - back);
    const size_t front =
        round % 5 == 0 ? model.size() : random() % (model.size() + 1);
    store.PopFront(front);
    for (size_t i = 0; i < front; ++i) model.pop_front();
    ASSERT_EQ(store.size(), model.size());
    for (size_t i = 0; i < model.size(); ++i) ASSERT_TRUE(store[i] == model[i]);
  }
}

TEST(EntryStoreTest, AnIdleLogFreesCompactedEntriesInSteps) {
  constexpr uint64_t kEntries = 20'000;
  const auto large = std::make_shared<std::string>(100'000, 'x');
  std::vector<Entry> entries;
  for (uint64_t i = 1; i <= kEntries; ++i) {
    entries.push_back(StoredEntry(i, Bytes(large, *large)));
  }
  Log log(std::move(entries));
  log.Compact(Index(kEntries));
  log.FreeCompacted();
  EXPECT_GT(large.use_count(), 1);
  log.FreeCompacted();
  log.FreeCompacted();
  EXPECT_EQ(large.use_count(), 1);
  EXPECT_EQ(log.compacted_in_memory(), 0u);
}

}  // namespace

}  // namespace raregistry::raft
