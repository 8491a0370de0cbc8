#include "tools/ctl/guard/listing.h"

#include <string>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

// Events: a check passes (+) or fails (-), the name is held (h) or refused (x),
// a lookup finds the name (f) or misses it (m), and the end (e). Each yields a
// letter for its action, which is in upper case, or !, if it logs a line.
std::string Play(const std::string& events, bool registered = false) {
  Listing listing(/*failures_max=*/2, registered);
  std::string actions;
  for (const char event : events) {
    const Listing::Step step =
        event == '+' || event == '-' ? listing.OnCheck(event == '+' ? "" : "no")
        : event == 'h'               ? listing.OnRegistered()
        : event == 'x'               ? listing.OnRefused("denied")
        : event == 'e'               ? listing.End()
                                     : listing.OnLookedUp(event == 'm');
    // None, add, look up, delete.
    actions +=
        (step.news.empty() ? ".ald" : "!ALD")[static_cast<int>(step.action)];
  }
  return actions;
}

TEST(ListingTest, FollowsTheCheckAndLogsEachChangeOnce) {
  EXPECT_EQ(Play("----+h+-+--f---+h"), ".!..a!....lD...a!");
}

TEST(ListingTest, WithdrawsARegistrationThatIsUnderWay) {
  EXPECT_EQ(Play("+--h+h"), "a.D.a!");
  EXPECT_EQ(Play("+eh+"), "ad..");
}

TEST(ListingTest, KeepsTheNameIfTheCheckRecoversDuringTheLookup) {
  EXPECT_EQ(Play("+h--+f--f"), "a!.l...lD");
}

TEST(ListingTest, ARemovedNameStaysRemoved) {
  EXPECT_EQ(Play("+h--m++"), "a!.ld..");
  EXPECT_EQ(Play("e+", /*registered=*/true), "d.");
}

TEST(ListingTest, RetriesARefusedRegistrationQuietly) {
  EXPECT_EQ(Play("+x+x+h"), "a!a.a!");
}

}  // namespace
}  // namespace raregistry::tools::registryctl
