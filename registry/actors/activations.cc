#include "registry/actors/activations.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace raregistry::registry {
namespace {

using Phase = Activation::Phase;

// More registrations or releases at once would delay the saves of active
// actors. Together they leave a quarter of a nearby client's 512 commands.
constexpr size_t kRegisteringMax = 192;
constexpr size_t kReleasingMax = 192;
// A drain pauses while so many actors wait for their stop hook or their
// release.
constexpr size_t kDrainWindow = 128;
constexpr raft::Duration kIdleMax = raft::Millis(int64_t{3650} * 86'400'000);
// How often a busy volatile actor checks that no operator has removed its name.
constexpr raft::Duration kVerifyInterval = raft::Millis(2'000);
constexpr size_t kEvictionSample = 32;
// Limits the actors beyond max_active, which wait for their stop or release.
constexpr uint64_t kEvictingMax = 128;

void AnswerActivators(Activation* actor, CallOutcome outcome,
                      const std::string& text, ActorEnvironment* env) {
  for (const CallTicket& ticket : std::exchange(actor->activators, {})) {
    env->Answer(ticket, outcome, text);
  }
}

}  // namespace

bool Activation::IsHolderIn(const CallResult& lookup) const {
  const ReadReply* reply = LookupReplyIn(lookup);
  return reply != nullptr && !reply->registrations.empty() &&
         reply->registrations.front().pid == process() &&
         reply->registrations.front().revision == token;
}

void Activations::AddHost(const HostActors& settings) {
  hosts_[settings.host] = {settings.type, settings.durable,
                           std::clamp(settings.idle, raft::Millis(1), kIdleMax),
                           settings.max_active};
}

Activation* Activations::Find(ActivationId id) {
  const auto found = actors_.find(id.value());
  return found == actors_.end() ? nullptr : &found->second;
}

Activation* Activations::Add(Activation actor, Env* env) {
  const ActivationId id(++env->last_process);
  Host& host = hosts_.at(actor.host);
  actor.id = id;
  actor.durable = host.durable;
  host.keys.emplace(actor.key, id);
  if (actor.phase == Phase::kWaitingToRegister) to_register_.push_back(id);
  return &actors_.emplace(id.value(), std::move(actor)).first->second;
}

void Activations::Join(Activation* actor, const CallTicket& ticket,
                       bool has_object, Env* env) {
  if (actor->stop.has_value()) {
    // The caller found the name free, so it need not wait for application code.
    env->Answer(ticket,
                has_object ? CallOutcome::kNoProcess : CallOutcome::kRetry);
  } else if (actor->token == Revision()) {
    actor->activators.push_back(ticket);
  } else {
    // Either the caller has lost a race, or an operator has removed the name.
    Verify(*actor, env);
    env->Answer(ticket, CallOutcome::kRetry);
  }
}

void Activations::SendRegistrations(Env* env) {
  while (!to_register_.empty() &&
         registering_ < env->InFlight(kRegisteringMax)) {
    Activation* actor = Find(to_register_.front());
    to_register_.pop_front();
    if (actor == nullptr) continue;
    const uint32_t session = SessionOf(actor->durable);
    ++registering_;
    actor->phase = Phase::kRegistering;
    actor->session = env->sessions.ids[session];
    env->Write({Env::Purpose::kRegister, actor->id.value()}, session,
               Register{hosts_.at(actor->host).type, actor->key,
                        std::string(kActorValue), actor->id.value()});
  }
}

bool Activations::OnRegistered(Activation* actor, const CallResult& result,
                               Env* env) {
  --registering_;
  const auto* reply = std::get_if<CommandReply>(&result);
  const Error error = ErrorOf(result);
  if (error != Error::kOk || reply == nullptr || !reply->current.has_value()) {
    OnNotRegistered(
        actor, error,
        error == Error::kAlreadyRegistered ? CallOutcome::kRetry
                                           : CallOutcome::kFull,
        "the host cannot register the actor: " + PublicCauseOf(result), env);
    return false;
  }
  // If the session has ended meanwhile, the command may have used the next one.
  Begin(actor, reply->current->pid.session, reply->current->revision, env);
  return true;
}

void Activations::OnNotRegistered(Activation* actor, Error error,
                                  CallOutcome outcome, const std::string& text,
                                  Env* env) {
  const uint32_t session = SessionOf(actor->durable);
  actor->phase = Phase::kActive;
  actor->session = SessionId();
  if (error == Error::kOutcomeUnknown) {
    actor->session = may_have_orphans_[session] = env->sessions.ids[session];
  }
  AnswerActivators(actor, outcome, text, env);
}

void Activations::Begin(Activation* actor, SessionId session, Revision token,
                        Env* env) {
  const Host& host = hosts_.at(actor->host);
  actor->phase = Phase::kActive;
  actor->session = session;
  actor->token = token;
  actor->began = env->now;
  actor->verify_at = env->now + kVerifyInterval;
  AnswerActivators(actor, CallOutcome::kReplied, "", env);
  SetIdleTime(actor, std::max(host.idle, kFirstRequestWait), *env);
  if (!actor->durable || actor->stop.has_value()) return;
  actor->phase = Phase::kLoading;
  env->Read({Env::Purpose::kLoad, actor->id.value()},
            ListRecords{host.type, KeyRange::OfKey(actor->key)});
}

void Activations::Verify(const Activation& actor, Env* env) const {
  env->Read({Env::Purpose::kVerify, actor.id.value()},
            Lookup{hosts_.at(actor.host).type, actor.key});
}

void Activations::VerifyIfDue(Activation* actor, Env* env) const {
  if (actor->verify_at > env->now) return;
  actor->verify_at = env->now + kVerifyInterval;
  Verify(*actor, env);
}

bool Activations::LeaseChanged(uint32_t session, const Env& env) {
  const SessionId leased =
      env.HasLease(session) ? env.sessions.ids[session] : SessionId();
  return std::exchange(leased_[session], leased) != leased;
}

void Activations::NoteUsed(Activation* actor, const Env& env) {
  SetIdleTime(actor, hosts_.at(actor->host).idle, env);
}

// A later time leaves the timer alone, so that a call costs no timer update.
void Activations::SetIdleTime(Activation* actor, raft::Duration time,
                              const Env& env) {
  actor->idle_at = env.now + time;
  if (actor->idle_check > env.now && actor->idle_check <= actor->idle_at) {
    return;
  }
  idle_checks_.erase({actor->idle_check, actor->id});
  actor->idle_check = actor->idle_at;
  idle_checks_.emplace(actor->idle_check, actor->id);
}

Activation* Activations::NextIdle(const Predicate& is_idle, const Env& env) {
  while (!idle_checks_.empty() && idle_checks_.begin()->first <= env.now) {
    Activation* actor = &actors_.at(idle_checks_.begin()->second.value());
    idle_checks_.erase(idle_checks_.begin());
    if (actor->idle_at > env.now) {
      SetIdleTime(actor, actor->idle_at - env.now, env);
    } else if (is_idle(*actor)) {
      return actor;
    } else {
      SetIdleTime(actor, kFirstRequestWait, env);
    }
  }
  return nullptr;
}

// Picks the least recently used actor of a sample. An exact order would cost
// every call an update.
Activation* Activations::FindEvictable(ActorHostId id,
                                       const Predicate& may_stop,
                                       const Env& env) {
  Host& host = hosts_.at(id);
  const uint64_t limit = host.max_active;
  if (!host.durable ||
      host.keys.size() - limit >= std::min(limit, env.Batch(kEvictingMax))) {
    return nullptr;
  }
  Activation* oldest = nullptr;
  auto next = host.keys.upper_bound(host.eviction_cursor);
  for (size_t i = 0; i < env.Batch(kEvictionSample); ++i, ++next) {
    if (next == host.keys.end()) next = host.keys.begin();
    host.eviction_cursor = next->first;
    Activation& actor = actors_.at(next->second.value());
    if (may_stop(actor) &&
        (oldest == nullptr || actor.idle_at < oldest->idle_at)) {
      oldest = &actor;
    }
  }
  return oldest;
}

std::vector<Activation*> Activations::LongestUnused(const Predicate& may_stop,
                                                    const Env& env) {
  std::vector<Activation*> unused;
  size_t examined = 0;
  for (const auto& [time, id] : idle_checks_) {
    if (++examined > env.Batch(kDrainWindow)) break;
    Activation& actor = actors_.at(id.value());
    if (may_stop(actor)) unused.push_back(&actor);
  }
  return unused;
}

void Activations::Drain(ActorHostId host) {
  std::optional<std::string>& cursor = hosts_.at(host).drain_cursor;
  if (!cursor.has_value()) cursor.emplace();
}

Activation* Activations::NextToDrain(ActorHostId id, size_t stopping,
                                     const Env& env) {
  Host& host = hosts_.at(id);
  // Without a lease no release completes, and all actors have stopped serving.
  if (!host.drain_cursor.has_value() ||
      (stopping + to_release_.size() >= env.Batch(kDrainWindow) &&
       env.HasLease(SessionOf(host.durable)))) {
    return nullptr;
  }
  const auto next = host.keys.upper_bound(*host.drain_cursor);
  if (next == host.keys.end()) return nullptr;
  host.drain_cursor = next->first;
  return &actors_.at(next->second.value());
}

bool Activations::HasDrained(ActorHostId id) const {
  const Host& host = hosts_.at(id);
  return host.drain_cursor.has_value() &&
         host.keys.upper_bound(*host.drain_cursor) == host.keys.end();
}

void Activations::Stop(Activation* actor, ActorStopReason reason, Env* env) {
  actor->RequestStop(reason);
  if (reason == ActorStopReason::kLost) actor->stop = reason;
  AnswerActivators(actor, CallOutcome::kNoProcess, "", env);
  if (actor->phase == Phase::kWaitingToRegister ||
      actor->phase == Phase::kLoading) {
    actor->phase = Phase::kActive;
  }
}

void Activations::Finish(Activation* actor, bool has_object) {
  if (has_object) {
    actor->phase = Phase::kStopping;
    return;
  }
  if (actor->session == SessionId()) return Erase(actor);
  actor->phase = Phase::kReleasing;
  if (!actor->pinned) QueueRelease(*actor);
}

void Activations::QueueRelease(const Activation& actor) {
  to_release_.insert(actor.awaited ? to_release_.begin() : to_release_.end(),
                     actor.id);
}

void Activations::NoteAwaited(Activation* actor) {
  if (!std::exchange(actor->awaited, true) && !actor->pinned &&
      actor->phase == Phase::kReleasing) {
    QueueRelease(*actor);  // SendReleases skips its earlier place.
  }
}

void Activations::DeferStop(Activation* actor) {
  if (std::exchange(actor->stop_deferred, true)) return;
  hosts_.at(actor->host).to_stop.push_back(actor->id);
}

Activation* Activations::NextDeferredStop(ActorHostId id) {
  for (auto& queue = hosts_.at(id).to_stop; !queue.empty();) {
    Activation* actor = Find(queue.front());
    queue.pop_front();
    if (actor == nullptr) continue;
    actor->stop_deferred = false;
    return actor;
  }
  return nullptr;
}

void Activations::Pin(Activation* actor, bool pinned) {
  actor->pinned = pinned;
  if (!pinned && actor->phase == Phase::kReleasing) QueueRelease(*actor);
}

bool Activations::ReleaseEarly(Activation* actor, Env* env) {
  if (std::exchange(actor->released_early, true)) return false;
  env->Write({Env::Purpose::kRelease, 0}, SessionOf(actor->durable),
             EndProcess{actor->id.value()});
  return true;
}

// Nothing else would free such a name, and its callers would wait forever.
void Activations::ReleaseOrphan(const Pid& process, Env* env) {
  for (const uint32_t session : {kVolatileSession, kHostSession}) {
    if (process.session == may_have_orphans_[session] &&
        process.session == leased_[session] &&
        process.local > kFirstActorProcess &&
        !std::exchange(releases_orphan_, true)) {
      env->Write({Env::Purpose::kRelease, 0}, session,
                 EndProcess{process.local});
    }
  }
}

// The names of a session that has ended need no command.
void Activations::SendReleases(Env* env) {
  while (!to_release_.empty() && releasing_ < env->InFlight(kReleasingMax)) {
    Activation* actor = Find(to_release_.front());
    to_release_.pop_front();
    if (actor == nullptr || std::exchange(actor->release_sent, true)) continue;
    const uint32_t session = SessionOf(actor->durable);
    if (actor->session != env->sessions.ids[session]) {
      Erase(actor);
      continue;
    }
    ++releasing_;
    env->Write({Env::Purpose::kRelease, actor->id.value()}, session,
               EndProcess{actor->id.value()});
  }
}

void Activations::OnReleased(ActivationId id, const CallResult& result,
                             const Env& env) {
  if (id == ActivationId()) releases_orphan_ = false;
  Activation* actor = Find(id);
  if (actor == nullptr) return;
  --releasing_;
  const uint32_t session = SessionOf(actor->durable);
  if (ErrorOf(result) != Error::kOk &&
      actor->session == env.sessions.ids[session]) {
    may_have_orphans_[session] = actor->session;
  }
  Erase(actor);
}

void Activations::Erase(Activation* actor) {
  const ActivationId id = actor->id;
  idle_checks_.erase({actor->idle_check, id});
  hosts_.at(actor->host).keys.erase(actor->key);
  actors_.erase(id.value());
  erased_.push_back(id);
}

raft::Time Activations::NextDeadline(const Env& env) const {
  raft::Time next =
      idle_checks_.empty() ? raft::Time::Never() : idle_checks_.begin()->first;
  for (const uint32_t session : {kVolatileSession, kHostSession}) {
    if (leased_[session] == SessionId()) continue;
    next = std::min(next, env.sessions.valid_until[session]);
  }
  return next;
}

bool Activations::IsSelfCall(const StartMessage& call) const {
  const auto found = actors_.find(call.from.local);
  if (found == actors_.end()) return false;
  const Activation& actor = found->second;
  return actor.process() == call.from && actor.key == call.key &&
         hosts_.at(actor.host).type == call.registry;
}

bool Activations::IsDraining(const Pid& process) const {
  if (process == Pid()) return false;
  const auto found = actors_.find(process.local);
  return found != actors_.end() &&
         hosts_.at(found->second.host).drain_cursor.has_value();
}

std::optional<uint32_t> Activations::SessionHolding(const std::string& type,
                                                    const std::string& key,
                                                    Revision token) const {
  for (const auto& [id, host] : hosts_) {
    if (host.type != type) continue;
    const auto found = host.keys.find(key);
    if (found != host.keys.end() &&
        actors_.at(found->second.value()).token == token) {
      return SessionOf(host.durable);
    }
  }
  return std::nullopt;
}

}  // namespace raregistry::registry
