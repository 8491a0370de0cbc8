#include "net/member/start.h"

#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "net/config/flags.h"
#include "net/config/settings.h"

namespace raregistry::net {
namespace {

using Code = absl::StatusCode;
using raft::storage::Identity;
using Strings = std::vector<std::string>;

constexpr char kFirst[] = "--cluster=1=a:1/a:2";
constexpr char kFourth[] = "--cluster=4=a:1/a:2";
constexpr char kTwo[] = "--cluster=1=b:1/b:2,2=a:1/a:2";

MemberPlan PlanOf(const Strings& args, const Strings& endpoints = {}) {
  MemberFacts facts{.endpoints = endpoints,
                    .own_hosts = {"a"},
                    .data_home = "/home",
                    .development_dir = "/home/development",
                    .memory_bytes = uint64_t{1} << 30};
  Flags keys;
  DeclareKeys(&facts.config, &keys);
  EXPECT_TRUE(keys.Parse(args).ok());
  MemberPlan plan = PlanMember(facts);
  EXPECT_EQ(plan.role, MemberRole::kNode) << plan.reason;
  return plan;
}

Identity FormattedBy(const Strings& args) {
  return IdentityOf(PlanOf(args).config);
}

TEST(JudgeDirectory, FormatsOnlyWhatIsNewAndRunsOnlyWhatFits) {
  constexpr Code kNever = Code::kFailedPrecondition;
  struct Row {
    MemberPlan plan;
    std::optional<Identity> identity;
    bool seen;
    Code code;
    std::string says;
  };
  Identity replaced = FormattedBy({kTwo});
  replaced.node.incarnation = 3;
  const std::vector<Row> rows = {
      {PlanOf({}), {}, false, Code::kOk, ""},
      {PlanOf({kFirst}), {}, false, Code::kOk, ""},
      {PlanOf({kTwo}), {}, false, Code::kOk, ""},
      {PlanOf({}), {}, true, Code::kUnavailable, "was moved"},
      {PlanOf({"--format=never"}), {}, false, Code::kUnavailable, "is not"},
      {PlanOf({kTwo, "--format=never"}), replaced, false, Code::kOk, ""},
      {PlanOf({kFourth}), {}, false, kNever, "format --join"},
      {PlanOf({kFourth}), FormattedBy({kFourth}), true, Code::kOk, ""},
      {PlanOf({kFirst}, {"x:2"}), {}, false, kNever, "RAREGISTRY_ENDPOINTS"},
      {PlanOf({kFirst}, {"x:2", "A:2"}), {}, false, Code::kOk, ""},
      {PlanOf({kFirst}, {"localhost:2"}), {}, false, Code::kOk, ""},
      {PlanOf({kTwo}, {"balancer:2"}), {}, false, Code::kOk, ""},
      {PlanOf({kTwo, "--cluster_token=t"}), replaced, true, kNever,
       "a different cluster_token"},
      {PlanOf({kFirst}), FormattedBy({}), true, kNever, "development cluster"},
      {PlanOf({kFirst}), replaced, true, kNever, "node n2.3, not to n1"},
  };
  for (const Row& row : rows) {
    const absl::Status status =
        JudgeDirectory(row.plan, row.identity, row.seen);
    EXPECT_EQ(status.code(), row.code) << &row - rows.data() << status;
    EXPECT_NE(status.message().find(row.says), std::string::npos) << status;
  }
}

TEST(KindOfDirectory, ANodeThatJoinedIsNotTheOnlyOne) {
  using enum DirectoryKind;
  EXPECT_EQ(KindOfDirectory(PlanOf({kTwo}), {}), kBlank);
  EXPECT_EQ(KindOfDirectory(PlanOf({}), FormattedBy({})), kOnlyNode);
  EXPECT_EQ(KindOfDirectory(PlanOf({kTwo}), FormattedBy({kTwo})),
            kOneOfSeveral);
  Identity joined = FormattedBy({kFourth});
  joined.initial_voters.clear();
  EXPECT_EQ(KindOfDirectory(PlanOf({kFourth}), joined), kOneOfSeveral);
}

TEST(AfterFailedStart, RetriesOnlyWhatCanPass) {
  using enum DirectoryKind;
  struct Row {
    Code code;
    int64_t failing_ms;
    DirectoryKind directory;
    bool retries;
    bool reports;
  };
  for (const Row& row :
       {Row{Code::kAlreadyExists, 0, kBlank, false, true},
        {Code::kAlreadyExists, 0, kOnlyNode, true, false},
        {Code::kAlreadyExists, 1'000, kOnlyNode, false, true},
        {Code::kAlreadyExists, 0, kOneOfSeveral, true, false},
        {Code::kAlreadyExists, 9'000, kOneOfSeveral, true, true},
        {Code::kUnknown, 0, kBlank, true, true},
        {Code::kUnavailable, 9'000, kBlank, true, true},
        {Code::kPermissionDenied, 0, kBlank, false, true},
        {Code::kDataLoss, 0, kOnlyNode, false, true},
        {Code::kFailedPrecondition, 0, kBlank, false, true}}) {
    const StartRetry next =
        AfterFailedStart(row.code, raft::Millis(row.failing_ms), row.directory);
    EXPECT_EQ(next.retries, row.retries) << row.code << row.failing_ms;
    EXPECT_EQ(next.reports, row.reports) << row.code << row.failing_ms;
    EXPECT_EQ(next.pause > raft::Duration(), row.retries);
  }
}

TEST(IsFinalRefusal, AnotherClusterMayBeTheOneThatIsWrong) {
  using enum raft::Refusal;
  for (const bool recovered : {false, true}) {
    for (const raft::Refusal refusal : {kOtherDisk, kStranger, kTooOld}) {
      EXPECT_TRUE(IsFinalRefusal(refusal, recovered));
    }
    EXPECT_EQ(IsFinalRefusal(kOtherCluster, recovered), recovered);
    EXPECT_FALSE(IsFinalRefusal(kNone, recovered));
  }
}

TEST(Explanations, SuitAMember) {
  EXPECT_EQ(OnOneLine("Run:\n    a b\n    c\n  and start it"),
            "Run: `a b` `c` and start it");
  EXPECT_EQ(WithVariables("use --absent=N, then"),
            "use RAREGISTRY_ABSENT=N, then");
}

TEST(JudgeLockHolder, OnlyTheOwnAddressesMustMatch) {
  const MemberPlan plan = PlanOf({kTwo});
  for (const char* same : {"", "1=b:1/b:2,2=a:1/a:2"}) {
    EXPECT_TRUE(JudgeLockHolder(plan, same).ok());
    EXPECT_EQ(OtherListWarning(plan, same), "");
  }
  EXPECT_TRUE(JudgeLockHolder(plan, "2=A:1/a:2,3=c:1/c:2").ok());
  EXPECT_NE(OtherListWarning(plan, "2=a:1/a:2,3=c:1/c:2"), "");
  for (const char* other : {"2=x:1/a:2", "2=a:1/a:3"}) {
    EXPECT_FALSE(JudgeLockHolder(plan, other).ok());
    EXPECT_TRUE(JudgeLockHolder(PlanOf({kTwo, "--data_dir=/d"}), other).ok());
  }
}

}  // namespace
}  // namespace raregistry::net
