#include "registry/node/state_comparison.h"

#include <vector>

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

using raft::Index;
using raft::Millis;
using raft::NodeId;
using raft::Time;
using Verdict = StateComparison::Verdict;

NodeId N(uint8_t slot) { return {slot, 1}; }
std::vector<NodeId> Voters(uint8_t count) {
  std::vector<NodeId> voters;
  for (uint8_t i = 1; i <= count; ++i) voters.push_back(N(i));
  return voters;
}
StateMark Mark(uint64_t number, uint64_t digest) {
  return {Index(number * kStateMarkEvery), {digest, ~digest}};
}

class StateComparisonTest : public testing::Test {
 protected:
  Verdict Of(uint8_t voters, uint8_t self = 1) const {
    return states.Compare(N(self), Voters(voters)).verdict;
  }
  StateComparison states;
};

TEST_F(StateComparisonTest, NothingIsWrongBeforeAnythingIsKnown) {
  EXPECT_EQ(Of(3), Verdict::kNothingWrong);
  states.OnMarks(N(2), {Mark(1, 7)});
  states.OnMarks(N(3), {Mark(1, 8)});
  EXPECT_EQ(Of(3), Verdict::kNothingWrong) << "it has no state to compare";
  states.OnApplied(Mark(2, 9));
  EXPECT_EQ(Of(3), Verdict::kNothingWrong) << "nobody else is there";
}

TEST_F(StateComparisonTest, AMajorityDecides) {
  states.OnApplied(Mark(1, 7));
  states.OnMarks(N(2), {Mark(1, 8)});
  EXPECT_EQ(Of(3), Verdict::kDisputed) << "n3 has not said anything";
  states.OnMarks(N(3), {Mark(1, 8)});
  EXPECT_EQ(states.Compare(N(1), Voters(3)),
            (StateComparison::Finding{Verdict::kMinority, Mark(1, 0).index}));
  states.OnMarks(N(3), {Mark(1, 7)});
  EXPECT_EQ(Of(3), Verdict::kNothingWrong) << "it is n2 that must stop";
}

TEST_F(StateComparisonTest, HalfIsNoMajority) {
  states.OnApplied(Mark(1, 7));
  states.OnMarks(N(2), {Mark(1, 8)});
  EXPECT_EQ(Of(2), Verdict::kDisputed);
  states.OnMarks(N(3), {Mark(1, 8)});
  states.OnMarks(N(4), {Mark(1, 7)});
  EXPECT_EQ(Of(4), Verdict::kDisputed);
  states.OnMarks(N(5), {Mark(1, 9)});
  EXPECT_EQ(Of(5), Verdict::kDisputed);
}

TEST_F(StateComparisonTest, EitherHalfOfTheDigestCounts) {
  states.OnApplied({Index(kStateMarkEvery), {1, 2}});
  states.OnMarks(N(2), {{Index(kStateMarkEvery), {1, 3}}});
  EXPECT_EQ(Of(2), Verdict::kDisputed);
  states.OnMarks(N(2), {{Index(kStateMarkEvery), {3, 2}}});
  EXPECT_EQ(Of(2), Verdict::kDisputed);
}

TEST_F(StateComparisonTest, ALearnerIsMeasuredByTheVoters) {
  states.OnApplied(Mark(1, 7));
  states.OnMarks(N(1), {Mark(1, 8)});
  EXPECT_EQ(Of(3, /*self=*/9), Verdict::kDisputed);
  states.OnMarks(N(2), {Mark(1, 8)});
  EXPECT_EQ(Of(3, /*self=*/9), Verdict::kMinority);
  // ... and does not count among them.
  states.OnMarks(N(8), {Mark(1, 7)});
  states.OnMarks(N(2), {Mark(1, 7)});
  states.OnMarks(N(3), {Mark(1, 7)});
  EXPECT_EQ(Of(3, /*self=*/9), Verdict::kNothingWrong);
}

// n2 is behind; what it says of an index that everybody has passed is compared
// there. Where the newest marks agree, older ones are no matter any more.
TEST_F(StateComparisonTest, TheNewestMarkThatTellsAnythingDecides) {
  for (const uint64_t number : {1, 2, 3}) {
    states.OnApplied(Mark(number, number));
  }
  states.OnMarks(N(2), {Mark(1, 99), Mark(2, 2)});
  states.OnMarks(N(3), {Mark(1, 99)});
  EXPECT_EQ(Of(3), Verdict::kNothingWrong);
  states.OnMarks(N(2), {Mark(1, 99)});
  EXPECT_EQ(states.Compare(N(1), Voters(3)),
            (StateComparison::Finding{Verdict::kMinority, Mark(1, 0).index}));
}

TEST_F(StateComparisonTest, AnotherStateTakesTheOldMarksWithIt) {
  states.OnApplied(Mark(1, 7));
  states.OnMarks(N(2), {Mark(1, 8)});
  states.OnMarks(N(3), {Mark(1, 8)});
  ASSERT_EQ(Of(3), Verdict::kMinority);
  ASSERT_TRUE(states.TakeDue(Time(1)));
  states.OnInstalled();
  EXPECT_EQ(Of(3), Verdict::kNothingWrong);
  EXPECT_TRUE(states.TakeDue(Time(2))) << "the others are told";
  EXPECT_TRUE(states.marks().empty());
  EXPECT_FALSE(states.TakeDue(Time(9'000'000))) << "once is enough";
}

TEST_F(StateComparisonTest, MarksAreToldWhenNewAndRepeated) {
  EXPECT_FALSE(states.TakeDue(Time(5'000'000))) << "there are none";
  states.OnApplied(Mark(1, 7));
  EXPECT_TRUE(states.TakeDue(Time(5'000'000)));
  EXPECT_FALSE(states.TakeDue(Time(5'999'999)));
  states.OnApplied(Mark(2, 7));
  EXPECT_TRUE(states.TakeDue(Time(5'999'999)));
  EXPECT_FALSE(states.TakeDue(Time(6'999'998)));
  EXPECT_TRUE(states.TakeDue(Time(6'999'999)));
}

TEST_F(StateComparisonTest, RemembersTheLastFew) {
  for (uint64_t number = 1; number <= kStateMarksKept + 3; ++number) {
    states.OnApplied(Mark(number, number));
  }
  ASSERT_EQ(states.marks().size(), kStateMarksKept);
  EXPECT_EQ(states.marks().front(), Mark(4, 4));
}

}  // namespace
}  // namespace raregistry::registry
