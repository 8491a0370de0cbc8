// How the faults of sim/faults/network_faults.h begin and end.
#ifndef RAREGISTRY_SIM_CLUSTER_INJECT_NETWORK_H_
#define RAREGISTRY_SIM_CLUSTER_INJECT_NETWORK_H_

#include <algorithm>
#include <bit>
#include <memory>

#include "sim/cluster/injection.h"

namespace raregistry::sim {

inline Lasting Inject(const Partition& fault, Injection* at) {
  const uint32_t side =
      fault.Resolve(at->cluster->leader(), at->cluster->size());
  return at->Cut(at->LinksOf(side, fault.way), fault.block);
}

inline std::string WhyAltered(const Partition& fault, const Injection& at) {
  const uint32_t side = fault.Resolve(at.cluster->leader(), at.cluster->size());
  if (std::popcount(side) >= std::popcount(fault.Listed())) return "";
  return "the side has fewer different nodes than it lists";
}

inline Lasting Inject(const Isolate& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  LinkList links;
  for (Process other = 0; other < at->processes; ++other) {
    if (other == node || (fault.peer && other != at->Resolve(*fault.peer)))
      continue;
    if (fault.way != Way::kIn) links.emplace_back(node, other);
    if (fault.way != Way::kOut) links.emplace_back(other, node);
  }
  return at->Cut(links);
}

inline Lasting Inject(const Topology& fault, Injection* at) {
  const Cluster& cluster = *at->cluster;
  const uint32_t first = at->Resolve(fault.first);
  LinkList links;
  uint32_t lost = 0;
  for (uint32_t p = 0; p < cluster.size(); ++p) {
    for (uint32_t q = 0; q < cluster.size(); ++q) {
      if (p == q || (fault.cuts >> (8 * p + q) & 1) == 0) continue;
      const Process from = (first + p) % cluster.size();
      const Process to = (first + q) % cluster.size();
      links.emplace_back(from, to);
      at->effects["links_cut_by_topology"] +=
          cluster.up(from) && cluster.up(to);
      lost += cluster.leader() == from;
    }
  }
  at->effects["leaders_half_cut"] += lost > 0 && lost < cluster.size() - 1;
  return at->Cut(links, fault.block);
}

inline Lasting Inject(const SidecarRestart& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  Lasting refusal = at->RefuseDials(at->LinksOf(1U << node, Way::kBoth));
  at->network->EndPeerConnections(node);
  return refusal;
}

inline Lasting Inject(const Intercept& fault, Injection* at) {
  const size_t filter =
      at->network->AddFilter(at->Resolve(fault.from), at->Resolve(fault.to),
                             static_cast<size_t>(fault.type), fault.block);
  return Lasting([at, filter, withhold = at->Withholder()] {
    const uint64_t caught = at->network->RemoveFilter(filter);
    at->effects["messages_intercepted"] += caught;
    if (caught == 0) withhold("no such message was sent");
  });
}

inline Lasting Inject(const Clog& fault, Injection* at) {
  return at->Cut({{fault.from, fault.to}});
}

inline void Inject(const ResetLink& fault, Injection* at) {
  if (at->network->ResetConnections(fault.first, fault.second, fault.reset,
                                    fault.cut) == 0) {
    at->Report({kNoConnection});
  }
}

inline Lasting Inject(const BlackHole& fault, Injection* at) {
  SimNetwork* const network = at->network;
  const uint64_t before = network->effects().black_holes;
  network->BlackHole(fault.first, fault.second);
  if (network->effects().black_holes == before) at->Report({kNoConnection});
  return Lasting([=] { network->GiveUpBlackHoles(fault.first, fault.second); });
}

inline Lasting Inject(const PathStall& fault, Injection* at) {
  const std::vector<uint32_t> stalled =
      at->network->StallConnections(fault.first, at->Resolve(fault.victim));
  if (stalled.empty()) at->Report({kNoConnection});
  return Lasting([=] { at->network->EndStalls(stalled); });
}

inline Lasting Inject(const Depose& fault, Injection* at) {
  const LinkList links = at->LinksOf(1U << at->Resolve(fault.victim), Way::kIn);
  Lasting cut = at->Cut(links);
  for (const auto& [other, victim] : links) {
    at->network->ResetConnections(victim, other, SimNetwork::Reset::kSecondOnly,
                                  false);
  }
  return cut;
}

inline Lasting Inject(const Weather& fault, Injection* at) {
  return at->AddWeather(fault.profile);
}

inline Lasting Inject(const NodeWeather& fault, Injection* at) {
  return at->AddWeather(fault.profile, at->Resolve(fault.victim));
}

inline std::string WhyAltered(const Weather& fault, const Injection& at) {
  if (at.cluster->enrollment() == nullptr || fault.profile.duplicate == 0)
    return "";
  return "frames are not duplicated in a run in which nodes rejoin";
}

inline std::string WhyAltered(const NodeWeather& fault, const Injection& at) {
  return WhyAltered(Weather{fault.profile}, at);
}

inline Lasting Inject(const Flap& fault, Injection* at) {
  const uint32_t node = at->Resolve(fault.victim);
  const auto blocked = std::make_shared<LinkList>();
  const auto join = [=] {
    at->Unblock(std::exchange(*blocked, {}), fault.block);
  };
  return Lasting(join, [=](uint64_t /*step*/) {
    if (!blocked->empty()) {
      join();
      return fault.whole_us;
    }
    *blocked = at->LinksOf(1U << node, fault.way);
    for (const auto& [from, to] : *blocked)
      at->network->AddBlock(from, to, fault.block);
    at->effects["node_flaps"] += at->cluster->up(node);
    return fault.cut_us;
  });
}

// Returns the numbers below `count` in a random order.
inline std::vector<size_t> Shuffled(size_t count, uint64_t order) {
  Draws draws(order, Stream::kSwizzle, 0);
  std::vector<size_t> numbers(count);
  for (size_t i = 0; i < count; ++i) {
    const size_t at = draws.Below(i + 1);
    numbers[i] = numbers[at];
    numbers[at] = i;
  }
  return numbers;
}

inline Lasting Inject(const Swizzle& fault, Injection* at) {
  constexpr auto kHold = SimNetwork::Block::kHold;
  const Process nodes = at->cluster->size();
  const size_t links = size_t{nodes} * (nodes - 1);
  const auto blocked = std::make_shared<LinkList>();
  const auto change = [=](uint64_t step) {
    if (step < links) {
      const size_t number = Shuffled(links, fault.order)[step];
      const auto from = static_cast<Process>(number / (nodes - 1));
      auto to = static_cast<Process>(number % (nodes - 1));
      to += to >= from;
      at->network->AddBlock(from, to, kHold);
      blocked->emplace_back(from, to);
      at->effects["links_swizzled"] +=
          at->cluster->up(from) && at->cluster->up(to);
    } else if (!blocked->empty()) {
      Draws draws(fault.order, Stream::kSwizzle, 1, step);
      const auto opened = blocked->begin() +
                          static_cast<ptrdiff_t>(draws.Below(blocked->size()));
      at->Unblock({*opened}, kHold);
      blocked->erase(opened);
    }
    return fault.length_us / std::max<int64_t>(2 * links, 1);
  };
  return Lasting([=] { at->Unblock(*blocked, kHold); }, change);
}

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_INJECT_NETWORK_H_
