#include "registry/actors/host_meter.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/actors/actor_hosting.h"

namespace raregistry::registry {
namespace {

class HostMeterTest : public testing::Test {
 protected:
  HostMeterTest() {
    env_.options.reports = true;
    EXPECT_NE(Take(&type_.meter), "");  // A new host reports at once.
  }

  std::string Take(HostMeter* meter) {
    return meter->TakeReport(type_.settings.type, type_.condition, route_,
                             env_.now);
  }
  // Returns a report without a type if none is due.
  top::HostReport EndWindow(HostMeter* meter = nullptr) {
    env_.now = env_.now + raft::Millis(5'000);
    const std::string bytes = Take(meter != nullptr ? meter : &type_.meter);
    EXPECT_LE(bytes.size(), 2048U);
    top::HostReport report;
    EXPECT_TRUE(report.ParseFromString(bytes));
    return report;
  }
  void RunHandlers(const HostMeter::Call& call, int count, int64_t millis = 1) {
    while (count-- > 0) {
      type_.meter.NoteRun(call, raft::Millis(millis), {}, env_);
    }
  }
  void RunJob(const std::string& key, int64_t millis, int64_t waited_millis) {
    env_.clock_offset = raft::Millis(1'000'000);
    const ActorMessage message{
        .method = "Mail",
        .sent = env_.now + raft::Millis(1'000'000 - millis - waited_millis)};
    type_.meter.NoteMessage(key, message, {.took = raft::Millis(millis)}, env_);
  }
  void HangHandlers(const std::string& suffix, const std::string& method) {
    std::vector<HostCondition::Handler> handlers;
    for (int i = 9; i > 0; --i) {
      handlers.push_back({{ActivationId(i), method, raft::Time(i)},
                          std::to_string(i) + suffix});
    }
    env_.now = env_.now + raft::Millis(6'000);
    type_.condition.OnHandlersSeen(handlers, /*has_free_thread=*/false, &env_);
  }

  HostedType type_{{.host = ActorHostId(1),
                    .type = "rooms",
                    .durable = true,
                    .max_active = 1}};
  HostMeter::Route route_{LinkId(1), SessionId(3)};
  ActorEnvironment env_;
};

TEST_F(HostMeterTest, NamesAHotKeyAndASlowHandlerAmongDistinctKeys) {
  RunHandlers({"slow", "Audit"}, 2, 800);
  RunHandlers({"hot", "Put", CallSource::Program(7)}, 1'000);
  for (int i = 0; i < 3'998; ++i) RunHandlers({std::to_string(i), "Get"}, 1);
  const top::HostReport report = EndWindow();
  EXPECT_TRUE(report.troubled());
  EXPECT_EQ(report.calls_per_second(), 1'000);
  EXPECT_EQ(report.keys(0).key(), "slow");
  EXPECT_EQ(report.keys(0).handler_micros(), 800'000U);
  EXPECT_EQ(report.keys(1).key(), "hot");
  EXPECT_EQ(report.keys(1).method(), "Put");
  EXPECT_EQ(report.keys(1).caller_session(), 7U);
  EXPECT_EQ(report.keys(1).calls_per_second(), 200);
  EXPECT_EQ(report.keys(1).handler_micros(), 1'000U);
}

TEST_F(HostMeterTest, OnePauseDoesNotMakeABusyHandlerSlow) {
  RunHandlers({"k", "Put"}, 100);
  RunHandlers({"k", "Put"}, 1, 900);
  const top::HostReport report = EndWindow();
  EXPECT_EQ(report.keys_size(), 1);
  EXPECT_FALSE(report.troubled());
  RunHandlers({"k", "Put"}, 10);
  RunHandlers({"k", "Put"}, 1, 3'000);
  EXPECT_EQ(EndWindow().keys(0).handler_micros(), 3'000'000U);
}

TEST_F(HostMeterTest, ReportsTheOldestHungHandlersUntilTheyReturn) {
  HangHandlers("", "Close");
  for (const uint64_t seconds : {11, 16}) {
    const top::HostReport report = EndWindow();
    ASSERT_EQ(report.keys_size(), 4);
    EXPECT_EQ(report.keys(0).key(), "1");
    EXPECT_EQ(report.keys(0).hung_micros(), seconds * 1'000'000 - 1);
  }
  type_.condition.NoteProgress();
  type_.condition.InspectSoon(env_);
  env_.now = type_.condition.NextDeadline();
  type_.condition.OnTick(/*busy=*/false, &env_);
  const top::HostReport report = EndWindow();
  EXPECT_EQ(report.type(), "rooms");
  EXPECT_FALSE(report.troubled());
}

TEST_F(HostMeterTest, SlowJobsAreTroubleOnlyIfMessagesWait) {
  for (int i = 0; i < 9; ++i) RunJob(std::to_string(i), 3'000, 40);
  top::HostReport report = EndWindow();
  EXPECT_FALSE(report.troubled());
  EXPECT_EQ(report.keys().at(0).wait_micros(), 0U);
  RunHandlers({"slow", "Audit"}, 1, 800);
  for (int i = 0; i < 9; ++i) RunJob(std::to_string(i), 3'000, 40);
  EXPECT_EQ(EndWindow().keys().at(0).key(), "slow");
  RunJob("j", 3'000, 9'000);
  report = EndWindow();
  EXPECT_TRUE(report.troubled());
  EXPECT_EQ(report.keys().at(0).message_wait_micros(), 9'000'000U);
  RunJob("j", 3'000, 0);
  type_.meter.NoteRun({"j", "Get"}, {}, raft::Millis(2'000), env_);
  EXPECT_EQ(EndWindow().keys().at(1).wait_micros(), 2'000'000U);
}

TEST_F(HostMeterTest, MarksALongJobUnlessTheHostIsStuck) {
  EndWindow();
  for (const bool has_free_thread : {true, false}) {
    type_.condition.OnHandlersSeen(
        {{.running = {ActivationId(1), "Mail", raft::Time(0)}, .job = true},
         {.running = {ActivationId(2), "Put", raft::Time(0)}}},
        has_free_thread, &env_);
    const top::HostReport report = EndWindow();
    EXPECT_EQ(report.keys().at(1).method(), "Mail");
    EXPECT_EQ(report.keys(1).caller_session(),
              has_free_thread ? HostMeter::kMessages.ToWire() : 0);
  }
}

TEST_F(HostMeterTest, OnlyRefusalsThatContinueAreLasting) {
  using Report = top::HostReport;
  const auto refuse = [&](const HostMeter::Call& call) {
    for (int i = 0; i < 20; ++i) type_.meter.NoteRefused(call, "full", env_);
    return EndWindow().refusals();
  };
  for (const char* key : {"a", "a", "b", "b"}) {  // Two calls retry.
    EXPECT_EQ(refuse({key}), Report::BRIEF);
  }
  env_.now = env_.now + raft::Millis(11'000);
  const HostMeter::Call call{"k", "Put", CallSource::Program(7)};
  for (const auto expected : {Report::BRIEF, Report::BRIEF, Report::LASTING}) {
    EXPECT_EQ(refuse(call), expected);
  }
  EXPECT_EQ(EndWindow().refusals(), Report::BRIEF);
  EXPECT_EQ(refuse(call), Report::LASTING);  // They come in bursts.
}

TEST_F(HostMeterTest, TheLastOfManyCallersIsNotTheMainOne) {
  for (int i = 0; i < 80; ++i) {
    RunHandlers({"k", "Get", CallSource::Program(1 + i % 4)}, 1);
  }
  RunHandlers({"k", "Get", CallSource::Program(9)}, 20);
  EXPECT_EQ(EndWindow().caller_session(), 0U);
}

TEST_F(HostMeterTest, ReportsFailuresItsAgeAndItsMainCaller) {
  top::HostReport report;
  for (int window = 0; window < 3; ++window) {
    EXPECT_EQ(report.failing_size(), 0);
    for (int i = 0; i < 50; ++i) {
      const std::string key = std::to_string(i);
      RunHandlers({key, "Get", CallSource::Program(7)}, 2);
      type_.meter.NoteRun({key, "Put", CallSource::Program(8)}, {}, {}, env_,
                          {Error::kInvalid, "down", true});
    }
    report = EndWindow();
  }
  EXPECT_EQ(report.failed_per_second(), 10);
  EXPECT_EQ(report.failing().at(0).error_text(), "down");
  EXPECT_EQ(report.caller_session(), 7U);
  EXPECT_EQ(report.uptime_micros(), 15'000'000U);
}

TEST_F(HostMeterTest, TheLongestTextsLeaveRoomForTheBusiestKey) {
  const std::string text(1'000, 'x');
  const std::string method(kMethodBytesMax, 'm');
  type_.settings.type.resize(kActorTypeBytesMax, 't');
  HangHandlers(text, method);
  for (int i = 1; i <= 9; ++i) {
    RunHandlers({std::to_string(i) + text, method, HostMeter::kMessages}, i,
                i <= 3 ? 900 : 1);
  }
  type_.meter.NoteRefused({text, text}, text, env_);
  const top::HostReport report = EndWindow();
  ASSERT_GT(report.keys_size(), 7);
  EXPECT_EQ(report.keys(7).key(), "9" + text.substr(0, 95) + "...");
}

TEST_F(HostMeterTest, AnIdleHostReportsEveryMinuteAndToANewNode) {
  for (int i = 1; i <= 24; ++i) {
    EXPECT_EQ(EndWindow().type().empty(), i % 12 != 0);
  }
  route_.link = LinkId(2);
  EXPECT_EQ(EndWindow().interval_millis(), 60'000U);
  RunHandlers({"k"}, 1);
  EXPECT_EQ(EndWindow().interval_millis(), 5'000U);
}

TEST_F(HostMeterTest, InALargeFleetOnlyTroubleAndItsEndAreUrgent) {
  type_.condition.OnHostList(HostList(5'000, {.address = "h:1"}),
                             Pid{SessionId(3), 1});
  RunHandlers({"k"}, 1);
  EXPECT_EQ(EndWindow().type(), "");
  type_.meter.NoteRefused({"k"}, "full", env_);
  EXPECT_EQ(EndWindow().interval_millis(), 5'000U);
  RunHandlers({"k"}, 1);
  EXPECT_GT(EndWindow().interval_millis(), 20'000U);
}

TEST_F(HostMeterTest, CountsRefusedActivations) {
  const ActorHostId host = type_.settings.host;
  ActorHosting hosting;
  hosting.AddHost(type_.settings);
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    hosting.Activate(host, {key}, {}, &env_);
    hosting.Activate(host, {.activate = key, .retry = true}, {}, &env_);
  }
  const top::HostReport report = EndWindow(&hosting.meter(host));
  EXPECT_EQ(report.refused_per_second(), 1);
  EXPECT_TRUE(report.refusal_cause().ends_with("(max_active is 1)"));

  hosting.Settle(&env_);
  hosting.OnResponse({{RequestTag::Purpose::kRegister, env_.last_process},
                      Failure{Error::kNoSpace}},
                     &env_);
  EXPECT_EQ(EndWindow(&hosting.meter(host)).refusal_cause(),
            "the cluster has no memory or disk space left for it");
}

TEST_F(HostMeterTest, CountsEachCallOnceWhenItEnds) {
  Activation activation{
      .id = ActivationId(5), .key = "k", .phase = Activation::Phase::kActive};
  const HostedActor actor{&activation, &type_};
  CallQueues calls;
  env_.options.queue_max = 1;
  const auto add = [&](uint64_t id) {
    calls.Add(actor, {ConnectionId(id), id},
              {.method = "Put",
               .timeout = raft::Millis(1'000),
               .session = SessionId(9),
               .sequence = Sequence(id)},
              "", &env_);
  };
  for (uint64_t id = 1; id <= 6; ++id) add(id);
  top::HostReport report = EndWindow();
  EXPECT_EQ(report.calls_per_second(), 1);
  EXPECT_TRUE(report.refusal_cause().ends_with("(the limit is 1 calls)"));
  calls.Check(actor, {}, &env_);
  EXPECT_EQ(EndWindow().refusal_cause(), kActorOverloaded);

  add(7);
  ASSERT_TRUE(calls.FormBatch(actor, {}, &env_));
  env_.now = env_.now + raft::Millis(30);
  calls.OnRun(actor, {{.took = raft::Millis(10)}}, &env_);
  calls.Complete(actor, &env_);
  report = EndWindow();
  EXPECT_EQ(report.keys(0).caller_session(), 9U);
  EXPECT_EQ(report.keys(0).handler_micros(), 10'000U);
  EXPECT_EQ(report.keys(0).wait_micros(), 20'000U);
}

}  // namespace
}  // namespace raregistry::registry
