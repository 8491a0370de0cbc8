// Member within one process; tools/acceptance/member has several.
#include <raregistry/client.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gtest/gtest.h"
#include "net/library/endpoints.h"

namespace raregistry {
namespace {

TEST(MemberTest, ExplicitEndpointsAlwaysWin) {
  using internal::ChooseEndpoints;
  using Choice = internal::EndpointChoice;
  const Choice of_member{.endpoints = {"m:1", "n:1"}};
  const Choice refused{.refusal = "invalid"};
  for (const auto& member : {std::optional<Choice>(), {of_member}, {refused}}) {
    EXPECT_EQ(ChooseEndpoints("o:1", "v:1", member, "?"), Choice{{"o:1"}});
    EXPECT_EQ(ChooseEndpoints(" ", "v:1", member, "?"), Choice{{"v:1"}});
    EXPECT_EQ(ChooseEndpoints("", " ", member, "1=a:1/a:2,2=b:1/b:2"),
              member.value_or(Choice{{"a:2", "b:2"}}));
    EXPECT_EQ(ChooseEndpoints("", "", member, "memory:x"),
              member.value_or(Choice{{"memory:x"}}));
    EXPECT_EQ(ChooseEndpoints("", " ", member, {}),
              member.value_or(Choice{{"127.0.0.1:7200"}, "", true}));
  }
  for (const char* invalid : {"", " ", "a:7201"}) {
    const Choice choice = ChooseEndpoints("", "", {}, invalid);
    EXPECT_TRUE(choice.endpoints.empty());
    EXPECT_TRUE(choice.refusal.starts_with("RAREGISTRY_CLUSTER is invalid"));
  }
}

TEST(MemberTest, AClientThatCameFirstIsReportedWhileItExists) {
  std::vector<std::string> messages;
  const MemberOptions options{.cluster = "memory:late",
                              .log = [&](LogLevel, std::string_view text) {
                                messages.emplace_back(text);
                              }};
  {
    const Client early;
    const Member member(options);
  }
  const Client named({.endpoints = "memory:other"});
  { const Member member(options); }
  ASSERT_EQ(messages.size(), 1U);
  EXPECT_TRUE(messages[0].starts_with("A Client was constructed before"));
}

TEST(MemberTest, AClusterInMemoryServesClientsWithoutEndpoints) {
  {
    const Member member({.cluster = "memory:member"});
    EXPECT_TRUE(member.Wait());
    EXPECT_EQ(member.error().code, Code::kOk);
    EXPECT_EQ(member.endpoints(), "memory:member");
    EXPECT_FALSE(internal::ProcessMayRunNode());
    Client implicit;
    const Held held = implicit.Unique("r").Hold("k", "v");
    ASSERT_TRUE(held) << held.error();
    Client named({.endpoints = "memory:member"});
    EXPECT_TRUE(named.Unique("r").Lookup("k"));
  }
  EXPECT_EQ(internal::ChooseEndpoints("").endpoints,
            std::vector<std::string>{"127.0.0.1:7200"});
}

TEST(MemberTest, AMemberThatFollowsAnotherAddsNoNode) {
  const Member first({.cluster = "memory:first"});
  const Member second;
  EXPECT_EQ(second.error().code, Code::kNotFound);
  EXPECT_FALSE(internal::ProcessMayRunNode());
}

TEST(MemberTest, InvalidSettingsReachTheLogTheErrorAndTheClient) {
  std::vector<std::string> errors;
  Error error;
  {
    const Member member({.settings = {{"electon_ms", "500"}},
                         .log = [&](LogLevel level, std::string_view text) {
                           if (level == LogLevel::kError) {
                             errors.emplace_back(text);
                           }
                         }});
    EXPECT_FALSE(member.Wait());
    error = member.error();
    EXPECT_TRUE(internal::ProcessMayRunNode());  // only kNotFound rules it out
    Client cluster;
    EXPECT_EQ(cluster.Unique("r").Lookup("k").error().message, error.message);
  }
  EXPECT_FALSE(internal::ProcessMayRunNode());
  EXPECT_EQ(error.code, Code::kInvalid);
  EXPECT_NE(error.message.find("did you mean election_ms"), std::string::npos);
  EXPECT_EQ(errors, std::vector<std::string>{error.message});
}

}  // namespace
}  // namespace raregistry
