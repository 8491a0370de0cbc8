// The fixture for tests of a cluster with accounts.
#ifndef RAREGISTRY_REGISTRY_NODE_TESTING_ACCESS_FIXTURE_H_
#define RAREGISTRY_REGISTRY_NODE_TESTING_ACCESS_FIXTURE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {

inline constexpr ConnectionId kAnonymousClient{1};
inline constexpr ConnectionId kAdmin{2};
inline constexpr ConnectionId kProgram{3};
inline constexpr raft::Duration kLongLease = raft::Millis(60'000);

inline std::string HashOf(char letter) {
  std::string hash(kSecretHashBytes, letter);
  return hash;
}

// Three nodes with the account `admin` and the registries "r" and "other".
class AccessTest : public testing::Test {
 protected:
  void Start(const Limits& limits = {},
             raft::Versions versions = raft::kNewestVersions,
             raft::Behavior behavior = {}) {
    world = std::make_unique<NodeHarness>(3, limits, versions, behavior);
    for (size_t i = 0; i < 3; ++i) Connect(i);
    leader = world->Leader();
    follower = (leader + 1) % 3;
    world->Run(raft::Millis(500));
    admin = Open(kAdmin);
    ASSERT_EQ(Do(kAdmin, admin, CreateRegistry{"r"}), Error::kOk);
    ASSERT_EQ(Do(kAdmin, admin, CreateRegistry{"other"}), Error::kOk);
    world->Run(raft::Millis(1'000));
  }
  void Connect(size_t node) {
    world->Step(node, AdminSecret{HashOf('A')});
    world->Step(node, ClientKnown{kAdmin, {HashOf('A')}});
    world->Step(node, ClientKnown{kProgram, {HashOf('P')}});
  }
  // The node starts again with its whole log, alone.
  void Restart(size_t node) {
    const raft::Raft& raft = world->node(node).raft();
    raft::Restored restored{.term = raft.term(), .vote = raft.vote()};
    for (raft::Index i(1); i <= raft.last_index(); ++i) {
      restored.log.push_back(raft.entry(i));
    }
    NodeConfig config{.raft = raft.config(), .cluster = raft::ClusterId(77)};
    ++config.raft.boot;
    world->node(node) = Node(config, std::move(restored), world->now());
    world->CutOff(node);
    Connect(node);
  }

  uint64_t Send(size_t node, ConnectionId who,
                decltype(ClientRequest::body) body) {
    world->Step(node, ClientReceived{who, {++request, std::move(body)}});
    return request;
  }
  uint64_t Ask(size_t node, ConnectionId who,
               decltype(ClientRequest::body) body) {
    const uint64_t id = Send(node, who, std::move(body));
    world->Settle();
    return id;
  }
  CommandRequest Encoded(SessionId session, Operation operation) {
    const Command command{
        .session = session,
        .sequence = session == SessionId() ? Sequence() : ++sequence,
        .operation = std::move(operation)};
    return {raft::Bytes(EncodeCommand(command))};
  }
  Error ErrorOf(uint64_t id) const {
    return world->RefusalOf(id).empty() ? world->As<CommandReply>(id).error
                                        : world->As<Failure>(id).error;
  }
  Error Do(ConnectionId who, SessionId session, Operation operation) {
    return ErrorOf(Ask(leader, who, Encoded(session, std::move(operation))));
  }
  OpenSession NewSession() const {
    return {"nonce-of-" + std::to_string(request), kLongLease};
  }
  SessionId Open(ConnectionId who) {
    const uint64_t id = Ask(leader, who, Encoded(SessionId(), NewSession()));
    return world->As<CommandReply>(id).session;
  }
  ReadReply ReadSession(ConnectionId who, SessionId session) {
    return world->As<ReadReply>(
        Ask(follower, who,
            ReadRequest{Sessions{.after = session - 1, .limit = 1}}));
  }
  void AllowAnonymous(std::vector<Grant> grants) {
    ASSERT_EQ(Do(kAdmin, admin,
                 ChangeAccount{"anonymous", AllowAccount{std::move(grants)}}),
              Error::kOk);
    world->Run(raft::Millis(100));
  }
  void CreateProgram(std::vector<Grant> grants) {
    ASSERT_EQ(Do(kAdmin, admin,
                 ChangeAccount{"program",
                               CreateAccount{std::move(grants), HashOf('P')}}),
              Error::kOk);
  }
  std::vector<Audited> Lines() { return world->node(leader).TakeAudited(); }

  static ReadRequest Stale() {
    return {ListRegistries{}, {.at_least = Revision()}};
  }

  std::unique_ptr<NodeHarness> world;
  size_t leader = 0;
  size_t follower = 0;
  SessionId admin;
  Sequence sequence;
  uint64_t request = 1'000;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_TESTING_ACCESS_FIXTURE_H_
