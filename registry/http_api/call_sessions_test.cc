#include "registry/http_api/call_sessions.h"

#include <string>
#include <variant>

#include "gtest/gtest.h"
#include "registry/http_api/reads_test_cluster.h"

namespace raregistry::registry {
namespace {

class CallSessionsTest : public testing::Test {
 protected:
  CallIdentity Open(const std::string& name, int64_t ttl_ms = 10'000) {
    const CommandReply opened =
        cluster_.Commit({.operation = OpenSession{name, raft::Millis(ttl_ms)}});
    return {.session_name = name,
            .call = {.session = opened.session, .sequence = Sequence(1)}};
  }
  void End(const CallIdentity& identity) {
    cluster_.Do(identity.call.session, EndSession{});
  }
  CallResult Execute(const CallBody& body) {
    if (const auto* operation = std::get_if<Operation>(&body)) {
      return cluster_.Do(relay_, *operation);
    }
    return cluster_.Read(0, std::get<ReadRequest>(body));
  }
  Error Check(const CallIdentity& identity) {
    CallSessions::Step step = sessions_.Begin(identity, now_);
    while (const auto* body = std::get_if<CallBody>(&step)) {
      step = sessions_.Continue(identity, Execute(*body), now_);
    }
    if (const auto* failure = std::get_if<Failure>(&step)) {
      return failure->error;
    }
    EXPECT_TRUE(std::get<RelayedCall>(step) == identity.call);
    return Error::kOk;
  }
  bool AsksCluster(const CallIdentity& identity) const {
    return std::holds_alternative<CallBody>(sessions_.Begin(identity, now_));
  }

  reads_test::TestCluster cluster_;
  SessionId relay_ = cluster_.Open();
  CallSessions sessions_;
  raft::Time now_;
};

TEST_F(CallSessionsTest, RemembersACheckForOneSecretAndAMinute) {
  const CallIdentity own = Open("own-session");
  EXPECT_EQ(Check(own), Error::kOk);
  EXPECT_FALSE(AsksCluster(own));
  EXPECT_TRUE(AsksCluster({"another secret", own.session_name, own.call}));
  now_ = now_ + raft::Millis(60'000);
  EXPECT_TRUE(AsksCluster(own));
}

TEST_F(CallSessionsTest, RefusesTheNumberOfAnotherSession) {
  CallIdentity own = Open("own-session");
  const CallIdentity other = Open("other-session");
  EXPECT_EQ(Check(own), Error::kOk);
  EXPECT_EQ(Check(other), Error::kOk);
  own.call.session = other.call.session;
  EXPECT_EQ(Check(own), Error::kSessionExpired);
}

TEST_F(CallSessionsTest, RefusesASessionThatEndedOrWasReopened) {
  const CallIdentity before = Open("own-session");
  EXPECT_EQ(Check(before), Error::kOk);
  End(before);
  sessions_.Forget(before.call.session);
  EXPECT_EQ(Check(before), Error::kSessionExpired);
  EXPECT_EQ(Check(Open("own-session")), Error::kOk);
  EXPECT_EQ(Check(before), Error::kSessionExpired);
}

TEST_F(CallSessionsTest, RefusesAPermanentSession) {
  EXPECT_EQ(Check(Open("permanent", 0)), Error::kInvalid);
}

TEST_F(CallSessionsTest, AnUnansweredCheckLeavesOnlyARepeatInDoubt) {
  const auto failure = std::get<Failure>(sessions_.Continue(
      Open("own-session"), Failure{Error::kOutcomeUnknown, ""}, now_));
  EXPECT_EQ(failure.error, Error::kUnavailable);
  EXPECT_TRUE(failure.detail.starts_with(kNotRelayed));
  EXPECT_EQ(ErrorOfRepeat(failure.error), Error::kOutcomeUnknown);
}

}  // namespace
}  // namespace raregistry::registry
