// What a member can tell of the past, and how much of it.
#include "registry/watch/history.h"

#include <string>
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

class HistoryTest : public testing::Test {
 protected:
  HistoryTest() { history_.Begin(Revision(10)); }

  void Add(const ChangeView& change) { log_.Add(change); }
  // What was added is told; up to `through` nothing is missing.
  void Complete(uint64_t through) {
    history_.Follow(log_, Revision(through), [this](const ChangeView& change) {
      told_.emplace_back(change.key);
    });
    log_.Clear();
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
  std::vector<std::string> told_;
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

// A client that has heard more elsewhere is not sent back.
TEST_F(HistoryTest, NeverGoesBack) {
  EXPECT_EQ(Ask({.after = Revision(99)}).revision, Revision(99));
}

TEST_F(HistoryTest, ForgetsWholeRevisions) {
  for (const char* key : {"a", "b", "c"}) Add(Told(11, key));
  for (const char* key : {"d", "e"}) Add(Told(12, key));
  Complete(12);
  EXPECT_EQ(history_.begin(), Revision(10));
  Add(Told(13, "f"));
  Complete(13);
  EXPECT_EQ(history_.begin(), Revision(11));
  EXPECT_EQ(Ask({.after = Revision(10)}).error, Error::kCompacted);
  EXPECT_THAT(KeysOf(Ask({.after = Revision(11)})), ElementsAre("d", "e", "f"));
}

// The end of one session can be more than is kept: nothing of it is told.
TEST_F(HistoryTest, ARevisionThatIsTooLargeIsNeverHalfThere) {
  for (int i = 0; i < 20; ++i) Add(Told(11, std::to_string(i)));
  Complete(12);
  EXPECT_EQ(history_.begin(), Revision(11));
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
  EXPECT_EQ(history_.begin(), Revision(11));
  Complete(12);
  EXPECT_THAT(told_, IsEmpty());
  EXPECT_EQ(history_.size(), 0u);
}

// A drop that is forgotten takes what is older along, and nothing brings that
// back: a watch that has not heard of the drop would take an old name for one
// of the next registry.
TEST(HistoryOfDropsTest, WhatIsForgottenStaysForgotten) {
  History history(/*changes_max=*/3, /*drops_max=*/1);
  history.Begin(Revision(10));
  ChangeLog log;
  for (uint64_t at : {11, 12}) log.Add(Told(at, "a"));
  history.Follow(log, Revision(12), [](const ChangeView&) {});
  history.AddDrop("first", Revision(20));
  history.AddDrop("second", Revision(21));
  EXPECT_EQ(history.begin(), Revision(20));
  EXPECT_TRUE(history.DroppedSince("second", Revision(20)));
  log.Clear();
  for (uint64_t at : {22, 23}) log.Add(Told(at, "a"));
  history.Follow(log, Revision(23), [](const ChangeView&) {});
  EXPECT_EQ(history.begin(), Revision(20));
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
    history.Follow(log, change.revision, [](const ChangeView&) {});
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

}  // namespace
}  // namespace raregistry::registry
