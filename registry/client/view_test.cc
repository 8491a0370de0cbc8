// A view of names whose members the test plays. What any order of answers makes
// of it under faults, the simulator's clients show.
#include "registry/client/view.h"

#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

Registration At(uint64_t revision, std::string value = "v") {
  return {.pid = {SessionId(1), 0},
          .value = std::move(value),
          .revision = Revision(revision),
          .modified = Revision(revision)};
}

ReadReply Page(uint64_t revision, std::vector<std::string> keys,
               std::vector<Registration> registrations, bool more = false) {
  ReadReply reply;
  reply.revision = Revision(revision);
  reply.keys = std::move(keys);
  reply.registrations = std::move(registrations);
  reply.more = more;
  return reply;
}

ReadReply Changed(uint64_t revision, std::vector<RegistrationChange> changes,
                  bool more = false) {
  ReadReply reply;
  reply.revision = Revision(revision);
  reply.changes = std::move(changes);
  reply.more = more;
  return reply;
}

RegistrationChange Came(uint64_t revision, std::string key) {
  return {.revision = Revision(revision),
          .key = std::move(key),
          .registration = At(revision)};
}
RegistrationChange Went(uint64_t revision, std::string key, uint64_t token) {
  return {.revision = Revision(revision),
          .key = std::move(key),
          .registration = At(token),
          .gone = Reason::kUnregistered};
}

std::vector<std::string> KeysOf(const View& view) {
  std::vector<std::string> keys;
  for (const auto& [place, registration] : view.registrations()) {
    keys.push_back(place.key);
  }
  return keys;
}

class ViewTest : public testing::Test {
 protected:
  // Each test ends with a whole view. Of what led there nothing stays.
  void TearDown() override {
    EXPECT_EQ(view_.entries(), view_.registrations().size());
  }
  const Changes& AsksForChanges() {
    asked_ = view_.Next();
    return std::get<Changes>(asked_.operation);
  }

  View view_{"services", KeyRange(), raft::Millis(500)};
  ReadRequest asked_;
};

TEST_F(ViewTest, BeginsWithWhatStands) {
  EXPECT_TRUE(std::holds_alternative<List>(view_.Next().operation));
  EXPECT_TRUE(view_.Next().freshness.linearizable());
  const auto news = view_.Take(Page(9, {"a", "b"}, {At(3), At(5)}));
  ASSERT_TRUE(news.has_value() && news->listed);
  EXPECT_EQ(news->changes.size(), 2u);
  EXPECT_EQ(news->revision, Revision(9));
  EXPECT_THAT(KeysOf(view_), ElementsAre("a", "b"));
  EXPECT_EQ(AsksForChanges().after, Revision(9));
  EXPECT_EQ(AsksForChanges().wait, raft::Millis(500));
}

// "a" goes and "b" comes between the two pages.
TEST_F(ViewTest, PagesOfSeveralRevisionsBecomeOne) {
  EXPECT_FALSE(view_.Take(Page(9, {"a"}, {At(3)}, /*more=*/true)));
  EXPECT_EQ(view_.Next().freshness.at_least, Revision(9));
  EXPECT_FALSE(view_.Take(Page(12, {"b", "c"}, {At(11), At(4)})));
  EXPECT_EQ(AsksForChanges().after, Revision(9));
  // A member that is behind: not yet.
  EXPECT_FALSE(view_.Take(Changed(10, {Went(10, "a", 3)})));
  const auto news = view_.Take(Changed(12, {Came(11, "b")}));
  ASSERT_TRUE(news.has_value());
  EXPECT_THAT(KeysOf(view_), ElementsAre("b", "c"));
  EXPECT_EQ(news->revision, Revision(12));
}

TEST_F(ViewTest, ARevisionIsShownAsAWhole) {
  view_.Take(Page(9, {}, {}));
  EXPECT_FALSE(view_.Take(Changed(10, {Came(10, "a")}, /*more=*/true)));
  EXPECT_THAT(KeysOf(view_), IsEmpty());
  EXPECT_EQ(AsksForChanges().after, Revision(9));
  EXPECT_EQ(AsksForChanges().skip, 1u);
  const auto news = view_.Take(Changed(10, {Came(10, "b")}));
  ASSERT_TRUE(news.has_value());
  EXPECT_EQ(news->changes.size(), 2u);
  EXPECT_THAT(KeysOf(view_), ElementsAre("a", "b"));
  EXPECT_EQ(AsksForChanges().skip, 0u);
}

// Changes that a member has forgotten are reported as the difference to a new
// list.
TEST_F(ViewTest, AMemberThatIsBehindEndsNoRevision) {
  view_.Take(Page(7, {"a", "b"}, {At(2), At(3)}));
  EXPECT_FALSE(view_.Take(Changed(9, {Went(9, "a", 2)}, /*more=*/true)));
  EXPECT_FALSE(view_.Take(Changed(7, {})));
  EXPECT_FALSE(view_.Take(Changed(8, {})));
  EXPECT_EQ(AsksForChanges().skip, 1u);
  EXPECT_THAT(KeysOf(view_), ElementsAre("a", "b"));
  EXPECT_EQ(view_.Take(Changed(9, {Went(9, "b", 3)}))->changes.size(), 2u);
  EXPECT_THAT(KeysOf(view_), IsEmpty());
}

TEST_F(ViewTest, ListsAgainWhereChangesAreForgotten) {
  view_.Take(Page(9, {"a", "b"}, {At(3), At(5)}));
  ReadReply compacted;
  compacted.error = Error::kCompacted;
  EXPECT_FALSE(view_.Take(compacted));
  EXPECT_THAT(KeysOf(view_), ElementsAre("a", "b"));
  const auto news = view_.Take(Page(90, {"b", "c"}, {At(5), At(80)}));
  ASSERT_TRUE(news.has_value() && news->listed);
  ASSERT_EQ(news->changes.size(), 2u);
  EXPECT_EQ(news->changes[0].key, "a");
  EXPECT_EQ(news->changes[0].gone, Reason::kUnknown);
  EXPECT_EQ(news->changes[1].key, "c");
  EXPECT_THAT(KeysOf(view_), ElementsAre("b", "c"));
}

// Found by simulate --world=names --seed=9701425 --profile=storm, at 43f56e3.
TEST(ViewOfANewClusterTest, TellsAnotherHolderUnderTheSameRevision) {
  View view("workers", KeyRange(), raft::Millis(1'000));
  const auto list = [&view](uint64_t session) {
    ReadReply page{.revision = Revision(9)};
    page.keys = {"a"};
    page.registrations = {{.pid = {SessionId(session), 1},
                           .revision = Revision(7),
                           .modified = Revision(7)}};
    view.Take(ReadReply{.error = Error::kCompacted});
    return view.Take(std::move(page)).value().changes;
  };
  list(3);
  EXPECT_TRUE(list(3).empty());
  const auto changes = list(4);
  ASSERT_EQ(changes.size(), 2u);
  EXPECT_EQ(changes[0].gone, Reason::kUnknown);
  EXPECT_EQ(changes[1].registration.pid.session, SessionId(4));
}

TEST_F(ViewTest, ChangesAreReadBetweenPagesThatAreFarApart) {
  view_.Take(Page(10, {"a"}, {At(1)}, true));
  view_.Take(Page(50'000, {"b"}, {At(2)}, true));
  EXPECT_EQ(AsksForChanges().after, Revision(10));
  EXPECT_FALSE(view_.Take(Changed(50'001, {Went(20, "a", 1), Came(30, "z")})));
  const ReadRequest page = view_.Next();
  EXPECT_EQ(std::get<List>(page.operation).after, (Place{"b", Revision(2)}));
  EXPECT_EQ(page.freshness.at_least, Revision(50'001));
  EXPECT_TRUE(view_.Take(Page(50'001, {"z"}, {At(30)})));
  EXPECT_THAT(KeysOf(view_), ElementsAre("b", "z"));
}

// Each name exists only during one listing.
TEST(ViewRestartTest, NothingOfAnAbandonedListingRemains) {
  for (uint64_t pages = 0; pages < 4; ++pages) {
    for (const bool was_current : {false, true}) {
      View view("services", KeyRange(), raft::Millis(500));
      if (was_current) {
        view.Take(Page(5, {"old"}, {At(1)}));
        view.Take({.error = Error::kCompacted});
      }
      for (uint64_t i = 0; i < pages; ++i) {
        view.Take(Page(10, {std::to_string(i)}, {At(2 + i)}, /*more=*/true));
      }
      view.Take({.error = Error::kCompacted});
      ASSERT_TRUE(view.Take(Page(20, {"new"}, {At(15)})).has_value());
      EXPECT_THAT(KeysOf(view), ElementsAre("new")) << pages;
      EXPECT_EQ(view.entries(), 1U);
    }
  }
}

TEST_F(ViewTest, StartingOverIsNoProgress) {
  view_.Take(Page(10, {"a"}, {At(1)}, true));
  EXPECT_TRUE(view_.advanced());
  view_.Take({.error = Error::kCompacted});
  EXPECT_FALSE(view_.advanced());
  view_.Take(Page(20, {"a"}, {At(1)}, true));
  EXPECT_FALSE(view_.advanced());
  view_.Take(Page(20, {"b"}, {At(2)}));
  EXPECT_TRUE(view_.advanced());
}

}  // namespace
}  // namespace raregistry::registry
