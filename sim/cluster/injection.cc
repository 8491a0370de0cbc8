#include "sim/cluster/injection.h"

#include <algorithm>
#include <numeric>

#include "sim/checkers/log/electorate.h"

namespace raregistry::sim {
namespace {

// After its fault has ended, a node has this long to reconnect and catch up.
constexpr int64_t kConvalescenceUs = 2'000'000;

// The links of a storm: chances add up, delays too, the narrowest wire counts.
LinkProfile Together(LinkProfile a, const LinkProfile& b) {
  a.delay_us += b.delay_us;
  a.jitter_us += b.jitter_us;
  a.tail += b.tail;
  a.tail_us = std::max(a.tail_us, b.tail_us);
  if (a.bytes_per_second == 0 ||
      (b.bytes_per_second != 0 && b.bytes_per_second < a.bytes_per_second)) {
    a.bytes_per_second = b.bytes_per_second;
  }
  a.split += b.split;
  a.corrupt += b.corrupt;
  a.drop += b.drop;
  a.duplicate += b.duplicate;
  a.reorder += b.reorder;
  return a;
}

}  // namespace

uint32_t Injection::MarkUnhealthy(const Victim& victim, int64_t length_us) {
  const uint32_t node = Resolve(victim);
  Instant& until = unhealthy_until_[node];
  until = std::max(until, scheduler->now() + length_us + kConvalescenceUs);
  return node;
}

uint32_t Injection::ReachedBy(Process from) const {
  uint32_t reached = 0;
  for (Process to = 0; to < cluster->size(); ++to) {
    if (!network->Blocked(from, to) && !network->Blocked(to, from)) {
      reached |= 1U << to;
    }
  }
  return reached;
}

std::vector<uint32_t> Injection::HealthyMajorities() const {
  const uint32_t nodes = cluster->size();
  std::vector<uint32_t> groups(AllOf(nodes));
  std::iota(groups.begin(), groups.end(), 1);
  uint32_t informed = 0;  // A node that waits to be added knows no voters.
  for (uint32_t node = 0; node < nodes; ++node) {
    const auto until = unhealthy_until_.find(node);
    const bool healthy =
        cluster->up(node) && cluster->replica(node) != nullptr &&
        (until == unhealthy_until_.end() || until->second <= scheduler->now());
    const uint32_t reached = healthy ? ReachedBy(node) : 0;
    std::vector<Electorate> voters;
    if (healthy) {
      voters = ElectoratesOf(cluster->replica(node)->node().raft().members());
    }
    informed |= voters.empty() ? 0 : 1U << node;
    std::erase_if(groups, [&](uint32_t group) {
      const auto decides = [group](Electorate one) {
        return HasMajority(one, group);
      };
      return (group >> node & 1) != 0 &&
             ((group & ~reached) != 0 || !std::ranges::all_of(voters, decides));
    });
  }
  std::erase_if(groups,
                [&](uint32_t group) { return (group & informed) == 0; });
  return groups;
}

bool Injection::ReachesHealthyMajority(uint32_t client) const {
  const uint32_t reached = ReachedBy(cluster->size() + client);
  return std::ranges::any_of(HealthyMajorities(), [reached](uint32_t group) {
    return (group & reached) != 0;
  });
}

// Adds to the record of the fault that is beginning.
void Injection::Report(const Deviation& deviation) {
  Strike& strike = strikes.back();
  strike.place += deviation.place;
  if (deviation.why.empty() || strike.withheld) return;
  if (!strike.problem.empty()) strike.problem += "; ";
  strike.problem += deviation.why;
  strike.withheld = deviation.withheld;
}

OperatorClients::OnRefusal Injection::Withholder() {
  return [this, position = strikes.size() - 1](const std::string& why) {
    Strike& strike = strikes[position];
    if (!std::exchange(strike.withheld, true)) strike.problem = why;
  };
}

// Call this before the cluster arms the fault. Returns `node`.
uint32_t Injection::Arm(uint32_t node, Trigger trigger) {
  if (strikes.back().withheld) return node;
  const auto earlier = armed_.find({node, trigger});
  if (earlier != armed_.end() && cluster->Awaits(node, trigger)) {
    strikes[earlier->second].problem = "a later fault replaced it";
    strikes[earlier->second].withheld = true;
  }
  armed_[{node, trigger}] = strikes.size() - 1;
  return node;
}

void Injection::SettleArmed() {
  for (const auto& [key, position] : std::exchange(armed_, {})) {
    if (!cluster->Awaits(key.first, key.second)) continue;
    strikes[position].problem =
        "the node did not reach that point before a crash or the heal";
    strikes[position].withheld = true;
  }
}

// The links between the nodes of `side` and the other nodes.
LinkList Injection::LinksOf(uint32_t side, Way way) const {
  LinkList links;
  for (Process a = 0; a < cluster->size(); ++a) {
    for (Process b = 0; b < cluster->size(); ++b) {
      if ((side >> a & 1) == 0 || (side >> b & 1) != 0) continue;
      if (way != Way::kIn) links.push_back({a, b});
      if (way != Way::kOut) links.push_back({b, a});
    }
  }
  return links;
}

void Injection::Unblock(const LinkList& links, SimNetwork::Block block) const {
  for (const auto& [from, to] : links) network->RemoveBlock(from, to, block);
}

Lasting Injection::Cut(const LinkList& links, SimNetwork::Block block) {
  if (links.empty()) Report({"it cuts no link"});
  for (const auto& [from, to] : links) network->AddBlock(from, to, block);
  return Lasting([=, this] { Unblock(links, block); });
}

Lasting Injection::RefuseDials(const LinkList& links) {
  if (links.empty()) Report({"it cuts no link"});
  for (const auto& [from, to] : links) network->ChangeRefusals(from, to, 1);
  return Lasting([=, this] {
    for (const auto& [from, to] : links) network->ChangeRefusals(from, to, -1);
  });
}

Lasting Injection::AddWeather(const LinkProfile& profile,
                              std::optional<uint32_t> node) {
  const auto added = weathers_.emplace(weathers_.end(), profile, node);
  SetLinks();
  return Lasting([=, this] {
    weathers_.erase(added);
    SetLinks();
  });
}

void Injection::SetLinks() {
  const Process end = std::max(links_end, cluster->size() + clients->clients());
  for (Process from = 0; from < end; ++from) {
    for (Process to = 0; to < end; ++to) {
      LinkProfile profile = fair_;
      for (const auto& [weather, node] : weathers_) {
        if (node.has_value() && node != from && node != to) continue;
        profile = Together(profile, weather);
      }
      // A late copy would reach the next incarnation, which TCP cannot do.
      if (cluster->enrollment() != nullptr) profile.duplicate = 0;
      network->SetProfile(from, to, profile);
    }
  }
}

}  // namespace raregistry::sim
