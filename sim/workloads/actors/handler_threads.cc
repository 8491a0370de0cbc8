#include "sim/workloads/actors/handler_threads.h"

#include <string_view>
#include <utility>

#include "sim/workloads/actors/application.h"

namespace raregistry::sim {

class HandlerThreads::Object : public registry::ActorObject {
 public:
  using Result = registry::ActorResult;

  Object(HandlerThreads* threads, const registry::RunBatch& first)
      : threads_(threads),
        key_(first.key),
        token_(first.token),
        durable_(first.durable) {}

  Result Load(std::string_view bytes) override {
    state_ = bytes;
    return bytes.ends_with('!') ? Threw("cannot decode") : Result();
  }
  Result Encode() override { return {.text = state_}; }
  Result Start() override {
    const bool fails = !threads_->rests_ && (threads_->cannot_start_ ||
                                             threads_->draws_.Chance(20'000));
    return fails ? Threw("cannot start") : Result();
  }
  Result Handle(const registry::ActorRequest& request) override {
    if (request.method == kUnknownMethod ||
        (request.method == kNewMethod && !threads_->has_new_method_)) {
      return {Result::Status::kNotRun,
              "there is no method \"" + request.method + "\""};
    }
    threads_->context_->world->violations->Judged("starts_in_time");
    if (Now() >= request.deadline) {
      threads_->context_->world->violations->Add(
          Violation::Kind::kSafety, "starts_in_time",
          "call " + *request.text + " starts after its deadline");
    }
    if (!durable_) threads_->context_->hosts.OnVolatileHandler(key_, token_);
    threads_->thread_clock_ = Now() + threads_->DrawDuration();
    if (!threads_->rests_ && threads_->draws_.Chance(3'000)) {
      threads_->thread_clock_ = Now() + raft::Millis(2'000);
    }
    const uint64_t call = std::stoull(*request.text);
    ApplyMethod(request.method, call, &state_);
    if (request.method == kCorrupt) state_ += '!';
    threads_->context_->history.OnHandled(call, state_);
    Result result{.text = SummaryOf(state_)};
    if (request.method == kFlaky && threads_->draws_.Chance(500'000)) {
      result = Threw("bad luck");
    }
    HostingContext* const context = threads_->context_;
    if (durable_ && context->options.messages && !request.read_only) {
      const bool schedules =
          context->world->state().version() >= registry::kSchedulingSince;
      result.outgoing = context->plans.Of(
          call, key_, threads_->rests_,
          schedules ? request.ClusterTimeAt(Now()) : registry::ClusterTime());
    }
    if (request.message != nullptr && Fails(*request.message)) {
      result.status = Result::Status::kThrew;
    }
    return result;
  }
  void Stop(registry::ActorStopReason) override {}
  raft::Time Now() override { return threads_->thread_clock_; }
  raft::Time LeaseEnd(const registry::RunBatch& batch) override {
    const registry::SessionSeen& lease = threads_->lease_;
    return lease.session == batch.process.session ? lease.valid_until
                                                  : raft::Time();
  }

 private:
  static Result Threw(const char* why) { return {Result::Status::kThrew, why}; }

  bool Fails(const registry::ActorMessage& message) {
    if (threads_->crashed_) return true;
    MessageRules& rules = threads_->context_->messages;
    rules.OnHandler(message);
    threads_->context_->world->violations->Judged("runs_own_delivery");
    if (message.token != token_) {
      threads_->context_->world->violations->Add(
          Violation::Kind::kSafety, "runs_own_delivery",
          "message " + message.request + " was taken by another activation");
    }
    if (message.method == kPoison && !threads_->rests_ &&
        threads_->draws_.Chance(800'000)) {
      rules.OnCrash(key_, message);
      threads_->crashed_ = true;
    }
    return message.method == kStubborn && message.failures < 2;
  }

  HandlerThreads* const threads_;
  const std::string key_;
  const registry::Revision token_;
  const bool durable_;
  std::string state_;
};

HandlerThreads::HandlerThreads(HostingContext* context, Draws draws,
                               NestedCall call)
    : context_(context), draws_(draws), call_(std::move(call)) {}
HandlerThreads::~HandlerThreads() = default;

void HandlerThreads::Add(registry::RunBatch batch, raft::Time now) {
  const registry::ActivationId id = batch.activation;
  if (batch.first) {
    if (activations_.contains(id)) return Fail(id, "is created twice");
    activations_[id] = {batch.host, std::make_unique<Object>(this, batch)};
  }
  context_->hosts.OnBatch(batch);
  // A volatile actor's lease may expire while its batch waits for a thread.
  if (!batch.durable && !rests_ && draws_.Chance(30'000)) {
    now = now + raft::Millis(draws_.Between(500, 2'000));
  }
  Schedule(id, std::move(batch), now);
}

void HandlerThreads::Add(registry::RunStop stop, raft::Time now) {
  const registry::ActivationId id = stop.activation;
  Schedule(id, std::move(stop), now);
}

void HandlerThreads::Schedule(registry::ActivationId id, Job job,
                              raft::Time now) {
  const auto found = activations_.find(id);
  context_->world->violations->Judged("object_lifecycle");
  if (found == activations_.end()) return Fail(id, "has a job, but no object");
  if (std::exchange(found->second.busy, true)) return Fail(id, "has two jobs");
  jobs_.emplace(now + DrawDuration(), std::move(job));
}

void HandlerThreads::OnHostStopped(registry::ActorHostId host) {
  for (const auto& [id, activation] : activations_) {
    if (activation.host == host) Fail(id, "outlives its host");
  }
}

void HandlerThreads::Recall(registry::ActivationId id,
                            registry::ProgramLink* link) {
  for (auto job = jobs_.begin(); job != jobs_.end(); ++job) {
    const auto* batch = std::get_if<registry::RunBatch>(&job->second);
    if (batch == nullptr || batch->activation != id) continue;
    context_->hosts.OnRecalled(*batch);
    activations_.at(id).busy = false;
    if (batch->first) activations_.erase(id);
    jobs_.erase(job);
    return link->Do(registry::BatchRun{.activation = id, .recalled = true});
  }
}

registry::HandlersSeen HandlerThreads::Inspect(
    registry::ActorHostId host) const {
  registry::HandlersSeen seen{.host = host};
  for (const auto& [end, job] : jobs_) {
    const auto* run = std::get_if<registry::BatchRun>(&job);
    if (run == nullptr || activations_.at(run->activation).host != host) {
      continue;
    }
    seen.running.push_back(
        {run->activation, "", activations_.at(run->activation).since});
  }
  seen.has_free_thread = seen.running.size() < threads_;
  return seen;
}

bool HandlerThreads::HasThreadFor(const registry::RunBatch& batch) const {
  const registry::HandlersSeen seen = Inspect(batch.host);
  const size_t deliveries =
      std::ranges::count_if(seen.running, [this](const auto& one) {
        return activations_.at(one.activation).delivers;
      });
  return seen.has_free_thread &&
         (!batch.is_delivery() ||
          deliveries < delivery_threads_.at(batch.host));
}

raft::Time HandlerThreads::NextFreeThread(registry::ActorHostId host) const {
  for (const auto& [end, job] : jobs_) {
    const auto* run = std::get_if<registry::BatchRun>(&job);
    if (run != nullptr && activations_.at(run->activation).host == host) {
      return end;
    }
  }
  return raft::Time();
}

void HandlerThreads::Work(raft::Time now, registry::ProgramLink* link) {
  while (NextDeadline() <= now && !crashed_) {
    Job job = std::move(jobs_.begin()->second);
    jobs_.erase(jobs_.begin());
    thread_clock_ = now;
    if (auto* batch = std::get_if<registry::RunBatch>(&job)) {
      if (!HasThreadFor(*batch)) {
        const raft::Time retry = NextFreeThread(batch->host);
        jobs_.emplace(retry, std::move(job));
        continue;
      }
      // As in the library, the thread takes the lowest tag that waits.
      for (auto other = jobs_.begin();
           !batch->is_delivery() && other != jobs_.end() && other->first <= now;
           ++other) {
        auto* rival = std::get_if<registry::RunBatch>(&other->second);
        if (rival != nullptr && rival->host == batch->host &&
            !rival->is_delivery() && rival->tag < batch->tag) {
          std::swap(*rival, *batch);
        }
      }
      activations_.at(batch->activation).since = now;
      activations_.at(batch->activation).delivers = batch->is_delivery();
      registry::BatchRun run =
          ExecuteBatch(*batch, activations_.at(batch->activation).object.get());
      if (!crashed_) MaybeCall(*batch);
      jobs_.emplace(thread_clock_, std::move(run));
    } else if (const auto* stop = std::get_if<registry::RunStop>(&job)) {
      ExecuteStop(*stop, activations_.at(stop->activation).object.get());
      activations_.erase(stop->activation);
      context_->hosts.OnStopped(*stop);
      link->Do(registry::StopRun{stop->activation});
    } else {
      auto& run = std::get<registry::BatchRun>(job);
      activations_.at(run.activation).busy = false;
      link->Do(std::move(run));
    }
  }
}

// The last handler of a batch calls any actor, which can form a cycle. As in
// the library, the deadline of its own caller limits the wait.
void HandlerThreads::MaybeCall(const registry::RunBatch& batch) {
  uint64_t& awaited = activations_.at(batch.activation).awaited;
  awaited = 0;
  if (!context_->options.nested || rests_ || batch.requests.empty() ||
      !draws_.Chance(100'000)) {
    return;
  }
  const raft::Time deadline = std::min(batch.requests.back().deadline,
                                       thread_clock_ + raft::Millis(1'000));
  if (deadline <= thread_clock_) return;
  awaited = call_(draws_.Below(kActorKeys), deadline);
  thread_clock_ = deadline;
}

void HandlerThreads::OnResult(uint64_t call, raft::Time now) {
  for (auto job = jobs_.begin(); job != jobs_.end(); ++job) {
    const auto* run = std::get_if<registry::BatchRun>(&job->second);
    if (run == nullptr || activations_.at(run->activation).awaited != call) {
      continue;
    }
    jobs_.emplace(now, std::move(jobs_.extract(job).mapped()));
    return;
  }
}

raft::Duration HandlerThreads::DrawDuration() {
  const uint64_t kind = rests_ ? 0 : draws_.Below(100);
  return raft::Micros(draws_.Exponential(kind < 80   ? 200
                                         : kind < 98 ? 10'000
                                                     : 200'000));
}

void HandlerThreads::Fail(registry::ActivationId id, const std::string& text) {
  context_->world->violations->Add(
      Violation::Kind::kSafety, "object_lifecycle",
      "activation " + std::to_string(id.value()) + " " + text);
}

}  // namespace raregistry::sim
