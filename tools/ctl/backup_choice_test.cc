#include "tools/ctl/backup_choice.h"

#include <vector>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;

BackupCandidate Silent() { return {.endpoint = "silent:1"}; }

BackupCandidate OldRelease() {
  BackupCandidate old{.endpoint = "old:1", .has_read = true};
  old.status.emplace().version = raft::Version(2);
  return old;
}

// A node of a later release, in a cluster that is still being upgraded.
BackupCandidate Upgraded() {
  BackupCandidate upgraded = OldRelease();
  upgraded.status.emplace().counters = {{"denied", 0}};
  return upgraded;
}

BackupCandidate Failed(Error error) {
  BackupCandidate failed = Upgraded();
  failed.endpoint = "failed:1";
  failed.failure = {.error = error, .detail = "cause"};
  return failed;
}

TEST(BackupChoiceTest, ChoosesTheFirstNodeThatCanTakeABackup) {
  const std::vector<BackupCandidate> all = {
      OldRelease(), Failed(Error::kUnavailable), Upgraded(), Upgraded()};
  EXPECT_EQ(ChooseBackupNode(all, false).candidate, 2u);
}

TEST(BackupChoiceTest, AHighClusterVersionNeedsNoCounter) {
  BackupCandidate node = OldRelease();
  node.status.emplace().version = raft::Version(3);
  EXPECT_EQ(ChooseBackupNode({node}, false).candidate, 0u);
}

TEST(BackupChoiceTest, WaitsForAnEarlierNodeUntilItMayBeSkipped) {
  BackupCandidate cut_off = Upgraded();
  cut_off.has_read = false;
  for (const BackupCandidate& first : {Silent(), cut_off}) {
    const BackupChoice early = ChooseBackupNode({first, Upgraded()}, false);
    EXPECT_FALSE(early.candidate.has_value() || early.failure.has_value());
    EXPECT_EQ(ChooseBackupNode({first, Upgraded()}, true).candidate, 1u);
  }
}

TEST(BackupChoiceTest, DoesNotGiveUpWhileANodeMayStillRespond) {
  const BackupChoice choice = ChooseBackupNode({OldRelease(), Silent()}, true);
  EXPECT_FALSE(choice.candidate.has_value() || choice.failure.has_value());
}

TEST(BackupChoiceTest, GivesTheReasonOfEachEndpoint) {
  const registry::Failure expected{
      .error = Error::kUnavailable,
      .detail =
          "old:1 runs a release before 1.2, which cannot take backups; "
          "failed:1: cause"};
  const BackupChoice choice =
      ChooseBackupNode({OldRelease(), Failed(Error::kUnavailable)}, false);
  EXPECT_TRUE(choice.failure == expected);
}

TEST(BackupChoiceTest, ARefusalOutweighsOtherReasons) {
  const BackupCandidate denied = Failed(Error::kPermissionDenied);
  const BackupChoice choice = ChooseBackupNode(
      {OldRelease(), denied, Failed(Error::kUnavailable)}, false);
  EXPECT_TRUE(choice.failure == denied.failure);
}

}  // namespace
}  // namespace raregistry::tools::registryctl
