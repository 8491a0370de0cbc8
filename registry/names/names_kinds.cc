// Verifies the kinds of registries. An operator may drop an unused registry,
// and create a registry of the other kind under the same name:
//   1. A and B know "jobs" as unique. It is dropped, and created as duplicate.
//   2. A and B both register "leader" there, and both succeed.
// The commands do not specify the kind that they expect. A registration
// therefore counts only once the client has read the registry's kind after
// registering. The registry cannot be dropped while it contains the name.
#include <algorithm>
#include <string>
#include <utility>

#include "registry/names/names.h"

namespace raregistry::registry {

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
    if (names_.contains(held)) JudgeKind(held, *reply, effects);
  }
}

void Names::JudgeKind(HeldId held, const ReadReply& reply,
                      NameEffects* effects) {
  Name& name = names_.at(held);
  auto& registered = std::get<Name::Registered>(name.cluster);
  if (registered.kind_seen || registered.token > reply.revision) {
    return TellIfBelieved(held, &name, effects);
  }
  const auto registry =
      std::ranges::find(reply.registries, name.key.first, &RegistryInfo::name);
  if (registry == reply.registries.end() ||
      registry->created > registered.token) {
    // The name was removed and its registry dropped before this client could
    // verify the registration.
    name.cluster = Name::Free{};
  } else if (registry->kind == name.kind) {
    registered.kind_seen = true;
    return TellIfBelieved(held, &name, effects);
  } else {
    Lose(held, &name,
         {.held = held,
          .error = Error::kKindMismatch,
          .detail = std::string(ToString(registry->kind))},
         effects);
  }
  Pump(held, effects);
}

void Names::NoteKinds(const ReadReply& reply) {
  standing_.clear();
  for (const RegistryInfo& one : reply.registries) {
    standing_.emplace(one.name, Standing{one.kind, now_});
  }
}

}  // namespace raregistry::registry
