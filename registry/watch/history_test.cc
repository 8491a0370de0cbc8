// Tests which past changes a member can report, and how many it keeps.
#include "registry/watch/history.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr Revision kRegistry{1};

ChangeView Told(uint64_t revision, std::string_view key, uint64_t session = 7,
                bool early = false) {
  return {.registry = kRegistry,
          .revision = Revision(revision),
          .key = key,
          .registration = {.pid = {SessionId(session), 0},
                           .value = "v",
                           .revision = Revision(revision)},
          .early = early};
}

class HistoryTest : public testing::Test, public ChangeListener {
 protected:
  HistoryTest() { history_.Begin(Revision(10)); }

  void Add(const ChangeView& change) { log_.Add(change); }
  // What was added is told; up to `through` nothing is missing. 10 means that
  // the names of a session that ended at 11 are still being freed.
  void Complete(uint64_t through) {
    std::vector<ChangeHold> holds;
    if (through == 10 && !std::exchange(held_, true)) {
      holds.push_back({kRegistry, Revision(11)});
    } else if (through > 10 && std::exchange(held_, false)) {
      holds.push_back({kRegistry, Revision(11), /*released=*/true});
    }
    history_.Add(holds, log_, Revision(std::max<uint64_t>(through, 12)));
    log_.Clear();
    // The smallest budget makes every stage stop in its middle.
    for (TurnBudget budget(1); history_.busy(); budget.EndTurn()) {
      history_.Advance(&budget, this);
    }
  }
  bool Wants(Revision /*registry*/) const override { return true; }
  bool OnChange(const ChangeView& change, Revision /*shown*/,
                TurnBudget* budget) override {
    budget->Spend(Job::kWakeups, 1);
    told_.emplace_back(change.key);
    return true;
  }
  void OnGap(Revision registry, Revision shown) override {
    gaps_.emplace_back(registry, shown);
  }
  ReadReply Ask(const Changes& asked, size_t bytes_max = 1 << 20) {
    return history_.Read(asked, kRegistry, bytes_max);
  }
  static std::vector<std::string> KeysOf(const ReadReply& reply) {
    std::vector<std::string> keys;
    for (const RegistrationChange& change : reply.changes) {
      keys.push_back(change.key);
    }
    return keys;
  }

  History history_{5};
  ChangeLog log_;
  bool held_ = false;
  std::vector<std::string> told_;
  std::vector<std::pair<Revision, Revision>> gaps_;
};

TEST_F(HistoryTest, TellsWhatIsAskedFor) {
  Add(Told(11, "a"));
  Add(Told(12, "b", /*session=*/8));
  Add(Told(14, "a"));
  Complete(15);
  EXPECT_THAT(told_, ElementsAre("a", "b", "a"));
  EXPECT_THAT(KeysOf(Ask({.after = Revision(10)})), ElementsAre("a", "b", "a"));
  EXPECT_EQ(Ask({.after = Revision(10)}).revision, Revision(15));
  EXPECT_THAT(KeysOf(Ask({.after = Revision(11)})), ElementsAre("b", "a"));
  EXPECT_THAT(
      KeysOf(Ask({.range = KeyRange::OfKey("b"), .after = Revision(10)})),
      ElementsAre("b"));
  EXPECT_THAT(
      KeysOf(Ask({.range = KeyRange::OfKey("b"), .after = Revision(12)})),
      IsEmpty());
  EXPECT_THAT(
      KeysOf(Ask({.process = Pid{SessionId(8), 0}, .after = Revision(10)})),
      ElementsAre("b"));
  EXPECT_THAT(KeysOf(Ask({.after = Revision(10), .skip = 2})),
              ElementsAre("a"));
  EXPECT_THAT(history_.Read({.after = Revision(10)}, Revision(2), 100).changes,
              IsEmpty());
}

// A block's index must not hide the keys at its edges.
TEST(ChangeBlocksTest, EveryKeyIsFoundInAnyBlock) {
  constexpr uint64_t kKeys = 2'000;
  const auto key = [](uint64_t i) { return std::to_string(10'000 + i); };
  History history(kKeys);
  history.Begin(Revision(10));
  ChangeLog log;
  for (uint64_t i = 0; i < kKeys; ++i) log.Add(Told(11 + i, key(i)));
  history.Follow(log, Revision(10 + kKeys), {});
  for (uint64_t i = 0; i < kKeys; ++i) {
    const Changes asked{.range = KeyRange::OfKey(key(i)),
                        .after = Revision(10)};
    ASSERT_EQ(history.Read(asked, kRegistry, 1 << 20).changes.size(), 1U) << i;
  }
}

// A client that has heard more elsewhere is not sent back.
TEST_F(HistoryTest, NeverGoesBack) {
  EXPECT_EQ(Ask({.after = Revision(99)}).revision, Revision(99));
}

TEST_F(HistoryTest, ForgetsWholeRevisions) {
  for (const char* key : {"a", "b", "c"}) Add(Told(11, key));
  for (const char* key : {"d", "e"}) Add(Told(12, key));
  Complete(12);
  EXPECT_EQ(history_.begin(kRegistry), Revision(10));
  Add(Told(13, "f"));
  Complete(13);
  EXPECT_EQ(history_.begin(kRegistry), Revision(11));
  EXPECT_EQ(Ask({.after = Revision(10)}).error, Error::kCompacted);
  EXPECT_THAT(KeysOf(Ask({.after = Revision(11)})), ElementsAre("d", "e", "f"));
}

// The end of one session can be more than is kept: nothing of it is told.
TEST_F(HistoryTest, ARevisionThatIsTooLargeIsNeverHalfThere) {
  for (int i = 0; i < 20; ++i) Add(Told(11, std::to_string(i)));
  Complete(12);
  EXPECT_EQ(history_.begin(kRegistry), Revision(11));
  EXPECT_THAT(told_, IsEmpty());
  EXPECT_EQ(Ask({.after = Revision(10)}).error, Error::kCompacted);
  EXPECT_THAT(KeysOf(Ask({.after = Revision(11)})), IsEmpty());
}

// The same while the session's names are freed a few at a time.
TEST_F(HistoryTest, ARevisionThatIsTooLargeIsForgottenWhileItComes) {
  for (int i = 0; i < 20; ++i) {
    Add(Told(11, std::to_string(i)));
    Complete(10);
  }
  EXPECT_EQ(history_.begin(kRegistry), Revision(11));
  Complete(12);
  EXPECT_THAT(told_, IsEmpty());
  EXPECT_EQ(history_.size(), 0u);
}

TEST_F(HistoryTest, OneRegistryNeitherDelaysNorDisplacesAnother) {
  constexpr Revision kOther{2};
  ChangeView other = Told(12, "other");
  other.registry = kOther;
  Add(other);
  Complete(10);
  EXPECT_THAT(told_, ElementsAre("other"));
  for (int i = 0; i < 20; ++i) Add(Told(11, std::to_string(i)));
  Complete(12);
  EXPECT_THAT(gaps_, ElementsAre(std::pair(kRegistry, Revision(10))));
  EXPECT_EQ(Ask({.after = Revision(10)}).reload, ReloadCause::kTooManyChanges);
  EXPECT_THAT(KeysOf(history_.Read({.after = Revision(10)}, kOther, 1'000)),
              ElementsAre("other"));
  EXPECT_EQ(history_.Read({.after = Revision(9)}, kOther, 1'000).reload,
            ReloadCause::kLoadedSnapshot);
}

// A watch that has not heard of a drop would take an old name for one of the
// next registry. A registry that is older than the watch was not dropped.
TEST(HistoryOfDropsTest, AForgottenDropCostsOnlyTheWatchesThatItMayConcern) {
  History history(/*changes_max=*/3, /*drops_max=*/1);
  history.Begin(Revision(10));
  history.AddDrop({"first", Revision(2), Revision(20)});
  history.AddDrop({"second", Revision(3), Revision(21)});
  const Revision after(19);
  EXPECT_EQ(history.WhyReload("second", {}, Revision(20)),
            ReloadCause::kDropped);
  EXPECT_EQ(history.WhyReload("first", {}, after), ReloadCause::kDropped);
  EXPECT_EQ(history.WhyReload("first", Revision(22), after),
            ReloadCause::kDropped);
  EXPECT_EQ(history.WhyReload("old", kRegistry, after), std::nullopt);
}

TEST(HistoryOfLargeValuesTest, TheLargestRegistryPaysForTheMemory) {
  const std::string value(60'000, 'v');
  History history(kHistoryChanges, kRegistriesMax, 1 << 20);
  history.Begin(Revision(10));
  ChangeLog log;
  log.Add(Told(11, "quiet"));
  ChangeView change = Told(12, "busy");
  change.registry = Revision(2);
  change.registration.value = std::string_view{value};
  for (; change.revision <= Revision(110); ++change.revision) log.Add(change);
  history.Follow(log, Revision(110));
  EXPECT_LE(history.bytes(), 1u << 20);
  const Changes all{.after = Revision(10)};
  EXPECT_EQ(history.Read(all, kRegistry, SIZE_MAX).changes.size(), 1u);
  EXPECT_EQ(history.Read(all, Revision(2), SIZE_MAX).reload,
            ReloadCause::kMemory);
}

TEST(HistoryOfLargeValuesTest, KeepsTheNewestChangesThatFitItsBytes) {
  const std::string value(60'000, 'v');
  ChangeView change = Told(11, "a");
  change.registration.value = std::string_view{value};
  History history(kHistoryChanges, kRegistriesMax, 20 * change.size());
  history.Begin(Revision(10));
  for (; change.revision <= Revision(110); ++change.revision) {
    ChangeLog log;
    log.Add(change);
    history.Follow(log, change.revision);
  }
  EXPECT_EQ(history.bytes(), 20 * change.size());
  EXPECT_EQ(history.Read({.after = Revision(89)}, kRegistry, SIZE_MAX).error,
            Error::kCompacted);
  const ReadReply kept =
      history.Read({.after = Revision(90)}, kRegistry, SIZE_MAX);
  EXPECT_EQ(kept.changes.size(), 20u);
}

// One revision goes into one answer if it can, and else into parts.
TEST_F(HistoryTest, AnswersAreOfWholeRevisions) {
  Add(Told(11, "a"));
  for (const char* key : {"b", "c"}) Add(Told(12, key));
  Complete(12);
  constexpr size_t kTwo = 2 * (kRegistrationBytes + 2);
  const ReadReply first = Ask({.after = Revision(10)}, kTwo);
  EXPECT_THAT(KeysOf(first), ElementsAre("a"));
  EXPECT_EQ(first.revision, Revision(11));
  EXPECT_FALSE(first.more);
  const ReadReply part = Ask({.after = Revision(11)}, 1);
  EXPECT_THAT(KeysOf(part), ElementsAre("b"));
  EXPECT_TRUE(part.more);
  const ReadReply rest = Ask({.after = Revision(11), .skip = 1}, 1);
  EXPECT_THAT(KeysOf(rest), ElementsAre("c"));
  EXPECT_FALSE(rest.more);
  EXPECT_EQ(rest.revision, Revision(12));
}

// Members free what an ended session held at another pace. The name that was
// registered again meanwhile stands where it stands at the others.
TEST_F(HistoryTest, OrderDoesNotDependOnThePace) {
  Add(Told(11, "b", 7, /*early=*/true));
  Add(Told(12, "b", 9));
  Complete(10);
  EXPECT_THAT(KeysOf(Ask({.after = Revision(10)})), IsEmpty());
  Add(Told(11, "a"));
  Add(Told(11, "c"));
  Complete(12);
  EXPECT_THAT(KeysOf(Ask({.after = Revision(10)})),
              ElementsAre("a", "b", "c", "b"));
}

TEST(KeyRangeTest, OfPrefixHasAllThatBeginSo) {
  const KeyRange range = KeyRange::OfPrefix("db");
  EXPECT_TRUE(range.Has("db") && range.Has("db-2") && range.Has("db\xff\xff"));
  EXPECT_FALSE(range.Has("da") || range.Has("dc"));
  EXPECT_FALSE(KeyRange::OfPrefix("\xff\xff").to.has_value());
  EXPECT_EQ(KeyRange::OfPrefix("a\xff").to, "b");
  EXPECT_TRUE(KeyRange::OfPrefix("").all());
  EXPECT_TRUE(KeyRange::OfKey("db").one());
  EXPECT_FALSE(range.one());
}

TEST(OldHistoryTest, AQuietRegistryKeepsATenthOfItsChanges) {
  History history(100);
  ChangeLog log;
  for (uint64_t revision = 1; revision <= 100; ++revision) {
    log.Add(Told(revision, "k"));
  }
  history.Follow(log, Revision(100));
  history.Add({}, ChangeLog(), Revision(200));
  EXPECT_EQ(history.size(), 100U);
  history.Add({}, ChangeLog(), Revision(250));
  EXPECT_EQ(history.size(), 50U);
  history.Add({}, ChangeLog(), Revision(1'000'000));
  EXPECT_EQ(history.size(), 10U);
  EXPECT_FALSE(history.WhyReload("r", kRegistry, Revision(90)).has_value());
}

}  // namespace
}  // namespace raregistry::registry
