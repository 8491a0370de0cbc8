// HostAudit reads the private state of a program's actor hosts, between two
// turns. It rebuilds their counts, heaps and indexes from the actors and calls.
#ifndef RAREGISTRY_SIM_CONTRACTS_HOST_AUDIT_H_
#define RAREGISTRY_SIM_CONTRACTS_HOST_AUDIT_H_

#include <string>

#include "registry/actors/actor_hosting.h"

namespace raregistry::registry {

// The functions that return a string return the violation, or "".
class HostAudit {
 public:
  HostAudit(const ActorHosting& hosting, const ActorsOptions& options)
      : hosting_(hosting), options_(options) {}

  std::string WhyInconsistent() const;
  std::string WhyOverBounds() const;
  // Finds work that could begin now, but has not.
  std::string WhyWorkWaits() const;
  bool HasFullQueue() const;

 private:
  std::string WhyWrongActivations(ActorHostId id) const;
  std::string WhyWrongQueues() const;
  std::string WhyWrongBatches(ActorHostId id) const;
  std::string WhyWrongShares(ActorHostId id) const;
  std::string WhyWrongDeliveries(ActorHostId id) const;
  // Calls `visit` with each activation of the host that has an object entry.
  template <typename F>
  void ForEachObject(ActorHostId id, const F& visit) const;

  const ActorHosting& hosting_;
  const ActorsOptions& options_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_SIM_CONTRACTS_HOST_AUDIT_H_
