#include <cstdint>
#include <optional>
#include <string>

#include "gtest/gtest.h"
#include "registry/text/address.h"
#include "registry/text/entries.h"
#include "registry/text/json.h"
#include "registry/text/members.h"
#include "registry/text/message_text.h"
#include "registry/text/parse.h"

namespace raregistry::registry {
namespace {

TEST(JsonTest, WritesInOrderAndEscapes) {
  JsonWriter json;
  json.BeginObject();
  json.Key("z").Number(-3);
  json.Key("a").BeginArray().Text("q\"\\\n\x01\x7f").Null().Bool(true);
  json.EndArray();
  json.Key("empty").BeginObject().EndObject();
  json.Key("u").Text("h\xc3\xa9");
  json.Key("bytes").Text("\xff\xfe");
  json.Key("big").Value(Value(int64_t{INT64_MAX}));
  json.EndObject();
  EXPECT_EQ(json.Take(),
            "{\"z\":-3,\"a\":[\"q\\\"\\\\\\n\\u0001\\u007f\",null,true],"
            "\"empty\":{},\"u\":\"h\xc3\xa9\",\"bytes\":{\"base64\":\"//4=\"},"
            "\"big\":{\"integer\":\"9223372036854775807\"}}");
}

TEST(JsonTest, KnowsUtf8) {
  for (const char* good : {"", "abc", "\xc2\x80", "\xe0\xa0\x80",
                           "\xed\x9f\xbf", "\xf4\x8f\xbf\xbf"}) {
    EXPECT_TRUE(IsValidUtf8(good)) << good;
  }
  for (const char* bad :
       {"\x80", "\xc1\x81", "\xc2", "\xe0\x9f\xbf", "\xed\xa0\x80",
        "\xf4\x90\x80\x80", "\xf5\x80\x80\x80", "a\xe2\x82"}) {
    EXPECT_FALSE(IsValidUtf8(bad));
  }
}

TEST(EntriesTest, AHolderHasATokenAndAWaiterHasNone) {
  const Registration one{.pid = {SessionId(5), 1},
                         .value = "v",
                         .revision = Revision(6),
                         .modified = Revision(8)};
  const std::string released =
      R"({"session":5,"process":1,"value":"v","revision":6,"modified":8)";
  JsonWriter holder;
  Write(one, &holder, "a:1");
  EXPECT_EQ(holder.Take(), released + R"(,"host":"a:1","token":6})");
  JsonWriter waiter;
  WriteWaiter(one, &waiter, {});
  EXPECT_EQ(waiter.Take(), released + "}");
}

TEST(MessageTextTest, NamesEachState) {
  const ClusterTime now(5'000);
  EXPECT_EQ(MessageStateOf({}, now), "due");
  EXPECT_EQ(MessageStateOf({.due = now}, now), "due");
  EXPECT_EQ(MessageStateOf({.due = ClusterTime(5'001)}, now), "scheduled");
  EXPECT_EQ(MessageStateOf({.failures = 1}, now), "failing");
  EXPECT_EQ(MessageStateOf({.interruptions = 2}, now), "failing");
  EXPECT_EQ(MessageStateOf({.interruptions = 3}, now), "parked");
  EXPECT_EQ(MessageStateOf({.failures = 1, .token = Revision(7)}, now),
            "running");
}

TEST(MessageTextTest, WritesTheIdAsAString) {
  JsonWriter json;
  WriteListedMessage("k",
                     {.id = ActorMessageId((uint64_t{1} << 53) + 1),
                      .kind = ActorMessage::Kind::kTimer,
                      .interruptions = 3,
                      .last_run = true,
                      .source = "t",
                      .method = "m",
                      .sent = ClusterTime(2'000)},
                     ClusterTime(5'000), &json);
  EXPECT_EQ(json.Take(),
            R"({"key":"k","id":"9007199254740993","method":"m","request":"",)"
            R"("timer":"t","state":"parked","sent_ms":2,"due_ms":null,)"
            R"("failures":0,"interruptions":4,"last_error":""})");
}

TEST(MessageTextTest, TheTotalsCountTimersFromTheFuture) {
  JsonWriter json;
  json.BeginObject();
  WriteMessageTotalsFields({.totals = {.sent_in_future = 7}}, &json);
  EXPECT_TRUE(json.EndObject().Take().ends_with(R"("sent_in_future":7}})"));
}

TEST(WordsTest, ParsesAProcess) {
  EXPECT_EQ(ParsePid("12:3"), (Pid{SessionId(12), 3}));
  EXPECT_EQ(ParsePid("12"), (Pid{SessionId(12), 0}));
  for (const char* bad : {"", ":", "12:", ":3", "-1:0", "1:-1", "1:2:3", "a"}) {
    EXPECT_FALSE(ParsePid(bad).has_value()) << bad;
  }
}

TEST(AddressTest, ParsesHostAndPort) {
  const auto address = ParseHostAndPort("[::1]:7101");
  ASSERT_TRUE(address.ok());
  EXPECT_EQ(address->host, "::1");
  EXPECT_EQ(address->port, 7101);
  for (const char* bad : {"a", ":1", "::1:1", "a b:1", "a:", "a:65536"}) {
    EXPECT_FALSE(ParseHostAndPort(bad).ok()) << bad;
  }
}

TEST(MembersTest, ADigestKeepsItsLeadingZeros) {
  StatusReply status;
  status.state_digest_high = 0xab;
  status.state_digest_low = 0xfedcba9876543210;
  EXPECT_EQ(DigestText(status), "00000000000000abfedcba9876543210");
}

}  // namespace
}  // namespace raregistry::registry
