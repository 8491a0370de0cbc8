// registryd from its first moment until it is ready: with which arguments,
// surroundings and signals it starts, and how it ends when it cannot. Real
// processes, each with its own files.
#include <signal.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "raft/base/version.h"
#include "raft/testing/skip.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"
#include "tools/server/registryd_for_tests.h"

namespace raregistry::tools {
namespace {

using testing::HasSubstr;
using Words = std::vector<std::string>;

#if defined(__aarch64__)
constexpr char kLoader[] = "/lib/ld-linux-aarch64.so.1";
#else
constexpr char kLoader[] = "/lib64/ld-linux-x86-64.so.2";
#endif
constexpr char kUnshare[] = "/usr/bin/unshare";

Words operator+(Words words, const Words& more) {
  words.insert(words.end(), more.begin(), more.end());
  return words;
}

// Detects when a process opens a directory, as a node does to lock its data.
class Watch {
 public:
  explicit Watch(const std::string& directory)
      : fd_(inotify_init1(IN_CLOEXEC)) {
    EXPECT_GE(inotify_add_watch(fd_, directory.c_str(), IN_OPEN), 0);
  }
  ~Watch() { close(fd_); }
  void WaitForOpen() {
    alignas(inotify_event) char events[4096];
    EXPECT_GT(read(fd_, events, sizeof(events)), 0);
  }

 private:
  const int fd_;
};

struct Startup {
  int code = 0;
  bool ready = false;  // it served, and was killed
  std::string out;
  std::string err;
};

class RegistrydStartTest : public testing::Test {
 protected:
  // Where a development cluster would be.
  RegistrydStartTest() { setenv("XDG_DATA_HOME", folder_.path().c_str(), 1); }

  std::unique_ptr<ChildProcess> Start(const Words& argv) {
    std::filesystem::remove(err_);
    auto child = ChildProcess::Start(argv, {.stderr_path = err_});
    EXPECT_TRUE(child.ok()) << child.status();
    return *std::move(child);
  }
  // Until it ends or is ready.
  Startup Run(const Words& argv) {
    const std::unique_ptr<ChildProcess> child = Start(argv);
    const auto ready = child->WaitForLine("ready ", raft::Millis(20'000));
    Startup ran{.ready = ready.ok()};
    ran.out = ready.ok() ? *ready : std::string{ready.status().message()};
    if (ready.ok()) child->Kill();
    ran.code = child->Wait();
    ran.err = ReadFile(err_);
    return ran;
  }
  Startup Succeeds(const Words& argv) {
    Startup ran = Run(argv);
    EXPECT_EQ(ran.code, 0) << ran.err;
    return ran;
  }

  // A node whose own address is `host`, or 127.0.0.1.
  Words Flags(const std::string& name, const std::string& host = "127.0.0.1") {
    return {"--data_dir=" + folder_.path() + "/" + name, "--node=1",
            "--cluster_token=t",
            absl::StrCat("--cluster=1=", host, ":", ports_[0], "/", host, ":",
                         ports_[1])};
  }
  Words Format(const std::string& name, const std::string& host = "127.0.0.1") {
    return Words{kRegistryd, "format"} + Flags(name, host);
  }

  // Returns the data directory of a node that blocks while reading `file`.
  std::string MakeSlowNode(const std::string& name, const std::string& file) {
    Succeeds(Format(name));
    std::string directory = folder_.path() + "/" + name;
    const std::string path = directory + "/" + file;
    EXPECT_TRUE(std::filesystem::remove(path));
    EXPECT_EQ(mkfifo(path.c_str(), 0600), 0);
    return directory;
  }

  TemporaryFolder folder_{"registryd-start-test"};
  const std::string err_ = folder_.path() + "/stderr";
  const std::vector<uint16_t> ports_ = FreePorts(2);
};

// ------------------------------------------------ what was configured, runs

TEST_F(RegistrydStartTest, AConfigurationNeverLeadsToADevelopmentCluster) {
  const std::string path = folder_.path() + "/c";
  const auto refused = [&](const std::string& flag, const std::string& said) {
    const Startup ran = Run({kRegistryd, flag});
    EXPECT_FALSE(ran.ready) << flag;
    EXPECT_EQ(ran.code, 2) << flag;
    EXPECT_THAT(ran.err, HasSubstr(said)) << flag;
    EXPECT_FALSE(std::filesystem::exists(folder_.path() + "/raregistry"));
  };
  refused("--config=" + folder_.path(), "it is a directory");
  refused("--config=" + path, "No such file");
  std::ofstream(path) << "";
  refused("--config=" + path, "is empty");
  std::ofstream(path) << "# data_dir = /x\nlog_level = info\n";
  refused("--config=" + path, "data_dir is missing");
  // As in --config=$FILE where FILE is not set.
  refused("--config=", "--config is empty");
  refused("--data_dir=", "--data_dir is empty");
}

// ------------------------------------------------------------------- output

TEST_F(RegistrydStartTest, VersionNeedsNoValidConfiguration) {
  const Startup ran = Succeeds({kRegistryd, "--version", "--config=/missing"});
  EXPECT_THAT(ran.out, testing::ContainsRegex(
                           absl::StrCat("registryd [0-9]+\\.[0-9]+\\.[0-9]+ "
                                        ".supports cluster versions up to ",
                                        raft::kNewestVersion.value())));
}

TEST_F(RegistrydStartTest, HelpIsGroupedAndFitsInto100Columns) {
  const std::string path = folder_.path() + "/help";
  Succeeds({"/bin/sh", "-c", "exec \"$0\" --help >\"$1\"", kRegistryd, path});
  const std::string help = ReadFile(path);
  EXPECT_THAT(help, HasSubstr("\nNetwork:\n  --peer_listen="));
  EXPECT_THAT(help, HasSubstr("\nCommands and actions:\n  --config="));
  const Words lines = absl::StrSplit(help, '\n');
  for (const std::string& line : lines) EXPECT_LE(line.size(), 100) << line;
}

TEST_F(RegistrydStartTest, OutputThatIsLostIsNoSuccess) {
  const auto full = [](const std::string& flag) {
    return Words{"/bin/sh", "-c", "exec \"$0\" \"$@\" >/dev/full", kRegistryd,
                 flag};
  };
  for (const std::string flag :
       {"--print-effective-config", "--help", "--version"}) {
    const Startup ran = Run(full(flag));
    EXPECT_EQ(ran.code, 1) << flag;
    EXPECT_THAT(ran.err, HasSubstr("No space left on device")) << flag;
  }
}

// Otherwise the node's Raft log could reuse a descriptor that the caller
// closed, and printed output would go into that log.
TEST_F(RegistrydStartTest, ClosedStandardFilesStayClosed) {
  Succeeds(Format("n1"));
  const Words node = Words{kRegistryd} + Flags("n1");
  const auto closed =
      Words{"/bin/sh", "-c", "exec \"$0\" \"$@\" <&- >&-"} + node;
  const std::unique_ptr<ChildProcess> child = Start(closed);
  EXPECT_EQ(child->ReadOutput(), "");
  // The node must be listening on its ports.
  net::EventLoop loop;
  net::AsyncClient client(
      &loop, net::OneMember(absl::StrCat("127.0.0.1:", ports_[1])));
  EXPECT_EQ(ErrorOf(Await(&loop, &client, registry::StatusRequest{})),
            registry::Error::kOk);
  for (const std::string fd : {"0", "1"}) {
    EXPECT_EQ(std::filesystem::read_symlink(
                  absl::StrCat("/proc/", child->pid(), "/fd/", fd)),
              "/dev/null");
  }
  child->Signal(SIGTERM);
  EXPECT_EQ(child->Wait(), 0);
}

// ------------------------------------------------------------------- signals

// Returns the exit code of a child that got a signal while it opened `fifo`.
// ThreadSanitizer postpones the signal's handler until that call returns.
int WaitForStop(ChildProcess* child, [[maybe_unused]] const std::string& fifo) {
#if defined(__SANITIZE_THREAD__)
  const std::fstream both_ends(fifo, std::ios::in | std::ios::out);
  EXPECT_TRUE(both_ends.is_open());
#endif
  return child->Wait();
}

TEST_F(RegistrydStartTest, AStopDuringRecoveryIsPromptAndClean) {
  const std::string directory = MakeSlowNode("n1", "disk");
  for (const int number : {SIGTERM, SIGINT}) {
    Watch watch(directory);
    const std::unique_ptr<ChildProcess> child =
        Start(Words{kRegistryd} + Flags("n1"));
    watch.WaitForOpen();
    child->Signal(number);
    EXPECT_EQ(WaitForStop(child.get(), directory + "/disk"), 0)
        << ReadFile(err_);
  }
}

// The first process of a container gets only signals that it handles.
TEST_F(RegistrydStartTest, AStopDuringRecoveryReachesPid1) {
  const Words alone = {kUnshare, "--user",       "--map-root-user",
                       "--pid",  "--kill-child", "--fork"};
  TEST_NEEDS(Run(alone + Words{"/bin/true"}).code == 0, "a PID namespace");
  const std::string directory = MakeSlowNode("n1", "disk");
  Watch watch(directory);
  const std::unique_ptr<ChildProcess> outer =
      Start(alone + Words{kRegistryd} + Flags("n1"));
  watch.WaitForOpen();
  const std::string pid = absl::StrCat(outer->pid());
  const std::string children =
      ReadFile("/proc/" + pid + "/task/" + pid + "/children");
  ASSERT_NE(children, "");
  kill(std::stoi(children), SIGTERM);
  EXPECT_EQ(WaitForStop(outer.get(), directory + "/disk"), 0) << ReadFile(err_);
}

// Half a data directory is no success.
TEST_F(RegistrydStartTest, AFormatThatIsStoppedFails) {
  const std::string directory = MakeSlowNode("n1", "identity");
  Watch watch(directory);
  const std::unique_ptr<ChildProcess> child = Start(Format("n1"));
  watch.WaitForOpen();
  child->Signal(SIGINT);
  EXPECT_EQ(WaitForStop(child.get(), directory + "/identity"), 128 + SIGINT);
}

// ------------------------------------------------------------- surroundings

TEST_F(RegistrydStartTest, ItMayBeStartedThroughItsLoader) {
  TEST_NEEDS(access(kLoader, X_OK) == 0, kLoader);
  unsetenv("GLIBC_TUNABLES");
  const Startup ran = Succeeds({kLoader, kRegistryd, "--help"});
  EXPECT_THAT(ran.out, HasSubstr("registryd: one node of a registry cluster"));
}

// Debian's own: the name that others dial is 127.0.1.1 here.
TEST_F(RegistrydStartTest, AHostThatCallsItselfLoopbackIsReachedByOthers) {
  const std::string hosts = folder_.path() + "/hosts";
  std::ofstream(hosts) << "127.0.0.1 localhost\n127.0.1.1 node1\n";
  const Words with_hosts = {kUnshare,
                            "--user",
                            "--mount",
                            "--map-root-user",
                            "/bin/sh",
                            "-c",
                            "mount --bind \"$0\" /etc/hosts && exec \"$@\"",
                            hosts};
  TEST_NEEDS(Run(with_hosts + Words{"/bin/true"}).code == 0,
             "a mount namespace");
  Succeeds(Format("n1", "node1"));
  const std::unique_ptr<ChildProcess> child =
      Start(with_hosts + Words{kRegistryd} + Flags("n1", "node1"));
  const auto ready = child->WaitForLine("ready ", raft::Millis(20'000));
  ASSERT_TRUE(ready.ok()) << ready.status() << ReadFile(err_);
  EXPECT_THAT(*ready, HasSubstr(absl::StrCat("client=node1:", ports_[1], " ")));
  net::EventLoop loop;
  net::AsyncClient client(
      &loop, net::OneMember(absl::StrCat("127.0.0.1:", ports_[1])));
  EXPECT_EQ(ErrorOf(Await(&loop, &client, registry::StatusRequest{})),
            registry::Error::kOk);
}

// A service's directory is inside a directory of root that may only be
// traversed. The parent cannot be opened, so it cannot be synced.
TEST_F(RegistrydStartTest, ADataDirectoryMayHaveAnUnreadableParent) {
  const std::string above = folder_.path() + "/closed";
  ASSERT_EQ(mkdir(above.c_str(), 0300), 0);
  Words bare;  // root without its privileges is bound by modes, too
  if (geteuid() == 0) bare = {"/usr/bin/setpriv", "--bounding-set=-all"};
  if (Run((bare.empty() ? Words{"/bin/ls"} : bare + Words{"/bin/ls"}) +
          Words{above})
          .code == 0) {
    GTEST_SKIP() << "SKIPPED: needs a user who is bound by file modes";
  }
  EXPECT_THAT(ReadFile(err_), HasSubstr("Permission denied"));
  Succeeds(bare + Format("closed/n1"));
  Succeeds(bare + Format("closed/a/b/n1"));
  const Startup ran = Run(bare + Words{kRegistryd} + Flags("closed/n1"));
  EXPECT_TRUE(ran.ready) << ran.err;
}

}  // namespace
}  // namespace raregistry::tools
