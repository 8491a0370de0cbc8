#include "registry/actors/parked_polls.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/base/digest.h"

namespace raregistry::registry {
namespace {

// Subscribers of a busy actor skip values, so that its writes keep their rate.
constexpr raft::Duration kRerunInterval = raft::Millis(20);
// Slow reads take turns, so that a write waits for about this much of them.
constexpr raft::Duration kQueuedReadTime = raft::Millis(20);
// Ending waits visits all polls of an actor, so it must not be frequent.
constexpr raft::Duration kWaitScanInterval = raft::Millis(100);
// The poll of a caller that has gone stays until its wait ends.
constexpr raft::Duration kPollWaitMax = raft::Millis(60'000);
constexpr raft::Duration kRenewalInterval = raft::Millis(1'000);
constexpr raft::Duration kWatchedAfterLastPoll = raft::Millis(2'000);
// A response that includes the time differs in every run. Without a change or a
// new subscriber, its read runs only this often.
constexpr raft::Duration kUnchangedRerunInterval = raft::Millis(1'000);
// A newcomer can take a subscriber's place between two of its polls. That
// subscriber may then exceed the limit, and a large excess locks newcomers out.
constexpr size_t kCrowdedRequests = 2 * kWatchedRequestsMax;
constexpr size_t kServedRequestsMax = 4 * kWatchedRequestsMax;
constexpr raft::Duration kCrowdedFor = raft::Millis(3'000);

uint64_t PollFingerprint(const std::pair<std::string, std::string>& read,
                         uint64_t response) {
  raft::Digest digest;
  digest.AddText(read.first);
  digest.AddText(read.second);
  return raft::Mix(digest.value(), response);
}

}  // namespace

std::string ParkedPolls::WhyRefused(ActivationId id, const Reads::key_type& key,
                                    const CallTicket& ticket, bool served,
                                    const Env& env) const {
  if (congested_.contains(ticket.connection)) {
    return std::string(kCallerCongested);
  }
  const auto actor = watched_.find(id);
  if (actor != watched_.end() &&
      (actor->second.reads.size() >=
           (served ? kServedRequestsMax : kWatchedRequestsMax) ||
       (!served && env.now < actor->second.crowded_until)) &&
      !actor->second.reads.contains(key)) {
    return absl::StrCat("the actor is already watched with ",
                        kWatchedRequestsMax,
                        " different requests, which is the limit");
  }
  return bytes_ + key.second.size() > env.options.queued_bytes_max
             ? "the actor's host has no memory left for subscriptions"
             : "";
}

void ParkedPolls::Add(HostedActor actor, const CallTicket& ticket,
                      ActorHeader header, std::string text, Env* env) {
  HostLoad& load = actor.type->load;
  const size_t method = load.FindMethod(header.method);
  // An unknown method may move the actor to a host that has the method.
  if (header.method.size() > kMethodBytesMax ||
      (method != HostLoad::kUnknownMethod && !load.read_only(method))) {
    return env->Answer(ticket, CallOutcome::kRejected,
                       std::string(kNotWatchable));
  }
  Reads::key_type key(std::move(header.method), std::move(text));
  if (std::string why =
          WhyRefused(actor->id, key, ticket, header.poll->digest != 0, *env);
      !why.empty()) {
    load.NoteRefused(method);
    actor.type->meter.NoteRefused(
        {actor->key, key.first, HostMeter::kSubscriptions}, why, *env);
    RenewIfFull(actor->id, env->now);
    return env->Answer(ticket, CallOutcome::kFull, std::move(why));
  }
  Actor& watched = watched_[actor->id];
  watched.host = actor->host;
  const auto [entry, is_new] = watched.reads.try_emplace(std::move(key));
  Read& read = entry->second;
  if (is_new) {
    read.turn = ++last_read_;
    bytes_ += kActorOverheadBytes + entry->first.second.size();
  }
  if (watched.reads.size() >= kCrowdedRequests) {
    watched.crowded_until = env->now + kCrowdedFor;
  }
  const auto recent =
      watched.recent.find(PollFingerprint(entry->first, header.poll->digest));
  const raft::Time due =
      recent == watched.recent.end() ? raft::Time() : recent->second;
  read.not_before = read.stale ? std::min(read.not_before, due) : due;
  read.method = method;
  read.stale = true;
  read.urgent |= header.poll->digest == 0;
  const Poll poll{ticket, header.poll->digest,
                  env->now + std::clamp(header.poll->wait, raft::Duration(0),
                                        kPollWaitMax)};
  if (poll.wait_ends < due) {
    watched.next_expiry = std::min(watched.next_expiry, poll.wait_ends);
  }
  if (read.polls.insert_or_assign(header.session, poll).second) {
    bytes_ += kActorOverheadBytes;
  }
  Schedule(actor->id, &watched);
}

// A host never learns that a poll was abandoned. Ending all waits frees the
// places of such polls, and the other subscribers poll again at once.
void ParkedPolls::RenewIfFull(ActivationId id, raft::Time now) {
  const auto found = watched_.find(id);
  if (found == watched_.end()) return;
  Actor& actor = found->second;
  if (actor.reads.size() < kWatchedRequestsMax || now < actor.next_renewal) {
    return;
  }
  actor.next_renewal = now + kRenewalInterval;
  actor.next_expiry = now;
  for (auto& [key, read] : actor.reads) {
    for (auto& [session, poll] : read.polls) poll.wait_ends = now;
  }
  Schedule(id, &actor);
}

// A read that is queued or running now may precede the write in its batch, so
// it runs again too.
void ParkedPolls::OnChange(ActivationId id) {
  const auto found = watched_.find(id);
  if (found == watched_.end()) return;
  found->second.recent.clear();
  for (auto& [key, read] : found->second.reads) {
    read.stale = read.changed = true;
    read.not_before = raft::Time();
  }
  Schedule(id, &found->second);
}

void ParkedPolls::OnCongestion(CallerCongested change) {
  congested_.insert(change.connection);
  if (!change.congested) congested_.erase(change.connection);
}

void ParkedPolls::OnReads(Env* env) {
  for (const AnswerMessage& answer : std::exchange(env->own_answers, {})) {
    OnRead(answer, env);
  }
}

void ParkedPolls::NoteResponse(Actor* actor, uint64_t fingerprint,
                               raft::Time now) {
  if (actor->next_pruning <= now) {
    actor->next_pruning = now + kUnchangedRerunInterval;
    std::erase_if(actor->recent,
                  [&](const auto& one) { return one.second <= now; });
  }
  actor->recent[fingerprint] = now + kUnchangedRerunInterval;
}

void ParkedPolls::OnRead(const AnswerMessage& answer, Env* env) {
  const auto owner = actor_of_read_.extract(answer.ticket.id);
  if (owner.empty()) return;
  Actor& actor = watched_.at(owner.mapped());
  const auto entry = std::ranges::find(
      actor.reads, answer.ticket.id,
      [](const Reads::value_type& one) { return one.second.number; });
  Read& read = entry->second;
  read.number = 0;
  actor.queued_time = actor.queued_time - read.time.value();
  const bool rejected = answer.outcome == CallOutcome::kRejected;
  const bool ran = rejected || answer.outcome == CallOutcome::kReplied;
  const uint64_t digest = DigestOfResponse(rejected, answer.text);
  if (ran && !read.changed) {
    NoteResponse(&actor, PollFingerprint(entry->first, digest), env->now);
  }
  for (auto next = read.polls.begin(); next != read.polls.end();) {
    const auto current = next++;
    const Poll& poll = current->second;
    if (!poll.covered) continue;
    const bool differs = !ran || poll.digest != digest;
    if (differs && congested_.contains(poll.ticket.connection)) {
      env->Answer(poll.ticket, CallOutcome::kFull,
                  std::string(kCallerCongested));
    } else if (differs) {
      env->Answer(poll.ticket, answer.outcome, answer.text);
    } else if (poll.wait_ends <= env->now) {
      env->Answer(poll.ticket, CallOutcome::kUnchanged);
    } else {
      actor.next_expiry = std::min(actor.next_expiry, poll.wait_ends);
      continue;
    }
    read.polls.erase(current);
    bytes_ -= kActorOverheadBytes;
  }
  EraseIfUnused(&actor, entry, env->now);
  Schedule(owner.mapped(), &actor);
}

void ParkedPolls::Remove(ActivationId id, const std::string& text, Env* env) {
  if (!watched_.contains(id)) return;
  OnReads(env);  // A refused read names the cause.
  const auto node = watched_.extract(id);
  due_.erase({node.mapped().due, id});
  for (const auto& [key, read] : node.mapped().reads) {
    actor_of_read_.erase(read.number);
    bytes_ -= key.second.size() + kActorOverheadBytes * (1 + read.polls.size());
    for (const auto& [session, poll] : read.polls) {
      env->Answer(poll.ticket, CallOutcome::kNoProcess, text);
    }
  }
}

ActivationId ParkedPolls::NextDue(raft::Time now) const {
  return NextDeadline() <= now ? due_.begin()->second : ActivationId();
}

void ParkedPolls::Serve(HostedActor actor, CallQueues* calls, Env* env) {
  Actor& watched = watched_.at(actor->id);
  if (watched.next_expiry <= env->now) EndWaits(&watched, env);
  if (watched.reads.empty()) {
    watched.next_expiry = watched.last_poll + kWatchedAfterLastPoll;
    if (watched.next_expiry <= env->now) return Remove(actor->id, "", env);
  }
  const bool may_rerun = watched.next_rerun <= env->now;
  std::vector<Reads::iterator> due;
  for (auto entry = watched.reads.begin(); entry != watched.reads.end();
       ++entry) {
    const Read& read = entry->second;
    if (read.stale && read.number == 0 &&
        (read.urgent || (may_rerun && read.not_before <= env->now))) {
      due.push_back(entry);
    }
  }
  std::ranges::sort(due, {}, [](auto entry) { return entry->second.turn; });
  for (const auto entry : due) {
    if (watched.queued_time >= kQueuedReadTime) break;
    Read& read = entry->second;
    if (!read.urgent) watched.next_rerun = env->now + kRerunInterval;
    read.time = actor.type->load.times(read.method).usual();
    watched.queued_time = watched.queued_time + read.time.value();
    Queue(actor, entry, calls, env);
  }
  Schedule(actor->id, &watched);
}

// Each read is a caller and a round of its own, so that the queue's rules for
// the order of calls do not connect it to other reads.
void ParkedPolls::Queue(HostedActor actor, Reads::iterator entry,
                        CallQueues* calls, Env* env) {
  Read& read = entry->second;
  read.number = read.turn = ++last_read_;
  read.stale = read.urgent = read.changed = false;
  for (auto& [session, poll] : read.polls) poll.covered = true;
  actor_of_read_.emplace(read.number, actor->id);
  calls->Add(actor, {Env::kOwnConnection, read.number},
             {.method = entry->first.first,
              .timeout = env->options.poll_timeout,
              .founding = env->sessions.founding,
              .session = SessionId(UINT64_MAX - read.number),
              .sequence = Sequence(read.number),
              .round = read.number,
              .poll = PollHeader()},
             entry->first.second, env);
}

// If a read is due or running, its result ends the waits instead.
void ParkedPolls::EndWaits(Actor* actor, Env* env) {
  actor->next_expiry = raft::Time::Never();
  for (auto next = actor->reads.begin(); next != actor->reads.end();) {
    const auto entry = next++;
    Read& read = entry->second;
    const bool is_due = read.stale && read.not_before <= env->now;
    if (is_due || read.number != 0) continue;
    const size_t ended = std::erase_if(read.polls, [&](const auto& one) {
      const Poll& poll = one.second;
      if (poll.wait_ends <= env->now) {
        env->Answer(poll.ticket, CallOutcome::kUnchanged);
        return true;
      }
      actor->next_expiry =
          std::min(actor->next_expiry,
                   std::max(poll.wait_ends, env->now + kWaitScanInterval));
      return false;
    });
    bytes_ -= ended * kActorOverheadBytes;
    EraseIfUnused(actor, entry, env->now);
  }
}

void ParkedPolls::EraseIfUnused(Actor* actor, Reads::iterator entry,
                                raft::Time now) {
  if (!entry->second.polls.empty()) return;
  bytes_ -= kActorOverheadBytes + entry->first.second.size();
  actor->reads.erase(entry);
  actor->last_poll = now;
  actor->next_expiry =
      std::min(actor->next_expiry, now + kWatchedAfterLastPoll);
}

void ParkedPolls::Schedule(ActivationId id, Actor* actor) {
  raft::Time due = actor->next_expiry;
  for (const auto& [key, read] : actor->reads) {
    if (actor->queued_time >= kQueuedReadTime) break;
    if (!read.stale || read.number != 0) continue;
    due = std::min(due, read.urgent
                            ? raft::Time()
                            : std::max(actor->next_rerun, read.not_before));
  }
  if (due == actor->due) return;
  due_.erase({std::exchange(actor->due, due), id});
  if (due != raft::Time::Never()) due_.emplace(due, id);
}

void ParkedPolls::Count(ActorHostId host,
                        std::vector<MethodCounts>* counts) const {
  for (const auto& [id, actor] : watched_) {
    if (actor.host != host) continue;
    for (const auto& [key, read] : actor.reads) {
      (*counts)[read.method].polls += read.polls.size();
    }
  }
}

}  // namespace raregistry::registry
