#include "sim/checkers/grace_end.h"

#include <optional>

#include "gtest/gtest.h"

namespace raregistry::sim {
namespace {

using raft::Time;

constexpr raft::Term kTerm(3);
constexpr registry::SessionId kClient(2);  // the index of its entry

class GraceEndTest : public testing::Test {
 protected:
  GraceEndTest() {
    state.Apply(raft::Entry{
        .index = raft::Index(1),
        .kind = raft::EntryKind::kVersion,
        .payload = raft::Bytes(raft::EncodeVersion(raft::Version(2)))});
    state.Apply(raft::Index(2),
                {.operation = registry::OpenSession{"12345678@life"}});
    Turn(1'000);
  }

  void Turn(int64_t now) {
    grace.OnTick(0, Time(now));
    grace.OnTurnEnd(0, kTerm, /*refused=*/false, state, &violations);
  }
  // A client says that its names go with its connection, and is killed.
  void ComeAndDie() {
    grace.OnRequest(
        0,
        {registry::ConnectionId(5),
         {1, registry::KeepAliveRequest{.session = kClient,
                                        .grace = raft::Duration(0)}}},
        kTerm);
    grace.OnEnded(0, registry::ConnectionId(5));
  }
  bool MaySleep() {
    grace.OnSleep(0, Time::Never(), &violations);
    return violations.empty();
  }

  registry::StateMachine state;
  GraceEnd grace{1};
  Violations violations;
};

TEST_F(GraceEndTest, ALeaderEndsTheSession) {
  ComeAndDie();
  EXPECT_FALSE(MaySleep());
}

TEST_F(GraceEndTest, WhichIsEndedOnce) {
  ComeAndDie();
  grace.OnProposed(0, kTerm, {kClient}, /*closed=*/true, &violations);
  EXPECT_TRUE(MaySleep());
}

TEST_F(GraceEndTest, AKilledPeerExcusesOnlyTheSessionsOfItsLife) {
  grace.OnPeerKilled(0, "another");
  grace.OnTick(0, raft::Time(100'000'000));
  Violations wrong;
  grace.OnProposed(0, kTerm, {kClient}, /*closed=*/true, &wrong, &state);
  EXPECT_FALSE(wrong.empty());
  grace.OnPeerKilled(0, "life");
  Violations early;
  grace.OnProposed(0, kTerm, {kClient}, /*closed=*/true, &early, &state);
  EXPECT_FALSE(early.empty());
  grace.OnTick(0, raft::Time(100'500'000));
  grace.OnProposed(0, kTerm, {kClient}, /*closed=*/true, &violations, &state);
  EXPECT_TRUE(violations.empty());
}

// Seed 5003136 of names with all faults: the lease had run out before the
// leader heard anything of the client.
TEST_F(GraceEndTest, AnEndThatIsOnItsWayNeedsNoOther) {
  grace.OnProposed(0, kTerm, {kClient}, /*closed=*/false, &violations);
  ComeAndDie();
  EXPECT_TRUE(MaySleep());
}

TEST_F(GraceEndTest, KeepAliveOnAnOlderConnectionCancelsTheGracePeriod) {
  const registry::KeepAliveRequest alive{.session = kClient,
                                         .grace = raft::Millis(100)};
  grace.OnRequest(0, {registry::ConnectionId(5), {1, alive}}, kTerm);
  grace.OnEnded(0, registry::ConnectionId(5));
  grace.OnRequest(0, {registry::ConnectionId(4), {2, alive}}, kTerm);
  EXPECT_TRUE(MaySleep());
}

TEST_F(GraceEndTest, ForwardedKeepAliveCancelsTheGracePeriodUntilADirectOne) {
  const registry::KeepAliveRequest alive{.session = kClient,
                                         .grace = raft::Millis(0)};
  const auto send_and_close = [&](uint64_t connection, uint64_t request) {
    grace.OnRequest(0, {registry::ConnectionId(connection), {request, alive}},
                    kTerm);
    grace.OnEnded(0, registry::ConnectionId(connection));
  };
  send_and_close(5, 1);
  send_and_close(uint64_t{1} << 63, 3);
  send_and_close(6, 2);
  EXPECT_TRUE(MaySleep());
  send_and_close(7, 4);
  EXPECT_FALSE(MaySleep());
}

}  // namespace
}  // namespace raregistry::sim
