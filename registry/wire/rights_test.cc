// Tests the text form of permissions, and what they allow.
#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "rapidcheck/gtest.h"
#include "registry/protocol/accounts.h"
#include "registry/protocol/generators.h"

namespace raregistry::registry {
namespace {

std::vector<Grant> Parsed(const std::vector<std::string>& texts) {
  std::vector<Grant> grants;
  for (const std::string& text : texts) {
    grants.push_back(ParseGrant(text).value());
  }
  return grants;
}

Need OfPrefix(Right right, std::string_view registry, std::string_view prefix) {
  return {.right = right,
          .registry = registry,
          .range = KeyRange::OfPrefix(prefix)};
}

TEST(RightsTest, AreReadAsTheyAreWritten) {
  for (const char* text : {"read:*", "call:services", "write:services:web/",
                           "admin:a%3Ab:%2A", "cluster"}) {
    const std::optional<Grant> grant = ParseGrant(text);
    ASSERT_TRUE(grant.has_value()) << text;
    EXPECT_EQ(ToString(*grant), text);
  }
  EXPECT_EQ(ParseGrant("cluster:*"), ParseGrant("cluster"));
  EXPECT_EQ(ParseGrant("admin:a%3Ab:%2A"), (Grant{Right::kAdmin, "a:b", "*"}));
  for (const char* text :
       {"", "read", "read:", "none:*", "write:*:web", "reed:*", "cluster:a",
        "read:a:b:c", "read:%4", "read:%zz", "Read:*"}) {
    EXPECT_EQ(ParseGrant(text), std::nullopt) << text;
  }
}

RC_GTEST_PROP(RightsProperty, AreReadAsTheyAreWritten, ()) {
  Grant grant = testing::Draw<Grant>();
  RC_PRE(grant.right != Right::kNone && grant.right != Right::kCluster &&
         !grant.registry.empty());
  RC_ASSERT(ParseGrant(ToString(grant)) == grant);
}

TEST(RightsTest, IncludeTheLowerOnes) {
  const std::vector<Grant> grants = Parsed({"write:services"});
  for (const Right right : {Right::kRead, Right::kCall, Right::kWrite}) {
    EXPECT_TRUE(Allows(grants, {.right = right, .registry = "services"}));
    EXPECT_FALSE(Allows(grants, {.right = right, .registry = "others"}));
    EXPECT_FALSE(Allows(grants, {.right = right}));
  }
  EXPECT_FALSE(
      Allows(grants, {.right = Right::kAdmin, .registry = "services"}));
  EXPECT_TRUE(Allows(Parsed({"cluster"}),
                     {.right = Right::kAdmin, .registry = "services"}));
}

// A range needs the right for all of it.
TEST(RightsTest, OfAPrefixCoverRangesInIt) {
  const std::vector<Grant> grants = Parsed({"read:services:web/"});
  const auto may = [&grants](const Need& need) { return Allows(grants, need); };
  EXPECT_TRUE(may(OfPrefix(Right::kRead, "services", "web/")));
  EXPECT_TRUE(may(OfPrefix(Right::kRead, "services", "web/eu/")));
  EXPECT_FALSE(may(OfPrefix(Right::kRead, "services", "web")));
  EXPECT_FALSE(may(OfPrefix(Right::kRead, "services", "")));
  EXPECT_FALSE(may({.right = Right::kRead,
                    .registry = "services",
                    .range = {.from = "web/", .to = std::nullopt}}));
  EXPECT_TRUE(
      may({.right = Right::kRead, .registry = "services", .partly = true}));
}

TEST(RightsTest, RefusalsSayWhatIsMissing) {
  EXPECT_EQ(WhyDenied(Parsed({"read:services:web/", "write:others"}),
                      OfPrefix(Right::kRead, "services", "db/")),
            "needs read:services:db/, has read:services:web/");
  EXPECT_EQ(WhyDenied({}, {.right = Right::kAdmin, .registry = "a"}),
            "needs admin:a, has no right there");
  EXPECT_EQ(WhyDenied({}, {.right = Right::kRead, .partly = true}),
            "needs a right, has none");
}

TEST(RightsTest, NamesOfAccountsStandAnywhere) {
  EXPECT_TRUE(IsAccountName("orders-eu.1@example"));
  for (const char* name : {"", "two words", "line\n", "caf\xc3\xa9", "a:b"}) {
    EXPECT_FALSE(IsAccountName(name)) << name;
  }
}

}  // namespace
}  // namespace raregistry::registry
