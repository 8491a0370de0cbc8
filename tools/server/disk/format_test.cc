// Runs the commands that registryd suggests to an operator, verbatim, in a
// shell.
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <memory>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tools/common/child_process.h"

namespace raregistry::tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using Lines = std::vector<std::string>;

constexpr raft::Duration kPatience = raft::Millis(20'000);

class FormatTest : public testing::Test {
 protected:
  FormatTest() {
    const std::string bin = folder_.path() + "/bin";
    std::filesystem::create_directory(bin);
    for (const char* program : {"registryd", "registryctl"}) {
      std::filesystem::create_symlink(
          std::filesystem::absolute(absl::StrCat("tools/", program)),
          absl::StrCat(bin, "/", program));
    }
    setenv("PATH", absl::StrCat(bin, ":", getenv("PATH")).c_str(), 1);
    std::filesystem::current_path(folder_.path());
  }
  ~FormatTest() override { std::filesystem::current_path(start_); }

  // Its log is part of its output.
  static std::unique_ptr<ChildProcess> Shell(const std::string& line) {
    auto child = ChildProcess::Start({"/bin/sh", "-c", line + " 2>&1"});
    EXPECT_TRUE(child.ok()) << child.status();
    return *std::move(child);
  }
  struct Ran {
    int code = 0;
    std::string out;
  };
  static Ran Run(const std::string& line) {
    const std::unique_ptr<ChildProcess> child = Shell(line);
    Ran ran;
    ran.out = child->ReadOutput();
    ran.code = child->Wait();
    return ran;
  }
  // The lines that are to be pasted.
  static Lines Printed(const std::string& text) {
    Lines lines;
    std::istringstream in(text);
    for (std::string line; std::getline(in, line);) {
      if (line.starts_with("    ")) lines.push_back(line.substr(4));
    }
    return lines;
  }
  static Lines Printed(ChildProcess* child, size_t count) {
    Lines lines;
    while (lines.size() < count) {
      const auto line = child->WaitForLine("    ", kPatience);
      if (!line.ok()) {
        ADD_FAILURE() << line.status();
        break;
      }
      lines.push_back(line->substr(4));
    }
    return lines;
  }
  static void Paste(const Lines& lines) {
    for (const std::string& line : lines) {
      const Ran ran = Run(line);
      EXPECT_EQ(ran.code, 0) << line << "\n" << ran.out;
    }
  }

  std::string Member(int node) const {
    return absl::StrCat(node, "=127.0.0.1:", ports_[2 * node - 2],
                        "/127.0.0.1:", ports_[2 * node - 1]);
  }
  std::string Flags(int node, const std::vector<int>& cluster) const {
    Lines members;
    for (const int member : cluster) members.push_back(Member(member));
    return absl::StrCat(" --data_dir='the disk/n", node, "' --node=", node,
                        " --cluster_token=\"it's ours\" --cluster=",
                        absl::StrJoin(members, ","));
  }
  static std::string Data(int node) { return absl::StrCat("the disk/n", node); }
  void Format(int node, const std::vector<int>& cluster) const {
    Paste({"registryd format" + Flags(node, cluster)});
  }
  void Start(int node, const std::vector<int>& cluster,
             const std::string& more = "") {
    nodes_[node] = Shell("exec registryd" + Flags(node, cluster) + more);
    const auto ready = nodes_[node]->WaitForLine("ready ", kPatience);
    EXPECT_TRUE(ready.ok()) << ready.status();
  }
  void Stop(int node) { nodes_[node].reset(); }
  void FoundThree() {
    for (const int node : {1, 2, 3}) Format(node, {1, 2, 3});
    for (const int node : {1, 2, 3}) Start(node, {1, 2, 3});
  }

  Ran Ctl(const std::string& command) const {
    Lines endpoints;
    for (size_t i = 1; i < ports_.size(); i += 2) {
      endpoints.push_back(absl::StrCat("127.0.0.1:", ports_[i]));
    }
    return Run(absl::StrCat("registryctl --timeout=20s --endpoints=",
                            absl::StrJoin(endpoints, ","), " ", command));
  }
  void Register(const std::string& key) const {
    EXPECT_EQ(Ctl("create s --kind=unique").code, 0);
    const Ran ran = Run(absl::StrCat(
        R"(printf '{"registry":"s","key":")", key,
        R"(","value":"kept"}\n' > names; registryctl --endpoints=127.0.0.1:)",
        ports_[1], ",127.0.0.1:", ports_[3], " import names"));
    EXPECT_EQ(ran.code, 0) << ran.out;
  }
  void ExpectKept(const std::string& key) const {
    EXPECT_THAT(Ctl("lookup s " + key).out, HasSubstr("kept"));
  }

  const std::string start_ = std::filesystem::current_path();
  const TemporaryFolder folder_{"first-steps-test"};
  const std::vector<uint16_t> ports_ = FreePorts(6);
  std::unique_ptr<ChildProcess> nodes_[4];
};

TEST_F(FormatTest, AFirstStart) {
  for (const int node : {1, 2, 3}) {
    const Ran ran = Run("registryd" + Flags(node, {1, 2, 3}));
    EXPECT_EQ(ran.code, 3);
    const Lines lines = Printed(ran.out);
    ASSERT_EQ(lines.size(), 3u) << ran.out;
    Paste({lines[0]});
  }
  for (const int node : {1, 2, 3}) Start(node, {1, 2, 3});
  Register("a");
  ExpectKept("a");
}

TEST_F(FormatTest, ALostDisk) {
  FoundThree();
  Register("a");
  Stop(2);
  std::filesystem::remove_all(Data(2));
  const Lines lines = Printed(Run("registryd" + Flags(2, {1, 2, 3})).out);
  ASSERT_EQ(lines.size(), 3u);
  Paste({lines[1], lines[2]});
  Start(2, {1, 2, 3});
  EXPECT_EQ(Ctl("member replace 2 2.2=" + Member(2).substr(2) + " --wait").code,
            0);
  Stop(1);
  ExpectKept("a");
}

// The operator took the first of the two cases, which was the wrong one.
//   n1 and n2 acknowledge a name while n3 is down; both die, n2 loses its disk
//   n2 is formatted as before, and n3 comes back: they must not elect a leader
TEST_F(FormatTest, ALostDiskTakenForAFirstStart) {
  FoundThree();
  Register("a");
  Stop(3);
  Register("late");
  Stop(1);
  Stop(2);
  std::filesystem::remove_all(Data(2));
  Paste({Printed(Run("registryd" + Flags(2, {1, 2, 3})).out)[0]});
  Start(2, {1, 2, 3});
  Start(3, {1, 2, 3});
  const Lines lines = Printed(nodes_[2].get(), 3);
  Start(1, {1, 2, 3});
  ExpectKept("late");
  Stop(2);
  Paste(lines);
  Start(2, {1, 2, 3});
  ExpectKept("late");
}

TEST_F(FormatTest, NodesThatWereNotToldToJoin) {
  Format(1, {1});
  Start(1, {1});
  Register("a");
  for (const int node : {2, 3}) {
    Format(node, {1, 2, 3});
    Start(node, {1, 2, 3});
  }
  for (const int node : {2, 3}) {
    const Lines lines = Printed(nodes_[node].get(), 3);
    Stop(node);
    Paste(lines);
    Start(node, {1, 2, 3});
    const Ran added = Ctl("member add " + Member(node) + " --wait");
    EXPECT_EQ(added.code, 0) << added.out;
  }
  Stop(1);
  ExpectKept("a");
}

// The one member that is left is n3.2, which the others know as n3. Neither
// they nor an operator who tells them to do without n3 may found a second
// cluster.
TEST_F(FormatTest, BesideASurvivorThatCameBackBefore) {
  FoundThree();
  Register("a");
  Stop(3);
  std::filesystem::remove_all(Data(3));
  const Lines back = Printed(Run("registryd" + Flags(3, {1, 2, 3})).out);
  ASSERT_EQ(back.size(), 3u);
  Paste({back[1], back[2]});
  Start(3, {1, 2, 3});
  EXPECT_EQ(Ctl("member replace 3 3.2=" + Member(3).substr(2) + " --wait").code,
            0);
  for (const int node : {1, 2}) {
    EXPECT_EQ(Ctl(absl::StrCat("member remove ", node)).code, 0);
    Stop(node);
    std::filesystem::remove_all(Data(node));
    Format(node, {1, 2, 3});
  }
  for (const int node : {1, 2}) Start(node, {1, 2, 3}, " --absent=3");
  for (const int node : {1, 2}) {
    const Lines lines = Printed(nodes_[node].get(), 3);
    Stop(node);
    Paste(lines);
    Start(node, {1, 2, 3});
    const Ran added = Ctl("member add " + Member(node) + " --wait");
    EXPECT_EQ(added.code, 0) << added.out;
  }
  ExpectKept("a");
}

TEST_F(FormatTest, WhereNoMajorityOfTheDisksIsLeftItSaysSo) {
  FoundThree();
  Register("a");
  for (const int node : {1, 2, 3}) Stop(node);
  for (const int node : {1, 2}) {
    std::filesystem::remove_all(Data(node));
    Format(node, {1, 2, 3});
  }
  for (const int node : {1, 2, 3}) Start(node, {1, 2, 3});
  Lines said;
  while (said.empty() ||
         said.back().find("disks is missing") == std::string::npos) {
    const auto line = nodes_[1]->WaitForLine("", kPatience);
    ASSERT_TRUE(line.ok()) << line.status();
    said.push_back(*line);
  }
  EXPECT_THAT(Printed(absl::StrJoin(said, "\n")), ElementsAre());
}

}  // namespace
}  // namespace raregistry::tools
