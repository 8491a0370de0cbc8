// The leader's part in durable messages: cluster time, Due and admission.
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/node/testing/node_harness.h"

namespace raregistry::registry {
namespace {

// The sessions a and b host the type "t".
class NodeMessagesTest : public ::testing::Test {
 protected:
  using ActorKeys = std::vector<std::string>;
  static constexpr int64_t kHourMs = 3'600'000;

  NodeMessagesTest() : world(3, {}, raft::kNewestVersions) {
    leader = world.Leader();
    world.Run(raft::Millis(1'000));
    a = world.Open(leader, kTtlMax);
    b = world.Open(leader, kTtlMax);
    Write(a, CreateRegistry{"t", RegistryKind::kUnique});
    Write(a, CreateRegistry{"t.hosts", RegistryKind::kDuplicate});
    for (const SessionId host : {a, b}) {
      Write(host, registry::Register{"t.hosts", "host", ""});
    }
    SetClocks({0, 0, 0});
  }

  ClusterTime TrueTime() const {
    return world.now() + raft::Duration(int64_t{1} << 50);
  }
  // The errors of the clocks, beginning with the leader's.
  void SetClocks(std::array<int64_t, 3> errors_ms) {
    for (size_t i = 0; i < 6; ++i) {
      world.Step(leader,
                 ClockReading{NodeHarness::Id((leader + i) % 3),
                              TrueTime() + raft::Millis(errors_ms[i % 3])});
    }
  }
  uint64_t Ask(SessionId session, const Operation& operation) {
    // A client cannot choose the stamp.
    return world.Ask(leader, Command{.session = session,
                                     .sequence = ++sequence,
                                     .operation = operation,
                                     .stamp = ClusterTime(77)});
  }
  // Returns why the command was refused, or an empty string.
  [[nodiscard]] std::string Try(SessionId session, const Operation& operation) {
    const uint64_t id = Ask(session, operation);
    world.Settle();
    return world.RefusalOf(id);
  }
  void Write(SessionId session, const Operation& operation) {
    EXPECT_EQ(Try(session, operation), "") << OperationName(operation);
  }
  // Sends until the leader refuses, and returns why.
  std::string Fill(SessionId session, const SendToActor& send) {
    std::string refusal;
    for (int n = 0; n < 1'000 && refusal.empty(); ++n) {
      refusal = Try(session, send);
    }
    return refusal;
  }
  uint64_t AskDue(SessionId host, DueActors::Host says = {}) {
    const uint64_t id =
        world.Ask(leader, ReadRequest{DueActors{"t", host, raft::Millis(30'000),
                                                0, false, says}});
    world.Settle();
    return id;
  }
  std::string Why() {
    return world.Read(leader, DueActors{.registry = "t", .explain = true})
        .messages.value()
        .waiting_because;
  }
  // Takes the actors' messages, and loses them.
  void Crash(SessionId host, const ActorKeys& keys) {
    TakeMessages take{"t"};
    for (const std::string& key : keys) take.actors.push_back({key, 1});
    Write(host, take);
    Write(host, EndProcess{1});
    for (TakeMessages::Actor& actor : take.actors) actor.process = 0;
    Write(host, take);
  }
  ActorKeys Offered(uint64_t id) const {
    ActorKeys keys;
    const ReadReply reply = world.As<ReadReply>(id);
    for (const DueActor& actor : reply.messages.value().due) {
      keys.push_back(actor.key + (actor.interrupted ? " interrupted" : ""));
    }
    return keys;
  }
  MessagePage Page() {
    return world.Read(leader, ListMessages{"t"}).messages.value();
  }
  const StateMachine& state() { return world.node(leader).state(); }

  NodeHarness world;
  size_t leader = 0;
  SessionId a;
  SessionId b;
  Sequence sequence;
};

TEST_F(NodeMessagesTest, OneWrongClockOfThreeIsHarmless) {
  for (const int64_t error_ms : {kHourMs, -kHourMs}) {
    for (size_t wrong = 0; wrong < 3; ++wrong) {
      std::array<int64_t, 3> errors_ms = {};
      errors_ms[wrong] = error_ms;
      SetClocks(errors_ms);
      world.Run(raft::Millis(100));
      Write(a, SendToActor{"t", "k", "m"});
      EXPECT_EQ(Page().messages.back().sent, TrueTime());
    }
  }
  SetClocks({0, kHourMs, kHourMs});
  EXPECT_EQ(Page().now, TrueTime() + raft::Millis(kHourMs));
}

TEST(ClusterClockTest, SettlesWithAllVotersOrAfterTwoReadings) {
  raft::Membership members;
  for (size_t i = 0; i < 2; ++i) {
    members.members.push_back(
        {.node = NodeHarness::Id(i), .after = raft::Standing::kVoter});
  }
  const raft::Time now(5);
  ClusterClock clock;
  clock.OnReading(NodeHarness::Id(0), ClusterTime(100), now, members);
  clock.BeginExchange(now);
  EXPECT_FALSE(clock.IsSettled(now + kClockReadingInterval));
  EXPECT_TRUE(clock.IsSettled(now + raft::Millis(2'000)));
  clock.OnReading(NodeHarness::Id(1), ClusterTime(100), now, members);
  EXPECT_TRUE(clock.IsSettled(now));
}

TEST_F(NodeMessagesTest, ANodePassesOnOnlyItsOwnReading) {
  Effects effects;
  Node& node = world.node(leader);
  node.Step(ClockReading{NodeHarness::Id((leader + 1) % 3), TrueTime()},
            &effects);
  EXPECT_TRUE(effects.empty());
  node.Step(ClockReading{NodeHarness::Id(leader), TrueTime()}, &effects);
  ASSERT_EQ(effects.size(), 2U);
  EXPECT_EQ(std::get<SendClockReading>(effects[0]).time, TrueTime());
}

TEST_F(NodeMessagesTest, ASendWakesTheOldestHostAndThenTheNext) {
  const uint64_t first = AskDue(a);
  const uint64_t second = AskDue(b);
  EXPECT_FALSE(world.answered(first));
  Write(a, SendToActor{"t", "k", "m"});
  EXPECT_EQ(Offered(first), ActorKeys{"k"});
  EXPECT_FALSE(world.answered(second));
  world.Run(raft::Millis(10));
  EXPECT_EQ(Offered(second), ActorKeys{"k"});
}

TEST_F(NodeMessagesTest, AWaitingTimerAddsNoEntriesAndFiresOnTime) {
  Write(a, SendToActor{"t", "k", "m", "", raft::Millis(20'000)});
  const raft::Index last = world.node(leader).raft().last_index();
  const uint64_t due = AskDue(a);
  world.Run(raft::Millis(19'990));
  EXPECT_FALSE(world.answered(due));
  world.Run(raft::Millis(10));
  EXPECT_EQ(Offered(due), ActorKeys{"k"});
  EXPECT_EQ(world.node(leader).raft().last_index(), last);
}

TEST_F(NodeMessagesTest, AnotherHostGetsAnActorAfterTenSeconds) {
  Write(a, registry::Register{"t", "k", "actor", 1});
  Write(a, registry::Register{"t", "lock", "other", 1});
  Write(a, SendToActor{"t", "lock", "m"});
  Write(a, SendToActor{"t", "k", "m"});
  const uint64_t due = AskDue(b);
  world.Run(raft::Millis(9'990));
  EXPECT_FALSE(world.answered(due));
  world.Run(raft::Millis(510));
  EXPECT_EQ(Offered(due), ActorKeys{"k"});
}

TEST_F(NodeMessagesTest, AWatchSeesTheRemovalsOfATakeFirst) {
  TakeMessages take{"t"};
  for (const char* key : {"k2", "k1"}) {
    Write(a, registry::Register{"t", key, "actor", 1});
    take.actors.push_back({key, 1, state().applied()});
    Write(a, SendToActor{"t", key, "m"});
  }
  const Changes watch{.registry = "t", .after = state().applied()};
  Write(b, take);
  ActorKeys seen;
  for (const RegistrationChange& change : world.Read(leader, watch).changes) {
    seen.push_back((change.gone == Reason::kTakenAway ? "-" : "+") +
                   change.key);
  }
  EXPECT_EQ(seen, (ActorKeys{"-k1", "-k2", "+k1", "+k2"}));
}

TEST_F(NodeMessagesTest, TheLongestWaitIncludesARunningDelivery) {
  Write(a, SendToActor{"t", "k", "m"});
  Write(a, TakeMessages{"t", {{"k", 1}}});
  world.Run(raft::Millis(15'000));
  EXPECT_EQ(Page().totals.longest_wait, raft::Millis(15'000));
}

TEST_F(NodeMessagesTest, TheEndOfAHostOffersItsDeliveries) {
  Write(a, SendToActor{"t", "k", "m"});
  Write(a, TakeMessages{"t", {{"k", 1}}});
  const uint64_t due = AskDue(b);
  world.Run(raft::Millis(100));
  EXPECT_FALSE(world.answered(due));
  Write(a, EndSession{});
  world.Run(raft::Millis(10));
  EXPECT_EQ(Offered(due), ActorKeys{"k interrupted"});
}

TEST_F(NodeMessagesTest, TheRequestOfAnEndedSessionDoesNotKeepWaiting) {
  const uint64_t due = AskDue(a);
  Write(a, EndSession{});
  Write(b, SendToActor{"t", "k", "m", "", raft::Millis(kHourMs)});
  world.Run(raft::Millis(200));
  EXPECT_EQ(Offered(due), ActorKeys());
}

TEST_F(NodeMessagesTest, ALongLineIsOfferedOldestFirstWithoutPauses) {
  constexpr int kActors = 700;
  for (int i = 0; i < kActors; ++i) {
    Ask(a, SendToActor{"t", std::to_string(i), "m"});
    world.Settle();
  }
  for (int next = 0; next < 3 * static_cast<int>(kTakenActorsMax);) {
    TakeMessages take{"t"};
    const uint64_t due = AskDue(a);
    ASSERT_TRUE(world.answered(due));
    for (const std::string& key : Offered(due)) {
      ASSERT_EQ(key, std::to_string(next++));
      take.actors.push_back({key, static_cast<uint64_t>(next)});
    }
    Write(a, take);
  }
}

// No Take commits here, as on a slow disk. Every eighth offer starts again.
TEST_F(NodeMessagesTest, TheNextOfferContinuesBehindOneThatIsNotTakenYet) {
  for (int i = 0; i < 700; ++i) {
    Ask(a, SendToActor{"t", std::to_string(i), "m"});
    world.Settle();
  }
  ActorKeys firsts;
  for (int offer = 0; offer < 9; ++offer) {
    firsts.push_back(Offered(AskDue(offer % 2 == 0 ? a : b)).at(0));
    world.Run(raft::Millis(11));
  }
  EXPECT_EQ(firsts, (ActorKeys{"0", "64", "128", "192", "256", "320", "384",
                               "448", "0"}));
}

TEST_F(NodeMessagesTest, AnOfferToOneHolderSkipsNoActorOfAnother) {
  for (int i = 0; i < 300; ++i) {
    Write(i % 2 == 0 ? a : b, registry::Register{"t", std::to_string(i), ""});
    Write(a, SendToActor{"t", std::to_string(i), "m"});
  }
  EXPECT_EQ(Offered(AskDue(a)).at(0), "0");
  EXPECT_EQ(Offered(AskDue(b)).at(0), "1");
}

TEST_F(NodeMessagesTest, ReturnedMessagesKeepWaitingForAnotherHost) {
  Write(a, SendToActor{"t", "k", "m"});
  const uint64_t due = AskDue(b);
  Write(a, TakeMessages{"t", {{"k", 1}}});
  ASSERT_EQ(Offered(due), ActorKeys{"k"});
  const Revision token = Page().messages.front().token;
  world.Run(kOldHostPatience);
  Write(a, SaveRecord{.registry = "t",
                      .key = "k",
                      .token = token,
                      .messages = {.finish = true}});
  const uint64_t again = AskDue(b);
  ASSERT_TRUE(world.answered(again));
  EXPECT_EQ(Offered(again), ActorKeys{"k"});
}

TEST_F(NodeMessagesTest, ALastRunHasTheNewestHostToItself) {
  for (const char* key : {"k", "l"}) Write(a, SendToActor{"t", key, "m"});
  for (int i = 0; i < kInterruptionsMax; ++i) Crash(a, {"k", "l"});
  Write(a, SendToActor{"t", "running", "m"});
  Write(b, TakeMessages{"t", {{"running", 2}}});
  const uint64_t newest = AskDue(b);
  const uint64_t older = AskDue(a);
  world.Run(raft::Millis(29'000));
  EXPECT_FALSE(world.answered(newest));
  EXPECT_FALSE(world.answered(older));
  EXPECT_EQ(Why(), "the host with session " + std::to_string(b.value()) +
                       " is reserved for the last run of a message that has "
                       "repeatedly lost its host, for at most another 31 s");
  const uint64_t again = AskDue(b);
  world.Run(raft::Millis(1'100));
  EXPECT_EQ(Offered(again), ActorKeys{"k"});

  // A client cannot choose its allowance, and a stale offer does not count.
  Write(a, SendToActor{"t", "new", "m"});
  Write(a, TakeMessages{"t", {{"l", 3}}, Allowance::kLastRun});
  Write(b, TakeMessages{"t", {{"new", 3}, {"k", 4}, {"l", 5}}});
  Write(b, TakeMessages{"t", {{"new", 3}, {"l", 5}}});
  std::vector<bool> taken;  // by key
  for (const ActorMessage& one : Page().messages) taken.push_back(one.taken());
  EXPECT_EQ(taken, (std::vector{true, false, false, true}));
}

TEST_F(NodeMessagesTest, ASecondHostWithoutThreadsHidesNoHostOfItsSession) {
  Write(a, SendToActor{"t", "k", "m"});
  for (int i = 0; i < kInterruptionsMax; ++i) Crash(a, {"k"});
  const uint64_t takes = AskDue(a, {kPatience, true});
  AskDue(a, {kPatience, true, DueActors::Threads::kNone});
  world.Run(raft::Millis(1'000));
  EXPECT_EQ(Offered(takes), ActorKeys{"k"});
}

TEST_F(NodeMessagesTest, ASuspectWaitsForAVoterOnlyOnAHostWithANode) {
  Write(a, SendToActor{"t", "k", "m"});
  world.CutOff((leader + 1) % 3);
  Crash(a, {"k"});
  const uint64_t with_node = AskDue(a, {kPatience});
  world.Run(raft::Millis(1'000));
  EXPECT_FALSE(world.answered(with_node));
  EXPECT_EQ(Why(),
            "a host has crashed and a voter is missing, so hosts that "
            "embed a node avoid messages that could crash them, for at "
            "most another 29 s");
  EXPECT_EQ(Offered(AskDue(b, {kPatience, /*without_node=*/true})),
            ActorKeys{"k"});
  world.Run(raft::Millis(4'100));
  EXPECT_EQ(Offered(with_node), ActorKeys{"k"});
}

TEST_F(NodeMessagesTest, ABusyHolderIsAdvisedAndAnAbsentOneIsReplaced) {
  Write(a, registry::Register{"t", "k", "actor", 1});
  Write(a, SendToActor{"t", "k", "m"});
  const uint64_t busy = AskDue(a, {kPatience, true, DueActors::Threads::kBusy});
  const uint64_t idle = AskDue(b, {kPatience, true});
  world.Run(raft::Millis(490));
  EXPECT_FALSE(world.answered(busy));
  EXPECT_EQ(Why(), "");
  world.Run(raft::Millis(110));
  EXPECT_EQ(world.As<ReadReply>(busy).messages.value().due.at(0).advice,
            DueActor::Advice::kMoveUnlessRunning);
  EXPECT_FALSE(world.answered(idle));
  EXPECT_EQ(Why(),
            "the host with session " + std::to_string(a.value()) +
                " holds the actor k, and has not taken its messages for 1 s");
  world.Run(raft::Millis(600));
  EXPECT_EQ(Offered(idle), ActorKeys{"k"});
}

TEST_F(NodeMessagesTest, TheLeaderNamesTheDeliveryThatOccupiesAllThreads) {
  Write(a, SendToActor{"t", "hung", "m"});
  world.Run(raft::Millis(1'000));
  EXPECT_EQ(Why(), "no host asks for messages");
  Write(a, SetHost{"app:1"});
  Write(a, TakeMessages{"t", {{"hung", 1}}});
  Write(a, SendToActor{"t", "k", "m"});
  world.Run(raft::Millis(1'000));
  EXPECT_EQ(Why(),
            "no host has room for more, and the host with session " +
                std::to_string(a.value()) +
                " at app:1 has not finished a message of the actor hung that "
                "was due 2 s ago");
}

TEST_F(NodeMessagesTest, TimersThatWereSentInTheFutureCanBeRescheduled) {
  SetClocks({kHourMs, kHourMs, kHourMs});
  Write(a, SendToActor{"t", "k", "m", "", raft::Millis(1'000)});
  EXPECT_EQ(Page().totals.sent_in_future, 0U);
  SetClocks({0, 0, 0});
  EXPECT_EQ(Page().totals.sent_in_future, 1U);
  Write(a, ResolveMessages{"t", {{"k", Page().messages[0].id}}, false, true});
  EXPECT_EQ(Page().totals.sent_in_future, 0U);
  EXPECT_EQ(Page().messages[0].due, TrueTime() + raft::Millis(1'000));
}

TEST_F(NodeMessagesTest, UnappliedMessagesCountTowardTheLimits) {
  for (int i = 0; i < 100; ++i) {
    Ask(a, SendToActor{"t", "k", "m", std::string(kValueBytesMax, 'r')});
  }
  world.Settle();
  EXPECT_EQ(Page().totals.pending, 64U);
}

TEST_F(NodeMessagesTest, DueEndsWithItsWaitOrWithTheLeadership) {
  const uint64_t idle = AskDue(a);
  world.Run(raft::Millis(30'000));
  EXPECT_EQ(Offered(idle), ActorKeys());
  const uint64_t due = AskDue(a);
  world.CutOff(leader);
  world.Run(raft::Millis(5'000));
  EXPECT_EQ(world.As<Failure>(due).error, Error::kNotLeader);
}

TEST_F(NodeMessagesTest, QueuesAndRecipientsHaveLimits) {
  const std::string where = "; the backlog is at the actor k of the type t";
  SendToActor send{"t", "k", "m", std::string(kValueBytesMax, 'r')};
  EXPECT_EQ(Fill(a, send),
            "too many messages of this sender wait for an actor of the type t" +
                where);
  EXPECT_EQ(Page().totals.pending, 64U);
  EXPECT_EQ(Try(b, send), "");
  send.unordered = true;
  EXPECT_EQ(Fill(a, send),
            "too many messages wait for an actor of the type t" + where);
  EXPECT_EQ(Page().totals.pending, 255U);
  send.key = "other";
  EXPECT_EQ(Try(a, send), "");
}

TEST_F(NodeMessagesTest, AnExplanationNamesTheTypeAtWhichMessagesWait) {
  const auto backlogs = [this](const std::string& type) {
    return world.Read(leader, DueActors{.registry = type, .explain = true})
        .registries;
  };
  Write(a, CreateRegistry{"origin", RegistryKind::kUnique});
  Write(a, registry::Register{"origin", "k", ""});
  SaveRecord save{"origin", "k", state().applied()};
  save.messages.outgoing = {{.registry = "t", .key = "k", .method = "m"}};
  Write(a, save);
  ASSERT_EQ(backlogs("origin").size(), 1U);
  EXPECT_EQ(backlogs("origin")[0].name, "t");
  EXPECT_TRUE(backlogs("t").empty());
}

// The state may use 100,000 bytes.
TEST_F(NodeMessagesTest, DeliveriesContinueWhileTheEntranceIsClosed) {
  const std::string full =
      "too many messages that began at one type fill the memory; the backlog "
      "is at the actor k of the type t";
  world.Step(leader, MemberMemory{NodeHarness::Id(leader), 200'000});
  // Commands that are not applied yet count too.
  const SendToActor send{"t", "k", "m", std::string(600, 'r')};
  for (int n = 0; n < 100; ++n) Ask(a, send);
  world.Settle();
  EXPECT_NEAR(state().messages().bytes(), 33'500, 1'000);
  EXPECT_EQ(Try(b, send), full);

  EXPECT_EQ(Try(a, TakeMessages{"t", {{"k", 1}}}), "");
  SaveRecord save{"t", "k", state().applied()};
  const std::vector<ActorMessage> taken = Page().messages;
  const auto finish = [&](size_t which, size_t sent_bytes) {
    save.messages = {.outgoing = {{.registry = "t",
                                   .key = "next",
                                   .method = "m",
                                   .request = std::string(sent_bytes, 'r')}},
                     .done = {taken[which].id}};
    return Try(a, save);
  };
  EXPECT_EQ(finish(0, 20'000), "");
  EXPECT_EQ(finish(1, 20'000), full);
  world.Step(leader, MemberMemory{NodeHarness::Id(leader), 100});
  EXPECT_EQ(finish(1, 100), "");
  EXPECT_EQ(Try(a, ResolveMessages{"t", {{"k", taken[2].id}}, true}), "");
}

}  // namespace
}  // namespace raregistry::registry
