// The steps of one server. sim/workloads/names runs the same machine under
// faults.
#include "registry/program/server_life.h"

#include <optional>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

class ServerLifeTest : public testing::Test {
 protected:
  using Action = ServerLife::Action;
  static constexpr SessionId kSession{7};
  static constexpr raft::Time kLeaseEnd{100};

  void Hold(ServerLifeOptions options) {
    life_ = ServerLife(options);
    life_.OnHeld(kSession, Revision(1), kLeaseEnd);
  }
  void Mail() { EXPECT_TRUE(life_.mailbox().Put({})); }
  ServerLife::Step Take(Action action) {
    const std::optional<ServerLife::Step> step = life_.Begin(now_);
    if (!step.has_value()) {
      ADD_FAILURE() << "no step is due";
      return {};
    }
    EXPECT_EQ(step->action, action);
    EXPECT_FALSE(life_.Begin(now_).has_value()) << "steps overlap";
    life_.Finish();
    return *step;
  }
  bool IsIdle() { return !life_.Next(now_).has_value(); }

  ServerLife life_;
  raft::Time now_{1};
};

TEST_F(ServerLifeTest, AnOrderlyStopDoesNotWarn) {
  Hold({.eager = true});
  EXPECT_FALSE(Take(Action::kStart).replaces);
  life_.End(StopCause::kProgramEnds);
  life_.End(StopCause::kReleased);
  const ServerLife::Step stop = Take(Action::kStop);
  EXPECT_EQ(stop.cause, StopCause::kProgramEnds);
  EXPECT_FALSE(stop.successor_may_run);
  Take(Action::kDispose);
  EXPECT_TRUE(life_.disposed());
  EXPECT_TRUE(IsIdle());
}

TEST_F(ServerLifeTest, AnOrderlyStopAfterTheLeaseWarns) {
  Hold({.eager = true});
  Take(Action::kStart);
  life_.End(StopCause::kReleased);
  now_ = kLeaseEnd;
  const ServerLife::Step stop = Take(Action::kStop);
  EXPECT_EQ(stop.cause, StopCause::kReleased);
  EXPECT_TRUE(stop.successor_may_run);
}

TEST_F(ServerLifeTest, AnEagerServerStopsWhenItsLeaseEnds) {
  Hold({.eager = true});
  Take(Action::kStart);
  EXPECT_EQ(life_.NextDeadline(), kLeaseEnd);
  now_ = kLeaseEnd;
  Mail();
  const ServerLife::Step stop = Take(Action::kStop);
  EXPECT_EQ(stop.cause, StopCause::kLeaseExpired);
  EXPECT_TRUE(stop.successor_may_run);
  EXPECT_TRUE(IsIdle());
  life_.OnSession(kSession, raft::Time(200), now_);
  EXPECT_TRUE(Take(Action::kStart).replaces);
  Take(Action::kMessage);
}

TEST_F(ServerLifeTest, AnyOtherServerLastsAsLongAsItsSession) {
  Hold({});
  EXPECT_TRUE(IsIdle());
  Mail();
  Mail();
  Take(Action::kStart);
  Take(Action::kMessage);
  now_ = kLeaseEnd;
  EXPECT_TRUE(IsIdle());
  life_.OnSession(kSession, raft::Time(200), now_);
  Take(Action::kMessage);
  life_.OnSession(SessionId(8), raft::Time(300), now_);
  life_.OnHeld(SessionId(8), Revision(2), raft::Time(300));
  Mail();
  const ServerLife::Step stop = Take(Action::kStop);
  EXPECT_EQ(stop.cause, StopCause::kSessionEnded);
  EXPECT_EQ(stop.token, Revision(1));
  EXPECT_TRUE(stop.successor_may_run);
  EXPECT_TRUE(Take(Action::kStart).replaces);
}

TEST_F(ServerLifeTest, AnUpdateInADuplicateRegistryKeepsTheInstance) {
  Hold({.eager = true, .unique = false});
  Take(Action::kStart);
  life_.OnHeld(kSession, Revision(2), kLeaseEnd);
  Mail();
  EXPECT_EQ(Take(Action::kMessage).token, Revision(2));
}

TEST_F(ServerLifeTest, AnInstanceThatWasNotCreatedGetsNoStop) {
  Hold({.eager = true});
  ASSERT_TRUE(life_.Begin(now_).has_value());
  life_.Abandon();
  life_.End(StopCause::kStartFailed);
  life_.Finish();
  Take(Action::kDispose);
}

TEST_F(ServerLifeTest, AHungStepGivesUpOnlyTheMessagesThatAreAboutToExpire) {
  Hold({.eager = true});
  ASSERT_TRUE(life_.Begin(now_).has_value());
  life_.mailbox().Put({.ticket = {.id = 1}});
  for (const uint64_t ms : {5'100, 6'000}) {
    life_.mailbox().Put(
        {.ticket = {.id = ms},
         .deadline = now_ + raft::Millis(static_cast<int64_t>(ms))});
  }
  EXPECT_FALSE(life_.Inspect(now_ + raft::Millis(4'999))->hangs);
  const auto hang = life_.Inspect(now_ + raft::Millis(5'000));
  ASSERT_TRUE(hang.has_value());
  EXPECT_EQ(hang->since, now_);
  EXPECT_EQ(hang->refused, (std::vector<CallTicket>{{.id = 5'100}}));
  EXPECT_EQ(life_.mailbox().TakeAll().size(), 2U);
}

TEST_F(ServerLifeTest, AJobMayRunLongWhileNothingWaits) {
  Hold({.eager = true});
  Take(Action::kStart);
  Mail();
  ASSERT_TRUE(life_.Begin(now_).has_value());
  const raft::Time later = now_ + raft::Millis(60'000);
  EXPECT_FALSE(life_.Inspect(later)->hangs);
  life_.mailbox().Put({.deadline = later});
  EXPECT_EQ(life_.Inspect(later)->refused.size(), 1U);
  EXPECT_TRUE(life_.Inspect(later)->hangs);
}

}  // namespace
}  // namespace raregistry::registry
