#include "tools/load/rolling_upgrade.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "raft/base/version.h"
#include "raft/testing/skip.h"

namespace raregistry::tools {
namespace {

using absl::StatusCode;

constexpr char kRegistryd[] = "tools/registryd";  // in the runfiles
constexpr uint64_t kEntries = 400;

// Writes a shell script, and returns its path.
std::string Script(const std::string& name, const std::string& commands) {
  std::string path = absl::StrCat(std::getenv("TEST_TMPDIR"), "/", name, ".sh");
  std::ofstream(path) << "#!/bin/sh\n" << commands << "\n";
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  return path;
}

// Imitates an older release: the current registryd, held at cluster version 1.
std::string HeldRegistryd() {
  return Script(
      "held", absl::StrCat("exec ", kRegistryd, " \"$@\" --cluster_version=1"));
}

void ExpectReported(const RollingUpgradeOptions& options, StatusCode code,
                    const std::string& text) {
  const absl::Status status = RunRollingUpgrade(options).status();
  EXPECT_EQ(status.code(), code) << status;
  EXPECT_TRUE(absl::StrContains(status.message(), text)) << status;
}

TEST(RollingUpgrade, LosesNothingAndRaisesTheVersionAtItsEnd) {
  const auto report = RunRollingUpgrade({.old_registryd = HeldRegistryd(),
                                         .new_registryd = kRegistryd,
                                         .entries = kEntries,
                                         .verbose = true});
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_GE(report->mixed_entries, kEntries);
  EXPECT_GE(report->states_compared, 5u);  // after each replacement
  EXPECT_EQ(report->before, raft::kFirstVersion);
  EXPECT_EQ(report->after, raft::kNewestVersion);
}

TEST(RollingUpgrade, FromTheLastRelease) {
  constexpr char kReleased[] = "testdata/released/last/registryd";
  TEST_NEEDS_RELEASE(kReleased);
  const auto report = RunRollingUpgrade({.old_registryd = kReleased,
                                         .new_registryd = kRegistryd,
                                         .entries = 5000,
                                         .verbose = true});
  ASSERT_TRUE(report.ok()) << report.status();
  EXPECT_GE(report->mixed_entries, 5000u);
  EXPECT_GE(report->states_compared, 5u);
  EXPECT_EQ(report->before, raft::Version(6));
  EXPECT_EQ(report->after, raft::kNewestVersion);
}

TEST(RollingUpgrade, ALostWriteIsReported) {
  ExpectReported({.old_registryd = HeldRegistryd(),
                  .new_registryd = kRegistryd,
                  .entries = kEntries,
                  .snapshots = false,
                  .planted = Planted::kLostWrite},
                 StatusCode::kDataLoss, "acknowledged and lost: own-planted");
}

TEST(RollingUpgrade, AnotherStateIsReported) {
  ExpectReported({.old_registryd = HeldRegistryd(),
                  .new_registryd = kRegistryd,
                  .entries = kEntries,
                  .planted = Planted::kOtherState},
                 StatusCode::kDataLoss, "the states differ at index");
}

// Only n1 holds the version back, and n1 is replaced first.
TEST(RollingUpgrade, AVersionThatRisesTooEarlyIsReported) {
  const std::string only_n1 =
      Script("only_n1", absl::StrCat("case \"$*\" in *--node=1\\ *) exec ",
                                     HeldRegistryd(), " \"$@\" ;; esac\nexec ",
                                     kRegistryd, " \"$@\""));
  ExpectReported({.old_registryd = only_n1,
                  .new_registryd = kRegistryd,
                  .entries = kEntries},
                 StatusCode::kFailedPrecondition,
                 absl::StrCat("rose from 1 to ", raft::kNewestVersion.value()));
}

TEST(RollingUpgrade, AVersionThatDoesNotRiseIsReported) {
  ExpectReported(
      {.old_registryd = HeldRegistryd(),
       .new_registryd = HeldRegistryd(),
       .entries = kEntries,
       .snapshots = false},
      StatusCode::kFailedPrecondition,
      absl::StrCat("does not rise to ", raft::kNewestVersion.value()));
}

TEST(RollingUpgrade, AClientThatWaitsTooLongIsReported) {
  ExpectReported({.old_registryd = HeldRegistryd(),
                  .new_registryd = kRegistryd,
                  .call_max = raft::Duration(0)},
                 StatusCode::kDeadlineExceeded, "a client waited");
}

TEST(RollingUpgrade, ALeaderThatDoesNotHandOverIsReported) {
  ExpectReported(
      {.old_registryd = HeldRegistryd(),
       .new_registryd = kRegistryd,
       .planted = Planted::kCrash},
      StatusCode::kUnknown,
      "n1 (old release) led, was told to stop, and ended with exit code 137 "
      "without handing over");
}

TEST(RollingUpgrade, AMemberThatDoesNotStartIsReported) {
  ExpectReported({.old_registryd = HeldRegistryd(),
                  .new_registryd = Script("refuses", "exit 3")},
                 StatusCode::kUnknown,
                 "n1 (new release) ended by itself with exit code 3");
}

}  // namespace
}  // namespace raregistry::tools
