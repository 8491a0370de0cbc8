// The part of Activations that confirms batches of reads. One cluster read
// confirms the tokens of many actors. If it does not confirm all of them, each
// actor looks its own name up.
#include <utility>
#include <variant>
#include <vector>

#include "registry/actors/activations.h"

namespace raregistry::registry {

bool Activations::StillHolds(const Actor& actor, const CallResult& lookup) {
  const ReadReply* reply = LookupReplyIn(lookup);
  return reply != nullptr && !reply->registrations.empty() &&
         reply->registrations.front().pid == actor.process() &&
         reply->registrations.front().revision == actor.token;
}

// An actor that has lost its name meanwhile never confirms another batch.
Activations::Actor* Activations::FindConfirming(ActivationId id) {
  Actor* actor = Find(id);
  const bool waits = actor != nullptr && actor->phase == Phase::kConfirming;
  return waits ? actor : nullptr;
}

// A lone read is sent at once. No read waits for the response to another, which
// would add a round trip.
void Activations::SendConfirmations(HostedType* host, Env* env) {
  const bool joins = env->cluster_version >= CountHeld::kSince;
  if (joins && env->now < host->confirm_at) return;
  host->confirm_at = env->now + env->options.confirm_interval;
  std::vector<ActivationId> group;
  CountHeld read;
  size_t bytes = 0;
  const auto send = [&] {
    if (group.size() == 1) ConfirmAlone(actors_.at(group.front()), env);
    if (group.size() > 1) {
      read.registry = host->settings.type;
      groups_.emplace(group.front().value(), group);
      env->Read({Env::Purpose::kConfirmGroup, group.front().value()},
                std::move(read));
    }
    group.clear();
    read = {};
    bytes = 0;
  };
  for (const ActivationId id : std::exchange(host->to_confirm, {})) {
    const Actor* actor = FindConfirming(id);
    if (actor == nullptr) continue;
    if (!joins || group.size() == CountHeld::kNamesMax ||
        bytes + actor->key.size() > CountHeld::kAllKeysBytesMax) {
      send();
    }
    group.push_back(id);
    read.session = actor->session;
    read.names.push_back({actor->key, actor->token});
    bytes += actor->key.size();
  }
  send();
}

void Activations::ConfirmAlone(const Actor& actor, Env* env) {
  env->Read({Env::Purpose::kConfirm, actor.id.value()},
            Lookup{hosts_.at(actor.host).settings.type, actor.key});
}

void Activations::OnGroupConfirmed(uint64_t group, const CallResult& result,
                                   Env* env) {
  const auto actors = std::move(groups_.extract(group).mapped());
  const auto* reply = std::get_if<ReadReply>(&result);
  const bool confirmed = reply != nullptr && reply->count == actors.size();
  for (const ActivationId id : actors) {
    Actor* actor = FindConfirming(id);
    if (actor == nullptr) continue;
    confirmed ? CompleteBatch(actor, env) : ConfirmAlone(*actor, env);
  }
}

}  // namespace raregistry::registry
