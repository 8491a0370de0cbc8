// Records, with locks, servers and actors as the holders of their names.
#include <raregistry/actors.h>

#include <cstdint>
#include <string>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"

namespace raregistry {
namespace {

class RecordsTest : public testing::Test {
 protected:
  Client cluster_{InMemory()};
  UniqueRegistry names_ = cluster_.Unique("jobs");
  Records records_{cluster_, "jobs"};
};

TEST_F(RecordsTest, AMissingRecordIsEmpty) {
  const Record record = *records_.Load("k");
  EXPECT_EQ(record.key, "k");
  EXPECT_EQ(record.value, "");
  EXPECT_EQ(record.modified, 0U);
  EXPECT_TRUE(records_.List()->empty());
  EXPECT_TRUE(Has(records_.Save("k", 0, ""), Code::kOk));
}

TEST_F(RecordsTest, ALockThatWasNeverAcquiredSavesNothing) {
  Held won = names_.Lock("k");
  Held lost = names_.Lock("k", {}, std::chrono::milliseconds(0));
  EXPECT_TRUE(Has(records_.Save(won, "500"), Code::kOk));
  EXPECT_TRUE(Has(Records(cluster_, "other").Save(won, "1"), Code::kInvalid));
  won = {};
  EXPECT_TRUE(Has(records_.Save(won, "1"), Code::kNotFound));
  EXPECT_TRUE(Has(records_.Save(lost, "1"), Code::kNotFound));
  EXPECT_TRUE(Has(records_.Save("k", lost.token(), "1"), Code::kNotFound));
  EXPECT_EQ(records_.Load("k")->value, "500");
  lost = {};
  EXPECT_TRUE(Has(records_.Save("k", 0, "2"), Code::kOk));
}

TEST_F(RecordsTest, OnlyTheCurrentHolderWrites) {
  Held held = names_.Lock("k");
  const uint64_t old = held.token();
  EXPECT_TRUE(Has(records_.Save("k", old, "one"), Code::kOk));
  Client other(InMemory());
  EXPECT_TRUE(Has(Records(other, "jobs").Save("k", old, "x"), Code::kNotFound));
  EXPECT_TRUE(Has(records_.Save("other", old, "x"), Code::kNotFound));
  EXPECT_TRUE(Has(records_.Save("k", 0, "x"), Code::kAlreadyRegistered));
  held = {};
  EXPECT_TRUE(
      Has(records_.Save("k", old, "x"), Code::kNotFound, "does not hold"));
  held = names_.Hold("k");
  EXPECT_TRUE(Has(records_.Save("k", old, "x"), Code::kNotFound));
  const Record first = *records_.Load("k");
  EXPECT_EQ(first.value, "one");
  EXPECT_TRUE(Has(records_.Save("k", held.token(), "two"), Code::kOk));
  EXPECT_GT(records_.Load("k")->modified, first.modified);
  held = {};
  EXPECT_TRUE(Has(records_.Save("k", 0, ""), Code::kOk));
  EXPECT_EQ(records_.Load("k")->value, "");
}

TEST_F(RecordsTest, AListHasPagesInKeyOrder) {
  const std::string value(65'536, '\0');
  for (int i = 199; i >= 150; --i) {
    ASSERT_TRUE(Has(records_.Save(std::to_string(i), 0, value), Code::kOk));
  }
  ASSERT_TRUE(Has(records_.Save("2", 0, "other prefix"), Code::kOk));
  int next = 150;
  for (auto page = *records_.List("1"); !page.empty();
       page = *records_.List("1", page.back().key)) {
    EXPECT_LT(page.size(), 50U);
    for (const Record& record : page) {
      ASSERT_EQ(record.key, std::to_string(next++));
      EXPECT_TRUE(record.value == value);
    }
  }
  EXPECT_EQ(next, 200);
}

TEST_F(RecordsTest, InvalidRequestsNameTheirCause) {
  EXPECT_TRUE(Has(records_.Load("").error(), Code::kInvalid, "empty"));
  EXPECT_TRUE(Has(records_.Save("k", 0, std::string(65'537, 'x')),
                  Code::kInvalid, "65536"));
  const Held held = cluster_.Duplicate("jobs").Hold("k");
  EXPECT_TRUE(Has(records_.Load("k").error(), Code::kInvalid, "unique"));
  EXPECT_TRUE(
      Has(records_.Save("k", held.token(), "v"), Code::kInvalid, "unique"));
}

TEST_F(RecordsTest, ADurableActorCannotBypassItsState) {
  const Actors actors(cluster_, "jobs");
  const ActorHost host = actors.Host(Notes());
  ASSERT_EQ(TextOf(actors.Call("k", "add", "a")), "a");
  EXPECT_TRUE(Has(records_.Save("k", names_.Lookup("k")->token, "x"),
                  Code::kInvalid, "durable"));
}

TEST_F(RecordsTest, HooksSaveWhileTheirClientIsDestroyed) {
  for (const char* expected : {"a", "aa"}) {
    ActorHost host;
    Client other(InMemory());
    const Records records(other, "jobs");
    auto type = Notes<false>();
    type.OnStart([records](auto& notes, auto& actor) {
      notes = records.Load(actor.key)->value;
    });
    type.OnStop([records](auto& notes, auto& actor, auto) {
      EXPECT_TRUE(Has(records.Save(actor.key, actor.token, notes), Code::kOk));
    });
    host = Actors(other, "jobs").Host(type);
    EXPECT_EQ(TextOf(Actors(other, "jobs").Call("k", "add", "a")), expected);
  }
}

TEST_F(RecordsTest, AServerSavesWhenItStops) {
  const auto save = [this](const ServerStop& stop) {
    EXPECT_TRUE(Has(records_.Save(stop.key, stop.token, "last"), Code::kOk));
  };
  Held server = names_.Start(
      "k",
      ServerSpec{.server = [](const Message&) { return ""; }, .on_stop = save});
  ASSERT_EQ(TextOf(names_.Call("k", "")), "");
  server = {};
  EXPECT_EQ(records_.Load("k")->value, "last");
}

}  // namespace
}  // namespace raregistry
