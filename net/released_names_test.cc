// Written as a program of release bc9533e is: all names at the top, nothing of
// raregistry::. What stops compiling here stops compiling at users.
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "net/client.h"

// A program can still declare its own names in the library's old namespaces.
namespace net {
struct OfTheProgram {};
}  // namespace net
namespace registry {
inline int OfTheProgram() { return 1; }
}  // namespace registry

namespace {

// A network without members: every dial fails.
class Nowhere : public registry::Transport {
 public:
  registry::ConnectionId Connect(const std::string& address) override {
    dialled.push_back(address);
    return registry::ConnectionId(dialled.size());
  }
  size_t Send(registry::ConnectionId, std::string) override { return 0; }
  void Close(registry::ConnectionId) override {}

  std::vector<std::string> dialled;
};

// The client machine, reached through its link as AsyncClient::link() gives it.
TEST(ReleasedNamesTest, TheClientMachineIsDrivenByItsOldNames) {
  Nowhere nowhere;
  registry::ClientOptions options = net::OneMember("127.0.0.1:1");
  options.deadline = raft::Millis(5);
  registry::ClientLink link(net::WithEntropy(options), &nowhere, raft::Time(0));
  std::vector<registry::Error> answers;
  link.SetCompletion([&](registry::CallId, const registry::CallResult& result) {
    answers.push_back(registry::ErrorOf(result));
  });
  int started = 0;
  link.SetObserver([&](const registry::ClientEvent& event,
                       const registry::ClientEffects& effects) {
    started += std::holds_alternative<registry::StartCall>(event);
    for (const registry::ClientEffect& effect : effects) {
      if (const auto* open = std::get_if<registry::OpenLink>(&effect)) {
        EXPECT_NE(open->link, registry::LinkId());
      }
    }
  });
  link.OnTime(raft::Time(1));
  link.Call(registry::CallId(1),
            registry::ReadOperation(registry::Lookup{"services", "ssh"}));
  link.OnTurnEnd();
  ASSERT_EQ(nowhere.dialled, std::vector<std::string>{"127.0.0.1:1"});
  link.OnClosed(registry::ConnectionId(1));
  link.OnTurnEnd();
  link.OnTime(raft::Time(1) + raft::Millis(5));
  link.OnTurnEnd();
  EXPECT_EQ(started, 1);
  EXPECT_EQ(answers,
            std::vector<registry::Error>{registry::Error::kUnavailable});
  const registry::Client& client = link.client();
  EXPECT_EQ(client.session(), registry::SessionId());
  EXPECT_EQ(client.options().deadline, raft::Micros(5000));
}

// What a status page of such a program reads.
TEST(ReleasedNamesTest, AnswersAreReadByTheirOldNames) {
  registry::StatusReply reply;
  reply.leader = raft::NodeId{2, 1};
  reply.role = raft::Role::kFollower;
  EXPECT_EQ(raft::ToString(reply.leader), "n2");
  EXPECT_EQ(registry::ToString(registry::Error::kNoSpace), "no_space");
  EXPECT_EQ(registry::ErrorFromString("not_found"), registry::Error::kNotFound);
  const registry::Operation operation = registry::UpdateValue{
      .registry = "r", .key = "k", .change = registry::AddValue{1}};
  EXPECT_TRUE(std::holds_alternative<registry::UpdateValue>(operation));
  EXPECT_EQ(registry::OfTheProgram(), 1);
}

// One loop of the program's own drives its clients.
TEST(ReleasedNamesTest, ALoopIsDrivenByItsOldNames) {
  net::EventLoop loop;
  net::AsyncClient client(&loop, net::OneMember("127.0.0.1:1"));
  bool answered = false;
  client.Start(
      registry::StatusRequest{},
      [&](const registry::CallResult& result) {
        answered = std::holds_alternative<registry::Failure>(result);
      },
      raft::Millis(1));
  const raft::Time began = net::Now();
  loop.RunUntil([&] { return answered; });
  EXPECT_GE(net::Now(), began + raft::Millis(0));
  EXPECT_EQ(client.unfinished(), 0u);
}

}  // namespace
