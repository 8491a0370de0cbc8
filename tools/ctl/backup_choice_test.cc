#include "tools/ctl/backup_choice.h"

#include <vector>

#include "gtest/gtest.h"

namespace raregistry::tools::registryctl {
namespace {

using registry::Error;

BackupCandidate Silent() { return {.endpoint = "silent:1"}; }

BackupCandidate Working() {
  return {.endpoint = "working:1",
          .status = registry::StatusReply{},
          .has_read = true};
}

BackupCandidate Failed(Error error) {
  BackupCandidate failed = Working();
  failed.endpoint = "failed:1";
  failed.failure = {.error = error, .detail = "cause"};
  return failed;
}

TEST(BackupChoiceTest, ChoosesTheFirstNodeThatCanTakeABackup) {
  const std::vector<BackupCandidate> all = {Failed(Error::kUnavailable),
                                            Working(), Working()};
  EXPECT_EQ(ChooseBackupNode(all, false).candidate, 1u);
}

TEST(BackupChoiceTest, WaitsForAnEarlierNodeUntilItMayBeSkipped) {
  BackupCandidate cut_off = Working();
  cut_off.has_read = false;
  for (const BackupCandidate& first : {Silent(), cut_off}) {
    const BackupChoice early = ChooseBackupNode({first, Working()}, false);
    EXPECT_FALSE(early.candidate.has_value() || early.failure.has_value());
    EXPECT_EQ(ChooseBackupNode({first, Working()}, true).candidate, 1u);
  }
}

TEST(BackupChoiceTest, DoesNotGiveUpWhileANodeMayStillRespond) {
  const BackupChoice choice =
      ChooseBackupNode({Failed(Error::kUnavailable), Silent()}, true);
  EXPECT_FALSE(choice.candidate.has_value() || choice.failure.has_value());
}

TEST(BackupChoiceTest, GivesTheReasonOfEachEndpoint) {
  const registry::Failure expected{
      .error = Error::kUnavailable,
      .detail = "failed:1: cause; failed:1: cause"};
  const BackupChoice choice = ChooseBackupNode(
      {Failed(Error::kUnavailable), Failed(Error::kUnavailable)}, false);
  EXPECT_TRUE(choice.failure == expected);
}

TEST(BackupChoiceTest, ARefusalOutweighsOtherReasons) {
  const BackupCandidate denied = Failed(Error::kPermissionDenied);
  const BackupChoice choice = ChooseBackupNode(
      {Failed(Error::kUnavailable), denied, Failed(Error::kUnavailable)},
      false);
  EXPECT_TRUE(choice.failure == denied.failure);
}

}  // namespace
}  // namespace raregistry::tools::registryctl
