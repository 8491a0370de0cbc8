// Verifies the kinds of registries. An operator may drop an unused registry,
// and create a registry of the other kind under the same name:
//   1. A and B know "jobs" as unique. It is dropped, and created as duplicate.
//   2. A and B both register "leader" there, and both succeed.
// The commands do not specify the kind that they expect. A registration
// therefore counts only once the client has read the registry's kind after
// registering. The registry cannot be dropped while it contains the name.
//
// The response to Register usually states the kind. If the node omits it, as
// releases before 1.6 do, the client lists the registries.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "registry/names/names.h"

namespace raregistry::registry {
namespace {

std::optional<RegistryOrigin> OriginIn(const ReadReply& reply,
                                       const std::string& registry) {
  const auto found =
      std::ranges::find(reply.registries, registry, &RegistryInfo::name);
  if (found == reply.registries.end()) return std::nullopt;
  return RegistryOrigin{found->kind, found->created};
}

}  // namespace

bool Names::KnowsKindOf(const Name& name) const {
  const auto standing = standing_.find(name.key.first);
  return standing != standing_.end() && standing->second.kind == name.kind;
}

// The CreateRegistry for a program's first name waits until the session is
// open. A read needs no disk, so it usually shows before then whether that
// command is needed. Nothing waits for the read.
void Names::ProbeKind(const Name& name, NameEffects* effects) {
  constexpr raft::Duration kProbeWait = raft::Millis(1'000);
  if (SessionOf(name).id != SessionId() || names_.size() > 1) return;
  const CallId call(++last_call_);
  calls_.emplace(call, KindProbe{});
  const auto& [registry, key] = name.key;
  effects->push_back(StartCall{call,
                               ReadOperation(Queue{registry, key, Queue::kEnd}),
                               now_ + kProbeWait});
}

void Names::OnKindProbed(const CallResult& result, NameEffects* effects) {
  const auto* reply = std::get_if<ReadReply>(&result);
  if (reply == nullptr || reply->registries.empty()) return;
  NoteKind(reply->registries[0].name, reply->registries[0].kind);
  for (auto& [held, name] : names_) {
    if (name.open.has_value() && name.open->aim == Aim::kCreate &&
        KnowsKindOf(name)) {
      name.open->needless = true;
      effects->push_back(CancelRead{name.open->call});
    }
  }
}

// One request verifies all names that were registered before it.
void Names::AskForKinds(bool of_locks, NameEffects* effects) {
  if (std::exchange(asks_kinds_, true)) return;
  const CallId call(++last_call_);
  calls_.emplace(call, KindsAsked{of_locks});
  effects->push_back(
      StartCall{call, ReadOperation(ListRegistries{}), raft::Time::Never()});
}

void Names::OnKinds(const CallResult& result, NameEffects* effects) {
  asks_kinds_ = false;
  const auto* reply = std::get_if<ReadReply>(&result);
  // After a failure, the next keep-alive triggers another request.
  if (reply == nullptr || reply->error != Error::kOk) return;
  NoteKinds(*reply);
  for (const HeldId held : std::exchange(unbelieved_, {})) {
    if (!names_.contains(held)) continue;
    Name& name = names_.at(held);
    const auto& registered = std::get<Name::Registered>(name.cluster);
    if (registered.kind_seen || registered.token > reply->revision) {
      TellIfBelieved(held, &name, effects);
    } else {
      JudgeKind(held, &name, OriginIn(*reply, name.key.first), effects);
      Pump(held, effects);
    }
  }
}

// `origin` was read at or after the registration. It is empty if the registry
// did not exist then.
void Names::JudgeKind(HeldId held, Name* name,
                      const std::optional<RegistryOrigin>& origin,
                      NameEffects* effects) {
  auto& registered = std::get<Name::Registered>(name->cluster);
  unbelieved_.erase(held);
  if (!origin.has_value() || origin->created > registered.token) {
    // The name was removed and its registry dropped before this client could
    // verify the registration, for example before a retry got the kept reply.
    name->cluster = Name::Free{};
  } else if (origin->kind == name->kind) {
    registered.kind_seen = true;
    TellIfBelieved(held, name, effects);
  } else {
    Lose(held, name,
         {.held = held,
          .error = Error::kKindMismatch,
          .detail = std::string(ToString(origin->kind))},
         effects);
  }
}

void Names::NoteKind(const std::string& registry, RegistryKind kind) {
  // A program that never lists would remember dropped registries forever.
  if (standing_.size() > kRegistriesMax) standing_.clear();
  standing_.insert_or_assign(registry, Standing{kind, now_});
}

void Names::NoteKinds(const ReadReply& reply) {
  standing_.clear();
  for (const RegistryInfo& one : reply.registries) {
    standing_.emplace(one.name, Standing{one.kind, now_});
  }
}

}  // namespace raregistry::registry
