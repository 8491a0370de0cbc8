#include "registry/recovery/rival_check.h"

#include <cstdint>
#include <fstream>
#include <iterator>
#include <map>
#include <string>

#include "gtest/gtest.h"
#include "registry/recovery/recovery_record.h"

namespace raregistry::registry {
namespace {

using raft::Hello;
using raft::Stage;

constexpr raft::ClusterId kToken{7};
constexpr uint64_t kBackupAt = 1'800'000'000;
constexpr uint64_t kRestoredAt = kBackupAt + 100;

raft::NodeId NodeOf(uint8_t slot) { return {.slot = slot, .incarnation = 1}; }
std::string AddressOf(uint8_t slot) { return "n" + std::to_string(slot); }

raft::FoundingId RecoveredAt(uint64_t seconds) {
  return raft::RecoveredId(raft::DiskId(1), seconds, raft::FoundingId(0));
}

Hello HelloOf(uint8_t slot, Stage stage, uint64_t seconds = kRestoredAt) {
  return {.cluster = kToken,
          .node = NodeOf(slot),
          .address = AddressOf(slot),
          .introduction = {.stage = stage,
                           .disk = raft::DiskId(slot),
                           .cluster = RecoveredAt(seconds)}};
}

Hello QuestionOf(uint8_t slot) {
  Hello hello = HelloOf(slot, Stage::kFounder);
  hello.node = raft::kNobody;
  return hello;
}

// Node 2 of three, on a network that the test operates.
class CheckingNode : public Transport {
 public:
  CheckingNode() {
    check.OnTime(now);
    check.OnTurnEnd();
  }

  ConnectionId Connect(const std::string& address) override {
    return dialed[address] = ConnectionId(++connections_);
  }
  size_t Send(ConnectionId connection, std::string bytes) override {
    sent_[connection] += bytes;
    return 0;
  }
  void Close(ConnectionId /*connection*/) override {}

  void Pass(raft::Duration time) {
    now = now + time;
    check.OnTime(now);
    check.OnTurnEnd();
  }
  void Respond(uint8_t slot, const Hello& hello) {
    check.OnOpened(dialed.at(AddressOf(slot)));
    Deliver(dialed.at(AddressOf(slot)), hello);
  }
  // Returns the bytes that the caller gets.
  std::string Call(const Hello& hello) {
    const ConnectionId connection(++connections_);
    check.OnAccepted(connection, Listener::kPeer);
    Deliver(connection, hello);
    return sent_[connection];
  }
  // Runs until the decision, and returns how long that took.
  raft::Duration Finish(bool refuse) {
    const raft::Time start = now;
    while (!check.decided() && now - start < raft::Millis(60'000)) {
      for (const auto& [address, connection] : dialed) {
        if (refuse) check.OnClosed(connection);
      }
      check.OnTurnEnd();
      if (!check.decided()) Pass(check.NextDeadline() - now);
    }
    return now - start;
  }

  bool trusts_callers = true;
  raft::Time now;
  std::map<std::string, ConnectionId> dialed;
  RivalCheck check{
      {.token = kToken,
       .self = NodeOf(2),
       .members = {{.node = NodeOf(1), .peer_address = AddressOf(1)},
                   {.node = NodeOf(2), .peer_address = AddressOf(2)},
                   {.node = NodeOf(3), .peer_address = AddressOf(3)}},
       .record = {.cluster = RecoveredAt(kRestoredAt),
                  .disk = raft::DiskId(2),
                  .replaces_until = kBackupAt},
       .is_node = [this](ConnectionId,
                         const std::string&) { return trusts_callers; }},
      this};

 private:
  void Deliver(ConnectionId connection, const Hello& hello) {
    std::string payload;
    raft::EncodeHello(hello, &payload);
    std::string frame;
    raft::AppendFrame(raft::FrameType::kHello, payload, &frame);
    for (const char byte : frame) check.OnBytes(connection, {&byte, 1});
    check.OnTurnEnd();
  }

  uint64_t connections_ = 0;
  std::map<ConnectionId, std::string> sent_;
};

bool YieldsToResponse(const Hello& hello) {
  CheckingNode node;
  node.Respond(hello.node.slot, hello);
  node.Finish(/*refuse=*/true);
  EXPECT_TRUE(node.check.decided());
  return node.check.rival().has_value();
}

TEST(RivalCheckTest, YieldsToAnyRecoveryFromTheSameLossThatHasServed) {
  for (const uint64_t seconds : {kBackupAt + 1, kRestoredAt, kRestoredAt + 1}) {
    EXPECT_TRUE(YieldsToResponse(HelloOf(3, Stage::kMember, seconds)));
    EXPECT_TRUE(YieldsToResponse(HelloOf(3, Stage::kJoiner, seconds)));
  }
}

TEST(RivalCheckTest, IgnoresTheLostClusterAndUnknownNodes) {
  EXPECT_FALSE(YieldsToResponse(HelloOf(1, Stage::kMember, kBackupAt)));
  Hello hello = HelloOf(1, Stage::kMember);
  hello.cluster = raft::ClusterId(8);
  EXPECT_FALSE(YieldsToResponse(hello));
  for (const uint64_t never_recovered : {0, 1, 123'456'789}) {
    hello = HelloOf(1, Stage::kMember);
    hello.introduction.cluster = raft::FoundingId(never_recovered);
    EXPECT_FALSE(YieldsToResponse(hello));
  }
}

TEST(RivalCheckTest, TheLowestNumberWinsATie) {
  EXPECT_TRUE(YieldsToResponse(HelloOf(1, Stage::kFounder)));
  EXPECT_FALSE(YieldsToResponse(HelloOf(3, Stage::kFounder)));
  CheckingNode node;
  const std::string checking = node.Call(QuestionOf(3));
  EXPECT_FALSE(checking.empty());
  EXPECT_FALSE(node.check.decided());
  EXPECT_NE(node.Call(QuestionOf(1)), checking);
  EXPECT_EQ(node.check.rival().value_or(Rival()).node, NodeOf(1));
}

TEST(RivalCheckTest, WaitsForTheOutcomeOfAHigherNumber) {
  CheckingNode node;
  node.Respond(1, {.node = NodeOf(1)});
  for (int i = 0; i < 50; ++i) {
    node.Respond(3, HelloOf(3, Stage::kFounder));
    node.Pass(RivalCheck::kRetryPause);
    ASSERT_FALSE(node.check.decided());
  }
  node.Respond(3, HelloOf(3, Stage::kMember));
  EXPECT_TRUE(node.check.rival().value_or(Rival()).has_served);
}

TEST(RivalCheckTest, YieldsInSilenceToARivalThatDials) {
  CheckingNode node;
  EXPECT_EQ(node.Call(HelloOf(4, Stage::kMember, kBackupAt + 1)), "");
  EXPECT_EQ(node.check.rival().value_or(Rival()).node, NodeOf(4));
}

TEST(RivalCheckTest, ACallerWithoutTheCertificateOfANodeStopsNothing) {
  CheckingNode node;
  node.trusts_callers = false;
  node.Call(QuestionOf(1));
  node.Call(HelloOf(1, Stage::kMember));
  EXPECT_FALSE(node.check.decided());
}

TEST(RivalCheckTest, TheWaitForUnreachableNodesIsBounded) {
  CheckingNode refused;
  EXPECT_EQ(refused.Finish(/*refuse=*/true), raft::Millis(2'000));
  CheckingNode silent;
  EXPECT_EQ(silent.Finish(/*refuse=*/false), raft::Millis(4'100));
  for (const CheckingNode* node : {&refused, &silent}) {
    EXPECT_FALSE(node->check.rival().has_value());
    EXPECT_EQ(node->check.unreachable().size(), 2u);
  }
}

TEST(RivalCheckTest, AsksAgainAfterAPause) {
  CheckingNode node;
  node.Pass(raft::Millis(60'000));
  node.Pass(RivalCheck::kRetryPause);
  ASSERT_FALSE(node.check.decided());
  node.Respond(3, HelloOf(3, Stage::kMember));
  EXPECT_TRUE(node.check.rival().has_value());
}

TEST(RecoveryRecordTest, ReadsTheSampleAndRefusesCorruption) {
  std::ifstream file("testdata/recovery/version-1", std::ios::binary);
  const std::string sample(std::istreambuf_iterator<char>(file), {});
  const RecoveryRecord record{.cluster = raft::FoundingId(0x6b49d200abcdef12),
                              .disk = raft::DiskId(77),
                              .first = raft::Index(kBackupAt << 20),
                              .replaces_until = 1'700'000'000};
  EXPECT_EQ(EncodeRecoveryRecord(record), sample);
  EXPECT_TRUE(DecodeRecoveryRecord(sample).value_or(RecoveryRecord()) ==
              record);
  for (size_t i = 0; i < sample.size(); ++i) {
    std::string damaged = sample;
    damaged[i] ^= 1;
    EXPECT_FALSE(DecodeRecoveryRecord(damaged).ok()) << i;
    EXPECT_FALSE(DecodeRecoveryRecord(sample.substr(0, i)).ok()) << i;
  }
}

}  // namespace
}  // namespace raregistry::registry
