// Registries and their kinds. An operator may drop a registry that nobody uses,
// and create another one of the same name and the other kind:
//   A and B know "jobs" as unique; it is dropped, and created as duplicate; A
//   and B register "leader" there, and both succeed
// No command says which kind of registry it is for, so a registration proves
// nothing until the registry has been seen after it: as long as the name is in
// it, nobody can drop it.
#include <algorithm>
#include <string>
#include <utility>

#include "registry/names/names.h"

namespace raregistry::registry {

// One question is about all names that were registered before it.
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
  // The next keep-alive leads to another question.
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
    // Taken away, and its registry dropped, before this client had it.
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
