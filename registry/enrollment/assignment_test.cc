// Tests each condition of the leader's decision.
#include "registry/enrollment/assignment.h"

#include "gtest/gtest.h"

namespace raregistry::registry {
namespace {

class AssignmentTest : public testing::Test {
 protected:
  using Verdict = raft::EnrollmentVerdict;

  AssignmentTest() { third().contact = "peer/client"; }
  raft::Member& third() { return view_.members.members[2]; }
  Verdict Refusal() const {
    const EnrollmentDecision decision = DecideEnrollment(view_, claim_);
    return decision.change.has_value() ? Verdict::kNone
                                       : decision.response.verdict;
  }

  EnrollmentView view_{
      .leads = true,
      .majority_responds = true,
      .version = raft::kEnrollmentVersion,
      .election = raft::Millis(300),
      .members = raft::Membership::OfVoters({{1, 1}, {2, 1}, {3, 1}}),
      .silence = {{{3, 1}, raft::Millis(5'000)}}};
  EnrollmentClaim claim_{.request = {.slot = 3,
                                     .disk = raft::DiskId(7),
                                     .may_replace_voter = true,
                                     .silence = raft::Millis(5'000)},
                         .address = "peer",
                         .reached = true};
};

TEST_F(AssignmentTest, EveryConditionIsChecked) {
  EXPECT_EQ(Refusal(), Verdict::kNone);
  view_.members.Assign({{3, UINT32_MAX}, raft::DiskId(1)});
  EXPECT_EQ(Refusal(), Verdict::kLimitReached);
  claim_.reached = false;
  EXPECT_EQ(Refusal(), Verdict::kNotAtAddress);
  claim_.request.silence = raft::Millis(5'001);
  EXPECT_EQ(Refusal(), Verdict::kNotSilent);
  claim_.request.may_replace_voter = false;
  EXPECT_EQ(Refusal(), Verdict::kNeedsRejoin);
  claim_.address = "elsewhere";
  EXPECT_EQ(Refusal(), Verdict::kWrongAddress);
  claim_.request.slot = 4;
  EXPECT_EQ(Refusal(), Verdict::kNotMember);
  view_.changing = true;
  EXPECT_EQ(Refusal(), Verdict::kInProgress);
  view_.version = raft::Version(3);
  EXPECT_EQ(Refusal(), Verdict::kOldVersion);
  view_.majority_responds = false;
  EXPECT_EQ(Refusal(), Verdict::kNoMajority);
}

TEST_F(AssignmentTest, TheSilenceIsAtLeastTwoElectionTimeouts) {
  claim_.request.silence = raft::Millis(-1);
  view_.silence[{3, 1}] = raft::Millis(599);
  EXPECT_EQ(Refusal(), Verdict::kNotSilent);
}

TEST_F(AssignmentTest, ALearnerStaysALearner) {
  third().before = third().after = raft::Standing::kLearner;
  const auto change = DecideEnrollment(view_, claim_).change;
  ASSERT_TRUE(change.has_value());
  EXPECT_EQ(ToText(ApplyChanges(view_.members, change->changes).membership),
            "{n1 n2 n3.2?}");
}

TEST_F(AssignmentTest, ANumberThatAnotherNumberReplacesStaysOut) {
  view_.members = ApplyChanges(view_.members, {{.node = {4, 1},
                                                .to = raft::Standing::kLearner,
                                                .promote = true,
                                                .replaces = {3, 1}}})
                      .membership;
  EXPECT_EQ(Refusal(), Verdict::kNotMember);
}

TEST_F(AssignmentTest, APlainNumberNeverMeansTheOperatorsOwnIncarnation) {
  third().node = {3, 3};
  EXPECT_EQ(view_.members.Resolve({3, 1}).incarnation, 1U);
  view_.members.Assign({{3, 2}, raft::DiskId(7)});
  EXPECT_EQ(view_.members.Resolve({3, 1}).incarnation, 2U);
}

TEST_F(AssignmentTest, ARemovedManualIncarnationIsNotAssignedAgain) {
  raft::Raft leader({.self = {1, 1},
                     .members = raft::Membership::OfVoters({{1, 1}}),
                     .versions = raft::kNewestVersions},
                    {}, raft::Time());
  const auto commit = [&leader](const raft::Input& input) {
    raft::Outputs outputs;
    leader.Step(input, &outputs);
    for (int turn = 0; turn < 8; ++turn) {
      leader.Step(raft::Flush{}, &outputs);
      for (const raft::Output& output : std::exchange(outputs, {})) {
        const auto* persist = std::get_if<raft::Persist>(&output);
        if (persist != nullptr) {
          leader.Step(raft::PersistDone{persist->token}, &outputs);
        }
      }
    }
  };
  commit(raft::Tick{raft::Time(1'000'000)});
  commit(
      raft::ChangeMembers{{{.node = {3, 2}, .to = raft::Standing::kLearner}}});
  commit(raft::ChangeMembers{{{.node = {3, 2}}}});
  commit(raft::ChangeMembers{
      {{.node = {3, 1}, .to = raft::Standing::kLearner, .contact = "peer"}}});
  view_.members = leader.members();
  const auto change = DecideEnrollment(view_, claim_).change;
  ASSERT_TRUE(change.has_value());
  EXPECT_EQ(change->assignment.node.incarnation, 3U);
}

TEST_F(AssignmentTest, ATruncatedMembershipIsRefused) {
  view_.members.Assign({{3, 2}, raft::DiskId(7)});
  const std::string bytes = EncodeMembership(view_.members);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(raft::DecodeMembership(bytes.substr(0, size)).has_value())
        << size;
  }
}

}  // namespace

}  // namespace raregistry::registry
