// The life of an ActorHost: options, hooks, draining and destruction.
#include <raregistry/actors.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <latch>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "gtest/gtest.h"
#include "net/library/actors_for_tests.h"
#include "net/library/server_for_tests.h"

namespace raregistry {
namespace {

class ActorHostTest : public testing::Test {
 protected:
  Options Reporting() {
    Options options = InMemory();
    options.report = reports_.Sink();
    return options;
  }
  template <bool kDurable = true>
  ActorType<std::string, kDurable> Observed() {
    return Notes<kDurable>()
        .Write("block",
               [this](auto& notes, auto&) {
                 entered_.Put("");
                 return notes += resume_.Take();
               })
        .OnStop([this](auto&, auto&, StopReason why) { stops_.Put(why); });
  }

  Channel<Error> reports_;
  Channel<StopReason> stops_;
  Channel<std::string> entered_, resume_;
  Responses responses_;
  Client cluster_{Reporting()};
  Actors actors_{cluster_, "notes"};
};

TEST_F(ActorHostTest, HooksSurroundEachActivationOfAnIdleActor) {
  Channel<std::string> events;
  auto type = Notes();
  type.OnStart([&](auto& notes, auto& actor) {
    EXPECT_EQ(actor.call_id, "");
    events.Put("start " + notes);
  });
  type.OnStop([&](auto& notes, auto& actor, StopReason why) {
    EXPECT_EQ(why, StopReason::kIdle);
    EXPECT_EQ(cluster_.Unique("notes").Lookup(actor.key)->token, actor.token);
    events.Put("stop " + notes);
  });
  const ActorHost host =
      actors_.Host(type, {.idle = std::chrono::milliseconds(100)});
  for (const std::string before : {"", "a"}) {
    ASSERT_EQ(TextOf(actors_.Call("k", "add", "a")), before + "a");
    EXPECT_EQ(events.Take(), "start " + before);
    EXPECT_EQ(events.Take(), "stop " + before + "a");
  }
  PollUntil([&] { return !cluster_.Unique("notes").Lookup("k"); });
  EXPECT_EQ(host.active(), 0U);
}

TEST_F(ActorHostTest, ExceptionsOfHooksReachTheCallerOrTheReport) {
  auto type = Notes();
  type.OnStart([](auto&, auto& actor) {
    if (actor.key == "bad") throw std::runtime_error("no database");
  });
  type.OnStop([](auto&, auto&, auto) { throw std::runtime_error("no disk"); });
  ActorHost host = actors_.Host(type);
  EXPECT_TRUE(Has(actors_.Call("bad", "add", "a").error(), Code::kUnavailable,
                  "no database"));
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "no database"));
  EXPECT_EQ(Records(cluster_, "notes").Load("bad")->value, "");
  EXPECT_EQ(TextOf(actors_.Call("good", "get")), "");
  EXPECT_TRUE(Has(host.Drain(), Code::kOk));
  EXPECT_TRUE(
      Has(reports_.Take(), Code::kInvalid,
          R"(stop hook of the actor "good" of the type "notes": no disk)"));
}

TEST_F(ActorHostTest, MistakesAreReported) {
  const auto expect = [this](ActorHost host, const std::string& cause) {
    EXPECT_TRUE(Has(reports_.Take(), Code::kInvalid, cause));
    EXPECT_TRUE(Has(host.error(), Code::kInvalid, cause));
    EXPECT_TRUE(Has(host.Drain(), Code::kOk));
  };
  const auto nothing = [](auto&, auto&) {};
  expect(actors_.Host(Notes().Write("get", nothing)), "defined twice");
  expect(actors_.Host(Notes().Write("", nothing)), "1 to 64 bytes");
  expect(actors_.Host(Notes(), {.idle = {}}), "HostOptions::idle");
  expect(actors_.Host(Notes(), {.threads = 0}), "HostOptions::threads");
  expect(actors_.Host(Notes(), {.max_active = 0}), "HostOptions::max_active");
  expect(Actors(cluster_, std::string(250, 't')).Host(Notes()), "249");
  Options options = Reporting();
  options.actor_lease = {};
  Client invalid(options);
  expect(Actors(invalid, "notes").Host(Notes()), "Options::actor_lease");

  const Held held = cluster_.Duplicate("notes").Hold("k");
  const ActorHost host = actors_.Host(Notes());
  EXPECT_NE(reports_.Take().message.find("must be unique"), std::string::npos);
}

TEST_F(ActorHostTest, AnEmptyHostHostsNothing) {
  ActorHost host;
  EXPECT_TRUE(Has(host.error(), Code::kNotFound));
  EXPECT_EQ(host.active(), 0U);
  EXPECT_TRUE(Has(host.Drain(), Code::kOk));
}

TEST_F(ActorHostTest, AFullHostLeavesActorsToOthers) {
  Client other(InMemory());
  const ActorHost small = actors_.Host(Notes(), {.max_active = 1});
  const ActorHost large =
      Actors(other, "notes")
          .Host(Notes(), {.idle = std::chrono::milliseconds::max(),
                          .threads = SIZE_MAX,
                          .max_active = 19,
                          .moves_per_second = SIZE_MAX});
  // Host does not wait, and a caller keeps its list of hosts for a second.
  PollUntil([&] {
    return small.error().code == Code::kOk && large.error().code == Code::kOk;
  });
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(TextOf(actors_.Call(std::to_string(i), "get")), "");
  }
  EXPECT_EQ(small.active(), 1U);
  EXPECT_EQ(large.active(), 19U);
}

TEST_F(ActorHostTest, OnlyDurableActorsMakeRoom) {
  const ActorHost host = actors_.Host(Notes(), {.max_active = 1});
  for (const char* key : {"a", "b", "c", "a"}) {
    EXPECT_EQ(TextOf(actors_.Call(key, "get")), "");
  }
  Actors others(cluster_, "volatile");
  const ActorHost other = others.Host(Notes<false>(), {.max_active = 1});
  EXPECT_EQ(TextOf(others.Call("a", "get")), "");
  EXPECT_FALSE(others.Call("b", "get", "", std::chrono::milliseconds(100)));
}

TEST_F(ActorHostTest, ANestedCallEndsAtItsCallersDeadline) {
  Options options = InMemory();
  options.timeout = std::chrono::hours(1);
  Client patient(options);
  const ActorHost host = actors_.Host(Notes().Write("ask", [&](auto&, auto&) {
    const auto response = Actors(patient, "unhosted").Call("k", "get");
    entered_.Put(response ? "succeeded" : "failed");
  }));
  ASSERT_EQ(TextOf(actors_.Call("k", "get")), "");
  actors_.CallThen("k", "ask", "", responses_.Sink(), std::chrono::seconds(1));
  EXPECT_EQ(entered_.Take(), "failed");
}

// Three types share the ten seconds for which the host list must be stable.
TEST_F(ActorHostTest, AHandlersRefusalIsReturnedReportedAndCounted) {
  ActorHost host = actors_.Host(Notes().Write(
      "pay\"", [](auto&, auto&) { throw std::runtime_error("no funds"); }));
  EXPECT_EQ(actors_.Call("k", "pay\"").error().refusal, "no funds");
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting,
                  R"("k" of the type "notes" failed: no funds)"));
  EXPECT_FALSE(actors_.Call("k", "other").error().refusal);
  EXPECT_FALSE(
      actors_.Call("k", "add", std::string(70'000, 'x')).error().refusal);
  EXPECT_TRUE(actors_.Call("k", "add"));
  const MethodStats add = host.Stats().at(1);
  EXPECT_EQ(std::tuple(add.method, add.succeeded, add.failed, add.queued),
            std::tuple("add", 1U, 1U, 0U));
  EXPECT_NE(host.Metrics().find(
                R"(_bucket{type="notes",method="pay\"",le="+Inf"} 1)"),
            std::string::npos);
  EXPECT_TRUE(Has(host.Drain(), Code::kOk));
  EXPECT_EQ(host.Metrics(), "");
}

TEST_F(ActorHostTest, AStuckHostSaysSoAndPassesOnAWaitingCall) {
  std::latch hooks(1);
  const ActorHost stuck =
      actors_.Host(Observed().OnStop([&](auto&, auto&, auto) { hooks.wait(); }),
                   {.threads = 1});
  EXPECT_TRUE(actors_.Call("other", "add", "a"));
  actors_.CallThen("hung", "block", "", responses_.Sink());
  entered_.Take();
  Client second(InMemory());
  const ActorHost healthy = Actors(second, "notes").Host(Notes());
  EXPECT_EQ(TextOf(actors_.Call("other", "add", "b")), "ab");
  EXPECT_TRUE(
      Has(reports_.Take(), Code::kWaiting, R"("block" to the actor "hung")"));
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "takes no new actors"));
  hooks.count_down();
  resume_.Put("c");
  EXPECT_EQ(TextOf(responses_.Take()), "c");
}

TEST_F(ActorHostTest, HandlersThatWaitForAHungActorLetOtherMethodsPass) {
  const ActorHost host =
      actors_.Host(Observed().Read("ask", [this](auto&, auto&) {
        entered_.Put("");
        return TextOf(actors_.Call("hub", "get"));
      }));
  actors_.CallThen("hub", "block", "", {});
  entered_.Take();
  for (int i = 0; i < 300; ++i) {
    actors_.CallThen(std::to_string(i), "ask", "", responses_.Sink());
  }
  for (int i = 0; i < 127; ++i) entered_.Take();
  EXPECT_TRUE(actors_.Call("other", "get"));
  resume_.Put("a");
  for (int i = 0; i < 300; ++i) EXPECT_EQ(TextOf(responses_.Take()), "a");
}

TEST_F(ActorHostTest, CallsWithoutACallbackAreCompletedOrReportedAtExit) {
  const ActorHost host = actors_.Host(Notes());
  EXPECT_TRUE(actors_.Call("k", "get"));
  {
    Client leaving(Reporting());
    for (const char* text : {"a", "b"}) {
      Actors(leaving, "notes").CallThen("k", "add", text, {});
    }
    Actors(leaving, "unhosted").CallThen("k", "add", "", {});
  }
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "ab");
  EXPECT_TRUE(Has(reports_.Take(), Code::kWaiting, "unhosted"));
}

TEST_F(ActorHostTest, TheLastHostsStopHookDoesNotWaitForAnotherHost) {
  ActorHost host = actors_.Host(Notes().OnStop([this](auto&, auto&, auto) {
    responses_.Put(actors_.Call("lobby", "add", "", std::chrono::hours(1)));
  }));
  EXPECT_TRUE(actors_.Call("k", "get"));
  host = {};
  EXPECT_TRUE(Has(responses_.Take().error(), Code::kNotFound));
}

TEST_F(ActorHostTest, CallEachFreesItsThreadAndThreadsHaveNames) {
  const ActorHost host = actors_.Host(
      Notes().Read("both",
                   [this](auto&, auto&) {
                     std::array<char, 16> name{};
                     pthread_getname_np(pthread_self(), name.data(),
                                        name.size());
                     const auto all = actors_.CallEach(
                         "add", {{"a", "1"}, {"", ""}, {"b", "2"}});
                     EXPECT_TRUE(Has(all[1].error(), Code::kInvalid));
                     return name.data() + TextOf(all[0]) + TextOf(all[2]);
                   }),
      {.threads = 1});
  EXPECT_EQ(TextOf(actors_.Call("k", "both")), "rareg-actor12");
}

TEST(ActorIdTest, CallIdsDifferBetweenClustersInMemory) {
  const auto first_id = [] {
    Client cluster(InMemory());
    const Actors actors(cluster, "t");
    const ActorHost host = actors.Host(
        Notes().Read("id", [](auto&, auto&, const ActorContext& context) {
          return std::string(
              context.call_id.substr(0, context.call_id.find('-')));
        }));
    return TextOf(actors.Call("k", "id"));
  };
  EXPECT_NE(first_id(), first_id());
}

TEST_F(ActorHostTest, VolatileActorsMoveOnlyOnRequest) {
  const ActorHost hosts[] = {
      Actors(cluster_, "stays").Host(Notes<false>()),
      Actors(cluster_, "pinned").Host(Notes(), {.moves_per_second = 0}),
      Actors(cluster_, "moves")
          .Host(Observed<false>(), {.move_volatile = true})};
  for (const char* type : {"stays", "pinned", "moves"}) {
    for (int i = 0; i < 200; ++i) {
      Actors(cluster_, type)
          .CallThen(std::to_string(i), "get", "", responses_.Sink());
    }
    for (int i = 0; i < 200; ++i) ASSERT_EQ(TextOf(responses_.Take()), "");
  }
  Client other(InMemory());
  const ActorHost added[] = {Actors(other, "stays").Host(Notes<false>()),
                             Actors(other, "pinned").Host(Notes()),
                             Actors(other, "moves").Host(Observed<false>())};
  for (int i = 0; i < 40; ++i) EXPECT_EQ(stops_.Take(), StopReason::kRebalance);
  EXPECT_EQ(hosts[0].active(), 200U);
  EXPECT_EQ(hosts[1].active(), 200U);
}

TEST_F(ActorHostTest, ADrainFinishesTheBatchAndPassesOnTheRest) {
  Client other(InMemory());
  ActorHost old = Actors(other, "notes").Host(Observed());
  actors_.CallThen("k", "block", "", responses_.Sink());
  entered_.Take();
  actors_.CallThen("k", "add", "b", responses_.Sink());
  EXPECT_TRUE(Has(old.Drain(std::chrono::milliseconds(10)), Code::kUnavailable,
                  "still draining"));
  resume_.Put("a");
  EXPECT_TRUE(Has(old.Drain(), Code::kOk));
  EXPECT_TRUE(Has(old.error(), Code::kUnavailable, "drained"));
  EXPECT_EQ(stops_.Take(), StopReason::kShutdown);
  EXPECT_EQ(*cluster_.Unique("notes").CountAll(), 0U);
  EXPECT_EQ(TextOf(responses_.Take()), "a");
  const ActorHost next = actors_.Host(Notes());
  EXPECT_EQ(TextOf(responses_.Take()), "ab");
}

TEST_F(ActorHostTest, ABlockedHandlerDoesNotKeepOtherActorsFromStopping) {
  ActorHost host = actors_.Host(Observed(), {.threads = 1});
  ASSERT_EQ(TextOf(actors_.Call("idle", "get")), "");
  actors_.CallThen("busy", "block", "", responses_.Sink());
  entered_.Take();
  EXPECT_TRUE(Has(host.Drain(std::chrono::seconds(0)), Code::kUnavailable));
  EXPECT_EQ(stops_.Take(), StopReason::kShutdown);
  resume_.Put("a");
  EXPECT_EQ(TextOf(responses_.Take()), "a");
}

TEST_F(ActorHostTest, AVolatileActorMayWaitForAThreadLongerThanALease) {
  Options options = InMemory();
  options.lease = std::chrono::seconds(2);
  Client other(options);
  const ActorHost host =
      Actors(other, "notes").Host(Observed<false>(), {.threads = 1});
  actors_.CallThen("busy", "block", "", nullptr);
  entered_.Take();
  actors_.CallThen("next", "add", "b", responses_.Sink());
  std::this_thread::sleep_for(options.lease + std::chrono::milliseconds(200));
  resume_.Put("a");
  EXPECT_EQ(TextOf(responses_.Take()), "b");
}

TEST_F(ActorHostTest, AHandlerMayDestroyItsHost) {
  ActorHost host;
  host =
      actors_.Host(Observed().Write("end", [&](auto&, auto&) { host = {}; }));
  EXPECT_EQ(TextOf(actors_.Call("k", "end")), "");
  EXPECT_EQ(stops_.Take(), StopReason::kShutdown);
}

TEST_F(ActorHostTest, TheClientWaitsForAHandlerAndSaysSo) {
  Options options = InMemory();
  options.report = [this](const Error& error) { resume_.Put(error.message); };
  std::optional<Client> other(options);
  const ActorHost host = Actors(*other, "notes").Host(Observed());
  actors_.CallThen("k", "block", "", responses_.Sink());
  entered_.Take();
  other.reset();
  EXPECT_NE(responses_.Take()->find("a handler or hook of the actor type"),
            std::string::npos);
}

TEST_F(ActorHostTest, AHostSurvivesARestartAndTheLossOfItsSession) {
  ServerForTests server;
  server.Stop();
  Options options = InMemory();
  options.endpoints = server.endpoint();
  Client cluster(options);
  const Actors actors(cluster, "notes");
  const ActorHost host = actors.Host(Observed());
  EXPECT_TRUE(Has(host.error(), Code::kWaiting));
  server.Start();
  EXPECT_EQ(TextOf(actors.Call("k", "add", "a")), "a");
  server.EndHolders("notes.hosts", "host");
  EXPECT_EQ(TextOf(actors.Call("k", "add", "b")), "ab");
  EXPECT_EQ(stops_.Take(), StopReason::kLost);
  server.Stop();
  server.Start();
  EXPECT_EQ(TextOf(actors.Call("k", "add", "c")), "abc");
}

// Returns "PEER/CLIENT". Both ports are free once the two nodes have stopped.
std::string UnusedAddresses() {
  const std::string peer = ServerForTests().endpoint();
  std::string client = peer;
  while (client == peer) client = ServerForTests().endpoint();
  return peer + "/" + client;
}

// `order` is a permutation of "chm", for the Client, the host and the Member.
void DestroyInOrder(const std::string& order) {
  std::optional<Member> member(
      MemberOptions{.cluster = "1=" + UnusedAddresses(),
                    .data_dir = testing::TempDir() + "/" + order,
                    .settings = {{"election_ms", "200"},
                                 {"heartbeat_ms", "20"},
                                 {"founding_wait_ms", "0"}}});
  ASSERT_TRUE(member->Wait()) << member->error();
  std::optional<Client> cluster(
      Options{.timeout = std::chrono::milliseconds(500)});
  const Actors actors(*cluster, "notes");
  const auto stops = std::make_shared<std::atomic<int>>(0);
  ActorHost host = actors.Host(
      Notes().OnStop([stops, actors](auto&, auto&, auto) { ++*stops; }));
  ASSERT_EQ(TextOf(actors.Call("k", "add", "a", std::chrono::seconds(20))),
            "a");
  for (const char next : order) {
    if (next == 'm') {
      member.reset();
      continue;
    }
    if (next == 'c') cluster.reset();
    if (next == 'h') host = {};
    EXPECT_EQ(*stops, 1);
    EXPECT_EQ(stops.use_count(), 1) << "the hook was not destroyed";
    EXPECT_NE(host.error().code, Code::kOk);
  }
  EXPECT_TRUE(
      Has(actors.Call("k", "get").error(), Code::kUnavailable, "destroyed"));
  EXPECT_TRUE(
      Has(actors.Host(Notes()).error(), Code::kUnavailable, "destroyed"));
}

TEST(ActorEndTest, EveryOrderOfDestructionStopsEachActorOnce) {
  for (const char* order : {"hcm", "hmc", "chm", "cmh", "mhc", "mch"}) {
    SCOPED_TRACE(order);
    DestroyInOrder(order);
  }
}

TEST(ActorEndTest, AnOpenCallEndsWithItsClient) {
  int calls = 0;
  {
    Client cluster(InMemory());
    Actors(cluster, "notes").CallThen("k", "get", "", [&](const auto& result) {
      EXPECT_TRUE(Has(result.error(), Code::kUnavailable, "destroyed"));
      ++calls;
    });
  }
  EXPECT_EQ(calls, 1);
}

void ExitWhileActorsRun() {
  Client cluster(InMemory());
  const Actors actors(cluster, "notes");
  const ActorHost host = actors.Host(Notes());
  for (int i = 0; i < 2000; ++i) {
    actors.CallThen(std::to_string(i), "add", "a", nullptr);
  }
  PollUntil([&] { return host.active() > 0; });
  std::exit(7);
}

void ExitFromAHandler() {
  static Client cluster(
      {.endpoints = "memory:exit", .timeout = std::chrono::milliseconds(500)});
  const Actors actors(cluster, "notes");
  static const ActorHost host =
      actors.Host(Notes().Write("exit", [](auto&, auto&) { std::exit(7); }));
  actors.CallThen("k", "exit", "", nullptr, std::chrono::seconds(20));
  pause();
}

TEST(ActorEndTest, ExitNeitherHangsNorCrashes) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(ExitWhileActorsRun(), testing::ExitedWithCode(7), "");
  EXPECT_EXIT(ExitFromAHandler(), testing::ExitedWithCode(7), "");
}

TEST_F(ActorHostTest, AForkedChildLeavesTheHostAlone) {
  ActorHost host = actors_.Host(Notes<false>());
  ASSERT_EQ(TextOf(actors_.Call("k", "add", "a")), "a");
  const pid_t child = fork();
  if (child == 0) {
    for (const Error& error :
         {host.error(), host.Drain(), actors_.Call("k", "get").error(),
          actors_.Host(Notes()).error(), actors_.Cancel("k", 1),
          actors_.SendWithId("k", "add").error(),
          Records(cluster_, "notes").Load("k").error()}) {
      if (!Has(error, Code::kUnavailable, "fork")) _exit(1);
    }
    host = {};
    _exit(0);
  }
  int status = -1;
  waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(TextOf(actors_.Call("k", "get")), "a");
}

}  // namespace
}  // namespace raregistry
