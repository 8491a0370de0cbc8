// Tests how registryd copes with its environment: readers of its diagnostic
// log, signals, scarce resources, and connections to the wrong port.
#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/runtime/address.h"
#include "tools/common/child_process.h"
#include "tools/common/local_cluster.h"
#include "tools/server/registryd_for_tests.h"

namespace raregistry::tools {
namespace {

using registry::CallResult;
using registry::Error;
using testing::HasSubstr;

constexpr raft::Duration kLong = raft::Millis(20'000);

class ProcessEnvironmentTest : public testing::Test {
 protected:
  void MakeCluster(size_t nodes, std::vector<std::string> flags = {}) {
    auto cluster = LocalCluster::Create({.registryd = kRegistryd,
                                         .folder = folder_.path(),
                                         .nodes = nodes,
                                         .flags = std::move(flags)});
    ASSERT_TRUE(cluster.ok()) << cluster.status();
    cluster_ = *std::move(cluster);
  }
  void StartCluster(size_t nodes, std::vector<std::string> flags = {}) {
    MakeCluster(nodes, std::move(flags));
    const absl::Status started = cluster_->StartAll();
    ASSERT_TRUE(started.ok()) << started;
  }

  // A node that was formatted, started in another way than by LocalCluster.
  std::unique_ptr<ChildProcess> Start(const std::vector<std::string>& argv,
                                      const std::string& log) {
    auto child = ChildProcess::Start(argv, {.stderr_path = log});
    EXPECT_TRUE(child.ok()) << child.status();
    const auto ready = (*child)->WaitForLine("ready ", kLong);
    EXPECT_TRUE(ready.ok()) << ready.status();
    return *std::move(child);
  }

  CallResult Ask(const std::string& address, registry::CallBody body,
                 raft::Duration deadline = kLong) {
    registry::ClientOptions options;
    options.endpoints = {address};
    options.session_ttl = raft::Duration(0);
    options.deadline = deadline;
    net::AsyncClient client(&loop_, options);
    return Await(&loop_, &client, std::move(body));
  }
  Error Create() {
    return ErrorOf(Ask(
        cluster_->client_address(0),
        registry::Operation(registry::CreateRegistry{.registry = "services"})));
  }

  TemporaryFolder folder_{"surroundings-test"};
  net::EventLoop loop_;
  std::unique_ptr<LocalCluster> cluster_;
};

// ----------------------------------------------------------------- signals

// logrotate sends it to all members in the same minute.
TEST_F(ProcessEnvironmentTest, SighupReadsTheLogLevelAgain) {
  MakeCluster(1);
  std::vector<std::string> argv = cluster_->Command(0);
  const std::string config = folder_.path() + "/registryd.conf";
  std::ofstream(config) << "log_level = info\n";
  argv.push_back("--config=" + config);
  const std::string log = folder_.path() + "/log";
  const auto node = Start(argv, log);
  std::ofstream(config) << "log_level = error\n";
  node->Signal(SIGHUP);
  EXPECT_EQ(Create(), Error::kOk);
  std::ofstream(config) << "log_level = loud\n";
  node->Signal(SIGHUP);
  EXPECT_EQ(Create(), Error::kOk);
  node->Signal(SIGTERM);
  EXPECT_EQ(node->Wait(), 0);
  // What came after the first one is below the level, but for its own line.
  const std::string said = ReadFile(log);
  EXPECT_THAT(said,
              HasSubstr("SIGHUP: configuration reloaded; log_level = error"));
  EXPECT_THAT(said, testing::Not(HasSubstr("stopping on")));
}

// It belongs to the terminal that it was started in.
TEST_F(ProcessEnvironmentTest, ADevelopmentClusterEndsWithItsTerminal) {
  const DefaultPortsTurn turn;
  setenv("XDG_DATA_HOME", folder_.path().c_str(), 1);
  const std::string log = folder_.path() + "/log";
  const auto node = Start({kRegistryd}, log);
  node->Signal(SIGHUP);
  EXPECT_EQ(node->Wait(), 0);
  EXPECT_THAT(ReadFile(log), HasSubstr("stopping on SIGHUP"));
}

TEST_F(ProcessEnvironmentTest, ASecondDevelopmentClusterWarnsAboutItsPort) {
  const DefaultPortsTurn turn;
  setenv("XDG_DATA_HOME", (folder_.path() + "/first").c_str(), 1);
  const auto first = Start({kRegistryd}, folder_.path() + "/first.log");
  setenv("XDG_DATA_HOME", (folder_.path() + "/second").c_str(), 1);
  const std::string log = folder_.path() + "/second.log";
  const auto second = Start({kRegistryd}, log);
  second->Signal(SIGTERM);
  EXPECT_EQ(second->Wait(), 0);
  EXPECT_THAT(ReadFile(log), HasSubstr("port 7200 is in use"));
}

// ----------------------------------------------------------------- its log

TEST_F(ProcessEnvironmentTest, TheReaderOfItsLogMayStop) {
  MakeCluster(1);
  const std::string log = folder_.path() + "/log";
  ASSERT_EQ(mkfifo(log.c_str(), 0600), 0);
  const int reader = open(log.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC);
  ASSERT_GE(reader, 0);
  // Full before the node says its first word.
  while (write(reader, "x", 1) == 1) {
  }
  const auto node = Start(cluster_->Command(0), log);
  EXPECT_EQ(Create(), Error::kOk);
  node->Signal(SIGTERM);
  EXPECT_EQ(node->Wait(), 0);
  close(reader);
}

// ------------------------------------------------------------- little of all

TEST_F(ProcessEnvironmentTest, SaysThatItHasNoDescriptorForAClient) {
  MakeCluster(1);
  std::vector<std::string> argv = {"/bin/sh", "-c",
                                   "ulimit -n 64 && exec \"$@\"", "sh"};
  for (const std::string& word : cluster_->Command(0)) argv.push_back(word);
  const std::string log = folder_.path() + "/log";
  const auto node = Start(argv, log);
  std::vector<int> clients;
  for (int i = 0; i < 64; ++i) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(net::ParseAddress(cluster_->client_address(0))->port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    clients.push_back(socket(AF_INET, SOCK_STREAM, 0));
    EXPECT_EQ(
        connect(clients.back(), reinterpret_cast<sockaddr*>(&to), sizeof(to)),
        0);
  }
  char byte = 0;
  EXPECT_LE(recv(clients.back(), &byte, 1, 0), 0);  // it is closed
  for (const int client : clients) close(client);
  node->Signal(SIGTERM);
  EXPECT_EQ(node->Wait(), 0);
  EXPECT_THAT(ReadFile(log), HasSubstr("limit of 64 file descriptors"));
}

TEST_F(ProcessEnvironmentTest, TakesNoMoreNamesThanItsMemoryHolds) {
  StartCluster(1, {"--memory_mib=24"});
  const std::string address = cluster_->client_address(0);
  ASSERT_EQ(Create(), Error::kOk);
  registry::ClientOptions options;
  options.endpoints = {address};
  options.session_ttl = raft::Duration(0);
  options.deadline = kLong;
  net::AsyncClient client(&loop_, options);
  const auto add = [&](int name) {
    return ErrorOf(
        Await(&loop_, &client,
              registry::Operation(registry::Register{
                  .registry = "services",
                  .key = absl::StrCat("name", name),
                  .value = std::string(registry::kValueBytesMax, 'x')})));
  };
  int names = 0;
  while (names < 10'000 && add(names) == Error::kOk) ++names;
  EXPECT_GT(names, 10);
  EXPECT_EQ(add(names), Error::kNoSpace);
  const CallResult result = Ask(address, registry::StatusRequest{});
  const auto* status = std::get_if<registry::StatusReply>(&result);
  ASSERT_NE(status, nullptr);
  EXPECT_TRUE(status->short_of_memory);
  EXPECT_EQ(ErrorOf(Await(&loop_, &client,
                          registry::Operation(registry::Unregister{
                              .registry = "services", .key = "name0"}))),
            Error::kOk);
  EXPECT_EQ(add(names), Error::kOk);
}

// --------------------------------------------------------------- wrong ports

TEST_F(ProcessEnvironmentTest, BothSidesNameThePortOfMembers) {
  StartCluster(1);
  const CallResult result = Ask(cluster_->peer_address(0),
                                registry::StatusRequest{}, raft::Millis(1'000));
  const auto* failure = std::get_if<registry::Failure>(&result);
  ASSERT_NE(failure, nullptr);
  EXPECT_THAT(failure->detail,
              HasSubstr(cluster_->peer_address(0) +
                        " is where members talk with each other"));
  EXPECT_EQ(cluster_->Terminate(0), 0);
  EXPECT_THAT(ReadFile(cluster_->log_path(0)),
              HasSubstr("a client connected to the peer port"));
}

TEST_F(ProcessEnvironmentTest, WarnsOnceOfAMisspelledVariable) {
  const auto expect_warning = [](const std::string& log) {
    const std::string hint = "did you mean RAREGISTRY_CLIENT_TLS?";
    EXPECT_THAT(log, HasSubstr(hint));
    EXPECT_EQ(log.find(hint), log.rfind(hint)) << log;
    EXPECT_THAT(log, testing::Not(HasSubstr("hidden-value")));
  };
  setenv("RAREGISTRY_CLEINT_TLS", "hidden-value", 1);
  for (const char* flag : {"--check", "--node=1", "--no_such_flag"}) {
    auto child = ChildProcess::Start(
        {"/bin/sh", "-c", absl::StrCat(kRegistryd, " ", flag, " 2>&1")});
    ASSERT_TRUE(child.ok()) << child.status();
    expect_warning((*child)->ReadOutput());
    (*child)->Wait();
  }
  unsetenv("RAREGISTRY_CLEINT_TLS");
  MakeCluster(1);
  setenv("RAREGISTRY_CLEINT_TLS", "hidden-value", 1);
  EXPECT_TRUE(cluster_->StartAll().ok());
  unsetenv("RAREGISTRY_CLEINT_TLS");
  EXPECT_EQ(cluster_->Terminate(0), 0);
  expect_warning(ReadFile(cluster_->log_path(0)));
}

}  // namespace
}  // namespace raregistry::tools
