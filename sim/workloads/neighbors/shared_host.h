// SharedHost hosts durable actors on a limited number of threads. It gives them
// to batches through ServerSlots, as the client library does.
#ifndef RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_SHARED_HOST_H_
#define RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_SHARED_HOST_H_

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "registry/actors/batch_execution.h"
#include "registry/program/server_slots.h"
#include "sim/workloads/neighbors/neighbor.h"

namespace raregistry::sim {

inline constexpr char kHostAccount[] = "host";
inline constexpr char kNewerMethod[] = "newer";  // see SharedHost::Upgrade
inline constexpr char kMissingMethod[] = "missing";
// A request may end with one of these.
inline constexpr char kThrowsError[] = " throws";
inline constexpr char kKillsHost[] = " kills";

// A request begins with its handler's duration in microseconds. The state is
// the time of the last write.
class TimedActor : public registry::ActorObject {
 public:
  using Result = registry::ActorResult;

  // The first handler has waited until `resumed` for its nested call. If that
  // has a `failure`, the handlers throw it.
  TimedActor(const registry::RunBatch& batch, raft::Time began,
             raft::Time resumed, std::string failure)
      : state_(batch.state == nullptr ? "" : *batch.state),
        now_(began),
        resumed_(resumed),
        failure_(std::move(failure)) {}

  Result Load(std::string_view bytes) override {
    state_ = bytes;
    return {};
  }
  Result Encode() override { return {.text = state_}; }
  Result Start() override { return {}; }
  Result Handle(const registry::ActorRequest& request) override {
    if (request.method == kMissingMethod ||
        (request.method == kNewerMethod && !is_upgraded)) {
      return {Result::Status::kNotRun,
              std::string(registry::kNoSuchMethod) + request.method + '"'};
    }
    now_ = std::max(now_, resumed_) + raft::Micros(std::stoll(*request.text));
    if (request.text->ends_with(kThrowsError)) {
      return {Result::Status::kThrew, "the database is down"};
    }
    if (!failure_.empty()) return {Result::Status::kThrew, failure_};
    if (!request.read_only) state_ = std::to_string(now_.micros());
    return {.text = state_};
  }
  void Stop(registry::ActorStopReason /*reason*/) override {}
  raft::Time Now() override { return now_; }

  bool is_upgraded = false;

 private:
  std::string state_;
  raft::Time now_;
  const raft::Time resumed_;
  const std::string failure_;
};

struct SharedHostOptions {
  size_t threads = 0;
  size_t delivery_threads = 1;
  registry::ActorsOptions actors = {};
  bool nested = false;  // Each batch first calls another actor, and waits.
  // Each batch of these keys sends a plain read, and does not wait for it.
  std::optional<std::string> reading_prefix = {};
  std::optional<raft::Duration> drains_after = {};
};

class SharedHost : public Neighbor {
 public:
  SharedHost(ClientContext* context, Process process, const bool* ready,
             const SharedHostOptions& options)
      : Neighbor(context, process, kHostAccount, ready, options.actors),
        options_(options),
        slots_(options.threads) {
    context->network->Listen(process, registry::Listener::kClient, Address());
  }

  const bool* accepts() const { return &accepts_; }
  // Drains, and then ends the program cleanly.
  void Exit() {
    exits_ = true;
    accepts_ = false;
    drain_at_ = self_.now();
    self_.Wake();
  }
  // From its next start on, it has kNewerMethod.
  void Upgrade() { methods_.emplace_back(kNewerMethod); }
  // The program has ended, or a handler has crashed it. The workload kills it.
  bool must_die() const { return must_die_; }
  void Count(Counters* counters) const override {
    AddCounter("shared_nested_calls", nested_calls_, counters);
    AddCounter("shared_hosts_drained", drained_ ? 1 : 0, counters);
  }

 private:
  using Job = registry::ServerSlots::Job;
  struct Begun {
    registry::RunBatch batch;
    raft::Time since;
  };

  static constexpr registry::ActorHostId kHosting{1};
  static constexpr char kInnerSuffix[] = "/inner";

  std::string Address() const { return "c" + std::to_string(process_) + ":1"; }

  void Begin() override {
    self_->Do(
        registry::HostActors{.host = kHosting,
                             .type = kSharedType,
                             .durable = true,
                             .reads = {"get"},
                             .methods = methods_,
                             .delivery_threads = options_.delivery_threads,
                             .threads = options_.threads});
    if (options_.drains_after.has_value()) {
      drain_at_ = self_.now() + *options_.drains_after;
    }
  }

  void OnDeath() override {
    slots_ = registry::ServerSlots(options_.threads);
    waiting_.clear();
    begun_.clear();
    running_.clear();
    drain_at_ = raft::Time::Never();
    accepts_ = drained_ = exits_ = must_die_ = false;
  }

  raft::Time Work(raft::Time now) override {
    if (drained_ && std::exchange(exits_, false)) {
      self_->Do(registry::EndWaits{});
      self_->Do(registry::EndProgram{now + raft::Millis(1'000)});
    }
    if (now >= drain_at_) {
      drain_at_ = raft::Time::Never();
      self_->Do(registry::DrainActors{kHosting});
    }
    while (!running_.empty() && running_.begin()->first <= now) {
      auto [job, run] = std::move(running_.extract(running_.begin()).mapped());
      slots_.Finish(job);
      begun_.erase(job);
      self_->Do(std::move(run));
    }
    while (const std::optional<Job> job = slots_.Next()) BeginJob(*job, now);
    return running_.empty() ? raft::Time::Never() : running_.begin()->first;
  }

  void BeginJob(Job job, raft::Time now) {
    const auto taken = waiting_.extract(job);
    if (taken.empty()) return slots_.Finish(job);  // It was recalled.
    const registry::RunBatch& batch = taken.mapped();
    begun_.emplace(job, Begun{batch, now});
    must_die_ |= std::ranges::any_of(batch.requests, [](const auto& request) {
      return request.text->ends_with(kKillsHost);
    });
    if (options_.reading_prefix.has_value() &&
        batch.key.starts_with(*options_.reading_prefix)) {
      self_->Do(
          registry::AskAboutName{.question = registry::QuestionId(job),
                                 .registry = kSharedNames,
                                 .key = batch.key,
                                 .body = registry::ReadOperation(
                                     registry::Lookup{kSharedNames, batch.key}),
                                 .deadline = now + raft::Millis(1'000)});
    }
    if (!options_.nested || batch.key.ends_with(kInnerSuffix)) {
      return Execute(job, "");
    }
    ++nested_calls_;
    slots_.Wait(job);
    self_->Do(registry::StartMessage{.message = registry::MessageId(job),
                                     .registry = kSharedType,
                                     .key = batch.key + kInnerSuffix,
                                     .text = "100",
                                     .deadline = batch.requests.back().deadline,
                                     .from = batch.process,
                                     .method = "other"});
  }

  void Execute(Job job, std::string failure) {
    const Begun& begun = begun_.at(job);
    TimedActor actor(begun.batch, begun.since, self_.now(), std::move(failure));
    actor.is_upgraded = methods_.back() == kNewerMethod;
    registry::BatchRun run = ExecuteBatch(begun.batch, &actor);
    running_.emplace(actor.Now(), std::pair(job, std::move(run)));
  }

  void OnEffect(registry::ProgramEffect effect) override {
    if (auto* batch = std::get_if<registry::RunBatch>(&effect)) {
      const Job job =
          slots_.Add(batch->is_delivery(), batch->tag, batch->nested);
      waiting_.emplace(job, std::move(*batch));
      self_.Wake();
    } else if (const auto* done = std::get_if<registry::MessageDone>(&effect)) {
      slots_.Resume(done->message.value());
      Execute(done->message.value(), done->error == registry::Error::kOk
                                         ? ""
                                         : "its nested call: " + done->text);
      self_.Wake();
    } else if (const auto* stop = std::get_if<registry::RunStop>(&effect)) {
      self_->Do(registry::StopRun{stop->activation});
    } else if (const auto* back = std::get_if<registry::RecallBatch>(&effect)) {
      Recall(back->activation);
    } else if (std::holds_alternative<registry::InspectHandlers>(effect)) {
      self_->Do(Inspect());
    } else if (const auto* changed =
                   std::get_if<registry::ActorHostChanged>(&effect)) {
      accepts_ |= changed->state == registry::ActorHostState::kAccepting;
      drained_ |= changed->state == registry::ActorHostState::kDrained;
      if (exits_) self_.Wake();
    } else if (std::holds_alternative<registry::ProgramEnded>(effect)) {
      must_die_ = true;
    } else if (std::holds_alternative<registry::Listen>(effect)) {
      self_->Do(registry::Listening{.address = Address()});
    }
  }

  registry::HandlersSeen Inspect() const {
    registry::HandlersSeen seen{
        .host = kHosting, .has_free_thread = running_.size() < slots_.bound()};
    for (const auto& [job, one] : begun_) {
      seen.running.push_back(
          {one.batch.activation, one.batch.requests.front().method, one.since});
    }
    return seen;
  }

  void Recall(registry::ActivationId id) {
    if (std::erase_if(waiting_, [id](const auto& one) {
          return one.second.activation == id;
        }) > 0) {
      self_->Do(registry::BatchRun{.activation = id, .recalled = true});
    }
  }

  const SharedHostOptions options_;
  std::vector<std::string> methods_ = {"get", "work", "other"};
  registry::ServerSlots slots_;
  std::map<Job, registry::RunBatch> waiting_;  // for a thread
  std::map<Job, Begun> begun_;
  // Those that wait for no nested call, by the times at which they end.
  std::multimap<raft::Time, std::pair<Job, registry::BatchRun>> running_;
  raft::Time drain_at_ = raft::Time::Never();
  uint64_t nested_calls_ = 0;
  bool accepts_ = false;
  bool drained_ = false;
  bool exits_ = false;
  bool must_die_ = false;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_NEIGHBORS_SHARED_HOST_H_
