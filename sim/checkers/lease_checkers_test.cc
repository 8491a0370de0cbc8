#include "sim/checkers/lease_checkers.h"

#include <optional>

#include "gtest/gtest.h"
#include "registry/wire/command_codec.h"
#include "sim/checkers/log/checker_test_support.h"

namespace raregistry::sim {
namespace {

using raft::Term;
using raft::Time;
using registry::Command;
using registry::ConnectionId;
using registry::Error;
using registry::SessionId;

constexpr SessionId kSession{7};
constexpr raft::Duration kTtl = raft::Micros(800);

registry::ClientReceived KeepAlive(uint64_t request) {
  return {ConnectionId(1), {request, registry::KeepAliveRequest{kSession}}};
}

class LeasePromiseTest : public testing::Test {
 protected:
  LeasePromiseTest() {
    promise.OnApplied({.operation = registry::OpenSession{"a nonce", kTtl}},
                      {.session = kSession}, Instant(0), nullptr, &violations);
  }
  void Arrive(uint64_t request, int64_t at, uint32_t node = 0,
              std::optional<Term> leads_in = Term(3)) {
    promise.OnRequest(node, KeepAlive(request), Instant(at), leads_in);
  }
  void Answer(uint64_t request, Error error = Error::kOk, uint32_t node = 0,
              std::optional<Term> leads_in = Term(3)) {
    promise.OnReply(
        node, {ConnectionId(1), {request, registry::KeepAliveReply{error}}},
        leads_in, ends, &violations);
  }
  void Expire(int64_t at, Instant leader_beyond = NodeClock::kNeverBeyond) {
    promise.OnApplied(
        {.operation = registry::ExpireSessions{{kSession}}}, {}, Instant(at),
        [&](SessionId) { return leader_beyond; }, &violations);
  }
  Violations violations;
  LeaseEnd ends{2};
  LeasePromise promise{2};
};

TEST_F(LeasePromiseTest, ATtlAfterTheArrival) {
  Arrive(1, 1000);
  Answer(1);
  Arrive(2, 1500);  // never answered
  Expire(1800);
  EXPECT_EQ(Broken(violations), "");
}
TEST_F(LeasePromiseTest, NotEarlier) {
  Arrive(1, 1000);
  Answer(1);
  Expire(1799);
  EXPECT_EQ(Broken(violations), "lease_promise");
}
TEST_F(LeasePromiseTest, EarlierIfTheLeadersClockIsBeyondItsBound) {
  Arrive(1, 1000);
  Answer(1);
  Expire(1500, Instant(1000));
  EXPECT_EQ(Broken(violations), "");
}
TEST_F(LeasePromiseTest, NotEarlierByAClockThatWasWrongBefore) {
  Arrive(1, 1000);
  Answer(1);
  Expire(1500, Instant(999));
  EXPECT_EQ(Broken(violations), "lease_promise");
}
TEST_F(LeasePromiseTest, NoOkAfterTheEndWhateverTheClock) {
  Arrive(1, 1000);
  Expire(1100, Instant(1100));
  Arrive(2, 1200, 1);
  Answer(2, Error::kOk, 1);
  EXPECT_EQ(Broken(violations), "lease_promise");
}
// Renewed while, or after, it was ended.
TEST_F(LeasePromiseTest, NoOkForASessionThatIsEnded) {
  Arrive(1, 1000);
  Expire(1100);
  Answer(1, Error::kSessionExpired);
  EXPECT_EQ(Broken(violations), "");
  Arrive(2, 1200, 1);
  Answer(2, Error::kOk, 1);
  EXPECT_EQ(Broken(violations), "lease_promise");
}
TEST_F(LeasePromiseTest, AnotherLifeAnswersNothing) {
  Arrive(1, 1000);
  promise.OnBoot(0);
  Answer(1);  // to whatever the new life was asked under this number
  Expire(1100);
  EXPECT_EQ(Broken(violations), "");
}

TEST_F(LeasePromiseTest, OnlyTheLeadershipThatHeardItAnswers) {
  Arrive(1, 1000);
  Answer(1, Error::kSessionExpired, 0, std::nullopt);  // promises nothing
  EXPECT_EQ(Broken(violations), "");
  Arrive(2, 1000);
  Answer(2, Error::kOk, 0, Term(5));
  EXPECT_EQ(Broken(violations), "lease_promise");
}
TEST_F(LeasePromiseTest, NoOkFromAFollower) {
  Arrive(1, 1000, 0, std::nullopt);
  Answer(1, Error::kOk, 0, std::nullopt);
  EXPECT_EQ(Broken(violations), "lease_promise");
}
TEST_F(LeasePromiseTest, NoOkForWhatIsAboutToEnd) {
  ends.OnSessionChange(0, {.session = kSession, .ttl = kTtl, .opened = true});
  ends.OnTurnEnd(0, {.leads_in = Term(3)}, &violations);
  ends.OnProposed(0, {{kSession}});
  Arrive(1, 1000);
  Answer(1);
  EXPECT_EQ(Broken(violations), "lease_promise");
}

// A session that a leader calls back must have been heard in its own term.
TEST_F(LeasePromiseTest, BackIsWhoWasHeardInThisTerm) {
  ends.OnSessionChange(0, {.session = kSession, .ttl = kTtl, .opened = true});
  EXPECT_NE(ends.WhyNotBack(0, Term(3), {kSession}), "");
  ends.OnRequest(0, KeepAlive(1), Term(3));
  EXPECT_EQ(ends.WhyNotBack(0, Term(3), {kSession}), "");
  EXPECT_NE(ends.WhyNotBack(0, Term(5), {kSession}), "");
  ends.OnRequest(0, KeepAlive(2), std::nullopt);  // it followed then
  EXPECT_NE(ends.WhyNotBack(0, Term(3), {kSession}), "");
}

class LeaseEndTest : public testing::Test {
 protected:
  LeaseEndTest() {
    end.OnSessionChange(0, {.session = kSession, .ttl = kTtl, .opened = true});
    TurnEnd(1000);  // leads from here
  }
  void TurnEnd(int64_t now, std::optional<Term> leads_in = Term(3)) {
    end.OnTick(0, Time(now));
    end.OnTurnEnd(0, {.leads_in = leads_in}, &violations);
  }
  void Hear(int64_t now) {
    end.OnTick(0, Time(now));
    end.OnRequest(0, KeepAlive(1), Term(3));
  }
  void Mark(uint32_t silent) {
    end.OnSessionChange(0,
                        {.session = kSession, .ttl = kTtl, .silent = silent});
  }
  Violations violations;
  LeaseEnd end{1};
};

TEST_F(LeaseEndTest, ASilentSessionIsEnded) {
  TurnEnd(1899);
  EXPECT_EQ(Broken(violations), "");
  TurnEnd(1900);  // 9/8 of 800 after 1000
  EXPECT_EQ(Broken(violations), "lease_end");
}
TEST_F(LeaseEndTest, WhoIsHeardOfLives) {
  Hear(1500);
  TurnEnd(2399);
  EXPECT_EQ(Broken(violations), "");
  TurnEnd(2400);
  EXPECT_EQ(Broken(violations), "lease_end");
}
TEST_F(LeaseEndTest, ACommandIsHeardToo) {
  const Command command{.session = kSession,
                        .sequence = registry::Sequence(1),
                        .operation = registry::EndProcess{}};
  end.OnTick(0, Time(1500));
  end.OnRequest(0,
                {ConnectionId(1),
                 {1, registry::CommandRequest{raft::Bytes(
                         registry::EncodeCommand(command))}}},
                Term(3));
  TurnEnd(2399);
  EXPECT_EQ(Broken(violations), "");
}
TEST_F(LeaseEndTest, ToProposeItIsEnough) {
  end.OnProposed(0, {{kSession}});
  TurnEnd(9000);
  EXPECT_EQ(Broken(violations), "");
}
// ... but the next leadership, of the same node too, must do it again.
TEST_F(LeaseEndTest, EachLeadershipCountsAnew) {
  end.OnProposed(0, {{kSession}});
  TurnEnd(1800, std::nullopt);
  TurnEnd(9000, std::nullopt);
  TurnEnd(9100, Term(5));
  TurnEnd(9999, Term(5));
  EXPECT_EQ(Broken(violations), "");
  TurnEnd(10000, Term(5));
  EXPECT_EQ(Broken(violations), "lease_end");
}
// What the leaders before have marked is not waited for again.
TEST_F(LeaseEndTest, ALeaderGoesOnFromTheMarks) {
  Mark(3);
  TurnEnd(1100, std::nullopt);
  TurnEnd(2000, Term(5));
  Mark(6);  // its own, of the same count
  TurnEnd(2599, Term(5));
  EXPECT_EQ(Broken(violations), "");
  TurnEnd(2600, Term(5));  // 6/8 of 800 after 2000
  EXPECT_EQ(Broken(violations), "lease_end");
}
TEST_F(LeaseEndTest, WhoIsBackHasAWholeLease) {
  Mark(3);
  TurnEnd(1100, std::nullopt);
  // Before its own first entry is applied, and after that.
  end.OnTick(0, Time(1900));
  end.OnRequest(0, KeepAlive(1), Term(5));
  TurnEnd(2000, Term(5));
  TurnEnd(2899, Term(5));
  EXPECT_EQ(Broken(violations), "");
  TurnEnd(2900, Term(5));
  EXPECT_EQ(Broken(violations), "lease_end");
}
TEST_F(LeaseEndTest, ALeaderWakesForIt) {
  end.OnSleep(0, Time(1900), &violations);
  EXPECT_EQ(Broken(violations), "");
  end.OnSleep(0, Time(1901), &violations);
  EXPECT_EQ(Broken(violations, Violation::Kind::kLiveness), "lease_end");
}
TEST_F(LeaseEndTest, NobodyElseWakes) {
  end.OnProposed(0, {{kSession}});
  end.OnSleep(0, Time::Never(), &violations);
  TurnEnd(1800, std::nullopt);
  end.OnSleep(0, Time::Never(), &violations);
  EXPECT_EQ(Broken(violations), "");
}
// Its retry counts from the turn in which the log refused it, which may be any
// since it was due.
TEST_F(LeaseEndTest, WhatTheLogRefusedIsTriedAgain) {
  end.OnTick(0, Time(1900));
  end.OnTurnEnd(0, {.leads_in = Term(3), .log_was_shut = true}, &violations);
  end.OnTick(0, Time(5000));
  end.OnSleep(0, Time(5000) + registry::kExpiryRetry, &violations);
  EXPECT_EQ(Broken(violations), "");
  end.OnSleep(0, Time(5001) + registry::kExpiryRetry, &violations);
  EXPECT_EQ(Broken(violations, Violation::Kind::kLiveness), "lease_end");
}
// A command that was refused at once is a sign of life here, and none to the
// node: it tried to end the session just before this rule expects it.
TEST_F(LeaseEndTest, WhatTheLogRefusedJustBeforeIsTriedAgain) {
  end.OnTick(0, Time(1899));
  end.OnTurnEnd(0, {.leads_in = Term(3), .log_was_shut = true}, &violations);
  end.OnSleep(0, Time(1899) + registry::kExpiryRetry, &violations);
  TurnEnd(1950, Term(3));
  EXPECT_EQ(Broken(violations), "");
  end.OnSleep(0, Time(1951) + registry::kExpiryRetry, &violations);
  EXPECT_EQ(Broken(violations, Violation::Kind::kLiveness), "lease_end");
}
TEST_F(LeaseEndTest, WhoeverShouldBeGoneIsNamed) {
  EXPECT_EQ(end.Overdue(0, Time(1900) + LeaseEnd::kEndTakes), "");
  EXPECT_NE(end.Overdue(0, Time(1901) + LeaseEnd::kEndTakes), "");
}
// One look a turn, and two leases: the second turn must have come to it.
TEST_F(LeaseEndTest, AFewLooksATurnReachEverybodyInTime) {
  end.OnSessionChange(0,
                      {.session = SessionId(9), .ttl = kTtl, .opened = true});
  const LeaseEnd::Turn turn{.leads_in = Term(3), .looks_max = 1};
  end.OnTick(0, Time(1900));
  end.OnProposed(0, {{SessionId(9)}});
  end.OnTurnEnd(0, turn, &violations);
  EXPECT_EQ(Broken(violations), "");
  end.OnTurnEnd(0, turn, &violations);
  EXPECT_EQ(Broken(violations), "lease_end");
}
// Two looks a turn and five leases. The first turn ends two, which are gone
// before the second; the third turn comes to the last.
TEST_F(LeaseEndTest, LeasesThatEndedBeforeItTookTheirLooks) {
  for (const uint64_t id : {9, 10, 11, 12}) {
    end.OnSessionChange(
        0, {.session = SessionId(id), .ttl = kTtl, .opened = true});
  }
  const LeaseEnd::Turn turn{.leads_in = Term(3), .looks_max = 2};
  end.OnTick(0, Time(1900));
  end.OnProposed(0, {{SessionId(9), SessionId(10)}});
  end.OnTurnEnd(0, turn, &violations);
  end.OnSessionChange(0, {.session = SessionId(9)});
  end.OnSessionChange(0, {.session = SessionId(10)});
  end.OnProposed(0, {{SessionId(11), SessionId(12)}});
  end.OnTurnEnd(0, turn, &violations);
  EXPECT_EQ(Broken(violations), "");
  end.OnTurnEnd(0, turn, &violations);
  EXPECT_EQ(Broken(violations), "lease_end");
}
TEST_F(LeaseEndTest, AFullLogPutsItOff) {
  end.OnTick(0, Time(1900));
  end.OnTurnEnd(0, {.leads_in = Term(3), .log_was_shut = true}, &violations);
  const Time retry = Time(1900) + registry::kExpiryRetry;
  TurnEnd(retry.micros() - 1);
  EXPECT_EQ(Broken(violations), "");
  TurnEnd(retry.micros());
  EXPECT_EQ(Broken(violations), "lease_end");
}
TEST_F(LeaseEndTest, WhatIsOverNeedsNoEnd) {
  end.OnSessionChange(0, {.session = kSession});
  TurnEnd(9000);
  EXPECT_EQ(Broken(violations), "");
}

}  // namespace
}  // namespace raregistry::sim
