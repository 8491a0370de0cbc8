#include "registry/actors/subscriptions.h"

#include <algorithm>
#include <vector>

#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

// Hosts with library 1.4 hold no polls. A response that always differs must not
// make their subscribers spin either.
constexpr raft::Duration kOldHostPollInterval = raft::Millis(1'000);
constexpr raft::Duration kPollIntervalMin = raft::Millis(10);
// Many subscribers of a busy actor skip more values, or their callbacks would
// take the whole processor.
constexpr int64_t kPauseUsPerSubscriber = 150;
constexpr raft::Duration kCrowdPollInterval = raft::Millis(70);
constexpr raft::Duration kPollBackoffMax = raft::Millis(1'000);
constexpr uint32_t kPollBackoffSkips = 4;  // the first pause is 16 ms

}  // namespace

void Subscriptions::Add(Subscribe&& subscribe, Env* env) {
  const auto [entry, is_new] = topic_of_.try_emplace(
      {std::move(subscribe.type), std::move(subscribe.key),
       std::move(subscribe.method), std::move(subscribe.request)},
      ++last_number_);
  const uint64_t id = entry->second;
  Topic& topic = topics_[id];
  if (is_new) topic.target = entry->first;
  topic.subscribers.emplace(last_number_, subscribe.subscription);
  subscribers_[subscribe.subscription] = {id, last_number_};
  // A poll for earlier newcomers is never interrupted, or a steady stream of
  // newcomers would get nothing.
  const bool serves_newcomers = topic.poll != 0 && topic.covered > topic.served;
  if (!serves_newcomers && topic.failures == 0) Poll(id, &topic, env);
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
  const uint64_t poll = polls_.StartPoll(
      {.message = MessageId(id),
       .registry = target.type,
       .key = target.key,
       .text = target.request,
       .deadline = env->now + env->options.poll_timeout,
       .method = target.method,
       .relayed = identity},
      topic->has_newcomer() ? 0 : topic->digest, topic->crashes, env);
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
}

void Subscriptions::OnResult(ActorCalls::PollResult result, Env* env) {
  const uint64_t id = std::exchange(result.done.message, {}).value();
  const auto found = topics_.find(id);
  if (found == topics_.end()) return;
  Topic& topic = found->second;
  topic.poll = 0;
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
  topic.served = 0;
  topic.crashes = result.crashes;
  Tell(topic, std::exchange(topic.waiting, last_number_), last_number_,
       SubscriptionChanged::Kind::kWaiting, std::move(result.done), env);
  const raft::Duration pause =
      RetryDelay(++topic.failures + kPollBackoffSkips, kPollBackoffMax);
  PollAt(id, &topic, env->now + pause, env);
}

void Subscriptions::OnResponse(uint64_t id, ActorCalls::PollResult result,
                               Env* env) {
  Topic& topic = topics_.at(id);
  topic.failures = topic.crashes = 0;
  topic.waiting = 0;
  const auto audience = static_cast<int64_t>(topic.subscribers.size());
  raft::Duration interval =
      std::clamp(raft::Duration(audience * kPauseUsPerSubscriber),
                 kPollIntervalMin, kCrowdPollInterval);
  if (!result.unchanged) {
    const uint64_t digest =
        DigestOfResponse(result.done.from_handler, result.done.text);
    const bool same = std::exchange(topic.digest, digest) == digest;
    if (same && result.had_digest) interval = kOldHostPollInterval;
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
  polls_.AbandonPoll(topic.poll, env);
}

raft::Time Subscriptions::NextDeadline() const {
  return std::min(polls_.NextDeadline(), pauses_.empty()
                                             ? raft::Time::Never()
                                             : pauses_.begin()->first);
}

}  // namespace raregistry::registry
