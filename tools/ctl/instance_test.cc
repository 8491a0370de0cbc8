// `registryctl run` with checks and draining, against a real node.
#include <signal.h>

#include <cstdlib>
#include <string>
#include <tuple>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/ctl/shell_lines.h"

namespace raregistry::tools {
namespace {

using testing::HasSubstr;

class InstanceTest : public ShellTest {
 protected:
  void SetUp() override {
    ShellTest::SetUp();
    setenv("D", folder_.path().c_str(), 1);
    Run("registryctl create pool --kind=duplicate");
  }
  // On SIGTERM, the command prints the number of names in the registry.
  static Child StartInstance(const std::string& registry,
                             const std::string& flags) {
    return Start("RAREGISTRY_TOKEN=9 exec registryctl run " + registry +
                 " web v " + flags +
                 " 2>&1 -- sh -c 'trap \"echo names \\$(registryctl count " +
                 registry +
                 " --output=value --timeout=1s); exit\" TERM;"
                 " echo token ${RAREGISTRY_TOKEN-unset};"
                 " while :; do sleep 0.1; done'");
  }
};

TEST_F(InstanceTest, TheNameFollowsTheCheckUntilAnOperatorRemovesIt) {
  // The lease is so long that no keep-alive reports the removal.
  const Child web = StartInstance(
      "pool",
      "--ttl=1h --check-interval=20ms --check-timeout=1s --check-failures=1"
      " --check='test ! -e $D/hang || sleep 100; test -e $D/up'");
  EXPECT_EQ(Await(web, "token "), "unset");
  EXPECT_THAT(Await(web, "registryctl: web is not registered yet"),
              HasSubstr("exited with code 1"));
  Run("registryctl lookup pool web", 1);
  Run("touch $D/up; registryctl wait pool web");
  Run("touch $D/hang; registryctl wait pool web --gone");
  EXPECT_THAT(Await(web, "registryctl: web is released"),
              HasSubstr("took longer than 1000 ms"));
  Run("rm $D/hang; registryctl wait pool web");
  Run("registryctl unregister pool web --force && rm $D/up");
  Await(web, "registryctl: web is no longer registered");
  Run("touch $D/up; registryctl wait pool web --timeout=500ms", 1);
  web->Signal(SIGTERM);
  EXPECT_EQ(web->Wait(), 0);
}

TEST_F(InstanceTest, OnlyTheNameOfAnInstanceIsReleasedBeforeSigterm) {
  const std::string tcp = " --check-tcp=" + cluster_->endpoints()[0];
  for (const auto& [registry, flags, names] :
       {std::tuple<std::string, std::string, std::string>("pool", "", "0"),
        {"own", "--own-key --drain=50ms" + tcp, "0"},
        {"singleton", "", "1"}}) {
    const Child web = StartInstance(registry, flags);
    Await(web, "token ");
    Run("registryctl wait " + registry + " web");
    web->Signal(SIGTERM);
    EXPECT_EQ(Await(web, "names "), names) << registry;
    EXPECT_EQ(web->Wait(), 0);
  }
}

TEST_F(InstanceTest, TheCommandEndsWithTheProcessThatChecksIt) {
  EXPECT_THAT(
      Run("registryctl run pool web v --check='kill -9 $PPID' 2>&1"
          " -- sh -c '(trap \"sleep 0.3\" TERM; sleep 100 & wait) & wait'",
          123),
      HasSubstr("the helper process that ran the check was killed"));
}

TEST_F(InstanceTest, AnOutageDoesNotBlockAStop) {
  const Child web = StartInstance("pool", "");
  Await(web, "token ");
  cluster_->Kill(0);
  web->Signal(SIGTERM);
  Await(web, "names");
  EXPECT_EQ(web->Wait(), 0);
}

TEST_F(InstanceTest, ASingletonGetsNeitherChecksNorDraining) {
  Run("registryctl create jobs --kind=unique");
  for (const std::string words :
       {"run jobs k v --check=true", "run jobs k v --drain=0s",
        "run missing k v --check-tcp=localhost:1"}) {
    EXPECT_THAT(Run("registryctl " + words + " 2>&1 -- touch $D/ran", 125),
                HasSubstr("--own-key"));
  }
  Run("registryctl lock k --check=true -- touch $D/ran", 125);
  Run("test ! -e $D/ran");
}

TEST_F(InstanceTest, AClientUsesOnlyTheClusterThatItNames) {
  const std::string id = Run(
      "registryctl status --output=json | grep -o '\"cluster\":\"[0-9a-f]*' |"
      " cut -d'\"' -f4 | tr -d '\\n'");
  Run("RAREGISTRY_CLUSTER_ID=' " + id + " ' registryctl lock k -- true");
  EXPECT_THAT(Run("RAREGISTRY_CLUSTER_ID=0123456789abcdef registryctl count "
                  "pool --timeout=1s 2>&1",
                  3),
              HasSubstr("has the cluster ID " + id));
  EXPECT_THAT(Run("RAREGISTRY_CLUSTER_ID=prod registryctl count pool 2>&1", 2),
              HasSubstr("16 hexadecimal digits"));
}

}  // namespace
}  // namespace raregistry::tools
