#include "net/server/audit_log.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

using registry::Audited;
using registry::Error;

constexpr raft::Time kNow(1'000'000);

class AuditLogTest : public ::testing::Test {
 protected:
  std::vector<std::string> lines_;
  AuditLog log_{[this](const std::string& line) { lines_.push_back(line); }};
};

TEST_F(AuditLogTest, WhatClientsWroteStaysText) {
  log_.Tell({.account = "orders",
             .action = "unregister",
             .registry = "services",
             .key = "a\" result=ok\n",
             .revision = registry::Revision(812)},
            "10.0.0.5", kNow);
  ASSERT_EQ(lines_.size(), 1u);
  EXPECT_EQ(lines_[0].find('\n'), std::string::npos);
  EXPECT_TRUE(lines_[0].starts_with(
      "audit account=orders from=10.0.0.5 action=unregister "
      "registry=\"services\" key=\"a\\\" result=ok"))
      << lines_[0];
  EXPECT_TRUE(lines_[0].ends_with(" result=ok revision=812")) << lines_[0];
}

TEST_F(AuditLogTest, MergedEventsShowTheirCount) {
  log_.Tell(
      {.account = "a", .action = "past-apply", .registry = "t", .count = 5},
      "n2", kNow);
  EXPECT_EQ(lines_.at(0),
            "audit account=a from=n2 action=past-apply registry=\"t\" count=5 "
            "result=ok");
}

TEST_F(AuditLogTest, TheLogStaysUtf8) {
  log_.Tell({.action = "unregister", .registry = "caf\u00e9", .key = "\xff"},
            "10.0.0.5", kNow);
  ASSERT_EQ(lines_.size(), 1u);
  EXPECT_NE(lines_[0].find("\"caf\u00e9\" key=\"\\xff\""), std::string::npos)
      << lines_[0];
}

TEST_F(AuditLogTest, RefusalsOfOneKindAreCounted) {
  const Audited denied{.account = "orders",
                       .error = Error::kPermissionDenied,
                       .detail = "needs write:a, has no right there"};
  for (int i = 0; i < 1000; ++i) log_.Tell(denied, "10.0.0.5", kNow);
  Audited other = denied;
  other.account = "web";
  log_.Tell(other, "10.0.0.5", kNow);
  EXPECT_EQ(lines_.size(), 2u);
  log_.Look(kNow + raft::Millis(59'000));
  EXPECT_EQ(lines_.size(), 2u);
  log_.Look(kNow + raft::Millis(60'000));
  ASSERT_EQ(lines_.size(), 3u);
  EXPECT_EQ(lines_[2],
            "audit account=orders refused=999 within=60s "
            "detail=\"needs write:a, has no right there\"");
}

TEST_F(AuditLogTest, OneAccountCannotFloodTheLog) {
  Audited denied{.account = "anonymous", .error = Error::kPermissionDenied};
  for (int key = 0; key < 5000; ++key) {
    denied.detail = "needs read:a:" + std::to_string(key);
    log_.Tell(denied, "10.0.0.5", kNow);
  }
  EXPECT_EQ(lines_.size(), 11U);
  denied.account = "web";
  log_.Tell(denied, "10.0.0.5", kNow);
  EXPECT_EQ(lines_.size(), 12U);
  log_.Look(kNow + raft::Millis(60'000));
  ASSERT_EQ(lines_.size(), 13U);
  EXPECT_EQ(
      lines_.back(),
      "audit account=anonymous refused=4989 within=60s detail=\"various\"");
}

}  // namespace
}  // namespace raregistry::net
