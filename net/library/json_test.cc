// The JSON codec, methods without a request or a response, and refusals.
#include <raregistry/json.h>

#include <cmath>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"

namespace raregistry {

struct Room {
  double size = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Room, size)
struct House {
  int visits = 0;
  std::map<std::string, Room> rooms;
  std::vector<Room> sheds;
  std::set<int> tags;
  std::unordered_map<int, std::map<std::string, int>> floors;
  std::unordered_map<int, std::unordered_set<int>> keys;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(House, visits, rooms, sheds,
                                                tags, floors, keys)
template <>
struct Codec<Room> : JsonCodec<Room> {};
template <>
struct Codec<House> : JsonCodec<House> {
  static constexpr std::string_view kRemoved[] = {"paint", "sheds/*/paint"};
};

namespace {

constexpr Method<void, int> kVisit{"visit"};
constexpr Method<void, void> kClear{"clear"};
constexpr Method<std::string, void> kDemolish{"demolish"};
constexpr Method<Room, void> kBuild{"build"};
constexpr Method<void, House> kShow{"show"};

class JsonTest : public testing::Test {
 protected:
  static DurableActor<House> Type() {
    DurableActor<House> type;
    type.Write(kVisit, [](House& house) { return ++house.visits; });
    type.Write(kClear, [](auto& house) { house = {}; });
    type.Write(kDemolish, [](House& house, const std::string& room) {
      if (house.rooms.erase(room) == 0) {
        throw Refusal(room, "there is no such room");
      }
    });
    type.Write(kBuild,
               [](House& house, const Room& room, WriteContext& context) {
                 house.sheds.push_back({std::sqrt(room.size)});
                 context.Send("t", "other", kBuild, {std::sqrt(room.size - 2)},
                              std::chrono::hours(1));
                 context.SetTimer("visit", kVisit, {}, std::chrono::hours(1));
               });
    type.Read(kShow,
              [](const House& house, const ActorContext&) { return house; });
    return type;
  }
  void Store(const std::string& key, const std::string& json) {
    ASSERT_TRUE(Has(records_.Save(key, 0, json), Code::kOk));
  }
  nlohmann::json Stored(const std::string& key) {
    const std::string bytes = records_.Load(key)->value;
    return bytes.empty() ? nlohmann::json() : nlohmann::json::parse(bytes);
  }

  Client cluster_{InMemory()};
  Actors actors_{cluster_, "t"};
  Records records_{cluster_, "t"};
  ActorHost host_ = actors_.Host(Type());
};

TEST_F(JsonTest, UnknownMembersLastAsLongAsTheirObject) {
  Store("k", R"({"own":[1],"paint":2,"sheds":[{"paint":3}],
                 "rooms":{"a":{"size":1,"view":"sea"},"b":{"view":{}}}})");
  EXPECT_EQ(*actors_.Call("k", kVisit), 1);
  EXPECT_TRUE(actors_.Call("k", kDemolish, "b"));
  EXPECT_EQ(Stored("k"), nlohmann::json::parse(R"({"own":[1],"visits":1,
      "rooms":{"a":{"size":1,"view":"sea"}},"sheds":[{"size":0}],"tags":[],
      "floors":[],"keys":[]})"));
  EXPECT_TRUE(actors_.Call("k", kClear));
  EXPECT_EQ(Stored("k")["own"][0], 1);
  EXPECT_TRUE(Stored("k")["rooms"].empty());
}

TEST_F(JsonTest, OnlyADefaultStateWithoutUnknownMembersIsDeleted) {
  Store("k", R"({"paint":2,"rooms":{"a":{"view":"sea"}}})");
  EXPECT_TRUE(actors_.Call("k", kDemolish, "a"));
  EXPECT_TRUE(Stored("k").is_null());
}

TEST_F(JsonTest, OnlyAnUnknownMemberInAnArrayIsRefused) {
  Store("reordered", R"({"tags":[3,1,2],
                         "keys":[[1,[1]],[2,[4,2,3]],[3,[6,5]],[4,[]]],
                         "floors":[[1,{"a":1}],[2,{"b":2}],[3,{"c":3}]]})");
  EXPECT_EQ(actors_.Call("reordered", kShow)->floors.size(), 3U);
  const std::string newer = R"({"sheds":[{"size":1},{"size":1,"door":2}]})";
  Store("k", newer);
  EXPECT_TRUE(
      Has(actors_.Call("k", kVisit).error(), Code::kUnavailable, "/sheds"));
  EXPECT_EQ(records_.Load("k")->value, newer);
  Store("tuple", R"({"floors":[[1,{"a":1}],[2,{"b":2},"new"]]})");
  EXPECT_TRUE(Has(actors_.Call("tuple", kVisit).error(), Code::kUnavailable,
                  "/floors"));
}

TEST_F(JsonTest, WhatCouldNotBeReadBackIsRefusedBeforeTheCommit) {
  for (const double size : {std::nan(""), -1.0, 1.0}) {
    const Error error = actors_.Call("k", kBuild, {size}).error();
    EXPECT_TRUE(Has(error, Code::kInvalid, "NaN"));
    EXPECT_FALSE(error.refusal);
  }
  EXPECT_TRUE(
      Has(actors_.Send("k", kBuild, {INFINITY}), Code::kInvalid, "NaN"));
  for (const std::string& bad :
       {std::string("{"), std::string(R"({"size":"x"})"),
        std::string(400'000, '[') + std::string(400'000, ']')}) {
    EXPECT_TRUE(Has(actors_.Call("k", "build", bad).error(), Code::kInvalid,
                    "the request cannot be decoded ("));
  }
  EXPECT_TRUE(Stored("k").is_null());
  EXPECT_TRUE(actors_.Call("k", kBuild, {4}));
}

TEST_F(JsonTest, AnExceptionFromACallersCodecBecomesAnError) {
  constexpr Method<void, Room> kWrong{"visit"};
  constexpr Method<void, Room> kWrongRead{"text"};
  Channel<Result<Room>> results;
  actors_.CallThen("k", kWrong, {}, results.Sink());
  EXPECT_TRUE(
      Has(results.Take().error(), Code::kOutcomeUnknown, "json.exception"));
  EXPECT_FALSE(actors_.CallEach(kWrong, {{"k", {}}}).at(0));
  const Actors other(cluster_, "other");
  const ActorHost host =
      other.Host(Notes().Read("text", [](auto&, auto&) { return "{"; }));
  auto watch = other.Watch("k", kWrongRead, {}, results.Sink());
  EXPECT_TRUE(Has(results.Take().error(), Code::kInvalid, "json.exception"));
  EXPECT_TRUE(watch.CancelAndWait());
}

TEST_F(JsonTest, ARefusalHasACodeAndIsNoFailure) {
  const Result<void> refused = actors_.Call("k", kDemolish, "no_room");
  EXPECT_EQ(refused.error().code, Code::kInvalid);
  EXPECT_EQ(refused.error().refusal_code(), "no_room");
  EXPECT_EQ(refused.error().refusal_text(), "there is no such room");
  const auto failed = [&] {
    uint64_t count = 0;
    for (const MethodStats& method : host_.Stats()) {
      count += method.failed;
    }
    return count;
  };
  EXPECT_EQ(failed(), 0U);
  const Error malformed = actors_.Call("k", kDemolish, "no room").error();
  EXPECT_EQ(malformed.refusal_code(), "");
  EXPECT_TRUE(Has(malformed, Code::kInvalid, "1 to 64 letters"));
  EXPECT_EQ(failed(), 1U);

  const Actors other(cluster_, "other");
  const ActorHost host = other.Host(
      VolatileActor<int>().Write(kClear, [](int&) { throw Refusal("busy"); }));
  EXPECT_EQ(other.Call("k", kClear).error().code, Code::kOutcomeUnknown);
  const Error busy = other.Call("k", kClear).error();
  EXPECT_EQ(busy.refusal_code(), "busy");
  EXPECT_TRUE(Has(busy, Code::kOutcomeUnknown, "failed: refused(busy). A"));
}

TEST(ResultTest, PrintsItsValueOrItsError) {
  std::ostringstream out;
  out << Result<int>(5) << ' ' << Result<Room>(Room()) << ' ' << Result<void>()
      << ' ' << Result<void>(Error{.message = "no"});
  EXPECT_EQ(out.str(), "5 ok ok no");
}

TEST(JsonCodecTest, ADefaultInOneHalfOfAPairHidesNoLossInTheOther) {
  const auto stored = nlohmann::json::parse(R"([[{"a":1,"b":2},{"c":3}]])");
  const auto known = nlohmann::json::parse(R"([[{"a":1},{"b":0,"c":3}]])");
  EXPECT_TRUE(internal::JsonShapes(stored, known).LosesContent());
}

}  // namespace
}  // namespace raregistry
