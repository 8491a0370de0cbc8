// What a node allows, refuses and audits in a cluster with accounts.
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/access_fixture.h"
#include "registry/protocol/counters.h"
#include "registry/protocol/life.h"

namespace raregistry::registry {
namespace {

constexpr raft::Versions kRelease12{raft::Version(3), raft::Version(3)};

TEST_F(AccessTest, AReadOfOneNameSaysIfItMayNotBeCalled) {
  Start();
  ASSERT_EQ(Do(kAdmin, admin, Register{"r", "k"}), Error::kOk);
  CreateProgram({{Right::kRead, "r"}, {Right::kCall, "r", "other"}});
  const auto denied = [&](ConnectionId who, const ReadOperation& read) {
    return world->As<ReadReply>(Ask(follower, who, ReadRequest{read}))
        .call_denied;
  };
  EXPECT_TRUE(denied(kProgram, Lookup{"r", "k"}));
  EXPECT_TRUE(denied(kProgram, List{"r", KeyRange::OfKey("k")}));
  EXPECT_FALSE(denied(kProgram, Lookup{"r", "free"}));
  EXPECT_FALSE(denied(kAdmin, Lookup{"r", "k"}));
  EXPECT_FALSE(denied(kAnonymousClient, Lookup{"r", "k"}));
  AllowAnonymous({{Right::kCall, "r", "k"}});
  EXPECT_FALSE(denied(kAnonymousClient, Lookup{"r", "k"}));
}

// ------------------------------------------------------ superseded permissions

TEST_F(AccessTest, ARetryShowsItsRegistryOnlyWithAPermission) {
  Start();
  AllowAnonymous({});
  CreateProgram({{Right::kWrite, "r"}});
  const CommandRequest command = Encoded(Open(kProgram), Register{"r", "k"});
  const auto send = [&] {
    return world->As<CommandReply>(Ask(leader, kProgram, command));
  };
  CommandReply first = send();
  EXPECT_TRUE(first.origin.has_value());
  EXPECT_EQ(send(), first);
  ASSERT_EQ(Do(kAdmin, admin, ChangeAccount{"program", AllowAccount{}}),
            Error::kOk);
  first.origin.reset();
  EXPECT_EQ(send(), first);
}

TEST_F(AccessTest, ARestartedNodeAnswersNothingUnderOldPermissions) {
  Start();
  AllowAnonymous({});
  Restart(follower);
  const std::vector<uint64_t> asked = {
      Ask(follower, kAnonymousClient, Stale()),
      Ask(follower, kProgram, Stale()),
      Ask(follower, kAnonymousClient, StatusRequest{}),
      Ask(follower, kAnonymousClient, StatusRequest{.save_recording = true}),
      Ask(follower, kAnonymousClient, ReadRequest{Changes{.registry = "r"}}),
      Ask(follower, kAnonymousClient,
          ReadRequest{Backup{.snapshot = {raft::Index(1), raft::Term(1)}}})};
  world->Run(raft::Millis(2'000));
  for (const uint64_t id : asked) {
    EXPECT_EQ(world->As<Failure>(id).error, Error::kUnavailable) << id;
  }
  world->As<StatusReply>(Ask(follower, kAdmin, StatusRequest{}));

  world->HealAll();
  world->Run(raft::Millis(1'000));
  EXPECT_EQ(
      world->As<ReadReply>(Ask(follower, kAnonymousClient, Stale())).error,
      Error::kPermissionDenied);
  EXPECT_TRUE(world->As<ReadReply>(Ask(follower, kAdmin, Stale())).age);
}

TEST_F(AccessTest, AReplacedSecretInTheConfigurationGetsNoStatus) {
  Start();
  ASSERT_EQ(Do(kAdmin, admin, ChangeAccount{"admin", RenewSecret{HashOf('B')}}),
            Error::kOk);
  Restart(follower);
  EXPECT_EQ(world->As<Failure>(Ask(follower, kAdmin, StatusRequest{})).error,
            Error::kUnavailable);
}

TEST_F(AccessTest, AChangeThatANewLeaderHasRemovedBlocksNothing) {
  Start();
  const size_t deposed = leader;
  world->CutOff(deposed);
  Ask(deposed, kAdmin,
      Encoded(admin, ChangeAccount{"anonymous", AllowAccount{}}));
  // A change that is being replicated is no reason to refuse the status.
  world->As<StatusReply>(Ask(deposed, kAnonymousClient, StatusRequest{}));
  world->Run(raft::Millis(2'000));
  const uint64_t refused = Ask(deposed, kAnonymousClient, Stale());
  world->Run(raft::Millis(2'000));
  EXPECT_EQ(world->As<Failure>(refused).error, Error::kUnavailable);
  world->HealAll();
  world->Run(raft::Millis(1'000));
  EXPECT_TRUE(
      world->As<ReadReply>(Ask(deposed, kAnonymousClient, Stale())).age);
}

// Its traces must replay.
TEST_F(AccessTest, ANodeOfRelease12DecidesAsThatDid) {
  Start({}, kRelease12);
  const SessionId session = Open(kAnonymousClient);
  ASSERT_EQ(Do(kAnonymousClient, session, Register{"r", "a"}), Error::kOk);
  AllowAnonymous({{Right::kRead}});
  EXPECT_EQ(ReadSession(kAnonymousClient, session).error,
            Error::kPermissionDenied);
  const uint64_t id =
      Ask(leader, kAnonymousClient, Encoded(session, Register{"r", "b"}));
  EXPECT_EQ(world->As<CommandReply>(id).error, Error::kPermissionDenied);
  EXPECT_EQ(Do(kAnonymousClient, session, EndSession{}), Error::kOk);
  Restart(follower);
  EXPECT_TRUE(
      world->As<ReadReply>(Ask(follower, kAnonymousClient, Stale())).age);
}

// ----------------------------------------------------- sessions of `anonymous`

TEST_F(AccessTest, TheUpkeepOfAFrontEndIsNoAnonymousRequest) {
  Start();
  const auto count = [&] {
    return CounterValue(
        world->As<StatusReply>(Ask(leader, kAdmin, StatusRequest{})),
        counters::kAnonymousRequests);
  };
  for (const std::string life : {"http-relay", "of-a-program"}) {
    OpenSession open = NewSession();
    open.nonce = WithLife(open.nonce, life);
    const SessionId session =
        world
            ->As<CommandReply>(Ask(leader, kAnonymousClient, Encoded({}, open)))
            .session;
    const uint64_t before = count();
    Ask(leader, kAnonymousClient, KeepAliveRequest{session});
    EXPECT_EQ(Do(kAnonymousClient, session, EndSession{}), Error::kOk);
    EXPECT_EQ(count() - before, life == "http-relay" ? 0U : 2U) << life;
  }
}

TEST_F(AccessTest, AnonymousReadsTheLeaseOfItsSessionButNoAddress) {
  Start();
  const SessionId session = Open(kAnonymousClient);
  ASSERT_EQ(Do(kAnonymousClient, session, SetHost{"10.0.0.1:80"}), Error::kOk);
  AllowAnonymous({{Right::kWrite, "r"}});
  const std::vector<SessionInfo> bare = {{session, kLongLease}};
  EXPECT_EQ(ReadSession(kAnonymousClient, session).sessions, bare);
  EXPECT_EQ(ReadSession(kAdmin, session).sessions.at(0).host, "10.0.0.1:80");
  EXPECT_EQ(ReadSession(kAnonymousClient, admin).error,
            Error::kPermissionDenied);
  EXPECT_EQ(ReadSession(kAnonymousClient, session - 1).error,
            Error::kPermissionDenied);
  AllowAnonymous({});
  EXPECT_EQ(ReadSession(kAnonymousClient, session).error,
            Error::kPermissionDenied);
}

TEST_F(AccessTest, TheNumberOfASessionIsNoPermissionToEndIt) {
  Start();
  const SessionId session = Open(kAnonymousClient);
  ASSERT_EQ(Do(kAnonymousClient, session, Register{"r", "a"}), Error::kOk);
  CreateProgram({{Right::kRead}, {Right::kWrite, "other"}});
  for (const std::vector<Grant>& grants : std::vector<std::vector<Grant>>{
           {}, {{Right::kRead}}, {{Right::kWrite, "other"}}}) {
    AllowAnonymous(grants);
    for (const Operation& operation : std::vector<Operation>{
             EndSession{}, EndSession{session}, EndProcess{}, SetHost{"a:1"}}) {
      EXPECT_EQ(Do(kAnonymousClient, session, operation),
                Error::kPermissionDenied);
      EXPECT_EQ(Do(kProgram, session, operation), Error::kPermissionDenied);
    }
  }
  EXPECT_EQ(world->node(leader).state().registration_count(), 1U);
  EXPECT_EQ(world->KeepAlive(leader, session), Error::kOk);
  AllowAnonymous({{Right::kWrite, "r"}});
  EXPECT_EQ(Do(kAnonymousClient, session, EndSession{}), Error::kOk);
}

TEST_F(AccessTest, AProgramThatGetsItsSecretKeepsItsSession) {
  Start();
  const SessionId session = Open(kAnonymousClient);
  ASSERT_EQ(Do(kAnonymousClient, session, Register{"r", "web/1"}), Error::kOk);
  CreateProgram({{Right::kWrite, "r", "web/"}});
  AllowAnonymous({});
  EXPECT_EQ(Do(kProgram, session, Register{"r", "web/2"}), Error::kOk);
  EXPECT_EQ(Do(kProgram, session, EndSession{}), Error::kOk);
}

TEST_F(AccessTest, AnAnonymousClientWritesNothingToTheLog) {
  Start();
  const SessionId session = Open(kAnonymousClient);
  const CommandRequest done = Encoded(session, Register{"r", "a"});
  ASSERT_EQ(ErrorOf(Ask(leader, kAnonymousClient, done)), Error::kOk);
  AllowAnonymous({});
  Lines();
  const raft::Index last = world->node(leader).raft().last_index();
  const std::vector<std::pair<SessionId, Operation>> commands = {
      {SessionId(), NewSession()},
      {session, Register{"r", "b"}},
      {session, ActFor{.nonce = "no-such-session"}},
      {session, ChangeAccount{"admin", RemoveAccount{}}},
      {session, EndSession{}},
      {session, EndSession{admin}},
      {session, SetHost{"a:1"}},
      {admin, EndProcess{}},
      {SessionId(999), EndSession{}}};
  for (const auto& [in, operation] : commands) {
    EXPECT_EQ(Do(kAnonymousClient, in, operation), Error::kPermissionDenied);
  }
  EXPECT_EQ(world->node(leader).raft().last_index(), last);
  EXPECT_EQ(Lines().size(), commands.size());
  // The repetition of what was done gets its reply.
  EXPECT_EQ(ErrorOf(Ask(leader, kAnonymousClient, done)), Error::kOk);
}

// ---------------------------------------------------------------------- quotas

TEST_F(AccessTest, RenewalsAndReleasesOverHttpDoNotCount) {
  Start({.requests_per_second = 3});
  const SessionId front = Open(kAnonymousClient);
  const ActFor hold{
      .nonce = "of-a-client", .ttl = kLongLease, .what = Register{"r", "a"}};
  const SessionId session = world
                                ->As<CommandReply>(Ask(leader, kAnonymousClient,
                                                       Encoded(front, hold)))
                                .session;
  for (int i = 0; i < 3; ++i) {
    Do(kAnonymousClient, front, hold);
    Ask(follower, kAnonymousClient, Stale());
  }
  ActFor change = hold;
  change.what = Register{"r", "a", "another value"};
  ASSERT_EQ(Do(kAnonymousClient, front, change), Error::kUnavailable);
  EXPECT_EQ(Do(kAnonymousClient, front, hold), Error::kOk);
  EXPECT_EQ(Do(kAnonymousClient, front, ActFor{"a-new-session", kLongLease}),
            Error::kUnavailable);
  EXPECT_EQ(ReadSession(kAnonymousClient, session).error, Error::kOk);
  for (const ActFor::What& what : std::vector<ActFor::What>{
           StayOpen{}, Unregister{"r", "a"}, EndProcess{1}, EndSession{}}) {
    const ActFor act{.nonce = hold.nonce,
                     .what = what,
                     .fenced = std::holds_alternative<EndProcess>(what)};
    EXPECT_EQ(Do(kAnonymousClient, front, act), Error::kOk);
  }
}

TEST_F(AccessTest, RelaySessionsBeyondTheQuotaAreFewAndTakeNoNames) {
  Start({.sessions_per_account = 1});
  CreateProgram({{Right::kWrite}});
  for (const ConnectionId who : {kProgram, kAnonymousClient}) {
    const SessionId own = Open(who);
    const auto relay = [&](int n) {
      return OpenSession{std::to_string(own.value() * 100 + n) + "@http-relay",
                         kLongLease};
    };
    SessionId last;
    for (int n = 0; n < 12; ++n) {
      last = world->As<CommandReply>(Ask(leader, who, Encoded({}, relay(n))))
                 .session;
    }
    EXPECT_EQ(Do(who, SessionId(), relay(12)), Error::kNoSpace);
    EXPECT_EQ(Do(who, SessionId(), NewSession()), Error::kNoSpace);
    const Register name{"r", std::to_string(own.value())};
    EXPECT_EQ(Do(who, last, name), Error::kNoSpace);
    EXPECT_EQ(Do(who, own, ActFor{.nonce = relay(0).nonce, .what = name}),
              Error::kNoSpace);
    EXPECT_EQ(Do(who, own, name), Error::kOk);
  }
}

TEST_F(AccessTest, AnAdministratorHasNoQuota) {
  Start({.requests_per_second = 3, .sessions_per_account = 1});
  CreateProgram({{Right::kAdmin}});
  const SessionId session = Open(kProgram);
  EXPECT_EQ(Do(kProgram, SessionId(), NewSession()), Error::kNoSpace);
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(
        Do(kAdmin, Open(kAdmin), ChangeAccount{"program", AllowAccount{}}),
        Error::kOk);
    world->As<ReadReply>(Ask(leader, kAdmin, ReadRequest{ListAccounts{}}));
  }
  EXPECT_EQ(Do(kAdmin, Open(kAdmin), EndSession{session}), Error::kOk);
}

// ----------------------------------------------------------------- audit lines

TEST_F(AccessTest, ARefusedChangeOfTheClusterIsAuditedAsRefused) {
  Start();
  Lines();
  const raft::NodeId unknown{7, 1};
  Ask(leader, kAdmin, TransferRequest{unknown});
  Ask(leader, kAdmin,
      ChangeMembersRequest{
          {{NodeHarness::Id(0)}, {NodeHarness::Id(1)}, {NodeHarness::Id(2)}}});
  std::vector<Audited> lines = Lines();
  ASSERT_EQ(lines.size(), 4U);
  EXPECT_EQ(lines[0].action, "transfer");
  EXPECT_EQ(lines[0].error, Error::kNotFound);
  EXPECT_EQ(lines[1].action, "member");
  EXPECT_EQ(lines[1].error, Error::kInvalid);
  EXPECT_EQ(lines[1].detail, "remove: nobody would vote");

  Ask(leader, kAdmin, ChangeMembersRequest{{{NodeHarness::Id(follower)}}});
  lines = Lines();
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_EQ(lines[0].account, "admin");
  EXPECT_EQ(lines[0].error, Error::kOk);
  EXPECT_EQ(lines[0].detail, "remove");
}

TEST_F(AccessTest, ATransferThatFailsLaterGetsASecondLine) {
  Start();
  Lines();
  world->CutOff(follower);
  Ask(leader, kAdmin, TransferRequest{NodeHarness::Id(follower)});
  world->Run(raft::Millis(2'000));
  const std::vector<Audited> lines = Lines();
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_EQ(lines[1].error, Error::kOutcomeUnknown);
}

TEST_F(AccessTest, OfAllHoldersOnlyAdministratorsToolsAreAudited) {
  Start();
  CreateProgram({{Right::kWrite, "r"}});
  const auto saved = [&](ConnectionId who, raft::Duration ttl,
                         std::string_view holder) {
    const auto reply = [&](SessionId session, Operation operation) {
      return world->As<CommandReply>(
          Ask(leader, who, Encoded(session, std::move(operation))));
    };
    const SessionId session =
        reply({}, OpenSession{NewSession().nonce, ttl}).session;
    const std::string key = "k" + std::to_string(request);
    const Revision token =
        reply(session, Register{"r", key, std::string(holder)}).revision;
    Lines();
    EXPECT_EQ(Do(who, session, SaveRecord{"r", key, token - 1, "stale"}),
              Error::kNotOwner);
    for (const char* value : {"v", ""}) {
      EXPECT_EQ(Do(who, session, SaveRecord{"r", key, token, value}),
                Error::kOk);
    }
    std::string text;
    for (const Audited& line : Lines()) {
      text += line.account + " " + std::string(line.action) + " " +
              line.registry + line.key + " " + std::to_string(line.count);
    }
    return text;
  };
  const raft::Duration permanent(0);
  EXPECT_EQ(saved(kAdmin, kLongLease, kActorValue), "");
  EXPECT_EQ(saved(kAdmin, kLongLease, "a lock"), "");
  EXPECT_EQ(saved(kProgram, permanent, kUndoHolderValue), "");
  EXPECT_EQ(saved(kAdmin, kLongLease, kUndoHolderValue),
            "admin past-apply r 2");
  EXPECT_EQ(saved(kAdmin, permanent, "a name"), "admin record-import r 2");
}

TEST_F(AccessTest, AClientThatDisconnectsBeforeTheCommitIsStillNamed) {
  Start();
  Lines();
  Send(leader, kAdmin, Encoded(admin, DropRegistry{"other"}));
  world->Flush(leader);
  world->Step(leader, ClientClosed{kAdmin});
  world->Settle();
  const std::vector<Audited> lines = Lines();
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_EQ(lines[0].account, "admin");
  EXPECT_EQ(lines[0].error, Error::kOk);
}

TEST_F(AccessTest, ADeposedLeaderAuditsTheChangesThatMayStillCommit) {
  Start();
  Lines();
  world->CutOff(leader);
  Send(leader, kAdmin, Encoded(admin, Register{"r", "k"}));
  Send(leader, kAdmin, Encoded(admin, DropRegistry{"other"}));
  world->Run(raft::Millis(3'000));
  const std::vector<Audited> lines = Lines();
  ASSERT_EQ(lines.size(), 1U);
  EXPECT_EQ(lines[0].account, "admin");
  EXPECT_EQ(lines[0].action, "drop");
  EXPECT_EQ(lines[0].error, Error::kOutcomeUnknown);
}

TEST_F(AccessTest, ABackupAndADumpAreAudited) {
  Start();
  Lines();
  Ask(leader, kAdmin, StatusRequest{});
  Ask(leader, kAdmin, StatusRequest{.save_recording = true});
  Ask(leader, kAdmin, ReadRequest{Backup{}});
  const std::vector<Audited> lines = Lines();
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_EQ(lines[0].action, "dump");
  EXPECT_EQ(lines[1].action, "backup");
  EXPECT_EQ(lines[1].account, "admin");
}

}  // namespace
}  // namespace raregistry::registry
