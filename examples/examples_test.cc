// Runs the example programs against a real node.
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "net/library/server_for_tests.h"

namespace raregistry {
namespace {

constexpr char kFindAService[] = "examples/find_a_service";

std::string OutputOf(const std::string& command) {
  FILE* program = popen((command + " 2>&1").c_str(), "r");
  std::string output;
  for (int c = fgetc(program); c != EOF; c = fgetc(program)) {
    output.push_back(static_cast<char>(c));
  }
  pclose(program);
  return output;
}

// Reads the next line of a program's output, without the newline.
std::string LineOf(FILE* program) {
  std::string line;
  for (int c = fgetc(program); c != EOF && c != '\n'; c = fgetc(program)) {
    line.push_back(static_cast<char>(c));
  }
  return line;
}

TEST(ExamplesTest, FindAService) {
  const ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  const std::string nobody =
      "Nobody holds \"orders\" in the registry \"services\".\n";
  const std::string no_registry = OutputOf(kFindAService);
  EXPECT_THAT(no_registry, testing::HasSubstr("there is no such registry"));
  FILE* service = popen((std::string(kFindAService) + " serve").c_str(), "w");
  std::string found = no_registry;
  while (found == nobody || found == no_registry) {
    found = OutputOf(kFindAService);
  }
  EXPECT_EQ(found, "orders: 10.0.0.5:8080\n");
  EXPECT_THAT(OutputOf(std::string(kFindAService) + " serve"),
              testing::StartsWith("\"orders\" in the registry \"services\" is "
                                  "already held by find_a_service["));
  fputc('\n', service);  // the service exits on any input
  EXPECT_EQ(pclose(service), 0);
  EXPECT_EQ(OutputOf(kFindAService), nobody);
}

TEST(ExamplesTest, CallByName) {
  const ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  constexpr char kCall[] = "examples/call_by_name";
  const std::string nobody =
      "Nobody holds \"visits\" in the registry \"counters\".\n";
  const std::string no_registry = OutputOf(kCall);
  EXPECT_THAT(no_registry, testing::HasSubstr("there is no such registry"));
  FILE* counter =
      popen(("echo $$; exec " + std::string(kCall) + " serve").c_str(), "r");
  const pid_t service = std::stoi(LineOf(counter));
  std::string said = no_registry;
  while (said == nobody || said == no_registry) said = OutputOf(kCall);
  EXPECT_EQ(said, "1 visits\n");
  EXPECT_EQ(OutputOf(kCall), "2 visits\n");
  kill(service, SIGTERM);  // as a service manager does
  EXPECT_EQ(pclose(counter), 0);
  EXPECT_EQ(OutputOf(kCall), nobody);
}

TEST(ExamplesTest, UsersOutliveTheirProgram) {
  const ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  EXPECT_EQ(OutputOf("echo user_123 set John Doe | examples/users"), "ok\n");
  EXPECT_EQ(OutputOf("echo user_123 get | examples/users"), "John Doe\n");
  EXPECT_THAT(OutputOf("echo user_123 ping | examples/users"),
              testing::HasSubstr("there is no method \"ping\""));
}

TEST(ExamplesTest, RoomsOutliveTheirHost) {
  const ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  for (const int moves : {1, 2}) {
    FILE* host = popen("echo $$; exec examples/rooms", "r");
    const pid_t process = std::stoi(LineOf(host));
    EXPECT_EQ(OutputOf("examples/rooms play"),
              "r42 has " + std::to_string(moves) + " moves\n0 calls failed\n");
    kill(process, moves == 1 ? SIGKILL : SIGTERM);
    EXPECT_EQ(pclose(host), moves == 1 ? SIGKILL : 0);
  }
}

// A running program whose input and output the test controls.
struct Copy {
  explicit Copy(const std::string& program, const std::string& fifo)
      : output(popen((program + " <" + fifo).c_str(), "r")),
        input(fopen(fifo.c_str(), "we")) {}  // close on exec
  FILE* output;
  FILE* input;
};

TEST(ExamplesTest, ALeaderLearnsOfItsLossWithoutTheCluster) {
  ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  constexpr char kCommand[] = "echo $$; exec examples/elect_a_leader";
  FILE* first = popen(kCommand, "r");
  const pid_t first_process = std::stoi(LineOf(first));
  EXPECT_EQ(LineOf(first), "leads");
  EXPECT_EQ(LineOf(first), "works");
  server.Stop();
  EXPECT_EQ(LineOf(first), "no longer leads");
  server.Start();
  EXPECT_EQ(LineOf(first), "leads");
  FILE* second = popen(kCommand, "r");
  const pid_t second_process = std::stoi(LineOf(second));
  kill(first_process, SIGKILL);
  EXPECT_EQ(LineOf(second), "leads");
  kill(second_process, SIGKILL);
  pclose(first);
  pclose(second);
}

TEST(ExamplesTest, LockAJob) {
  const ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  const std::string directory = testing::TempDir();
  ASSERT_EQ(mkfifo((directory + "/first").c_str(), 0600), 0);
  ASSERT_EQ(mkfifo((directory + "/second").c_str(), 0600), 0);
  const auto writes = testing::StartsWith("writes the report under token ");
  const Copy first("examples/lock_a_job", directory + "/first");
  EXPECT_THAT(LineOf(first.output), writes);
  const Copy second("examples/lock_a_job", directory + "/second");
  fclose(first.input);
  EXPECT_EQ(LineOf(first.output), "") << "it has ended";
  EXPECT_THAT(LineOf(second.output), writes);
  fclose(second.input);
  EXPECT_EQ(pclose(first.output), 0);
  EXPECT_EQ(pclose(second.output), 0);
}

TEST(ExamplesTest, WorkerPool) {
  const ServerForTests server;
  setenv("RAREGISTRY_ENDPOINTS", server.endpoint().c_str(), 1);
  FILE* pool = popen("examples/worker_pool & echo $!; wait", "r");
  const pid_t watcher = std::stoi(LineOf(pool));
  EXPECT_EQ(LineOf(pool), "workers:");
  FILE* first = popen("examples/worker_pool 10.0.0.5:9000", "w");
  EXPECT_EQ(LineOf(pool), "workers: 10.0.0.5:9000");
  FILE* second = popen("examples/worker_pool 10.0.0.6:9000", "w");
  EXPECT_EQ(LineOf(pool), "workers: 10.0.0.5:9000 10.0.0.6:9000");
  fputc('\n', first);
  EXPECT_EQ(pclose(first), 0);
  EXPECT_EQ(LineOf(pool), "workers: 10.0.0.6:9000");
  fputc('\n', second);
  EXPECT_EQ(pclose(second), 0);
  EXPECT_EQ(LineOf(pool), "workers:");
  kill(watcher, SIGTERM);
  pclose(pool);
}

}  // namespace
}  // namespace raregistry
