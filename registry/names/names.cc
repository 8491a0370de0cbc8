#include "registry/names/names.h"

#include <algorithm>
#include <string>
#include <utility>

#include "raft/base/check.h"

namespace raregistry::registry {

void Names::Step(const NameEvent& event, NameEffects* effects) {
  std::visit([&](const auto& e) { OnEvent(e, effects); }, event);
}

raft::Time Names::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  if (!name_times_.empty()) next = name_times_.begin()->first;
  if (!question_times_.empty()) {
    next = std::min(next, question_times_.begin()->first);
  }
  if (!confirmation_times_.empty()) {
    next = std::min(next, confirmation_times_.begin()->first.first);
  }
  return next;
}

size_t Names::entries() const {
  size_t entries = names_.size() + questions_.size() + calls_.size() +
                   name_times_.size() + question_times_.size() +
                   unbelieved_.size() + standing_.size() +
                   confirmation_times_.size() + gatherings_.size();
  for (const auto& [key, same_key] : by_key_) entries += 1 + same_key.size();
  for (const auto& [session, suspect] : suspects_) {
    entries += 1 + suspect.refused.size();
  }
  for (const auto& [key, waiters] : waiting_) entries += 1 + waiters.size();
  return entries;
}

bool Names::MayHoldAnything() const {
  return std::ranges::any_of(names_, [](const auto& entry) {
    const Name& name = entry.second;
    return !name.cluster_is<Name::Free>() || name.processes.other ||
           (name.open.has_value() && name.open->registers());
  });
}

// ---------------------------------------------------------------- events

void Names::OnEvent(const raft::Tick& event, NameEffects* effects) {
  now_ = std::max(now_, event.now);
  ExpireConfirmations(effects);
  while (!name_times_.empty() && name_times_.begin()->first <= now_) {
    const HeldId held = name_times_.begin()->second;
    name_times_.erase(name_times_.begin());
    const auto found = names_.find(held);
    if (found == names_.end()) continue;
    const auto* asked = std::get_if<Name::Asked>(&found->second.program);
    if (asked != nullptr && asked->deadline <= now_) {
      OnDeadline(held, &found->second, effects);
    }
    Pump(held, effects);
  }
  while (!question_times_.empty() && question_times_.begin()->first <= now_) {
    const QuestionId id = question_times_.begin()->second;
    question_times_.erase(question_times_.begin());
    // One that was started ends by itself, at the same time.
    if (questions_.at(id).started) continue;
    Answer(id,
           Failure{Error::kUnavailable, WhyNotPassed(questions_.at(id).before)},
           effects);
  }
}

void Names::OnDeadline(HeldId held, Name* name, NameEffects* effects) {
  const Name::Delays& delays = name->delays;
  NameLost lost{.held = held};
  if (!name->cluster_is<Name::Free>()) lost.error = Error::kOutcomeUnknown;
  if (!Passed(delays.before)) lost.detail = WhyNotPassed(delays.before);
  if (name->open.has_value() && name->open->registers()) {
    lost.open = name->open->call;
  }
  if (const auto* queued = std::get_if<Name::Queued>(&name->cluster)) {
    lost.error = Error::kAlreadyRegistered;
    lost.holder = queued->behind;
    lost.identity = IdentityOf(queued->identities, queued->behind.pid.session);
  } else if (delays.suspect != SessionId()) {
    lost = suspects_.at(delays.suspect).refused.at(held);
  }
  Lose(held, name, std::move(lost), effects);
}

// Whatever the session that was open had registered is gone.
void Names::OnSessionOver(HeldId held, Name* name, NameEffects* effects) {
  // Under another token it would lend that to what the program began under the
  // old one.
  if (name->use.lock && name->program_is<Name::Told>()) {
    Lose(held, name, {.held = held, .error = Error::kSessionExpired}, effects);
  }
  StopWaiting(name, effects);
  if (name->open.has_value()) {
    name->open->stale = SessionOf(*name).id != SessionId();
  }
  unbelieved_.erase(held);
  name->cluster = Name::Free{};
  name->processes.other = false;
  name->wishes.answered = 0;
  name->doubted = false;
  unsettled_.insert(held);
}

void Names::OnEvent(const SessionSeen& event, NameEffects* effects) {
  std::vector<HeldId> gone;
  Session& session = sessions_[event.of_locks ? 1 : 0];
  if (event.session != session.id) {
    for (auto& [held, name] : names_) {
      if (name.of_locks() != event.of_locks) continue;
      OnSessionOver(held, &name, effects);
      gone.push_back(held);
    }
  }
  const bool renewed =
      event.session == session.id && event.valid_until > session.valid_until;
  if (event.has_host && !session.has_host && event.session == session.id) {
    for (const auto& [held, name] : names_) {
      if (name.use.serves) gone.push_back(held);
    }
  }
  session = {event.session, event.valid_until, event.has_host};
  for (const HeldId held : std::exchange(unbelieved_, {})) {
    TellIfBelieved(held, &names_.at(held), effects);
  }
  for (const HeldId held : gone) Pump(held, effects);
  if (renewed && !event.learns_of_removals) LookAtNext(effects);
}

void Names::OnEvent(const NamesRemoved& event, NameEffects* effects) {
  std::vector<HeldId> doubted;
  for (const uint64_t process : event.removals.processes) {
    // Higher numbers belong to actors, which check their names themselves.
    if (process < 2 * kSecondProcess) {
      doubted.emplace_back(process % kSecondProcess);
    }
  }
  if (event.removals.incomplete) {
    for (const auto& [held, name] : names_) doubted.push_back(held);
  }
  for (const HeldId held : doubted) {
    const auto found = names_.find(held);
    if (found == names_.end() || SessionOf(found->second).id != event.session) {
      continue;
    }
    found->second.doubted = true;
    Pump(held, effects);
  }
}

void Names::LookAtNext(NameEffects* effects) {
  if (names_.empty()) return;
  auto next = names_.upper_bound(last_look_);
  if (next == names_.end()) next = names_.begin();
  last_look_ = next->first;
  Name& name = next->second;
  if (!name.program_is<Name::Told>() || !name.cluster_is<Name::Registered>() ||
      name.open.has_value()) {
    return;
  }
  name.doubted = true;
  Pump(last_look_, effects);
}

void Names::OnEvent(const HoldName& event, NameEffects* effects) {
  CHECK_GT(event.held.value(), 0u);
  CHECK_LT(event.held.value(), kSecondProcess);
  if (event.deadline <= now_) {
    effects->push_back(NameLost{.held = event.held});
    return;
  }
  const Key key(event.registry, event.key);
  Name name{.key = key,
            .kind = event.kind,
            .use = {event.lock, event.waits, event.serves},
            .value = event.value,
            .program = Name::Asked{event.deadline}};
  // This client's earlier release of a unique name must complete first. In
  //   Held a = Hold("x"); a = {}; Held b = Hold("x");
  // EndProcess(a) and Register(b) would otherwise both be in flight. If a
  // member saw b first, it would refuse b because of its own predecessor.
  if (event.kind == RegistryKind::kUnique) {
    name.delays.before = BarrierOf(key, /*released_only=*/true);
  }
  const bool waits = !name.delays.before.empty();
  CHECK(names_.emplace(event.held, std::move(name)).second);
  by_key_[key].insert(event.held);
  unsettled_.insert(event.held);
  name_times_.emplace(event.deadline, event.held);
  if (waits) {
    waiting_[key].push_back(event.held);
  } else {
    Pump(event.held, effects);
  }
}

void Names::OnEvent(const UpdateName& event, NameEffects* effects) {
  const auto found = names_.find(event.held);
  if (found == names_.end() || found->second.released()) return;
  Name& name = found->second;
  name.value = event.value;
  name.wishes.of_value = ++name.wishes.last;
  unsettled_.insert(event.held);
  Pump(event.held, effects);
}

void Names::OnEvent(const ReleaseName& event, NameEffects* effects) {
  const auto found = names_.find(event.held);
  if (found == names_.end()) return;
  Name& name = found->second;
  RefuseConfirmations(&name, effects);
  if (!name.released()) Leave(event.held, &name, effects);
  name.program = Name::Leaving{};
  if (event.later) name.program = Name::Finishing{};
  Pump(event.held, effects);
}

void Names::OnEvent(const GiveUpWaiting& event, NameEffects* effects) {
  std::vector<HeldId> over;
  for (const auto& [held, name] : names_) {
    if (!name.of_locks() || !name.program_is<Name::Asked>()) continue;
    if (event.all || (name.use.serves && !name.use.waits)) over.push_back(held);
  }
  for (const HeldId held : over) {
    Lose(held, &names_.at(held),
         {.held = held, .detail = event.why, .denied = event.denied}, effects);
    Pump(held, effects);
  }
}

// ------------------------------------------------------ the life of a name

bool Names::MayBeRegistered(const Name& name) const {
  return now_ >= name.delays.until && Passed(name.delays.before) &&
         name.delays.suspect == SessionId() &&
         (!name.use.serves || SessionOf(name).has_host);
}

// Starts the request that the name needs next, if none is open: the table of
// name.h.
void Names::Pump(HeldId held, NameEffects* effects) {
  const auto found = names_.find(held);
  if (found == names_.end() || found->second.open.has_value()) return;
  Name& name = found->second;
  if (!IsUnsettled(name)) unsettled_.erase(held);
  const uint64_t process = ProcessOf(held, name.processes.second);
  if (name.processes.other) {
    return Start(held, &name, Aim::kEndOther,
                 EndProcess{ProcessOf(held, !name.processes.second)}, effects);
  }
  if (name.released() && name.cluster_is<Name::Free>()) {
    const Key key = name.key;
    Forget(held);
    return PumpWaiting(key, effects);
  }
  if (name.program_is<Name::Finishing>()) return;
  if (name.released()) {
    return Start(held, &name, Aim::kRelease, EndProcess{process}, effects);
  }
  if (!MayBeRegistered(name)) return;
  if (name.cluster_is<Name::Queued>()) return AskForGrant(held, &name, effects);
  const auto* registered = std::get_if<Name::Registered>(&name.cluster);
  if (registered == nullptr) return StartRegistration(held, &name, effects);
  if (registered->missing) {
    // The response distinguishes a removed name from an expired session.
    Start(held, &name, Aim::kAskAgain,
          Operation(Unregister{.registry = name.key.first,
                               .key = name.key.second,
                               .process = process}),
          effects);
  } else if (std::exchange(name.doubted, false)) {
    // The keys of one process are cheap, however many others hold the name.
    Start(held, &name, Aim::kLook,
          ReadOperation(Keys{.registry = name.key.first,
                             .process = Pid{SessionOf(name).id, process}}),
          effects);
  } else if (name.wishes.written < name.wishes.of_value ||
             !name.confirmations.empty()) {
    StartUpdate(held, &name, effects);
  }
}

void Names::StartUpdate(HeldId held, Name* name, NameEffects* effects) {
  const auto& [registry, key] = name->key;
  const bool second = name->processes.second;
  if (name->kind == RegistryKind::kUnique) {
    Start(held, name, Aim::kUpdate,
          UpdateValue{.registry = registry,
                      .key = key,
                      .change = SetValue{name->next_value()},
                      .process = ProcessOf(held, second)},
          effects);
  } else {
    Start(held, name, Aim::kUpdate,
          Register{registry, key, name->next_value(), ProcessOf(held, !second)},
          effects);
  }
}

// A registry that was seen as one of the other kind may be a new one by now:
// CreateRegistry tells.
void Names::StartRegistration(HeldId held, Name* name, NameEffects* effects) {
  const auto& [registry, key] = name->key;
  if (!KnowsKindOf(*name)) {
    Start(held, name, Aim::kCreate, CreateRegistry{registry, name->kind},
          effects);
    return ProbeKind(*name, effects);
  }
  const uint64_t process = ProcessOf(held, name->processes.second);
  if (name->use.waits && name->kind == RegistryKind::kUnique &&
      (name->program_is<Name::Asked>() || name->use.serves)) {
    Start(held, name, Aim::kClaim,
          Claim{registry, key, name->next_value(), process}, effects);
  } else {
    Start(held, name, Aim::kRegister,
          Register{registry, key, name->next_value(), process}, effects);
  }
}

// The request has no deadline, so only its response ends it. With a deadline:
//   1. Hold gives up after 0.5 s, and sends EndProcess over a new connection.
//   2. The bytes of the first connection then reach the leader, which registers
//      a name that no program holds.
void Names::Start(HeldId held, Name* name, Aim aim, CallBody body,
                  NameEffects* effects) {
  const CallId call(++last_call_);
  name->open = {aim, call, SessionOf(*name).id, name->next_wish()};
  calls_.emplace(call, held);
  effects->push_back(StartCall{call, std::move(body), raft::Time::Never()});
}

// Reports the name as held only once the lease is known to be valid. For
// example, OpenSession waits 12 s for a leader, and then it and Register are
// applied. The lease of 10 s counts from the first attempt, so it has expired
// by the local clock. The next keep-alive response either confirms the name or
// shows that it is lost. The kind of the registry must also be known
// (names_kinds.cc).
void Names::TellIfBelieved(HeldId held, Name* name, NameEffects* effects) {
  const auto& registered = std::get<Name::Registered>(name->cluster);
  if (!registered.kind_seen) AskForKinds(name->of_locks(), effects);
  if (!registered.kind_seen || SessionOf(*name).valid_until <= now_) {
    unbelieved_.insert(held);
    return;
  }
  if (const auto* asked = std::get_if<Name::Asked>(&name->program)) {
    name_times_.erase({asked->deadline, held});
  }
  name->program = Name::Told{};
  effects->push_back(NameHeld{held, SessionOf(*name).id, registered.token});
}

void Names::Lose(HeldId held, Name* name, NameLost lost, NameEffects* effects) {
  lost.was_held = name->program_is<Name::Told>();
  Leave(held, name, effects);
  effects->push_back(std::move(lost));
  RefuseConfirmations(name, effects);
}

void Names::Leave(HeldId held, Name* name, NameEffects* effects) {
  CHECK(!name->released());
  if (const auto* asked = std::get_if<Name::Asked>(&name->program)) {
    name_times_.erase({asked->deadline, held});
  }
  name->program = Name::Leaving{};
  StopWaiting(name, effects);
  ++name->wishes.last;
  unsettled_.insert(held);
  unbelieved_.erase(held);
}

void Names::Pause(HeldId held, Name* name, raft::Duration length) {
  name->delays.until = now_ + length;
  name_times_.emplace(name->delays.until, held);
}

void Names::Forget(HeldId held) {
  const auto found = names_.find(held);
  const Name& name = found->second;
  name_times_.erase({name.delays.until, held});
  unbelieved_.erase(held);
  unsettled_.erase(held);
  const auto same_key = by_key_.find(name.key);
  same_key->second.erase(held);
  if (same_key->second.empty()) by_key_.erase(same_key);
  names_.erase(found);
}

Names::Names(raft::Time now, std::array<bool, 2> judges)
    : now_(now), judges_(judges) {}

}  // namespace raregistry::registry
