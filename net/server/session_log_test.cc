// Tests the rate limit of SessionLog.
#include "net/server/session_log.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace raregistry::net {
namespace {

TEST(SessionLogTest, ListsTenSessionsAndCountsTheRest) {
  std::vector<std::string> lines;
  const Log log(
      [&lines](Severity, const std::string& line) { lines.push_back(line); });
  registry::LostSessions lost;
  lost.Add({.cause = registry::RemovalCause::kEvicted, .names = 1});
  for (int i = 0; i < 25; ++i) {
    lost.Add({registry::SessionId(5),
              registry::Revision(9),
              registry::RemovalCause::kExpired,
              3,
              {"a", "b\n"}});
  }
  SessionLog sessions;
  sessions.Write(lost, raft::Time(1), log);
  sessions.Write(lost, raft::Time(2), log);
  ASSERT_EQ(lines.size(), 10U);
  EXPECT_EQ(lines[0],
            R"(session 5 ended because its lease expired: names=3 revision=9 )"
            R"(program="b\n" machine="a")");
  sessions.Write({}, sessions.NextDeadline(), log);
  EXPECT_TRUE(lines.back().ends_with("sessions=40 names=120")) << lines.back();
  EXPECT_EQ(sessions.NextDeadline(), raft::Time::Never());
}

}  // namespace

}  // namespace raregistry::net
