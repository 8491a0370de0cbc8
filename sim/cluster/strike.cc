#include "sim/cluster/strike.h"

#include <variant>

#include "sim/cluster/cluster.h"
#include "sim/cluster/workload.h"

namespace raregistry::sim {
namespace {

std::string VictimName(uint32_t node) { return "n" + std::to_string(node + 1); }

// Returns why the fields alone make the fault do nothing, or null.
template <typename T>
const char* WhyEmptyFault(const T& fault) {
  if constexpr (requires { fault.ahead_us; }) {
    if (fault.ahead_us > 0) return nullptr;
    if (!requires { fault.length_us; }) return "`ahead` is 0";
  }
  if constexpr (requires { fault.refuse; }) {
    if (fault.refuse) return nullptr;
  }
  if constexpr (!T::kFacts.Has(kActsAtOnce) && requires { fault.length_us; }) {
    if (fault.length_us == 0) return "its length is 0";
  }
  if constexpr (requires { fault.percent; }) {
    if (fault.percent <= 100) {
      return "only a `percent` above 100 slows anything";
    }
  } else if constexpr (requires { fault.rate_ppm; }) {
    if (fault.rate_ppm == 0) return "`rate_ppm` is 0";
  } else if constexpr (requires { fault.wild_ppm; }) {
    if (fault.wild_ppm == 0) return "`wild_ppm` is 0";
  } else if constexpr (requires { fault.grain_us; }) {
    if (fault.grain_us <= 1) return "`grain` is the clock's usual resolution";
  } else if constexpr (requires { fault.from; }) {
    if (fault.from == fault.to) return "`from` and `to` are the same";
  }
  return nullptr;
}

std::optional<uint32_t> ClientOfFault(const Fault& fault) {
  return std::visit(
      [](const auto& one) -> std::optional<uint32_t> {
        if constexpr (requires { one.client; }) return one.client;
        return std::nullopt;
      },
      fault);
}

}  // namespace

std::string WhyWithoutEffect(const Fault& fault, const Cluster& cluster,
                             const Workload& clients) {
  const char* const empty =
      std::visit([](const auto& one) { return WhyEmptyFault(one); }, fault);
  if (empty != nullptr) return empty;
  const FaultFacts& facts = FactsOf(fault);
  if (facts.Has(kNeedsVictimUp)) {
    const uint32_t node =
        VictimsOf(fault).front().Resolve(cluster.leader(), cluster.size());
    if (!cluster.up(node)) return VictimName(node) + " was not running";
  }
  if (facts.Has(kNeedsClientUp) &&
      !clients.up(ClientOfFault(fault).value_or(0) % clients.clients())) {
    return "the client was not running";
  }
  if (facts.Has(kNeedsAnyClientUp) && clients.AllAreDown()) {
    return "no client was running";
  }
  if (facts.Has(kNeedsOtherNode) && cluster.size() == 1) {
    return "there is no other node";
  }
  for (uint32_t node = 0; node < cluster.size(); ++node) {
    if (cluster.up(node)) return "";
  }
  return facts.Has(kNeedsAnyNodeUp) ? "all nodes were already down" : "";
}

bool SharesSetting(const Fault& a, const Fault& b) {
  if (HasTrait<kSetsClockRate>(a)) return HasTrait<kSetsClockRate>(b);
  return a.index() == b.index() && ClientOfFault(a) == ClientOfFault(b) &&
         HasTrait<kSetsOwnSetting>(a);
}

std::string WhyRedirected(const Fault& fault, Cluster* cluster,
                          uint32_t clients) {
  const std::optional<uint32_t> leader = cluster->leader();
  const uint32_t nodes = cluster->size();
  for (const Victim& victim : VictimsOf(fault)) {
    const bool exists =
        victim.node - (victim.is_role() ? Victim::kLeader : 0) < nodes;
    if (exists && (leader.has_value() || !victim.is_role())) continue;
    return (exists ? "there was no leader" : "there is no such node") +
           (", so it chose " + VictimName(victim.Resolve(leader, nodes)));
  }
  if (const auto client = ClientOfFault(fault); client && *client >= clients) {
    return "there is no such client, so it chose client " +
           std::to_string(*client % clients);
  }
  return "";
}

}  // namespace raregistry::sim
