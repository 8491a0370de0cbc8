// Real members are recorded while things go wrong, and replay says what did.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/common/local_cluster.h"
#include "tools/inspect/shell_for_tests.h"

namespace raregistry::tools {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

std::string Ctl(const std::string& words) {
  return "tools/registryctl " + words;
}
std::string Replay(const std::string& words) { return "tools/replay " + words; }

class ReplayTest : public testing::Test {
 protected:
  // A lease runs out; then two of three members are killed.
  static void SetUpTestSuite() {
    const std::string folder = testing::TempDir();
    traces_ = new std::string(folder + "/traces");
    std::filesystem::create_directory(*traces_);
    auto created = LocalCluster::Create({.registryd = "tools/registryd",
                                         .folder = folder,
                                         .flags = {"--record=" + *traces_}});
    ASSERT_TRUE(created.ok()) << created.status();
    LocalCluster& cluster = **created;
    ASSERT_TRUE(cluster.StartAll().ok());
    setenv("RAREGISTRY_ENDPOINTS",
           absl::StrJoin(cluster.endpoints(), ",").c_str(), 1);
    Shell(Ctl("create services --kind=unique"));
    Shell(Ctl("register services count 987654321 --integer --ttl=1h"));
    Shell(Ctl("register services db private --ttl=300ms"));
    Shell("while " + Ctl("lookup services db") + "; do :; done");
    const size_t leader = cluster.FindLeader();
    cluster.Kill(leader);
    const size_t next = cluster.FindLeader();
    cluster.Kill(3 - leader - next);
    Shell(Ctl("lookup services db --timeout=1s") + " >&2; true");
    cluster.Terminate(next);
  }
  static void TearDownTestSuite() { delete traces_; }

  static std::string* traces_;
};
std::string* ReplayTest::traces_ = nullptr;

TEST_F(ReplayTest, ValuesStayAtHome) {
  EXPECT_THAT(Shell(Replay("--turns " + *traces_)),
              HasSubstr("Register services/db = \"private\""));
  EXPECT_THAT(Shell(Replay("--turns --redact " + *traces_)),
              AllOf(ContainsRegex("Register services/db = \"[a-z]{7}\""),
                    Not(HasSubstr("private"))));
}

TEST_F(ReplayTest, IntegersAreRedactedToo) {
  const std::string file = testing::TempDir() + "/redacted";
  const std::string traces_and_file =
      " " + *traces_ + "; cat " + file + "; true";
  for (const std::string& flags : std::vector<std::string>{
           "--turns", "--state=names", "--state=names --json",
           "--history=services/count --json", "--scenario_out=" + file}) {
    const std::string rest = flags + traces_and_file;
    EXPECT_THAT(Shell(Replay(rest)), HasSubstr("987654321")) << flags;
    EXPECT_THAT(Shell(Replay("--redact " + rest)),
                AllOf(HasSubstr("count"), Not(HasSubstr("987654321"))))
        << flags;
  }
}

TEST_F(ReplayTest, AnotherBuildCannotBeRedacted) {
  EXPECT_THAT(Shell(Replay("--redact --against=tools/replay " + *traces_), 2),
              HasSubstr("--redact excludes --against"));
}

TEST_F(ReplayTest, WrittenFilesArePrivate) {
  const std::string page = testing::TempDir() + "/private.html";
  const std::string scenario = testing::TempDir() + "/private.scenario";
  Shell("touch " + page + "; chmod 644 " + page + "; umask 022; " +
        Replay("--html=" + page + " --scenario_out=" + scenario + " " +
               *traces_));
  EXPECT_EQ(Shell("stat -c %a " + page + " " + scenario), "600\n600\n");
}

TEST_F(ReplayTest, ComparesTheMembers) {
  EXPECT_THAT(Shell(Replay(*traces_)),
              ContainsRegex("3 recordings overlap in terms? 1.* and "
                            "indexes 1 to [0-9]+: no contradiction\n"));
  EXPECT_THAT(Shell(Replay(*traces_ + " " + *traces_)),
              AllOf(HasSubstr("is a copy"), HasSubstr("\n3 recordings")));
}

// A node that runs on two copies of its disk writes two different logs.
TEST(ReplayOfCopiesTest, ExitsWith4IfRecordingsContradictEachOther) {
  const std::string folder = testing::TempDir() + "/copies";
  std::filesystem::create_directories(folder + "/traces");
  auto created =
      LocalCluster::Create({.registryd = "tools/registryd",
                            .folder = folder,
                            .nodes = 1,
                            .flags = {"--record=" + folder + "/traces"}});
  ASSERT_TRUE(created.ok()) << created.status();
  LocalCluster& cluster = **created;
  const std::string data = cluster.data_dir(0);
  Shell("cp -a " + data + " " + folder + "/copy");
  for (const std::string name : {"one", "another"}) {
    ASSERT_TRUE(cluster.StartAll().ok());
    Shell(Ctl("create " + name +
              " --kind=unique --endpoints=" + cluster.endpoints()[0]));
    cluster.Terminate(0);
    Shell(absl::StrCat("rm -r ", data, " && cp -a ", folder, "/copy ", data));
  }
  EXPECT_THAT(Shell(Replay(folder + "/traces"), 4),
              HasSubstr("VIOLATION: two logs differ"));
  Shell(Replay("--story " + folder + "/traces"), 4);
  Shell(Replay(folder + "/traces " + folder + "/missing.trace"), 4);
}

TEST_F(ReplayTest, AStoryOfTwoDeadMembers) {
  const std::string story = Shell(Replay("--story " + *traces_));
  EXPECT_THAT(story, ContainsRegex("n1 n2 n3: [0-9.]+ s, [0-9,]+ steps, all as "
                                   "recorded; clocks agree to [0-9.]+ ms"));
  EXPECT_THAT(story, Not(HasSubstr("leave no turn")));
  EXPECT_THAT(Shell(Replay("--story --from=99s " + *traces_)),
              HasSubstr("--from, --until and --only leave no turn to show"));
  EXPECT_THAT(story, ContainsRegex("n[1-3] leads term 1\n"));
  EXPECT_THAT(story, ContainsRegex("services/db is free: the lease of session "
                                   "[0-9]+ \\(.*\\) ran out\n"));
  EXPECT_THAT(story, ContainsRegex("n[1-3] leads term [2-9]: its connection "
                                   "with n[1-3] closed\n"));
  EXPECT_THAT(story,
              ContainsRegex("loses n[1-3], whose trace ends here: killed"));
  EXPECT_THAT(story, HasSubstr("no majority: 1 of 3 members. Nothing is "
                               "committed from here on\n"));
  EXPECT_THAT(story, HasSubstr("first call without an answer: Lookup "
                               "services/db: unavailable"));
}

TEST_F(ReplayTest, WhyANameWasLost) {
  const std::string why =
      Shell(Replay("--break='key=services/db gone' --why " + *traces_));
  EXPECT_THAT(why,
              ContainsRegex("n[1-3]:[0-9]+ +[0-9.]+s  services/db loses "
                            "its owner ([0-9]+):0.*: entry [0-9]+ ends "
                            "session [0-9]+\n  n[1-3]:[0-9]+ .*the leader "
                            "n[1-3] ends session [0-9]+: silent for longer "
                            "than its lease\n  n[1-3]:[0-9]+ .*silence: "
                            "last request of session [0-9]+, [0-9]+ ms "
                            "before\n"));
  // A request may also be unavailable before the first election.
  EXPECT_THAT(Shell(Replay("--break='answer=unavailable no_majority' --why " +
                           *traces_)),
              ContainsRegex("unavailable.*\n.*no majority: 1 of 3.*\n.*loses"));
  EXPECT_THAT(Shell(Replay("--break=answer=not_found " + *traces_)),
              HasSubstr("Lookup services/db: not_found"));
  EXPECT_THAT(Shell(Replay("--break=role=leadr " + *traces_), 2),
              HasSubstr("did you mean leader?"));
  EXPECT_THAT(Shell(Replay("--why=n1:99999999 " + *traces_), 2),
              HasSubstr("behind the end"));
  EXPECT_THAT(Shell(Replay("--break=term=99 " + *traces_), 3),
              Not(HasSubstr("term 99")));
}

TEST_F(ReplayTest, CommandsFromAPipe) {
  const std::string said = Shell(
      "printf 'break role=leader term>=2\\ncontinue\\nwhy\\nstate\\n"
      "reverse-next\\nnext\\ngoto 0s\\nbrake\\nq\\n' | " +
      Replay("--interactive " + *traces_));
  EXPECT_THAT(said, ContainsRegex("leads term [2-9].*\n  in   n[1-3]: vote "
                                  "granted, term"));
  EXPECT_THAT(said, ContainsRegex("is leader of term [2-9]"));
  EXPECT_THAT(said, ContainsRegex("n[1-3] +leader +[2-9] "));
  EXPECT_THAT(said, HasSubstr("'brake' is no command"));
}

TEST_F(ReplayTest, EachTurnAsJson) {
  const std::string turns =
      Shell(Replay("--turns --json --only=services/db " + *traces_));
  EXPECT_THAT(turns,
              ContainsRegex("^\\{\"place\":\"n[1-3]:[0-9]+\",\"t_us\":"));
  EXPECT_THAT(turns, HasSubstr("Register services/db = \\\"private\\\""));
}

TEST(ReplayOfOldReleasesTest, ShowsThemButDoesNotPassTheirCheck) {
  const std::string old = "testdata/traces/failover/1.4";
  const auto honest =
      AllOf(HasSubstr("commit 121344c"), Not(HasSubstr("as recorded")));
  EXPECT_THAT(Shell(Replay(old), 2), honest);
  EXPECT_THAT(Shell(Replay("--against=tools/replay " + old), 2), honest);
  EXPECT_THAT(Shell(Replay("--state=names " + old)),
              AllOf(honest, HasSubstr("s/after2")));
}

TEST(ReplayHelpTest, HasGroupsAndFitsTheScreen) {
  EXPECT_THAT(
      Shell(Replay("--help")),
      AllOf(HasSubstr("\n\nWrite a file:\n  --html"),
            HasSubstr("\nExamples:\n"), Not(ContainsRegex("[^\n]{101}"))));
}

TEST_F(ReplayTest, AnotherBuild) {
  EXPECT_THAT(Shell(Replay("--against=tools/replay " + *traces_)),
              HasSubstr("both builds behave the same"));
  EXPECT_THAT(Shell(Replay("--against=/bin/true " + *traces_), 2),
              HasSubstr("/bin/true printed no turns"));
}

// A recorded run takes the same course in the simulator.
TEST_F(ReplayTest, AScenarioForTheSimulator) {
  const std::string scenario = testing::TempDir() + "/bug.scenario";
  const std::string made =
      Shell(Replay("--break='key=services/db gone' --scenario_out=" + scenario +
                   " " + *traces_));
  EXPECT_THAT(made, ContainsRegex("3 members, [0-9]+ clients, [0-9]+ "
                                  "operations, [2-9] faults"));
  EXPECT_THAT(made, HasSubstr("guessed: "));
  const std::string simulate = "tools/simulate --scenario=" + scenario;
  // Some seeds have clients whose sessions have no lease.
  const std::string seen = Shell(simulate + " --seeds=1..20");
  EXPECT_THAT(seen, HasSubstr("20 runs, 0 failed"));
  EXPECT_THAT(seen, ContainsRegex("seen with --seed=[0-9]+: key=services/db"));
}

// After the leader's crash, no role names a node that is certain to be up.
TEST_F(ReplayTest, OverlappingFaultsStrikeWithEverySeed) {
  const std::string file = testing::TempDir() + "/overlap.scenario";
  EXPECT_THAT(Shell(Replay("--scenario_out=" + file + " " + *traces_)),
              ContainsRegex("Crash victim=n[1-3] .*the seed decides whether"));
  EXPECT_THAT(Shell("cat " + file), HasSubstr("TransferRequest to=n"));
  Shell("tools/simulate --strict --seeds=1..20 --scenario=" + file);
}

TEST(ReplayOfFailoverTest, ASingleFaultHasARole) {
  const std::string file = testing::TempDir() + "/single.scenario";
  EXPECT_THAT(
      Shell(Replay("--scenario_out=" + file + " testdata/traces/failover/1.5")),
      AllOf(HasSubstr("Crash victim=leader down_us=1135871"),
            HasSubstr("guessed: nothing")));
  Shell("tools/simulate --strict --seeds=1..20 --scenario=" + file);
}

TEST(ReplayOfFailoverTest, AnOldReleaseIsLeftOutOfAScenario) {
  const std::string flag = "--faults_out=" + testing::TempDir() + "/faults";
  const std::string old = " testdata/traces/failover/1.4/*killed.trace";
  EXPECT_THAT(
      Shell(Replay(flag + old + " testdata/traces/failover/1.5")),
      AllOf(HasSubstr("killed.trace is left out"), HasSubstr("Kill of n1")));
  EXPECT_EQ(Shell("stat -c %a " + testing::TempDir() + "/faults"), "600\n");
  Shell(Replay(flag + old), 2);
}

// The replay shows the turns before the corruption, and then its position and
// cause.
TEST_F(ReplayTest, CorruptTruncatedAndForeignFiles) {
  const std::string folder = testing::TempDir();
  std::string whole;  // the longest trace, which the test corrupts
  for (const auto& entry : std::filesystem::directory_iterator(*traces_)) {
    if (whole.empty() ||
        entry.file_size() > std::filesystem::file_size(whole)) {
      whole = entry.path();
    }
  }
  Shell("head -c 5000 " + whole + " >" + folder + "/cut");
  EXPECT_THAT(Shell(Replay("--story " + folder + "/cut")),
              HasSubstr("all as recorded"));
  Shell("{ head -c 5000 " + whole + "; printf %040d 7; tail -c +5041 " + whole +
        "; } >" + folder + "/damaged");
  const std::string damaged =
      Shell(Replay("--turns " + folder + "/damaged"), 2);
  EXPECT_THAT(damaged, HasSubstr("follower of term"));
  EXPECT_THAT(damaged, ContainsRegex("damaged: the record at offset [0-9]+"));
  std::ofstream(folder + "/foreign") << "hello";
  EXPECT_THAT(Shell(Replay("--story " + folder + "/foreign"), 2),
              HasSubstr("this is not a node trace"));
  std::filesystem::resize_file(folder + "/foreign", uint64_t{1} << 40);
  EXPECT_THAT(Shell(Replay(folder + "/foreign"), 2), HasSubstr("too long"));
  std::filesystem::remove(folder + "/foreign");
  EXPECT_THAT(Shell(Replay("--story " + folder), 2), HasSubstr("no *.trace"));
  EXPECT_THAT(Shell(Replay("--storry x"), 2), HasSubstr("--story"));
}

}  // namespace
}  // namespace raregistry::tools
