// Which commands of an account the leader denies before the Raft log.
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/access_fixture.h"
#include "registry/protocol/forwarded.h"

namespace raregistry::registry {
namespace {

// The account `program` may write "r", and has a session.
class DenialTest : public AccessTest {
 protected:
  void StartProgram(const Limits& limits = {}, raft::Behavior behavior = {}) {
    Start(limits, raft::kNewestVersions, behavior);
    CreateProgram({{Right::kWrite, "r"}});
    session = Open(kProgram);
  }
  CommandRequest Allowing(std::vector<Grant> grants) {
    return Encoded(admin,
                   ChangeAccount{"program", AllowAccount{std::move(grants)}});
  }
  void Allow(std::vector<Grant> grants) {
    ASSERT_EQ(ErrorOf(Ask(leader, kAdmin, Allowing(std::move(grants)))),
              Error::kOk);
  }
  raft::Index Logged() { return world->node(leader).raft().last_index(); }
  Error Applied(uint64_t id) const { return world->As<CommandReply>(id).error; }

  // Returns the details of the denials.
  std::vector<std::string> SendForbiddenCommands() {
    const SessionId anonymous = Open(kAnonymousClient);
    EXPECT_EQ(Do(kAnonymousClient, anonymous, Register{"other", "k"}),
              Error::kOk);
    Allow({{Right::kRead}, {Right::kWrite, "r", "own/"}});
    Lines();
    logged_before = Logged();
    std::vector<std::string> details;
    for (const auto& [in, operation] :
         std::vector<std::pair<SessionId, Operation>>{
             {session, Register{"r", "k"}},
             {session, SendToActor{"r", "k", "method"}},
             {session, SaveRecord{"r", "k", Revision(1), "state"}},
             {session, CreateRegistry{"new"}},
             {session, DropRegistry{"r"}},
             {session, ChangeAccount{"admin", RemoveAccount{}}},
             {session, EndSession{admin}},
             {session, EndSession{anonymous}},
             {session, ActFor{.nonce = "of-a-client",
                       .ttl = kLongLease,
                       .what = Register{"r", "k"}}},
             {admin, Register{"r", "own/k"}},
             {admin, EndSession{}},
             {anonymous, EndSession{}}}) {
      EXPECT_EQ(Do(kProgram, in, operation), Error::kPermissionDenied);
      const std::vector<Audited> lines = Lines();
      EXPECT_EQ(lines.size(), 1U) << raft::Describe(operation);
      for (const Audited& line : lines) {
        EXPECT_EQ(line.account, "program");
        details.push_back(line.detail);
      }
    }
    return details;
  }

  SessionId session;
  raft::Index logged_before;
};

TEST_F(DenialTest, IsAuditedInTheWordsOfTheStateMachineButNotLogged) {
  StartProgram({}, raft::Behavior(raft::Release::k1_6));
  const std::vector<std::string> details = SendForbiddenCommands();
  EXPECT_EQ(Logged(), logged_before + details.size());

  StartProgram();
  EXPECT_EQ(SendForbiddenCommands(), details);
  EXPECT_EQ(Logged(), logged_before);
  EXPECT_EQ(Do(kProgram, session, Register{"r", "own/k"}), Error::kOk);
}

TEST_F(DenialTest, ARevokedAccountLogsNothingDirectlyOrThroughAFollower) {
  StartProgram();
  Allow({});
  const ConnectionId forwarded = ForwardedConnection(2, 1);
  world->Step(leader, ClientKnown{forwarded, {HashOf('P')}});
  const raft::Index before = Logged();
  for (const ConnectionId who : {kProgram, forwarded}) {
    Lines();
    EXPECT_EQ(Do(who, SessionId(), NewSession()), Error::kPermissionDenied);
    EXPECT_EQ(Do(who, session, Register{"r", "k"}), Error::kPermissionDenied);
    EXPECT_EQ(Do(who, session, ActFor{.nonce = "no-such-session"}),
              Error::kPermissionDenied);
    const std::vector<Audited> lines = Lines();
    ASSERT_EQ(lines.size(), 3U);
    EXPECT_EQ(lines[0].connection, who);
  }
  EXPECT_EQ(Logged(), before);
}

TEST_F(DenialTest, ARevokedAccountRenewsAndReleasesWhatItHas) {
  StartProgram();
  const SessionId second = Open(kProgram);
  const ActFor hold{
      .nonce = "of-a-client", .ttl = kLongLease, .what = Register{"r", "a"}};
  ASSERT_EQ(Do(kProgram, session, hold), Error::kOk);
  ASSERT_EQ(Do(kProgram, session, Register{"r", "b", "", 1}), Error::kOk);
  Allow({});
  EXPECT_EQ(
      world
          ->As<KeepAliveReply>(Ask(leader, kProgram, KeepAliveRequest{session}))
          .error,
      Error::kOk);
  for (const Operation& operation :
       std::vector<Operation>{ActFor{.nonce = hold.nonce},
                              ActFor{.nonce = hold.nonce, .what = EndSession{}},
                              EndProcess{1}, EndSession{second}}) {
    EXPECT_EQ(Do(kProgram, session, operation), Error::kOk);
  }
  EXPECT_EQ(world->node(leader).state().registration_count(), 0U);
  const CommandRequest end = Encoded(session, EndSession{session});
  EXPECT_EQ(Applied(Ask(leader, kProgram, end)), Error::kOk);
  EXPECT_EQ(Applied(Ask(leader, kProgram, end)), Error::kSessionExpired);
}

TEST_F(DenialTest, ASessionThatIsNotOpenIsNoWayIntoTheLog) {
  StartProgram();
  ASSERT_EQ(Do(kProgram, session, EndSession{}), Error::kOk);
  Allow({});
  const raft::Index before = Logged();
  EXPECT_EQ(Do(kProgram, session, Register{"r", "k"}), Error::kSessionExpired);
  EXPECT_EQ(Do(kProgram, SessionId(999), Register{"r", "k"}),
            Error::kPermissionDenied);
  EXPECT_EQ(Logged(), before);
}

TEST_F(DenialTest, AForbiddenMessageIsNotLoggedButADuplicateGetsItsReceipt) {
  StartProgram();
  const Revision token =
      world
          ->As<CommandReply>(
              Ask(leader, kProgram, Encoded(session, Register{"r", "k"})))
          .revision;
  SaveRecord save{"r", "k", token, "state", {{session, 0, Sequence(1)}}};
  ASSERT_EQ(Do(kProgram, session, save), Error::kOk);
  save.messages.outgoing = {{.registry = "other", .key = "a", .method = "m"}};
  EXPECT_EQ(Do(kProgram, session, save), Error::kConflict);
  save.calls[0].sequence = Sequence(2);
  const raft::Index before = Logged();
  EXPECT_EQ(world->RefusalOf(Ask(leader, kProgram, Encoded(session, save))),
            "needs call:other:a, has no right there");
  EXPECT_EQ(Logged(), before);
}

TEST_F(DenialTest, ARetryGetsItsReplyBeforeAndAfterItsCommandIsApplied) {
  StartProgram();
  const CommandRequest command = Encoded(session, Register{"r", "k"});
  const uint64_t first = Send(leader, kProgram, command);
  Send(leader, kAdmin, Allowing({}));
  world->Flush(leader);
  const uint64_t unapplied = Ask(leader, kProgram, command);
  const uint64_t applied = Ask(leader, kProgram, command);
  for (const uint64_t id : {first, unapplied, applied}) {
    EXPECT_EQ(Applied(id), Error::kOk);
    EXPECT_EQ(world->As<CommandReply>(id).revision,
              world->As<CommandReply>(first).revision);
  }
}

TEST_F(DenialTest, APendingPermissionCounts) {
  StartProgram();
  for (const bool proposed : {false, true}) {
    Allow({});
    Send(leader, kAdmin, Allowing({{Right::kWrite}}));
    if (proposed) world->Flush(leader);
    EXPECT_EQ(Do(kProgram, session, Register{"other", "k"}), Error::kOk);
  }
}

TEST_F(DenialTest, AnAccountCannotKeepAChangePending) {
  StartProgram();
  const raft::Index before = Logged();
  Send(leader, kAdmin, Allowing({}));
  const ChangeAccount change{"program", AllowAccount{{{Right::kCluster}}}};
  EXPECT_EQ(Do(kProgram, session, change), Error::kUnavailable);
  EXPECT_EQ(Do(kProgram, session, change), Error::kPermissionDenied);
  EXPECT_EQ(Logged(), before + 1);
}

TEST_F(DenialTest, OnlyALeaderWithACurrentStateDenies) {
  StartProgram();
  Allow({});
  const CommandRequest command = Encoded(session, Register{"r", "k"});
  EXPECT_EQ(world->As<Failure>(Ask(follower, kProgram, command)).error,
            Error::kNotLeader);
  Send(leader, kAdmin, TransferRequest{NodeHarness::Id(follower)});
  const raft::Raft& successor = world->node(follower).raft();
  for (int i = 0; i < 20 && successor.role() != raft::Role::kLeader; ++i) {
    world->Deliver();
  }
  EXPECT_EQ(ErrorOf(Ask(follower, kProgram, command)), Error::kUnavailable);
  EXPECT_EQ(world->As<Failure>(Ask(follower, kProgram, command)).error,
            Error::kPermissionDenied);
}

TEST_F(DenialTest, CountsTowardTheQuota) {
  StartProgram({.requests_per_second = 1});
  const Register name{"other", "k"};
  EXPECT_EQ(Do(kProgram, session, name), Error::kPermissionDenied);
  EXPECT_EQ(Do(kProgram, session, name), Error::kUnavailable);
}

}  // namespace
}  // namespace raregistry::registry
