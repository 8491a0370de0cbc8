// How the faults of sim/faults/client_faults.h begin and end.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECT_CLIENT_H_
#define RAREGISTRY_SIM_CLUSTER_INJECT_CLIENT_H_

#include "sim/cluster/injection.h"

namespace raregistry::sim {

inline void Inject(const ClientCrash& fault, Injection* at) {
  at->clients->Crash(fault.client, fault.down_us);
}

inline void Inject(const ClientPause& fault, Injection* at) {
  at->clients->Pause(fault.client, fault.length_us);
}

inline void Inject(const ClientsAway& fault, Injection* at) {
  for (uint32_t client = 0; client < at->clients->clients(); ++client) {
    at->clients->Pause(client, fault.length_us);
  }
}

inline Lasting Inject(const ClientClock& fault, Injection* at) {
  at->clients->SetClock(fault.client, fault.ahead_us, fault.wild_ppm);
  return Lasting([=] { at->clients->ResetClock(fault.client); });
}

inline Lasting Inject(const ClientCut& fault, Injection* at) {
  const Process client = at->ClientProcess(fault.client, /*linked=*/true);
  const Way way = fault.refuse ? Way::kOut : fault.way;
  LinkList links;
  for (Process node = 0; node < at->cluster->size(); ++node) {
    if ((fault.members >> node & 1) == 0) continue;
    at->effects["client_links_cut"] += at->cluster->up(node);
    if (way != Way::kIn) links.emplace_back(client, node);
    if (way != Way::kOut) links.emplace_back(node, client);
  }
  if (!fault.refuse) return at->Cut(links);
  Lasting refusal = at->RefuseDials(links);
  for (const auto& [from, to] : links) {
    at->network->ResetConnections(from, to, SimNetwork::Reset::kBoth, false);
  }
  return refusal;
}

inline Lasting Inject(const ProxyRestart& fault, Injection* at) {
  const Process end = at->cluster->size() + at->ClientCount(/*linked=*/true);
  const Process client = at->ClientProcess(fault.client, /*linked=*/true);
  LinkList links;
  for (Process other = 0; other < end; ++other) {
    if (other == client) continue;
    links.insert(links.end(), {{client, other}, {other, client}});
  }
  Lasting refusal = at->RefuseDials(links);
  at->effects["closed_by_proxies"] +=
      at->network->EndConnections(client, fault.spared);
  return refusal;
}

inline Lasting Inject(const SlowReader& fault, Injection* at) {
  LinkList links;
  for (Process node = 0; node < at->cluster->size(); ++node) {
    links.emplace_back(node, at->ClientProcess(fault.client));
  }
  return Lasting([at, links, cut = at->Cut(links)] {
    for (const auto& [from, to] : links) {
      at->effects["replies_left_unread"] += at->network->HeldOn(from, to);
    }
    cut.end();
  });
}

inline Lasting Inject(const ClientHop& fault, Injection* at) {
  const auto hop = [=](uint64_t /*step*/) {
    for (Process node = 0; node < at->cluster->size(); ++node) {
      at->effects["client_hops"] +=
          at->network->ResetConnections(at->ClientProcess(fault.client), node,
                                        SimNetwork::Reset::kBoth, false);
    }
    return fault.gap_us;
  };
  return Lasting([] {}, hop);
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECT_CLIENT_H_
