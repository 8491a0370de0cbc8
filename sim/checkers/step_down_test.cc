#include "sim/checkers/step_down.h"

#include <cstdint>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "sim/checkers/log/checker_test_support.h"

namespace raregistry::sim {
namespace {

// n1 leads n2 and n3. n4 is a learner, or replaces n2 in a joint phase.
std::string AfterASecondOfHearing(const std::vector<uint8_t>& slots,
                                  bool joint) {
  using enum raft::Standing;
  raft::Membership members;
  const auto add = [&](uint8_t slot, auto before, auto after) {
    raft::Member& member = members.members.emplace_back();
    member.node = {slot, 1};
    member.before = before;
    member.after = after;
  };
  add(1, kVoter, kVoter);
  add(2, kVoter, joint ? kNone : kVoter);
  add(3, kVoter, kVoter);
  add(4, kLearner, joint ? kVoter : kLearner);
  StepDown rule;
  Violations violations;
  for (int64_t ms = 0; ms <= 1'000 && violations.empty(); ms += 50) {
    rule.OnTick(raft::Time(ms * 1'000));
    for (const uint8_t slot : slots) {
      rule.OnMessage({slot, 1});
    }
    rule.OnLeads(
        {{1, 1}, raft::Term(1), raft::Index(1), members, raft::Millis(300)},
        &violations);
  }
  return Broken(violations, Violation::Kind::kLiveness);
}

TEST(StepDownTest, ALeaderNeedsAMajorityOfEachSetOfVoters) {
  EXPECT_EQ(AfterASecondOfHearing({2}, /*joint=*/false), "");
  EXPECT_NE(AfterASecondOfHearing({}, /*joint=*/false), "");
  EXPECT_NE(AfterASecondOfHearing({4}, /*joint=*/false), "");
  EXPECT_EQ(AfterASecondOfHearing({2, 4}, /*joint=*/true), "");
  EXPECT_NE(AfterASecondOfHearing({2}, /*joint=*/true), "");
  EXPECT_NE(AfterASecondOfHearing({4}, /*joint=*/true), "");
}

}  // namespace
}  // namespace raregistry::sim
