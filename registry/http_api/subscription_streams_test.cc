#include "registry/http_api/subscription_streams.h"

#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

class SubscriptionStreamsTest : public testing::Test {
 protected:
  using Kind = SubscriptionChanged::Kind;
  static constexpr HttpRequestId kReader{1};

  SubscriptionStreamsTest() { streams_.Add(kReader); }

  void Give(MessageDone result, Kind kind = Kind::kResponse) {
    const SubscriptionChanged changed{{}, kind, std::move(result)};
    streams_.OnEvent(kReader, std::make_shared<SubscriptionEvent>(changed), {});
  }
  std::string Output() {
    std::string output;
    for (const DispatcherEffect& effect : streams_.TakeEffects()) {
      if (const auto* part = std::get_if<SendStreamPart>(&effect)) {
        output += part->bytes;
      } else if (const auto* send = std::get_if<SendResponse>(&effect)) {
        output += std::to_string(send->response.status);
      } else {
        output += std::holds_alternative<BeginStream>(effect) ? "<" : ">";
      }
    }
    return output;
  }

  SubscriptionStreams streams_;
};

TEST_F(SubscriptionStreamsTest, AResponseCannotForgeAnEvent) {
  Give({.text = " a\n\nevent: end"});
  EXPECT_EQ(Output(), "<data:  a\ndata: \ndata: event: end\n\n");
  Give({.text = "a\r"});
  Give({.text = "\xff"});
  Give({});
  EXPECT_EQ(Output(),
            "event: base64\ndata: YQ0=\n\nevent: base64\ndata: /w==\n\n"
            "data: \n\n");
}

TEST_F(SubscriptionStreamsTest, AShortageLeavesTheDetailUnchanged) {
  std::string text = "cannot save";
  AppendShortage(Shortage::kDisk, &text);
  Give({.error = Error::kUnavailable, .text = text}, Kind::kWaiting);
  EXPECT_NE(Output().find(R"("detail":"cannot save","short_of":"disk")"),
            std::string::npos);
  Give({.error = Error::kInvalid, .text = text, .from_handler = true});
  EXPECT_NE(Output().find(text), std::string::npos);
}

TEST_F(SubscriptionStreamsTest, OnlyAnEndBeforeTheStreamHasAnErrorStatus) {
  Give({.error = Error::kPermissionDenied}, Kind::kEnded);
  EXPECT_EQ(Output(), "403");
  streams_.Add(kReader);
  Give({.error = Error::kNotFound}, Kind::kWaiting);
  EXPECT_TRUE(Output().starts_with("<event: waiting\ndata: {"));
  Give({.error = Error::kInvalid, .text = "no", .from_handler = true});
  EXPECT_TRUE(Output().starts_with("event: refusal\ndata: {"));
  Give({.error = Error::kPermissionDenied}, Kind::kEnded);
  EXPECT_TRUE(Output().ends_with("}\n\n>"));
  EXPECT_EQ(streams_.NextDeadline(), raft::Time::Never());
  streams_.Add(kReader);
  Give({.error = Error::kUnavailable, .text = "crashes"}, Kind::kEnded);
  EXPECT_TRUE(Output().starts_with("<event: end\n"));
}

TEST_F(SubscriptionStreamsTest, ASlowReaderSkipsResponses) {
  Give({.text = "1"});
  Output();
  streams_.SetPaused(kReader, true, {});
  Give({.text = "2"});
  Give({.text = "3"});
  EXPECT_EQ(Output(), "");
  streams_.SetPaused(kReader, false, {});
  streams_.OnTime(streams_.NextDeadline());
  EXPECT_EQ(Output(), "data: 3\n\n: nothing new\n");
}

}  // namespace
}  // namespace raregistry::registry
