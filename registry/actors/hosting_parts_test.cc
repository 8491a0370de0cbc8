// Tests each part of ActorHosting without the others.
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/activations.h"
#include "registry/actors/batches.h"
#include "registry/actors/call_queues.h"
#include "registry/actors/deliveries.h"
#include "registry/actors/host_load.h"
#include "registry/actors/work_requests.h"

namespace raregistry::registry {
namespace {

class HostingPartTest : public testing::Test {
 protected:
  HostingPartTest() {
    env_.sessions.ids = {SessionId(1), SessionId(2), SessionId(3)};
    env_.sessions.valid_until.fill(raft::Time::Never());
  }

  // Returns the effects of this type, and discards all effects.
  template <typename Effect>
  std::vector<Effect> Take() {
    std::vector<Effect> taken;
    for (const ActorEffect& effect : std::exchange(env_.effects, {})) {
      if (const auto* one = std::get_if<Effect>(&effect)) taken.push_back(*one);
    }
    return taken;
  }

  const HostActors settings_{.host = ActorHostId(1),
                             .type = "rooms",
                             .durable = true,
                             .batches_max = 1,
                             .methods = {"add"},
                             .delivery_threads = 1,
                             .threads = 1};
  HostedType type_{settings_};
  Activation activation_{.id = ActivationId(5),
                         .host = settings_.host,
                         .key = "r",
                         .durable = true,
                         .phase = Activation::Phase::kActive};
  const HostedActor actor_{&activation_, &type_};
  ActorEnvironment env_;
};

TEST_F(HostingPartTest, APinnedActivationKeepsItsName) {
  Activations activations;
  activations.AddHost(settings_);
  Activation* actor =
      activations.Add({.host = settings_.host, .key = "r"}, &env_);
  activations.Begin(actor, SessionId(3), Revision(7), &env_);
  activations.Pin(actor, true);
  Activations::Stop(actor, ActorStopReason::kIdle, &env_);
  activations.Finish(actor, /*has_object=*/false);
  Take<ClusterRequest>();
  activations.SendReleases(&env_);
  EXPECT_TRUE(env_.effects.empty());

  activations.Pin(actor, false);
  activations.SendReleases(&env_);
  const ActivationId id(Take<ClusterRequest>().at(0).tag.id);
  activations.OnReleased(id, CommandReply{}, env_);
  EXPECT_EQ(activations.TakeErased(), std::vector{id});
  EXPECT_TRUE(activations.keys(settings_.host).empty());
}

TEST_F(HostingPartTest, CallQueuesRefuseALateCallAndReturnTheRestOfItsRound) {
  CallQueues calls;
  for (const uint32_t id : {1, 2}) {
    calls.Add(actor_, {ConnectionId(1), id},
              {.method = "add",
               .timeout = raft::Millis(id == 1 ? 1'000 : 60'000),
               .session = SessionId(9),
               .slot = id,
               .sequence = Sequence(id)},
              "", &env_);
  }
  EXPECT_EQ(calls.NextCheck(env_.now), ActivationId());
  env_.now = calls.NextDeadline();
  ASSERT_EQ(calls.NextCheck(env_.now), activation_.id);
  calls.Check(actor_, {}, &env_);
  const auto answers = Take<AnswerMessage>();
  ASSERT_EQ(answers.size(), 2U);
  EXPECT_EQ(answers[0].outcome, CallOutcome::kFull);
  EXPECT_EQ(answers[1].outcome, CallOutcome::kNoProcess);
  EXPECT_EQ(type_.load.Counts().at(1).refused, 1U);
  EXPECT_EQ(type_.load.Counts().at(1).queued, 0U);
  calls.Remove(activation_.id);
  EXPECT_EQ(calls.entries(), 0U);
}

TEST_F(HostingPartTest, FullQueuesStillAdmitTheSmallCallsOfOtherActors) {
  env_.options.queued_bytes_max = 1 << 20;
  CallQueues calls;
  uint32_t id = 0;
  const auto refused = [&](HostedActor actor, size_t bytes) {
    ++id;
    calls.Add(actor, {ConnectionId(id), id},
              {.method = "add",
               .timeout = raft::Millis(1'000),
               .session = SessionId(9),
               .slot = id,
               .sequence = Sequence(id)},
              std::string(bytes, 'x'), &env_);
    return !Take<AnswerMessage>().empty();
  };
  EXPECT_FALSE(refused(actor_, 1 << 20));
  EXPECT_TRUE(refused(actor_, 1));
  Activation other = activation_;
  other.id = ActivationId(6);
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 100; ++i) EXPECT_FALSE(refused({&other, &type_}, 100));
    EXPECT_TRUE(refused({&other, &type_}, 64 << 10));
    calls.RefuseQueue({&other, &type_}, CallOutcome::kNoProcess, "", &env_);
    Take<AnswerMessage>();
  }
}

TEST_F(HostingPartTest, AnActorsOwnTimeLetsItsQuickCallWaitLonger) {
  for (int i = 0; i < 2; ++i) type_.load.NoteRun(1, {.took = raft::Millis(90)});
  type_.load.NoteOverload(raft::Time::Never());
  const auto wait = [&](std::optional<raft::Duration> own) {
    const raft::Time now = env_.now;
    return type_.load.LatestStart(1, own, now, now + raft::Millis(200), now) -
           now;
  };
  EXPECT_EQ(wait(std::nullopt), raft::Millis(30));
  EXPECT_EQ(wait(raft::Millis(0)), raft::Millis(75));
}

TEST_F(HostingPartTest, BatchesDeferAllButNestedCallsBeyondTheLimit) {
  Batches batches;
  batches.AddHost(settings_.host);
  Activation other = activation_;
  other.id = ActivationId(6);
  EXPECT_TRUE(batches.BeginRun(actor_, &env_).first);
  EXPECT_FALSE(batches.Defer({&other, &type_}, {.nested = true}));
  EXPECT_TRUE(batches.Defer({&other, &type_}, {}));
  EXPECT_EQ(batches.NextDeferred(type_), ActivationId());
  EXPECT_TRUE(batches.EndRun(actor_, {activation_.id, {{}}}, env_.now));
  EXPECT_EQ(batches.NextDeferred(type_), other.id);
}

TEST_F(HostingPartTest, ARefusedSlowCallLeavesNoBurdenBehind) {
  Batches batches;
  batches.AddHost(settings_.host);
  batches.BeginRun(actor_, &env_);
  std::vector<Activation> others(3, activation_);
  const auto defer = [&](size_t i, int64_t ms) {
    others[i].id = ActivationId(10 + i);
    EXPECT_TRUE(
        batches.Defer({&others[i], &type_}, {.took = raft::Millis(ms)}));
  };
  defer(0, 100);
  defer(1, 2'000);
  batches.Withdraw({&others[1], &type_});
  defer(2, 150);
  defer(1, 1);
  batches.EndRun(actor_, {activation_.id, {{}}}, env_.now);
  std::vector<uint64_t> tags;
  for (const size_t i : {1, 0, 2}) {
    ASSERT_EQ(batches.NextDeferred(type_), others[i].id);
    RunBatch run;
    batches.BeginTurn({&others[i], &type_}, &run);
    tags.push_back(run.tag);
  }
  EXPECT_EQ(tags, (std::vector<uint64_t>{4'000, 100'000, 250'000}));
  EXPECT_EQ(batches.NextDeferred(type_), ActivationId());
}

TEST(ActorTimesTest, KeepSeveralMethodsAndIgnoreOneSlowRun) {
  ActorTimes times;
  int found = 0;
  for (int round = 0; round < 2; ++round) {
    for (const size_t method : {1, 5, 9, 13, 2}) {
      found += times.Find(method).has_value() ? 1 : 0;
      times.Add(method, raft::Millis(1));
    }
  }
  EXPECT_EQ(found, 4);
  EXPECT_EQ(times.Find(3), std::nullopt);
  for (const int expected : {1, 200}) {
    times.Add(1, raft::Millis(200));
    EXPECT_EQ(times.Find(1), raft::Millis(expected));
  }
}

TEST_F(HostingPartTest, AHostIsStuckOnlyWithoutAFreeThread) {
  HostCondition& condition = type_.condition;
  const std::vector<HostCondition::Handler> hung = {
      {{activation_.id, "add", env_.now}, "r", /*started=*/true}};
  env_.now = env_.now + env_.options.hung_after;
  condition.OnHandlersSeen(hung, /*has_free_thread=*/true, &env_);
  EXPECT_EQ(Take<ActorReport>().at(0).kind, ActorReport::Kind::kHung);
  EXPECT_EQ(condition.health(), HostHealth::kHealthy);

  condition.OnHandlersSeen(hung, /*has_free_thread=*/false, &env_);
  const auto reports = Take<ActorReport>();
  ASSERT_EQ(reports.size(), 1U) << "a hung handler is reported once";
  EXPECT_EQ(reports[0].kind, ActorReport::Kind::kHost);
  EXPECT_EQ(condition.WhyRefused({"other"}, true, env_.now), kHostStuck);
}

TEST(DeliveryThreadsTest, HaveRoomForMoreDeliveriesOnlyIfTheyAreShort) {
  DeliveryThreads threads(2);
  EXPECT_EQ(threads.Room(0, {}), 2U);
  EXPECT_EQ(threads.Room(2, {}), 0U);
  for (int i = 0; i < 30; ++i) threads.NoteRun(raft::Micros(100), {});
  EXPECT_EQ(threads.Room(4, {}), kTakenActorsMax - 4);

  const std::vector<ActivationId> ids = {ActivationId(9), ActivationId(8),
                                         ActivationId(7), ActivationId(6)};
  for (const ActivationId id : ids) {
    EXPECT_EQ(threads.Acquire(id), id > ids[2]);
  }
  EXPECT_EQ(threads.Room(4, {}), 0U);
  EXPECT_EQ(threads.Grant(), ActivationId());
  threads.Release(ids[0]);
  EXPECT_EQ(threads.Grant(), ids[2]);
  EXPECT_TRUE(threads.IsWaiting(ids[3]));
}

TEST(DeliveryThreadsTest, QueueAWholeOfferOnlyWhileHandlersAreQuick) {
  DeliveryThreads threads(2);
  for (const bool ordinary : {true, false, true}) {
    EXPECT_FALSE(threads.quick());
    threads.NoteSpeed(raft::Micros(10), ordinary, /*needed=*/2);
  }
  for (uint64_t id = 1; id <= kTakenActorsMax + 1; ++id) {
    EXPECT_EQ(threads.Acquire(ActivationId(id)), id <= kTakenActorsMax);
  }
  EXPECT_EQ(threads.Room(kTakenActorsMax, {}), kTakenActorsMax);
  EXPECT_EQ(threads.Room(kTakenActorsMax + 1, {}), 0U);
  threads.Release(ActivationId(1));
  threads.NoteSpeed(raft::Millis(1), /*ordinary=*/true, /*needed=*/2);
  EXPECT_EQ(threads.Grant(), ActivationId());
  EXPECT_EQ(threads.Room(kTakenActorsMax, {}), 0U);
}

TEST(DeliveryThreadsTest, ADistantHostFetchesAheadWhatItRunsDuringAFetch) {
  DeliveryThreads threads(1);
  const auto at = [](int ms) { return raft::Time() + raft::Millis(ms); };
  for (int ms = 100; ms <= 1'000; ms += 100) {
    threads.NoteRun(raft::Millis(100), at(ms));
  }
  ASSERT_TRUE(threads.Acquire(ActivationId(1)));
  EXPECT_EQ(threads.Room(1, at(680)), 3U);
  EXPECT_EQ(threads.Room(3, at(680)), 1U);
  // A delivery would wait too long behind a slow handler.
  for (int i = 0; i < 2; ++i) threads.NoteRun(raft::Millis(3'000), at(4'000));
  EXPECT_EQ(threads.Room(1, at(3'680)), 0U);
}

class HostClockTest : public HostingPartTest {
 protected:
  // The leader responds after `wait_ms`, and the host reads the response
  // `delay_ms` later. Returns whether the request was a long poll.
  bool Poll(int64_t wait_ms, int64_t delay_ms) {
    requests_.Ask(type_, 1, &env_);
    const bool is_long =
        Take<ClusterRequest>().at(0).deadline > env_.now + kChangesWaitMax;
    env_.now = env_.now + raft::Millis(wait_ms);
    CallResult page =
        ReadReply{.messages = MessagePage{.now = env_.now + offset_}};
    env_.now = env_.now + raft::Millis(delay_ms);
    requests_.OnDue(&type_, &page, &env_);
    return is_long;
  }

  WorkRequests requests_;
  raft::Duration offset_ = raft::Millis(1'000'000);
};

TEST_F(HostClockTest, LateResponsesDoNotSetItBack) {
  Poll(5, 0);
  for (const bool is_long : {true, false, true}) {
    EXPECT_EQ(Poll(5, 1'800), is_long);
    EXPECT_EQ(env_.clock_offset, offset_);
  }
}

TEST_F(HostClockTest, ALateFirstResponseIsCorrected) {
  Poll(5, 1'800);
  EXPECT_FALSE(Poll(5, 0));
  EXPECT_EQ(env_.clock_offset, offset_);
}

TEST_F(HostClockTest, FollowsAClusterTimeThatWentBack) {
  Poll(5, 0);
  offset_ = raft::Millis(990'000);
  EXPECT_TRUE(Poll(30'000, 0));
  EXPECT_FALSE(Poll(5, 0));
  EXPECT_EQ(env_.clock_offset, offset_);
  EXPECT_TRUE(Poll(30'000, 100));
  EXPECT_TRUE(Poll(30'000, 0));
}

TEST_F(HostingPartTest, DeliveriesTakeRunAndCommitAMessage) {
  Activations activations;
  CallQueues calls;
  Batches batches;
  Deliveries deliveries;
  const Deliveries::Context parts{activations, calls, batches, env_};
  activations.AddHost(settings_);
  batches.AddHost(settings_.host);
  deliveries.AddHost(settings_);
  deliveries.SetAccepting(settings_.host, true);

  CallResult offer = ReadReply{.messages = MessagePage{.due = {{.key = "r"}}}};
  deliveries.OnDue(
      &type_, &offer, [] { return false; }, parts);
  HostedActor actor;
  deliveries.OnTaken(
      &type_, CommandReply{.revision = Revision(7), .session = SessionId(3)},
      [&](HostedActor taken, Deliveries::Next) { actor = taken; }, parts);
  ASSERT_TRUE(actor);
  Activations::OnLoaded(actor.activation);
  const ActorMessageId id(4);
  CallResult read = ReadReply{
      .messages = MessagePage{.messages = {{.id = id, .method = "add"}}}};
  EXPECT_EQ(deliveries.OnRead(actor, &read, parts), Deliveries::Next::kAdvance);
  ASSERT_TRUE(deliveries.Start(actor, parts));
  EXPECT_EQ(Take<RunBatch>().at(0).requests.at(0).method, "add");

  BatchRun run{actor->id, {{}}};
  deliveries.OnRun(actor, &run, parts);
  SaveRecord save;
  deliveries.AddToSave(*actor.activation, &save);
  EXPECT_EQ(save.messages.done, std::vector{id});
  EXPECT_TRUE(actor->pinned);

  // The error that a refusal stores with the message names no key.
  Deliveries refused = deliveries;
  refused.OnSaveRefused(
      actor,
      Failure{Error::kPermissionDenied, "needs call:t:ann, has call:t:b"},
      parts);
  const CallBody end = Take<ClusterRequest>().at(0).body;
  EXPECT_EQ(std::get<SaveRecord>(std::get<Operation>(end))
                .messages.failed.at(0)
                .error,
            "the host cannot save the result: the host's account lacks call:t");

  deliveries.OnSaved(actor, parts);
  EXPECT_FALSE(actor->pinned);
}

TEST_F(HostingPartTest, OnlyTheHostSeesTheKeysInARefusal) {
  const auto explain = [&](Error error, const std::string& detail) {
    env_.now = env_.now + raft::Millis(60'000);
    std::string cause =
        type_.condition.ExplainRefusal("r", Failure{error, detail}, &env_);
    const std::vector<ActorReport> reports = Take<ActorReport>();
    EXPECT_EQ(reports.size(), cause == detail ? 0U : 1U);
    for (const ActorReport& report : reports) {
      EXPECT_NE(report.text.find(detail), std::string::npos) << report.text;
    }
    return cause;
  };
  const std::string hostile = "a:b, has needs " + std::string(kBacklogAt);
  const std::string full = std::string(kTooManyMessages) + "wait";
  EXPECT_EQ(explain(Error::kNoSpace, full + std::string(kBacklogAt) + hostile),
            full + " (see `registryctl messages list`)");
  const auto denied = [&](const Need& need) {
    return explain(Error::kPermissionDenied,
                   std::string(kWithoutSecret) +
                       WhyDenied({{Right::kCall, "t", hostile}}, need));
  };
  EXPECT_EQ(denied({Right::kCall, "t", KeyRange::OfKey("x" + hostile)}),
            "the host's account lacks call:t");
  EXPECT_EQ(denied({Right::kWrite, "t"}), "the host's account lacks write:t");
  EXPECT_EQ(denied({Right::kCluster}), "the host's account lacks a permission");
  EXPECT_EQ(explain(Error::kPermissionDenied, std::string(kWrongSecret)),
            kWrongSecret);
}

TEST_F(HostingPartTest, ARefusedActivationHidesTheHostsPermissions) {
  Activations activations;
  activations.AddHost(settings_);
  Activation* actor = activations.Add({.host = settings_.host,
                                       .key = "r",
                                       .activators = {{ConnectionId(1), 1}}},
                                      &env_);
  activations.OnRegistered(
      actor,
      Failure{Error::kPermissionDenied, "needs write:t:r, has write:t:a"},
      &env_);
  EXPECT_EQ(
      Take<AnswerMessage>().at(0).text,
      "the host cannot register the actor: the host's account lacks write:t");
}

TEST_F(HostingPartTest, OnlyTheSenderOfADeniedMessageFailsForGood) {
  const ActorResult innocent;
  const ActorResult sender{.outgoing = {{.registry = "t", .key = "ann"}}};
  // Returns the responses after the cluster has denied the batch's save.
  const auto deny = [&](std::vector<ActorResult> batch,
                        const std::string& level) {
    CallQueues calls;
    for (uint32_t i = 1; i <= batch.size(); ++i) {
      calls.Add(actor_, {ConnectionId(1), i},
                {.method = "add",
                 .timeout = raft::Millis(1'000),
                 .session = SessionId(9),
                 .slot = i,
                 .sequence = Sequence(i)},
                "", &env_);
    }
    EXPECT_TRUE(calls.FormBatch(actor_, {}, &env_));
    calls.OnRun(actor_, std::move(batch), &env_);
    calls.OnSaveRefused(
        actor_,
        Failure{Error::kPermissionDenied, "needs " + level + ":t:ann, has x"},
        &env_);
    std::string texts;
    for (const auto& answer : Take<AnswerMessage>()) texts += answer.text;
    return texts;
  };
  const std::string retryable =
      "the host cannot save the actor's state: the host's account lacks ";
  EXPECT_EQ(deny({innocent, sender}, "call"), "");  // They run again, apart.
  EXPECT_EQ(deny({sender}, "call"), std::string(kDeniedAtCommit) +
                                        "the handler's message cannot be sent: "
                                        "the host's account lacks call:t");
  EXPECT_EQ(deny({innocent}, "call"), retryable + "call:t");
  EXPECT_EQ(deny({sender}, "write"), retryable + "write:t");
}

TEST(HostLoadTest, DoubtsAGuessThatKeepsANewCallerFromRunning) {
  HostActors settings;
  settings.methods = {"work"};
  HostLoad load(settings);
  const size_t work = load.FindMethod("work");
  const SessionId slow(1);
  const SessionId newcomer(2);
  for (int i = 0; i < 20; ++i) {
    load.NoteFirstRun(work, slow, raft::Millis(2'000));
  }
  EXPECT_GT(load.FirstTime(work, newcomer, raft::Millis(5'000)), kBatchTime);
  EXPECT_EQ(load.FirstTime(work, newcomer, raft::Millis(300)), kBatchTime);
  load.NoteShed(work, newcomer);
  load.NoteShed(work, slow);
  EXPECT_EQ(load.FirstTime(work, newcomer, raft::Millis(5'000)), kBatchTime);
  EXPECT_EQ(load.FirstTime(work, slow, raft::Millis(300)), raft::Millis(2'000));
  load.NoteFirstRun(work, newcomer, raft::Millis(900));
  EXPECT_EQ(load.FirstTime(work, newcomer, {}), raft::Millis(900));
}

}  // namespace
}  // namespace raregistry::registry
