// Locks: names that this client waits for in their queues.
#include <utility>

#include "registry/names/names.h"

namespace raregistry::registry {
namespace {

// How long a member holds a request that waits for a queued name. The client
// notices a dead connection after this time.
constexpr raft::Duration kTurnWait = raft::Millis(3'000);
constexpr raft::Duration kLockPause = raft::Millis(200);

}  // namespace

bool Names::OfLock(CallId call) const {
  const auto found = calls_.find(call);
  if (found == calls_.end()) return false;
  if (const auto* kinds = std::get_if<KindsAsked>(&found->second)) {
    return kinds->of_locks;
  }
  if (const auto* asked = std::get_if<SuspectAsked>(&found->second)) {
    return asked->of_locks;
  }
  const auto* held = std::get_if<HeldId>(&found->second);
  return held != nullptr && names_.at(*held).of_locks();
}

std::optional<uint32_t> Names::SessionHolding(const std::string& registry,
                                              const std::string& key,
                                              Revision token) const {
  const auto holders = by_key_.find(Key(registry, key));
  if (holders == by_key_.end()) return std::nullopt;
  for (const HeldId held : holders->second) {
    const Name& name = names_.at(held);
    const auto* registered = std::get_if<Name::Registered>(&name.cluster);
    if (registered != nullptr && registered->token == token &&
        !name.program_is<Name::Leaving>()) {
      return name.of_locks() ? 1 : 0;
    }
  }
  return std::nullopt;
}

bool Names::MayHoldAs(uint64_t process) const {
  const HeldId held(process % kSecondProcess);
  const auto found = names_.find(held);
  if (found == names_.end()) return false;
  const Name& name = found->second;
  return name.kind == RegistryKind::kDuplicate ||
         process == ProcessOf(held, name.processes.second);
}

bool Names::Keeps(Pid process) const {
  const auto found = names_.find(HeldId(process.local % kSecondProcess));
  return found != names_.end() && !found->second.released() &&
         found->second.cluster_is<Name::Registered>() &&
         IsOwn(found->first, found->second, {.pid = process});
}

bool Names::IsOwn(HeldId held, const Name& name,
                  const Registration& one) const {
  return one.pid ==
         Pid{SessionOf(name).id, ProcessOf(held, name.processes.second)};
}

void Names::OnQueued(HeldId held, Name* name, const Name::Request& request,
                     const CommandReply& reply, NameEffects* effects) {
  if (request.stale) return;
  // A place that it may have had before keeps the value of that time:
  //   B waits with 1, and changes it to 2; the member has forgotten what
  //   happened; B claims the name again, with 2; its turn comes, with 1
  if (name->cluster_is<Name::Free>()) name->wishes.written = request.wishes;
  name->wishes.answered = request.wishes;
  name->cluster =
      Name::Queued{*reply.current, reply.revision, reply.identities};
  if (name->released()) return;
  effects->push_back(NameQueued{held, *reply.current});
  AskForLife(*name, *reply.current, effects);
}

// That it waits is only a receipt. Were the grant told once, it could be lost
// with the connection:
//   A waits; the name becomes free, and A's; the connection breaks
//   A waits for a name that it has
// So the client asks for what has happened to its place since, and asks again
// over each new connection.
void Names::AskForGrant(HeldId held, Name* name, NameEffects* effects) {
  const auto& [registry, key] = name->key;
  Start(held, name, Aim::kGrant,
        ReadOperation(
            Changes{.registry = registry,
                    .range = KeyRange::OfKey(key),
                    .process = Pid{SessionOf(*name).id,
                                   ProcessOf(held, name->processes.second)},
                    .after = std::get<Name::Queued>(name->cluster).known,
                    .wait = kTurnWait}),
        effects);
}

void Names::OnGrant(HeldId held, Name* name, const Name::Request& request,
                    const CallResult& result, NameEffects* effects) {
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr) return Pause(held, name, kLockPause);
  // The member has forgotten what happened, or the registry is gone. To claim
  // the name again tells how things stand: a place is kept.
  if (reply->error != Error::kOk) {
    name->cluster = Name::Unsure{};
    return;
  }
  std::get<Name::Queued>(name->cluster).known = reply->revision;
  if (reply->changes.empty()) return;
  name->cluster = Name::Unsure{};
  const RegistrationChange& last = reply->changes.back();
  // An operator removed the name before this client learned of the grant. Other
  // programs may have found the name meanwhile, and call the process that held
  // it. That process has ended, and rejects their calls. If it were reused for
  // the name, they would keep calling it forever while it waits (simulate
  // --world=names --seed=9464925 --profile=net, at af9a33b).
  if (last.gone != Reason::kNone) {
    name->processes.second = !name->processes.second;
    return;
  }
  OnRegistered(held, name, request, last.registration, std::nullopt, effects);
}

void Names::StopWaiting(Name* name, NameEffects* effects) {
  if (!name->open.has_value() || name->open->aim != Aim::kGrant) return;
  calls_.at(name->open->call) = std::monostate();
  effects->push_back(CancelRead{name->open->call});
  name->open.reset();
}

}  // namespace raregistry::registry
