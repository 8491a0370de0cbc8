#include "sim/cluster/injection.h"

#include <algorithm>
#include <bit>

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

bool Injection::ReachesHealthyMajority(uint32_t client) const {
  const uint32_t nodes = cluster->size();
  uint32_t unhealthy = 0;
  for (const auto& [node, until] : unhealthy_until_) {
    if (scheduler->now() < until || !cluster->up(node)) {
      unhealthy |= 1U << node;
    }
  }
  const auto reached_by = [&](Process from) {
    uint32_t reached = 0;
    for (Process to = 0; to < nodes; ++to) {
      if (!network->Blocked(from, to) && !network->Blocked(to, from)) {
        reached |= 1U << to;
      }
    }
    return reached & ~unhealthy;
  };
  for (uint32_t set = (1U << nodes) - 1; set > 0; --set) {
    bool serves = static_cast<uint32_t>(std::popcount(set)) > nodes / 2 &&
                  (set & reached_by(nodes + client)) != 0;
    for (Process node = 0; serves && node < nodes; ++node) {
      serves = (set >> node & 1) == 0 || (set & ~reached_by(node)) == 0;
    }
    if (serves) {
      return true;
    }
  }
  return false;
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
