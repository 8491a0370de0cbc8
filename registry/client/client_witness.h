// The simulator checks a client's contract through this interface, whatever
// runs that client.
#ifndef RAREGISTRY_REGISTRY_CLIENT_CLIENT_WITNESS_H_
#define RAREGISTRY_REGISTRY_CLIENT_CLIENT_WITNESS_H_

#include "registry/client/client.h"

namespace raregistry::registry {

class ClientWitness {
 public:
  virtual ~ClientWitness() = default;
  // Follows each Client::Step.
  virtual void OnClientStep(const Client& client, const ClientEvent& event,
                            const ClientEffects& effects) = 0;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_CLIENT_CLIENT_WITNESS_H_
