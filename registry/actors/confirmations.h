// Confirmations checks that actors which have run reads still hold their names.
// One cluster read confirms the tokens of many actors. If it does not confirm
// all of them, each actor looks its own name up.
#ifndef RAREGISTRY_REGISTRY_ACTORS_CONFIRMATIONS_H_
#define RAREGISTRY_REGISTRY_ACTORS_CONFIRMATIONS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "registry/actors/activations.h"

namespace raregistry::registry {

class Confirmations {
 public:
  using Env = ActorEnvironment;
  // Returns nullptr for an actor that no longer waits for a confirmation.
  using FindWaiting = std::function<const Activation*(ActivationId)>;
  struct Group {
    std::vector<ActivationId> actors;
    bool confirmed = false;  // if not, each of them needs SendAlone
  };

  void AddHost(const HostActors& settings) {
    hosts_[settings.host].type = settings.type;
  }
  void RemoveHost(ActorHostId host) { hosts_.erase(host); }
  void Add(const Activation& actor) {
    hosts_.at(actor.host).waiting.push_back(actor.id);
  }
  void Send(ActorHostId id, const FindWaiting& find, Env* env);
  void SendAlone(const Activation& actor, Env* env) const;
  Group OnGroupResponse(uint64_t id, const CallResult& result);
  raft::Time NextDeadline() const;
  size_t entries() const { return groups_.size(); }

 private:
  struct Host {
    std::string type;
    std::vector<ActivationId> waiting;
    raft::Time send_at;  // not before
  };

  std::map<ActorHostId, Host> hosts_;
  // The actors of each outstanding CountHeld, by the first of them.
  std::map<uint64_t, std::vector<ActivationId>> groups_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_CONFIRMATIONS_H_
