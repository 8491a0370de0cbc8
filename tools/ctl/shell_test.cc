// Tests registryctl from a shell: exit codes when its output is lost, terminal
// output, Ctrl-Z, and files that cannot be imported.
#include <signal.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/runtime/event_loop.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"

namespace raregistry::tools {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class InShellTest : public testing::Test {
 protected:
  void SetUp() override {
    auto cluster = LocalCluster::Create(
        {.registryd = "tools/registryd", .folder = folder_.path(), .nodes = 1});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
    ASSERT_TRUE(cluster_->StartAll().ok());
    // As in a file for `docker run --env-file`.
    setenv(
        "RAREGISTRY_ENDPOINTS",
        absl::StrCat("\"", cluster_->endpoints()[0], ", 127.0.0.1:1\"").c_str(),
        1);
    const std::string tools =
        std::filesystem::absolute("tools/registryctl").parent_path();
    setenv("PATH", absl::StrCat(tools, ":", std::getenv("PATH")).c_str(), 1);
    setenv("HERE", folder_.path().c_str(), 1);
    EXPECT_EQ(Run("registryctl create s --kind=unique >$HERE/created"), "0\n");
  }

  // Its output, with the exit code of `line` as the last one.
  static std::string Run(const std::string& line) {
    const auto shell =
        ChildProcess::Start({"/bin/bash", "-c", line + "\necho $?"});
    return shell.ok() ? (*shell)->ReadOutput() : shell.status().ToString();
  }
  // Each with a key of its own.
  void ImportNames(int count) const {
    std::ofstream file(folder_.path() + "/names.csv");
    file << "registry,key,value\n";
    for (int i = 0; i < count; ++i) file << "s,name-" << i << ",value\n";
    file.close();
    EXPECT_THAT(Run("registryctl import $HERE/names.csv 2>/dev/null"),
                AllOf(HasSubstr(absl::StrCat("registered ", count)),
                      testing::EndsWith("\n0\n")));
  }

  TemporaryFolder folder_{"shell-test-"};
  std::unique_ptr<LocalCluster> cluster_;
};

TEST_F(InShellTest, OutputThatNobodyTakesHasItsExitCode) {
  ImportNames(5000);
  for (const char* command :
       {"watch s", "export", "list s", "keys s", "lookup s name-1",
        "update s name-1 --set=x", "count s", "sessions"}) {
    SCOPED_TRACE(command);
    EXPECT_EQ(Run(absl::StrCat("registryctl ", command, " 2>&1 >/dev/full")),
              "registryctl: cannot write to standard output: No space left on "
              "device\n4\n");
    // `true` reads nothing, and has ended when the last line is written.
    EXPECT_EQ(Run(absl::StrCat("mkfifo $HERE/pipe; true <$HERE/pipe & "
                               "{ wait; registryctl ",
                               command,
                               " 2>$HERE/errors; code=$?; } >$HERE/pipe; "
                               "rm $HERE/pipe; cat $HERE/errors; "
                               "(exit $code)")),
              "4\n");
  }
  EXPECT_THAT(Run("registryctl export | head -n 2"), HasSubstr("name-0"));
  // A command that registryctl starts still dies of a closed pipe.
  EXPECT_EQ(Run("registryctl lock l -- bash -c 'yes | true; echo "
                "${PIPESTATUS[0]}'"),
            "141\n0\n");
}

TEST_F(InShellTest, ABackupReplacesAFileAndNothingElse) {
  EXPECT_EQ(Run("registryctl backup - 2>&1 >/dev/full"),
            "registryctl: cannot write to standard output: No space left on "
            "device\n4\n");
  // A pipe takes it, and stays one.
  EXPECT_EQ(Run("cd $HERE; mkfifo pipe; cat pipe >piped & registryctl backup "
                "$HERE/pipe >/dev/null; code=$?; wait; [ -p $HERE/pipe ] && "
                "[ -s $HERE/piped ]; echo $?; (exit $code)"),
            "0\n0\n");
  // A link stays, too; the file behind it is replaced.
  EXPECT_EQ(Run("cd $HERE; echo old >1.backup; ln -s 1.backup last; "
                "registryctl backup last >/dev/null; "
                "readlink last; stat -c %a 1.backup; ls .*.part"),
            "1.backup\n600\n2\n");
  // No member answers: the old one is still there, and nothing else.
  EXPECT_EQ(Run("cd $HERE; cp 1.backup kept; registryctl --timeout=100ms "
                "--endpoints=127.0.0.1:1 backup 1.backup 2>/dev/null; echo $?; "
                "cmp 1.backup kept; ls .*.part 2>/dev/null"),
            "3\n2\n");
  EXPECT_THAT(Run("registryctl backup $HERE/none/x 2>&1"),
              AllOf(HasSubstr("none/x: No such file"), HasSubstr("\n2\n")));
  EXPECT_THAT(Run("registryctl backup $HERE 2>&1; ls -d $HERE.part"),
              HasSubstr("Is a directory"));
}

TEST_F(InShellTest, NothingPlaysWithTheTerminal) {
  const std::string csi = "\xc2\x9b";  // U+009B begins a control sequence
  EXPECT_THAT(Run("registryctl register s 'k" + csi + "31m' 'v" + csi +
                  "31m' --ttl=60s"),
              AllOf(HasSubstr("k\\xc2\\x9b31m"), Not(HasSubstr(csi))));
  for (const char* command :
       {"list s", "keys s", "lookup s \"$K\"", "lookup s \"$K$K\" 2>&1",
        "update s \"$K\" --set=\"v$K\"", "register s \"$K\" x --ttl=1s 2>&1",
        "no\"$K\" 2>&1", "lookup s a \"$K\" 2>&1", "end-session \"$K\" 2>&1",
        "count s --timeout=\"$K\" 2>&1", "create \"$K\" --kind=unique",
        "registries", "import \"$K\" 2>&1"}) {
    EXPECT_THAT(Run("K='k" + csi + "31m'; registryctl " + command),
                AllOf(HasSubstr("\\xc2\\x9b31m"), Not(HasSubstr(csi))))
        << command;
  }
  EXPECT_THAT(Run("registryctl lookup s 'k" + csi + "31m' --output=value"),
              HasSubstr(csi));
}

// Deadlines keep running while the process is stopped.
TEST_F(InShellTest, ExportResumesAfterCtrlZ) {
  constexpr int kNames = 20'000;
  ImportNames(kNames);
  const auto ctl =
      ChildProcess::Start({"tools/registryctl", "export", "--timeout=1s"});
  ASSERT_TRUE(ctl.ok());
  ASSERT_TRUE((*ctl)->WaitForLine("{", raft::Millis(20'000)).ok());
  auto rest =
      std::async(std::launch::async, [&ctl] { return (*ctl)->ReadOutput(); });
  for (int i = 0; i < 5; ++i) {  // often while a page is under way
    (*ctl)->Signal(SIGSTOP);
    std::this_thread::sleep_for(std::chrono::milliseconds(1300));
    (*ctl)->Signal(SIGCONT);
    rest.wait_for(std::chrono::milliseconds(3));
  }
  const std::string out = rest.get();
  EXPECT_EQ(std::ranges::count(out, '\n'), kNames);
  EXPECT_EQ((*ctl)->Wait(), 0);
}

TEST_F(InShellTest, AFileIsCheckedBeforeAnythingIsRegistered) {
  const std::string one = R"({"registry":"s","key":"a","value":1})";
  EXPECT_THAT(
      Run("printf '[%s,\\n' '" + one + "' | registryctl import - 2>&1"),
      AllOf(
          HasSubstr("registryctl import: -:2: the JSON array has no closing ]"),
          Not(HasSubstr("Usage")), testing::EndsWith("\n2\n")));
  EXPECT_THAT(Run("printf 'registry,key,value\\ns,a,1\\ns,M\\xfcller,1\\n' "
                  ">$HERE/old.csv; registryctl import $HERE/old.csv 2>&1"),
              AllOf(HasSubstr("old.csv:3: "), HasSubstr("M\\xfcller"),
                    HasSubstr("CSV UTF-8"), testing::EndsWith("\n2\n")));
  EXPECT_THAT(Run("echo '" + one +
                  "' | TMPDIR=$HERE/missing registryctl import - 2>&1"),
              AllOf(HasSubstr("/missing: No such file or directory; "
                              "set TMPDIR to another directory"),
                    Not(HasSubstr("Usage")), testing::EndsWith("\n2\n")));
  EXPECT_EQ(Run("registryctl count s"), "0\n0\n");
  // Keys of any bytes come back from what export writes.
  EXPECT_THAT(Run("printf '{\"registry\":\"s\",\"key\":{\"base64\":\"TfxsbGVy"
                  "\"},\"value\":1}' | registryctl import - 2>/dev/null"),
              HasSubstr("registered 1\n"));
  EXPECT_THAT(Run("registryctl export | registryctl import - 2>/dev/null"),
              HasSubstr("registered 0, 1 were there already\n"));
  EXPECT_THAT(Run("registryctl keys s"), HasSubstr("M\\xfcller\n"));
}

}  // namespace
}  // namespace raregistry::tools
