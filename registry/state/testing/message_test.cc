// Examples of the rules for durable messages and timers.
#include <malloc.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/state/snapshot_loader.h"
#include "registry/state/testing/state_machine_fixture.h"

namespace raregistry::registry {
namespace {

// The sessions a_ and b_ host the type "u".
class ActorMessageTest : public RegistrationTest {
 protected:
  using Kind = OutgoingMessage::Kind;
  using Methods = std::vector<std::string>;

  void SetUp() override {
    Rise(kMessagesSince);
    RegistrationTest::SetUp();
    Do(a_, CreateRegistry{"u.hosts", kDuplicate});
    for (const SessionId host : {a_, b_}) {
      Do(host, Register{"u.hosts", "host", ""});
    }
  }
  void Rise(raft::Version version) {
    machine_.Apply(
        raft::Entry{.index = machine_.applied() + 1,
                    .kind = raft::EntryKind::kVersion,
                    .payload = raft::Bytes(raft::EncodeVersion(version))});
  }
  CommandReply Stamped(SessionId session, Operation operation) {
    ++sequence_;
    return Apply({session, sequence_, sequence_, std::move(operation),
                  Revision(), now_});
  }
  ActorMessageId Send(SessionId from, const std::string& method,
                      const std::string& key = "k") {
    return MessageIdAt(Stamped(from, SendToActor{"u", key, method}).revision,
                       0);
  }
  Revision TokenOf(const std::string& key) {
    const std::vector<Registration> holders = Look("u", key);
    return holders.empty() ? Revision() : holders.front().revision;
  }
  // Returns the delivery that it opened.
  Methods Take(SessionId host, const std::string& key = "k",
               Allowance allowance = {}) {
    const CommandReply reply =
        Stamped(host, TakeMessages{"u", {{key, 1, TokenOf(key)}}, allowance});
    EXPECT_EQ(reply.error, Error::kOk);
    if (!reply.conflicts.empty()) return {};
    const ReadReply delivery = machine_.Read(ListMessages{
        .registry = "u", .range = KeyRange::OfKey(key), .token = TokenOf(key)});
    Methods methods;
    for (const ActorMessage& one : delivery.messages.value().messages) {
      methods.push_back(one.method);
    }
    return methods;
  }
  CommandReply Save(MessageChanges changes) {
    return Stamped(a_, SaveRecord{.registry = "u",
                                  .key = "k",
                                  .token = TokenOf("k"),
                                  .value = "state",
                                  .messages = std::move(changes)});
  }
  // Releases the name during its delivery, and closes that delivery.
  void Interrupt(const std::string& key = "k") {
    Do(a_, ForceRelease{"u", key});
    EXPECT_EQ(Take(a_, key), Methods());
  }
  static OutgoingMessage Timer(const std::string& method, int64_t delay_ms) {
    return {.kind = Kind::kSetTimer,
            .timer = "timer",
            .method = method,
            .delay = raft::Millis(delay_ms)};
  }
  std::vector<ActorMessage> Stored() {
    return machine_.Read(ListMessages{"u"}).messages.value().messages;
  }
  void Wait(int64_t ms) { now_ = now_ + raft::Millis(ms); }

  ClusterTime now_{int64_t{1} << 50};
};

TEST_F(ActorMessageTest, AFailureBlocksOnlyItsSendersLaterMessages) {
  const ActorMessageId first = Send(a_, "a1");
  Send(b_, "b1");
  Send(a_, "a2");
  EXPECT_EQ(Take(a_), (Methods{"a1", "b1", "a2"}));
  EXPECT_EQ(Take(b_), Methods());
  Save({.failed = {{first, "broken"}}, .finish = true});
  EXPECT_EQ(Stored().front().error, "broken");
  EXPECT_EQ(Take(a_), Methods{"b1"});
  Save({.done = {Stored()[1].id}, .finish = true});
  Wait(1'000);
  EXPECT_EQ(Take(a_), (Methods{"a1", "a2"}));
}

TEST_F(ActorMessageTest, AListOfFailuresContinuesAfterAnEmptyPage) {
  // Send would recompute the whole digest each time.
  for (int i = 0; i < 10'001; ++i) {
    ++sequence_;
    const SendToActor send{"u", "a" + std::to_string(i), "fine"};
    machine_.Apply(
        machine_.applied() + 1,
        EncodeCommand({a_, sequence_, sequence_, send, Revision(), now_}));
  }
  const ActorMessageId broken = Send(a_, "broken");
  Take(a_);
  Save({.failed = {{broken, "broken"}}, .finish = true});
  ListMessages list{.registry = "u", .failing = true};
  const ReadReply first = machine_.Read(list);
  EXPECT_TRUE(first.keys.empty());
  ASSERT_TRUE(first.more);
  list.after = first.messages.value().next;
  EXPECT_EQ(machine_.Read(list).keys, Methods{"k"});
}

TEST_F(ActorMessageTest, QueuesKeepTheirOrderWhenTheClockGoesBack) {
  Send(a_, "first");
  Wait(-3'600'000);
  Send(a_, "second");
  EXPECT_EQ(Take(a_), (Methods{"first", "second"}));
}

TEST_F(ActorMessageTest, RetriesDoubleUpToFiveMinutes) {
  const ActorMessageId id = Send(a_, "m");
  for (const int64_t seconds : {1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300}) {
    ASSERT_EQ(Take(a_), Methods{"m"});
    Save({.failed = {{id, "broken"}}, .finish = true});
    Wait(seconds * 750);
    EXPECT_EQ(Take(a_), Methods());
    Wait(seconds * 250);
  }
  Wait(-3'600'000);  // A clock that goes back does not prolong the pause.
  EXPECT_EQ(Take(a_), Methods{"m"});
}

TEST_F(ActorMessageTest, TimersAreReplacedAndCancelledByName) {
  Do(a_, Register{"u", "k", "actor", 1});
  Save({.outgoing = {Timer("old", 100), Timer("new", 200)}});
  Wait(199);
  EXPECT_EQ(Take(a_), Methods());
  Wait(1);
  EXPECT_EQ(Take(a_), Methods{"new"});
  // A periodic timer sets itself again.
  Save({{Timer("next", 100)}, {Stored().front().id}, {}, /*finish=*/true});
  Wait(100);
  EXPECT_EQ(Take(a_), Methods{"next"});
  const ActorMessageId taken = Stored().front().id;
  Save({.outgoing = {{.kind = Kind::kCancelTimer, .timer = "timer"}}});
  EXPECT_TRUE(Stored().empty());
  EXPECT_EQ(Save({.done = {taken}}), Now(Error::kConflict, "message"));
}

TEST_F(ActorMessageTest, TheThirdInterruptionParksAMessage) {
  const ActorMessageId id = Send(a_, "crashes");
  Send(a_, "follows");
  EXPECT_EQ(Take(a_), (Methods{"crashes", "follows"}));
  for (const int64_t least_ms : {5'000, 60'000}) {
    Interrupt();
    Wait(least_ms - 1);
    EXPECT_EQ(Take(a_), Methods());
    Wait(least_ms + 1);
    EXPECT_EQ(Take(a_), Methods{"crashes"});
  }
  Interrupt();
  Wait(86'400'000);
  EXPECT_EQ(Take(a_), Methods());
  EXPECT_EQ(machine_.MessageTotalsByType(now_)["u"].parked, 1U);
  EXPECT_EQ(Stamped(a_, ResolveMessages{"u", {{"k", id}}}), NowRemoved(1));
  EXPECT_EQ(Take(a_), Methods{"crashes"});
}

TEST_F(ActorMessageTest, AfterInterruptionsOnTwoHostsOnlyOneTakes) {
  for (const char* key : {"k1", "k2", "k3", "k4"}) Send(a_, "m", key);
  Take(a_, "k1");
  Take(b_, "k2");
  Interrupt("k1");
  Interrupt("k2");
  EXPECT_EQ(Take(a_, "k3"), Methods{"m"});
  Wait(59'999);
  EXPECT_EQ(Take(b_, "k4"), Methods());
  Wait(1);
  EXPECT_EQ(Take(b_, "k4"), Methods{"m"});
}

// Release 1.4 does the same, and the digests of all members must agree.
TEST_F(ActorMessageTest, APartlyFinishedDeliveryMarksADueRetryAsServed) {
  const ActorMessageId retry = Send(b_, "fails");
  EXPECT_EQ(Take(a_), Methods{"fails"});
  Save({.failed = {{retry, "why"}}, .finish = true});
  const ActorMessageId first = Send(a_, "first");
  Send(a_, "second");
  EXPECT_EQ(Take(a_), (Methods{"first", "second"}));
  Wait(2'000);
  Save({.done = {first}});
  EXPECT_EQ(Stored().at(0).served, now_);
}

TEST_F(ActorMessageTest, AtVersion6OnlyAnInterruptedLastRunParksAMessage) {
  Rise(kSchedulingSince);
  Send(a_, "poison");
  const ClusterTime sent = now_;
  for (const Allowance needed :
       {Allowance::kUntried, Allowance::kInterruptedOnce,
        Allowance::kInterruptedTwice, Allowance::kLastRun}) {
    const auto less = static_cast<Allowance>(static_cast<int>(needed) - 1);
    EXPECT_EQ(Take(a_, "k", less), Methods());
    EXPECT_EQ(Take(a_, "k", needed), Methods{"poison"});
    Wait(1);
    Interrupt();
  }
  EXPECT_TRUE(Stored().at(0).parked());
  EXPECT_EQ(Stored().at(0).crashes(), 4);
  EXPECT_EQ(Stored().at(0).scheduled(), sent);
}

TEST_F(ActorMessageTest, AtVersion6OnlyIndependentCrashesMakeATypeSuspect) {
  Rise(kSchedulingSince);
  const auto crash = [this](SessionId host, const std::string& key) {
    EXPECT_EQ(Take(host, key, Allowance::kInterruptedTwice).size(), 1U);
    Wait(1'000);
    Interrupt(key);
    return machine_.mailboxes().CautionOf(machine_.TypeOf("u"), now_,
                                          kSchedulingSince) != nullptr;
  };
  for (const char* key : {"k", "l", "m"}) Send(a_, "Add", key);
  EXPECT_FALSE(crash(a_, "k"));
  EXPECT_FALSE(crash(b_, "k"));
  Wait(4'000);
  EXPECT_FALSE(crash(a_, "l"));
  EXPECT_TRUE(crash(b_, "m"));
  Wait(29'000);
  EXPECT_FALSE(crash(a_, "m"));
}

TEST_F(ActorMessageTest, OneSaveCancelsAllTimersUpToALimit) {
  Rise(kSchedulingSince);
  Do(a_, Register{"u", "k", "actor", 1});
  Send(a_, "stays");
  for (size_t i = 0; i <= kCancelledTimersMax; ++i) {
    OutgoingMessage timer = Timer("m", 1'000);
    timer.timer = std::to_string(i);
    Save({.outgoing = {timer}});
  }
  const OutgoingMessage all{.kind = Kind::kCancelTimers};
  EXPECT_EQ(Save({.outgoing = {all}}).detail, kTooManyTimers);
  Save({.outgoing = {{.kind = Kind::kCancelTimer, .timer = "0"}}});
  EXPECT_EQ(Save({.outgoing = {all, Timer("later", 1)}}).error, Error::kOk);
  ASSERT_EQ(Stored().size(), 2U);
  EXPECT_EQ(Stored()[0].method, "stays");
  EXPECT_EQ(Stored()[1].method, "later");
}

TEST_F(ActorMessageTest, TakeReplacesOnlyActivationsOfHosts) {
  Do(a_, Register{"u", "lock", "other", 1});
  Do(Open("not-a-host"), Register{"u", "volatile", "actor", 1});
  Do(a_, Register{"u", "k", "actor", 1});
  for (const char* key : {"lock", "volatile", "k"}) Send(a_, "m", key);
  EXPECT_EQ(Take(b_, "lock"), Methods());
  EXPECT_EQ(Take(b_, "volatile"), Methods());
  EXPECT_EQ(Take(b_), Methods{"m"});
  EXPECT_EQ(Save({.finish = true}).error, Error::kNotOwner);
}

TEST_F(ActorMessageTest, OnlyTheCurrentTokenReadsADelivery) {
  Do(a_, Register{"u", "k", "actor", 1});
  const Revision former = TokenOf("k");
  Send(a_, "m");
  ASSERT_EQ(Take(b_), Methods{"m"});
  const ListMessages read{
      .registry = "u", .range = KeyRange::OfKey("k"), .token = former};
  EXPECT_EQ(machine_.Read(read).error, Error::kNotOwner);
}

TEST_F(ActorMessageTest, ADiscardedMessageRefusesTheWholeSave) {
  const ActorMessageId id = Send(a_, "m");
  Take(a_);
  EXPECT_EQ(Stamped(b_, ResolveMessages{"u", {{"k", id}}}), NowRemoved(0));
  EXPECT_EQ(Stamped(b_, ResolveMessages{"u", {{"k", id}}, /*discard=*/true}),
            NowRemoved(1));
  EXPECT_EQ(Save({{Timer("m", 1)}, {id}}), Now(Error::kConflict, "message"));
  EXPECT_TRUE(Stored().empty());
  EXPECT_EQ(machine_.FindRecord("u", "k"), nullptr);
}

TEST_F(ActorMessageTest, RecipientsNeedAHostedTypeAndThePermission) {
  EXPECT_EQ(Stamped(a_, SendToActor{"d", "k", "m"}),
            Now(Error::kNotFound, "type"));
  const ActorMessageId id = Send(a_, "m");
  EXPECT_EQ(Do(a_, DropRegistry{"u"}), Now(Error::kConflict, "messages"));
  Take(a_);
  const Revision by =
      Apply({.operation = TakeAdminSecret{std::string(kSecretHashBytes, 's')}})
          .revision;
  Apply({b_, ++sequence_, Sequence(),
         ChangeAccount{"anonymous", AllowAccount{{{Right::kWrite, "u", "k"}}}},
         by});
  for (const Operation& denied :
       std::vector<Operation>{SendToActor{"u", "other", "m"}, TakeMessages{"u"},
                              ResolveMessages{"u", {{"k", id}}}}) {
    EXPECT_EQ(Stamped(a_, denied).error, Error::kPermissionDenied);
  }
  EXPECT_EQ(Save({{{Kind::kSend, "u", "other", "", "m"}}}).error,
            Error::kPermissionDenied);
  EXPECT_EQ(Save({{{Kind::kSend, "u", "k2", "", "m"}}}).error, Error::kOk);
}

TEST_F(ActorMessageTest, Version4KnowsNoMessagesAndNoPatches) {
  machine_ = StateMachine();
  Rise(raft::Version(4));
  const SessionId session = Open("session-a");
  for (const Operation& operation : std::vector<Operation>{
           SendToActor{"u", "k", "m"}, TakeMessages{"u"}, ResolveMessages{"u"},
           ActFor{.nonce = "over-http", .what = SendToActor{"u", "k", "m"}},
           SaveRecord{.registry = "u", .key = "k", .base = Revision(1)},
           SaveRecord{.registry = "u", .messages = {.finish = true}}}) {
    EXPECT_EQ(Stamped(session, operation), Now(Error::kInvalid, "command"));
  }
}

TEST_F(ActorMessageTest, DigestsSnapshotsAndMemoryIncludeMessages) {
  const uint64_t memory = machine_.memory();
  StateMachine other = machine_;
  Send(a_, "m");
  other.Apply(
      machine_.applied(),
      Command{a_, sequence_, sequence_, SendToActor{"u", "k", "n"}, {}, now_});
  EXPECT_NE(machine_.digest(), other.digest());
  EXPECT_EQ(machine_.memory(),
            memory + MessageStore::BytesOf("k", Stored().front()));
  Take(a_);
  machine_.BeginSnapshot();
  const std::vector<ActorMessage> at_cut = Stored();
  Save({.done = {at_cut.front().id}, .finish = true});
  EXPECT_EQ(machine_.messages().bytes(), 0U);
  std::string bytes;
  while (machine_.TakeSlice(1024, &bytes)) {
  }
  SnapshotLoader loader;
  ASSERT_EQ(loader.Add(bytes), absl::OkStatus());
  machine_ = loader.Finish().value();
  EXPECT_EQ(Stored(), at_cut);
}

TEST(MessageStoreTest, AWaitingTimerCountsAboutItsHeapUse) {
  constexpr uint64_t kTimers = 100'000;
  const size_t before = mallinfo2().uordblks;
  MessageStore store;
  for (uint64_t i = 1; i <= kTimers; ++i) {
    store.Add(Revision(1), "user-" + std::to_string(i),
              {.id = MessageIdAt(Revision(i), 0),
               .kind = ActorMessage::Kind::kTimer,
               .source = "expire",
               .method = "Expire",
               .due = ClusterTime(
                   static_cast<int64_t>(1 + raft::Mix(1, i) % 1'000'000'000))});
  }
  const uint64_t used = (mallinfo2().uordblks - before) / kTimers;
  if (used == 0) GTEST_SKIP() << "SKIPPED: another allocator is in use";
  RecordProperty("bytes_per_timer", std::to_string(used));
  EXPECT_LE(used, 400U);
  EXPECT_GE(store.bytes() / kTimers, used - used / 10);
  EXPECT_LE(store.bytes() / kTimers, used + used / 10);
}

}  // namespace
}  // namespace raregistry::registry
