// A leader's disk hangs, and the recordings of the members tell that it lost
// the lead by it.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"
#include "tools/inspect/shell_for_tests.h"

namespace raregistry::tools {
namespace {

using testing::ContainsRegex;

TEST(SlowDiskTest, CostsTheLead) {
  const TemporaryFolder temporary("slow-disk-");
  const std::string& folder = temporary.path();
  auto created =
      LocalCluster::Create({.registryd = "tools/registryd", .folder = folder});
  ASSERT_TRUE(created.ok()) << created.status();
  LocalCluster& cluster = **created;
  const auto hangs = [&](size_t node) {
    return absl::StrCat(folder, "/hangs-", node);
  };
  const std::string slow_sync =
      std::filesystem::absolute("tools/inspect/libslow_sync.so").string();
  for (size_t node = 0; node < cluster.size(); ++node) {
    setenv("LD_PRELOAD", slow_sync.c_str(), 1);
    setenv("SLOW_SYNC", hangs(node).c_str(), 1);
    const absl::Status started = cluster.Start(node);
    unsetenv("LD_PRELOAD");
    ASSERT_TRUE(started.ok()) << started;
  }
  setenv("RAREGISTRY_ENDPOINTS",
         absl::StrJoin(cluster.endpoints(), ",").c_str(), 1);
  const size_t leader = cluster.FindLeader();
  const std::string name = cluster.name(leader);
  Shell("tools/registryctl create services --kind=unique");
  std::ofstream(hangs(leader)) << "now";
  // Each write is committed by the two others.
  Shell(
      "until [ \"$(tools/registryctl status --output=json | grep -o "
      "'\"role\":\"leader\"' | wc -l)\" = 1 ] && ! tools/registryctl "
      "--endpoints=" +
      cluster.client_address(leader) +
      " status | grep -q ' leader '; do tools/registryctl register services k"
      "$((i = i + 1)) x --ttl=60s >/dev/null; done");
  std::filesystem::remove(hangs(leader));
  Shell("tools/registryctl debug dump");
  std::string traces;
  for (size_t node = 0; node < cluster.size(); ++node) {
    absl::StrAppend(&traces, " ", cluster.data_dir(node), "/traces");
  }
  EXPECT_THAT(Shell("tools/replay --story" + traces),
              ContainsRegex("n[1-3] leads term [2-9]"));
  EXPECT_THAT(
      Shell("tools/replay --break='role=leader term>=2' --why" + traces),
      ContainsRegex(name + " gives up the lead: its disk hangs"));
}

}  // namespace
}  // namespace raregistry::tools
