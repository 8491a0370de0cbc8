// Injection is what a fault can use to begin and to end. Each kind of fault has
// an overload of `Inject` in the file inject_*.h of its family.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECTION_H_
#define RAREGISTRY_SIM_CLUSTER_INJECTION_H_

#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/cluster/operator_clients.h"
#include "sim/cluster/strike.h"
#include "sim/cluster/workload.h"

namespace raregistry::sim {

// What `Inject` returns for a fault with a length, unless it has kEndsByItself.
struct [[nodiscard]] Lasting {
  // `step` is for a fault that acts repeatedly. It gets the number of its
  // earlier calls, and returns the time until the next call.
  explicit Lasting(std::function<void()> end,
                   std::function<int64_t(uint64_t)> step = nullptr)
      : end(std::move(end)), step(std::move(step)) {}

  std::function<void()> end;  // undoes the fault
  std::function<int64_t(uint64_t)> step;
};

using LinkList = std::vector<std::pair<Process, Process>>;  // from, to

inline constexpr std::string_view kNoConnection =
    "the two processes had no connection";

class Injection {
 public:
  // Everything outlives it. `fair` is how links are without weather.
  Injection(const LinkProfile& fair, Scheduler* scheduler, SimNetwork* network,
            Cluster* cluster, Workload* clients, OperatorClients* operators)
      : scheduler(scheduler),
        network(network),
        cluster(cluster),
        clients(clients),
        operators(operators),
        fair_(fair) {}

  uint32_t Resolve(const Victim& victim) const {
    return victim.Resolve(cluster->leader(), cluster->size());
  }
  // The process of a fault's `client`, which may be a program if `linked`.
  Process ClientProcess(uint32_t client, bool linked = false) const {
    return cluster->size() + client % ClientCount(linked);
  }
  uint32_t ClientCount(bool linked) const {
    return linked && links_end > 0 ? links_end - cluster->size()
                                   : clients->clients();
  }
  // Resolves the victim, and exempts it from ReachesHealthyMajority.
  uint32_t MarkUnhealthy(const Victim& victim, int64_t length_us);
  // The fully connected groups that contain a majority of each set of voters in
  // their nodes' logs. No node in them is stopped, has a full or hung disk, or
  // has only just recovered. A group has one bit for each node.
  std::vector<uint32_t> HealthyMajorities() const;
  // The nodes to which the process has working links in both directions.
  uint32_t ReachedBy(Process from) const;
  // Whether the client reaches a node of one of the HealthyMajorities.
  bool ReachesHealthyMajority(uint32_t client) const;

  void Report(const Deviation& deviation);
  // Records, possibly later, that the fault which is beginning had no effect.
  OperatorClients::OnRefusal Withholder();
  uint32_t Arm(uint32_t node, Trigger trigger);
  // Records that the faults which still wait for their trigger were withheld.
  void SettleArmed();

  LinkList LinksOf(uint32_t side, Way way) const;
  void Unblock(const LinkList& links, SimNetwork::Block block) const;
  Lasting Cut(const LinkList& links,
              SimNetwork::Block block = SimNetwork::Block::kHold);
  Lasting RefuseDials(const LinkList& links);
  // Degrades the links of `node`, or else all links.
  Lasting AddWeather(const LinkProfile& profile,
                     std::optional<uint32_t> node = {});
  void SetLinks();

  Scheduler* const scheduler;
  SimNetwork* const network;
  Cluster* const cluster;
  Workload* const clients;
  OperatorClients* const operators;
  Process processes = 0;  // the nodes and all clients
  Process links_end = 0;  // see FaultInjector::SetLinksUpTo
  std::vector<Strike> strikes;
  std::map<std::string, uint64_t> effects;  // see FaultInjector::Effects

 private:
  const LinkProfile fair_;
  std::list<std::pair<LinkProfile, std::optional<uint32_t>>> weathers_;
  // For each node and trigger, the position in `strikes`.
  std::map<std::pair<uint32_t, Trigger>, size_t> armed_;
  std::map<uint32_t, Instant> unhealthy_until_;
};

// An overload says why a fault that is about to begin will differ from its
// plan, for a reason that is peculiar to its kind.
template <typename T>
std::string WhyAltered(const T& /*fault*/, const Injection& /*at*/) {
  return "";
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECTION_H_
