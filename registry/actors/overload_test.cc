// Simulates callers, one host and its threads under lasting overload. The
// cluster is a model that accepts every command.
#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "registry/actors/activations.h"
#include "registry/actors/actor_calls.h"
#include "registry/actors/batch_execution.h"

namespace raregistry::registry {
namespace {

using raft::Duration;
using raft::Millis;
using raft::Time;

constexpr Time At(int64_t ms) { return Time(ms * 1'000); }

// The method's name is the handler's duration in milliseconds.
struct Sleeper : ActorObject {
  ActorResult Load(std::string_view /*bytes*/) override { return {}; }
  ActorResult Encode() override { return {}; }
  ActorResult Start() override { return {}; }
  ActorResult Handle(const ActorRequest& request) override {
    starts.emplace_back(std::stoull(*request.text), now);
    now = now + Millis(std::stoi(request.method));
    return {};
  }
  void Stop(ActorStopReason /*reason*/) override {}
  Time Now() override { return now; }
  Time now;
  std::vector<std::pair<uint64_t, Time>> starts;
};

class Overload {
 public:
  static constexpr int kThreads = 16;
  struct Call {
    Time start;
    Time deadline;
    Time end;
    MessageDone done;
    int runs = 0;
  };

  explicit Overload(int callers = 1, uint64_t max_active = 100'000)
      : callers_(callers) {
    uint64_t session = 3;
    host_env_.sessions.ids.fill(SessionId(session));
    host_env_.sessions.valid_until.fill(Time::Never());
    host_.OnTick(&host_env_);
    host_.AddHost({.host = ActorHostId(1),
                   .type = "t",
                   .durable = true,
                   .max_active = max_active});
    for (Caller& caller : callers_) {
      caller.env.sessions = host_env_.sessions;
      caller.env.sessions.ids.fill(SessionId(++session));
    }
  }

  void Start(int key, int handler_ms, Duration timeout = Millis(5'000)) {
    const size_t id = calls_.size();
    Caller& caller = callers_[id % callers_.size()];
    calls_.push_back({now_, now_ + timeout});
    caller.calls.Start({.message = MessageId(id),
                        .registry = "t",
                        .key = std::to_string(key),
                        .text = std::to_string(id),
                        .deadline = now_ + timeout,
                        .method = std::to_string(handler_ms)},
                       &caller.env);
  }
  void RunUntil(Time end) {
    while (now_ < end) Step();
  }
  void SetCommitTime(Duration time) { commit_time_ = time; }
  const std::vector<Call>& calls() const { return calls_; }
  int64_t Count(Error error, Time from = Time(),
                Time to = Time::Never()) const {
    return std::ranges::count_if(calls_, [&](const Call& call) {
      return call.done.error == error && call.end > from && call.end <= to;
    });
  }

 private:
  struct Caller {
    ActorEnvironment env;
    ActorCalls calls;
  };

  void Step() {
    host_env_.now = now_ = now_ + Millis(1);
    if (host_.NextDeadline(host_env_) <= now_) host_.OnTick(&host_env_);
    for (Caller& caller : callers_) {
      caller.env.now = now_;
      caller.calls.OnTick(&caller.env);
    }
    while (!events_.empty() && events_.begin()->first <= now_) {
      events_.extract(events_.begin()).mapped()();
    }
    for (Caller& caller : callers_) {
      caller.calls.Settle(&caller.env);
      for (const auto& effect : std::exchange(caller.env.effects, {})) {
        OnCallerEffect(&caller, effect);
      }
    }
    host_.Settle(&host_env_);
    for (const auto& effect : std::exchange(host_env_.effects, {})) {
      OnHostEffect(effect);
    }
    for (; busy_ < kThreads && !batches_.empty(); batches_.pop_front()) {
      Execute(batches_.front());
    }
  }

  void OnCallerEffect(Caller* caller, const ActorEffect& effect) {
    if (const auto* done = std::get_if<MessageDone>(&effect)) {
      Call& call = calls_[done->message.value()];
      call.done = *done;
      call.end = now_;
      if (done->error != Error::kOutcomeUnknown) {
        EXPECT_EQ(call.runs, done->error == Error::kOk ? 1 : 0);
      }
    } else if (const auto* request = std::get_if<ClusterRequest>(&effect)) {
      caller->calls.OnResponse(Apply(*request), &caller->env);
    } else if (const auto* link = std::get_if<SetActorLink>(&effect)) {
      if (link->open) caller->calls.OnLink(HostOpened{"a"}, &caller->env);
    } else {
      const CallRequest& sent = std::get<SendActorRequest>(effect).request;
      const CallTicket ticket{ConnectionId(caller - callers_.data()), sent.id};
      if (!sent.actor.has_value()) {
        host_env_.Answer(ticket, CallOutcome::kNoProcess);  // a ping
      } else if (!sent.actor->activate.empty()) {
        host_.Activate(ActorHostId(1), sent.actor->activate, ticket, &host_env_,
                       sent.actor->retry);
      } else {
        host_.OnRequest(ticket, sent.process, *sent.actor, sent.text,
                        &host_env_);
      }
    }
  }

  void OnHostEffect(const ActorEffect& effect) {
    if (const auto* answer = std::get_if<AnswerMessage>(&effect)) {
      events_.emplace(now_ + Millis(1), [this, sent = *answer] {
        Caller& caller = callers_[sent.ticket.connection.value()];
        caller.calls.OnLink(MessageAnswered{"a", MessageId(sent.ticket.id),
                                            sent.outcome, sent.text},
                            &caller.env);
      });
    } else if (const auto* request = std::get_if<ClusterRequest>(&effect)) {
      events_.emplace(now_ + commit_time_, [this, sent = *request] {
        host_.OnResponse(Apply(sent), &host_env_);
      });
    } else if (const auto* stop = std::get_if<RunStop>(&effect)) {
      host_.OnStopRun(stop->activation);
    } else {
      batches_.push_back(std::get<RunBatch>(effect));
    }
  }

  void Execute(const RunBatch& batch) {
    Sleeper object;
    object.now = now_;
    const BatchRun run = ExecuteBatch(batch, &object);
    for (const auto& [id, time] : object.starts) {
      ++calls_[id].runs;
      ASSERT_TRUE(time <= calls_[id].deadline) << "an expired call started";
      uint64_t& last = last_started_[{batch.key, id % callers_.size()}];
      ASSERT_LE(std::exchange(last, id), id) << "calls were reordered";
    }
    ++busy_;
    events_.emplace(object.now, [this, run] {
      --busy_;
      host_.OnBatchRun(BatchRun(run), &host_env_);
    });
  }

  ClusterResponse Apply(const ClusterRequest& request) {
    const SessionId session = host_env_.sessions.ids[kHostSession];
    if (const auto* command = std::get_if<Operation>(&request.body)) {
      const Pid process{session, request.tag.id};
      CommandReply reply;
      if (const auto* name = std::get_if<Register>(command)) {
        reply.current = names_[name->key] = {process, name->value, Revision(1)};
      } else if (std::holds_alternative<EndProcess>(*command)) {
        std::erase_if(names_,
                      [&](auto& one) { return one.second.pid == process; });
      }
      return {request.tag, reply};
    }
    ReadReply reply{.hosts = {{session, "a"}}};
    const auto* lookup =
        std::get_if<Lookup>(&std::get<ReadOperation>(request.body));
    if (lookup != nullptr && lookup->registry != "t") {
      reply.registrations = {
          {{session, kFirstActorProcess}, std::string("host")}};
    } else if (lookup != nullptr && names_.contains(lookup->key)) {
      reply.registrations = {names_[lookup->key]};
    }
    return {request.tag, reply};
  }

  Time now_;
  Duration commit_time_ = Millis(4);
  std::multimap<Time, std::function<void()>> events_;
  std::vector<Caller> callers_;
  std::vector<Call> calls_;
  ActorEnvironment host_env_;
  Activations host_;
  std::deque<RunBatch> batches_;
  int busy_ = 0;
  std::map<std::string, Registration> names_;
  std::map<std::pair<std::string, size_t>, uint64_t> last_started_;
};

void ExpectUsefulWork(int handler_ms, int keys, int callers, double load) {
  SCOPED_TRACE(testing::Message() << handler_ms << " ms, " << keys << " keys, "
                                  << callers << " callers, load " << load);
  const double capacity = 1.0 * std::min(keys, Overload::kThreads) / handler_ms;
  Overload run(callers);
  for (int ms = 0, started = 0; ms < 40'000; run.RunUntil(At(++ms))) {
    while (started < load * capacity * ms)
      run.Start(started++ % keys, handler_ms);
  }
  EXPECT_GE(run.Count(Error::kOk, At(30'000)), 0.8 * capacity * 10'000);
  run.RunUntil(At(45'000));
  // The host cannot yet refuse a call whose batch is waiting for a thread.
  if (keys <= Overload::kThreads) {
    EXPECT_LE(run.Count(Error::kOutcomeUnknown), run.calls().size() / 100);
  }
  run.Start(0, handler_ms);
  run.RunUntil(At(45'020 + handler_ms));
  EXPECT_EQ(run.Count(Error::kOk, At(45'000)), 1);
}

TEST(OverloadTest, UsefulWorkContinuesAndLatencyRecovers) {
  for (const double load : {1.2, 2.0, 10.0}) {
    for (const int callers : {1, 7}) {
      ExpectUsefulWork(1, 1, callers, load);
      ExpectUsefulWork(100, 1, callers, load);
      ExpectUsefulWork(100, 500, callers, load);
    }
  }
}

TEST(OverloadTest, ABurstCompletesWhatFitsAndRefusesTheRest) {
  Overload run;
  for (int i = 0; i < 60; ++i) run.Start(0, 100);
  run.RunUntil(At(4'999));
  EXPECT_GE(run.Count(Error::kOk), 45);
  EXPECT_EQ(run.Count(Error::kOk) + run.Count(Error::kUnavailable), 60);
  EXPECT_NE(run.calls().back().done.text.find("overloaded"), std::string::npos);
}

TEST(OverloadTest, APatientCallSurvivesTheRefusalOfOthers) {
  Overload run;
  for (int i = 0; i < 400; ++i) run.Start(0, 100);
  run.Start(0, 100, Millis(10'000));
  run.RunUntil(At(10'000));
  EXPECT_EQ(run.calls().back().done.error, Error::kOk);
}

TEST(OverloadTest, AHungActorRefusesItsQueueBeforeTheDeadline) {
  Overload run;
  run.Start(0, 1'000'000);
  run.RunUntil(At(100));
  for (int i = 0; i < 100; ++i) run.Start(0, 1);
  run.RunUntil(At(5'099));
  EXPECT_EQ(run.Count(Error::kUnavailable), 100);
}

TEST(OverloadTest, ASlowClusterIsNotCalledOverload) {
  Overload run;
  run.Start(0, 1);
  run.RunUntil(At(100));
  run.SetCommitTime(Millis(3'000));
  run.Start(0, 1);
  run.RunUntil(At(200));
  run.Start(0, 1, Millis(1'000));
  run.RunUntil(At(1'199));
  EXPECT_NE(run.calls().back().done.text.find("cluster"), std::string::npos);
}

TEST(OverloadTest, AQuickCallDoesNotWaitForALaterCallOfASlowMethod) {
  Overload run;
  for (const int handler_ms : {1'000, 1, 1'000}) run.Start(0, handler_ms);
  run.RunUntil(At(1'100));
  EXPECT_EQ(run.Count(Error::kOk), 2);
}

TEST(OverloadTest, AnIdleActorStartsACallThatSeemsTooSlow) {
  Overload run;
  for (int i = 0; i < 3; ++i) run.Start(0, 1'000);
  run.RunUntil(At(4'000));
  run.Start(0, 1'000, Millis(10));
  run.RunUntil(At(4'010));
  EXPECT_EQ(run.calls().back().runs, 1);
}

TEST(OverloadTest, IdleActorsMakeRoomForNewOnes) {
  Overload run(/*callers=*/1, /*max_active=*/50);
  for (int key = 0; key < 500; ++key) run.Start(key, 1);
  run.RunUntil(At(5'000));
  EXPECT_EQ(run.Count(Error::kOk), 500);
}

}  // namespace
}  // namespace raregistry::registry
