#include "registry/node/links.h"

#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "registry/protocol/forwarded.h"

namespace raregistry::registry {
namespace {

using raft::Millis;
using raft::Time;
using testing::ElementsAre;
using testing::IsEmpty;

constexpr SessionId kA{7};
constexpr SessionId kB{8};
constexpr ConnectionId kOld{1};
constexpr ConnectionId kNew{2};

TEST(LinksTest, ASessionIsDueWhenItsGraceIsOver) {
  Links links;
  links.Heard(kA, kOld, Millis(5));
  links.Heard(kB, kOld, std::nullopt);  // it has said none
  links.Ended(kOld, Time());
  EXPECT_EQ(links.NextDeadline(), Time() + Millis(5));
  EXPECT_THAT(links.TakeDue(Time() + Millis(4)), IsEmpty());
  EXPECT_THAT(links.TakeDue(Time() + Millis(5)), ElementsAre(kA));
  EXPECT_THAT(links.TakeDue(Time() + Millis(9)), IsEmpty());
  links.Refused({kA}, Time() + Millis(20));
  EXPECT_THAT(links.TakeDue(Time() + Millis(20)), ElementsAre(kA));
  links.Remove(kA);
  EXPECT_EQ(links.size(), 0u);
}

TEST(LinksTest, AForwardedKeepAliveSuspendsTheGraceUntilTheClientReturns) {
  Links links;
  links.OnKeepAlive(kA, kOld, 1, Millis(5));
  links.Ended(kOld, Time());
  links.OnKeepAlive(kA, ForwardedConnection(2, 1), 3, Millis(5));
  EXPECT_EQ(links.NextDeadline(), Time::Never());
  links.OnKeepAlive(kA, kNew, 2, Millis(5));  // late, and abandoned too
  links.Ended(kNew, Time());
  EXPECT_EQ(links.NextDeadline(), Time::Never());
  links.Heard(kA, ForwardedConnection(2, 1), std::nullopt);
  links.OnKeepAlive(kA, kNew + 1, 5, Millis(5));
  links.Ended(kNew + 1, Time());
  EXPECT_THAT(links.TakeDue(Time() + Millis(5)), ElementsAre(kA));
}

TEST(LinksTest, OnlyTheNewestConnectionCounts) {
  Links links;
  links.Heard(kA, kOld, Millis(0));
  links.Heard(kA, kNew, Millis(0));
  links.Heard(kA, kOld, Millis(0));  // it was on its way for long
  links.Ended(kOld, Time());
  EXPECT_THAT(links.TakeDue(Time()), IsEmpty());
  links.Ended(kNew, Time());
  EXPECT_THAT(links.TakeDue(Time()), ElementsAre(kA));
}

TEST(LinksTest, AKeepAliveOnAnOlderConnectionCancelsARunningGrace) {
  Links links;
  links.Heard(kA, kOld, Millis(5));
  links.Heard(kA, kNew, Millis(5));
  links.Ended(kNew, Time());
  links.Heard(kA, kOld, Millis(5));
  EXPECT_THAT(links.TakeDue(Time() + Millis(9)), IsEmpty());
  links.Ended(kOld, Time() + Millis(9));
  EXPECT_THAT(links.TakeDue(Time() + Millis(14)), ElementsAre(kA));
}

TEST(LinksTest, WhoComesBackInTimeKeepsItsNames) {
  Links links;
  links.Heard(kA, kOld, Millis(5));
  links.Ended(kOld, Time());
  links.Heard(kA, kNew, std::nullopt);
  EXPECT_THAT(links.TakeDue(Time() + Millis(9)), IsEmpty());
  // Nor does the end of this one count before it has said a grace there.
  links.Ended(kNew, Time());
  EXPECT_THAT(links.TakeDue(Time() + Millis(9)), IsEmpty());
}

}  // namespace
}  // namespace raregistry::registry
