// Eviction ends the session of a host whose process has died. The leader cannot
// see that if it dies together with the host (registry/node/links.h).
//
// A host counts as dead only if it has once answered at its address without a
// proxy in between, and TCP now refuses that address or another program answers
// there. Timeouts and TLS errors prove nothing. A wrong eviction is safe,
// because the token fences the host. It does give the actors' names two living
// holders for a moment, so no host evicts while the leader has
// NodeConfig::lease_only.
#ifndef RAREGISTRY_REGISTRY_ACTORS_EVICTION_H_
#define RAREGISTRY_REGISTRY_ACTORS_EVICTION_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "registry/actors/actor_environment.h"
#include "registry/actors/host_list.h"

namespace raregistry::registry {

class Eviction {
 public:
  // Replaces the set of monitored hosts.
  void Monitor(const HostList& hosts, ActorEnvironment* env);
  void OnLink(const HostOpened& event, ActorEnvironment* env);
  void OnLink(const HostClosed& event, ActorEnvironment* env);
  void OnResponse(const ClusterResponse& response, ActorEnvironment* env);
  void OnTick(ActorEnvironment* env);
  raft::Time NextDeadline() const;
  size_t size() const { return peers_.size(); }

 private:
  struct Peer {
    std::string identity;
    SessionId session;
    raft::Time due;       // of the next dial, or of the end of the current dial
    bool linked = false;  // a connection is open or being dialed
    bool answered_directly = false;
    uint32_t failures = 0;
    raft::Time dialed;
  };

  static void SetLink(const std::string& address, Peer* peer, bool open,
                      ActorEnvironment* env);
  static void OnFailure(Peer* peer, bool absent, ActorEnvironment* env);

  std::map<std::string, Peer> peers_;  // by address
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_ACTORS_EVICTION_H_
