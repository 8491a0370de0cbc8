#include "registry/actors/subscriptions.h"

#include <algorithm>
#include <variant>
#include <vector>

#include "raft/base/digest.h"
#include "registry/actors/batch_execution.h"
#include "registry/client/backoff.h"

namespace raregistry::registry {
namespace {

// A response that always differs must not make its subscribers spin.
constexpr raft::Duration kPollIntervalMin = raft::Millis(10);
// Many subscribers of a busy actor skip more values, or their callbacks would
// take the whole processor.
constexpr int64_t kPauseUsPerSubscriber = 150;
constexpr raft::Duration kCrowdPollInterval = raft::Millis(70);
constexpr Backoff kPollBackoff{raft::Millis(16), raft::Millis(1'000)};
// A missing method is awaited for about five minutes. The retries keep a
// volatile actor on the host that lacks the method, so they must end.
constexpr uint32_t kMissingMethodRetries = 300;
// A handler may crash only in its second run, when its poll is parked. After so
// many such deaths in a row, growing pauses let the hosts restart.
constexpr uint32_t kExcusedDeathsMax = 3;
constexpr Backoff kCrashPause{raft::Millis(1'000), raft::Millis(32'000)};
constexpr raft::Duration kTrialPause = raft::Millis(50);
// A read that hangs must not hold up the topics on other hosts.
constexpr raft::Duration kTrialMax = raft::Millis(1'000);
// The member that serves the history of a name may lag.
constexpr raft::Duration kReleaseWait = raft::Millis(1'000);

}  // namespace

void Subscriptions::Add(Subscribe&& subscribe, Env* env) {
  const uint64_t crashes_max =
      subscribe.host_crashes_max.value_or(env->options.host_crashes_max);
  const auto [entry, is_new] = topic_of_.try_emplace(
      {std::move(subscribe.type), std::move(subscribe.key),
       std::move(subscribe.method),
       std::make_shared<const std::string>(std::move(subscribe.request)),
       crashes_max},
      ++last_number_);
  const uint64_t id = entry->second;
  Topic& topic = topics_[id];
  if (is_new) topic.target = entry->first;
  bool after_crash = subscribe.after_crash;
  if (is_new && subscribers_.contains(subscribe.replaces)) {
    const Topic& old = topics_.at(subscribers_.at(subscribe.replaces).topic);
    topic.responded = old.responded;
    topic.crashes.excused = old.crashes.excused;
    topic.paused_for = old.paused_for;
    if (old.target.type == topic.target.type &&
        old.target.key == topic.target.key) {
      topic.crashes.responder = old.crashes.responder;
      topic.crashes.held_at = old.crashes.held_at;
    }
    after_crash |= old.crashes.guarded || old.crashes.suspect != SessionId() ||
                   polls_.HasLostHost(old.poll);
  }
  if (is_new) topic.crashes.guarded = after_crash && crashes_max == 1;
  topic.subscribers.emplace(last_number_, subscribe.subscription);
  subscribers_[subscribe.subscription] = {id, last_number_};
  // A poll for earlier newcomers is never interrupted, or a steady stream of
  // newcomers would get nothing. Nor is a retry, whose crashes would be
  // forgotten.
  const bool serves_newcomers = topic.poll != 0 && topic.covered > topic.served;
  if (!serves_newcomers && topic.failures == 0 && !topic.asks_guard &&
      !polls_.IsRetrying(topic.poll)) {
    Poll(id, &topic, env);
  }
}

void Subscriptions::Remove(SubscriptionId id, Env* env) {
  const auto found = subscribers_.find(id);
  if (found == subscribers_.end()) return;
  const Subscriber subscriber = found->second;
  subscribers_.erase(found);
  Topic& topic = topics_.at(subscriber.topic);
  topic.subscribers.erase(subscriber.number);
  if (topic.subscribers.empty()) Erase(subscriber.topic, env);
}

void Subscriptions::EndAll(Env* env) {
  while (!topics_.empty()) {
    End(topics_.begin()->first,
        {.error = Error::kUnavailable, .text = std::string(kProgramEnds)}, env);
  }
}

// The host replaces a poll by the next one of the same session.
void Subscriptions::Poll(uint64_t id, Topic* topic, Env* env) {
  pauses_.erase({std::exchange(topic->paused_until, raft::Time::Never()), id});
  raft::Digest program;
  program.AddText(env->identity);
  const RelayedCall identity{
      .session = SessionId(kFirstPollSession | (program.value() + id)),
      .sequence = Sequence(++last_number_)};
  const Target& target = topic->target;
  topic->covered = topic->subscribers.rbegin()->first;
  topic->polled = env->now;
  // A guarded poll is a retry, so it is not parked, and its crash counts.
  const bool retries = topic->crashes.guarded;
  const uint64_t poll = polls_.StartPoll(
      {.message = MessageId(id),
       .registry = target.type,
       .key = target.key,
       .deadline = env->now + env->options.poll_timeout,
       .method = target.method,
       .relayed = identity,
       .host_crashes_max = target.crashes_max},
      target.request, retries || topic->has_newcomer() ? 0 : topic->digest,
      /*renews=*/topic->responded && topic->failures == 0 && !retries,
      topic->crashes, env);
  polls_.AbandonPoll(std::exchange(topic->poll, poll), env);
}

void Subscriptions::PollAt(uint64_t id, Topic* topic, raft::Time time,
                           Env* env) {
  if (time <= env->now) return Poll(id, topic, env);
  topic->paused_until = time;
  pauses_.emplace(time, id);
}

void Subscriptions::OnTick(Env* env) {
  polls_.OnTick(env);
  while (!pauses_.empty() && pauses_.begin()->first <= env->now) {
    const uint64_t id = pauses_.begin()->second;
    Poll(id, &topics_.at(id), env);
  }
}

void Subscriptions::Settle(Env* env) {
  for (auto results = polls_.TakePollResults(); !results.empty();
       results = polls_.TakePollResults()) {
    for (ActorCalls::PollResult& result : results) {
      OnResult(std::move(result), env);
    }
  }
  polls_.Settle(env);
  guard_.Settle(env);
}

// The requests for OnRelease are numbered by their topics, above the guard's.
void Subscriptions::OnGuardResponse(const ClusterResponse& response, Env* env) {
  if (response.tag.id >= ActorCalls::kFirstOfPolls) {
    return OnRelease(response.tag.id - ActorCalls::kFirstOfPolls,
                     response.result, env);
  }
  for (MajorityGuard::Verdict& verdict : guard_.OnResponse(response, env)) {
    OnVerdict(std::move(verdict), env);
  }
}

void Subscriptions::OnVerdict(MajorityGuard::Verdict verdict, Env* env) {
  const uint64_t id = verdict.topic;
  const auto found = topics_.find(id);
  if (found == topics_.end()) return;
  Topic& topic = found->second;
  if (verdict.why_wait.has_value()) {
    topic.why_wait = *std::move(verdict.why_wait);
    if (topic.crashes.responder.process == Pid()) {
      return WaitForVoter(id, &topic, env);
    }
    // An orderly stop between two polls looks like a crash, except in the
    // history of the name.
    return env->Read(
        {Env::Purpose::kGuardMajority, ActorCalls::kFirstOfPolls + id},
        Changes{.registry = topic.target.type,
                .range = KeyRange::OfKey(topic.target.key),
                .after = topic.crashes.held_at,
                .wait = kReleaseWait});
  }
  topic.asks_guard = false;
  if (verdict.exposed) {
    if (trials_.empty() || env->now >= trials_end_) {
      trials_.clear();
      tried_host_ = verdict.actor.address;
      trials_end_ = env->now + kTrialMax;
    } else if (tried_host_ != verdict.actor.address) {
      return PollAt(id, &topic, env->now + kTrialPause, env);
    }
    trials_.insert(id);
  }
  topic.crashes.approved = verdict.actor.process;
  Poll(id, &topic, env);
}

// A host ends the processes of its actors, but a crash ends its whole session.
void Subscriptions::OnRelease(uint64_t id, const CallResult& result, Env* env) {
  const auto found = topics_.find(id);
  if (found == topics_.end()) return;
  Topic& topic = found->second;
  const auto is_orderly = [&topic](const RegistrationChange& change) {
    return change.registration.pid == topic.crashes.responder.process &&
           change.gone == Reason::kProcessEnded;
  };
  const auto* reply = std::get_if<ReadReply>(&result);
  const bool orderly =
      reply != nullptr && std::ranges::any_of(reply->changes, is_orderly);
  if (ErrorOf(result) != Error::kUnavailable) topic.crashes.responder = {};
  if (!orderly) return WaitForVoter(id, &topic, env);
  topic.asks_guard = topic.crashes.guarded = false;
  Poll(id, &topic, env);
}

// This wait can last for hours, so its cause replaces an earlier one.
void Subscriptions::WaitForVoter(uint64_t id, Topic* topic, Env* env) {
  topic->asks_guard = false;
  if (!std::exchange(topic->told_why, true)) topic->waiting = 0;
  Wait(id,
       {.error = Error::kUnavailable,
        .text = std::exchange(topic->why_wait, {})},
       kPollBackoff.Doubled(topic->failures), env);
}

void Subscriptions::OnResult(ActorCalls::PollResult result, Env* env) {
  const uint64_t id = std::exchange(result.done.message, {}).value();
  const auto found = topics_.find(id);
  if (found == topics_.end()) return;
  Topic& topic = found->second;
  topic.poll = 0;
  trials_.erase(id);
  if (result.handed_back.has_value()) {
    topic.crashes = result.crashes;
    topic.crashes.approved = Pid();
    topic.asks_guard = true;
    return guard_.Ask(id, topic.target.type, *std::move(result.handed_back));
  }
  // The only hosts that have the method may be restarting.
  if (topic.responded && topic.failures < kMissingMethodRetries &&
      result.done.error == Error::kInvalid &&
      result.done.text.starts_with(kNoSuchMethod)) {
    result.done.error = Error::kUnavailable;
  }
  const Error error = result.done.error;
  if (error == Error::kOk || result.done.from_handler) {
    return OnResponse(id, std::move(result), env);
  }
  if (error != Error::kUnavailable && error != Error::kNotFound) {
    // The outcome of a read does not matter. Its hosts have crashed too often.
    if (error == Error::kOutcomeUnknown) {
      result.done.error = Error::kUnavailable;
    }
    return End(id, std::move(result.done), env);
  }
  topic.crashes = result.crashes;
  Wait(id, std::move(result.done), kPollBackoff.Doubled(topic.failures), env);
}

void Subscriptions::Wait(uint64_t id, MessageDone why, raft::Duration pause,
                         Env* env) {
  Topic& topic = topics_.at(id);
  topic.served = 0;
  topic.crashes.approved = Pid();
  ++topic.failures;
  Tell(topic, std::exchange(topic.waiting, last_number_), last_number_,
       SubscriptionChanged::Kind::kWaiting, std::move(why), env);
  PollAt(id, &topic, env->now + pause, env);
}

void Subscriptions::OnResponse(uint64_t id, ActorCalls::PollResult result,
                               Env* env) {
  Topic& topic = topics_.at(id);
  topic.failures = 0;
  topic.responded = true;
  const uint32_t deaths = result.crashes.excused;
  topic.told_why = false;
  topic.crashes = {.excused = deaths,
                   .responder = std::move(result.crashes.responder),
                   .held_at = result.crashes.held_at};
  if (deaths > std::exchange(topic.paused_for, deaths) &&
      deaths >= kExcusedDeathsMax) {
    return Wait(id,
                {.error = Error::kUnavailable,
                 .text = "the actor's hosts keep crashing"},
                kCrashPause.Doubled(deaths - kExcusedDeathsMax), env);
  }
  topic.waiting = 0;
  const auto audience = static_cast<int64_t>(topic.subscribers.size());
  const raft::Duration interval =
      std::clamp(raft::Duration(audience * kPauseUsPerSubscriber),
                 kPollIntervalMin, kCrowdPollInterval);
  if (!result.unchanged) {
    const uint64_t digest =
        DigestOfResponse(result.done.from_handler, result.done.text);
    const bool same = std::exchange(topic.digest, digest) == digest;
    Tell(topic, same ? topic.served : 0, topic.covered,
         SubscriptionChanged::Kind::kResponse, std::move(result.done), env);
    topic.served = topic.covered;
  }
  PollAt(id, &topic, topic.has_newcomer() ? env->now : topic.polled + interval,
         env);
}

void Subscriptions::Tell(const Topic& topic, uint64_t after, uint64_t through,
                         SubscriptionChanged::Kind kind, MessageDone result,
                         Env* env) {
  std::vector<SubscriptionId> told;
  for (auto next = topic.subscribers.upper_bound(after);
       next != topic.subscribers.end() && next->first <= through; ++next) {
    told.push_back(next->second);
  }
  if (told.empty()) return;
  env->Emit(SubscriptionChanged{std::move(told), kind, std::move(result)});
}

void Subscriptions::End(uint64_t id, MessageDone why, Env* env) {
  Tell(topics_.at(id), 0, last_number_, SubscriptionChanged::Kind::kEnded,
       std::move(why), env);
  Erase(id, env);
}

void Subscriptions::Erase(uint64_t id, Env* env) {
  const auto node = topics_.extract(id);
  const Topic& topic = node.mapped();
  for (const auto& [number, subscription] : topic.subscribers) {
    subscribers_.erase(subscription);
  }
  pauses_.erase({topic.paused_until, id});
  topic_of_.erase(topic.target);
  trials_.erase(id);
  polls_.AbandonPoll(topic.poll, env);
}

raft::Time Subscriptions::NextDeadline() const {
  return std::min(
      {polls_.NextDeadline(), guard_.NextDeadline(),
       pauses_.empty() ? raft::Time::Never() : pauses_.begin()->first});
}

}  // namespace raregistry::registry
