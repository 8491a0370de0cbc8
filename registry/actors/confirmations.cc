#include "registry/actors/confirmations.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace raregistry::registry {

// A lone read is sent at once. No read waits for the response to another, which
// would add a round trip.
void Confirmations::Send(ActorHostId id, const FindWaiting& find, Env* env) {
  Host& host = hosts_.at(id);
  if (host.waiting.empty() || env->now < host.send_at) return;
  host.send_at = env->now + env->options.confirm_interval;
  std::vector<ActivationId> group;
  CountHeld read;
  size_t bytes = 0;
  const auto send = [&] {
    if (group.size() == 1) SendAlone(*find(group.front()), env);
    if (group.size() > 1) {
      read.registry = host.type;
      groups_.emplace(group.front().value(), group);
      env->Read({Env::Purpose::kConfirmGroup, group.front().value()},
                std::move(read));
    }
    group.clear();
    read = {};
    bytes = 0;
  };
  for (const ActivationId waiting : std::exchange(host.waiting, {})) {
    const Activation* actor = find(waiting);
    if (actor == nullptr) continue;
    if (group.size() == CountHeld::kNamesMax ||
        bytes + actor->key.size() > CountHeld::kAllKeysBytesMax) {
      send();
    }
    group.push_back(waiting);
    read.session = actor->session;
    read.names.push_back({actor->key, actor->token});
    bytes += actor->key.size();
  }
  send();
}

void Confirmations::SendAlone(const Activation& actor, Env* env) const {
  env->Read({Env::Purpose::kConfirm, actor.id.value()},
            Lookup{hosts_.at(actor.host).type, actor.key});
}

Confirmations::Group Confirmations::OnGroupResponse(uint64_t id,
                                                    const CallResult& result) {
  Group group{std::move(groups_.extract(id).mapped())};
  const auto* reply = std::get_if<ReadReply>(&result);
  group.confirmed = reply != nullptr && reply->count == group.actors.size();
  return group;
}

raft::Time Confirmations::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  for (const auto& [id, host] : hosts_) {
    if (!host.waiting.empty()) next = std::min(next, host.send_at);
  }
  return next;
}

}  // namespace raregistry::registry
