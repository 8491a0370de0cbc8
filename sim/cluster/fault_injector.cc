#include "sim/cluster/fault_injector.h"

#include <algorithm>
#include <bit>
#include <type_traits>
#include <utility>
#include <variant>

#include "raft/base/check.h"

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

FaultInjector::FaultInjector(const FaultPlan& plan, const LinkProfile& fair,
                             Scheduler* scheduler, SimNetwork* network,
                             Cluster* cluster, Workload* workload,
                             OperatorClients* operators)
    : plan_(plan),
      fair_(fair),
      scheduler_(scheduler),
      network_(network),
      cluster_(cluster),
      workload_(workload),
      operators_(operators) {}

void FaultInjector::Start(Process processes) {
  processes_ = processes;
  SetLinks();
  for (size_t i = 0; i < plan_.faults.size(); ++i) {
    const TimedFault& timed = plan_.faults[i];
    if (timed.at_us >= plan_.heal_at_us &&
        !std::holds_alternative<LoseCluster>(timed.fault)) {
      strikes_.push_back({i, std::nullopt, "it comes after the heal", true});
      continue;
    }
    scheduler_->At(Instant(timed.at_us), {SimEvent::Kind::kFault, 0, i});
  }
}

void FaultInjector::OnEvent(const SimEvent& event) {
  if (event.kind == SimEvent::Kind::kFaultStep) return Step(event.arg);
  if (event.kind == SimEvent::Kind::kFaultEnd) {
    ReportOverlaps(active_.at(event.arg));
    return End(&active_.at(event.arg));
  }
  CHECK(event.kind == SimEvent::Kind::kFault);
  Begin(Aim(event.arg), plan_.at(event.arg));
}

Strike FaultInjector::Aim(size_t fault) const {
  const Fault& planned = plan_.at(fault);
  const uint32_t clients = links_end_ > 0 && MayHitPrograms(planned)
                               ? links_end_ - cluster_->size()
                               : workload_->clients();
  return {fault, cluster_->leader(), WhyRedirected(planned, cluster_, clients)};
}

void FaultInjector::Begin(Strike strike, const Fault& fault) {
  ++happened_;
  strikes_.push_back(std::move(strike));
  Report({WhyWithoutEffect(fault, *cluster_, *workload_)});
  doing_ = &fault;
  std::visit([this](const auto& one) { Do(one); }, fault);
}

// Adds to the record of the fault that is beginning.
void FaultInjector::Report(const Deviation& deviation) {
  Strike& strike = strikes_.back();
  strike.place += deviation.place;
  if (deviation.why.empty() || strike.withheld) return;
  if (!strike.problem.empty()) strike.problem += "; ";
  strike.problem += deviation.why;
  strike.withheld = deviation.withheld;
}

OperatorClients::OnRefusal FaultInjector::Withholder() {
  return [this, position = strikes_.size() - 1](const std::string& why) {
    Strike& strike = strikes_[position];
    if (!std::exchange(strike.withheld, true)) strike.problem = why;
  };
}

// Call this before the cluster arms the fault. Returns `node`.
uint32_t FaultInjector::Arm(uint32_t node, Trigger trigger) {
  if (strikes_.back().withheld) return node;
  const auto earlier = armed_.find({node, trigger});
  if (earlier != armed_.end() && cluster_->Awaits(node, trigger)) {
    strikes_[earlier->second].problem = "a later fault replaced it";
    strikes_[earlier->second].withheld = true;
  }
  armed_[{node, trigger}] = strikes_.size() - 1;
  return node;
}

void FaultInjector::SettleArmed() {
  for (const auto& [key, position] : std::exchange(armed_, {})) {
    if (!cluster_->Awaits(key.first, key.second)) continue;
    strikes_[position].problem =
        "the node did not reach that point before a crash or the heal";
    strikes_[position].withheld = true;
  }
}

void FaultInjector::EndAll() {
  SettleArmed();
  for (Active& active : active_) End(&active);
  cluster_->Heal();
  workload_->Heal();
  healed_ = true;
  upsets_ = 1;
  sick_ = 0;
  restless_ = false;
}

void FaultInjector::Heal() {
  EndAll();
  // Whoever leads when the first of them begins may not when the second does.
  lingering_ = plan_.lingering;
  std::vector<Strike> aimed;
  for (Fault& fault : lingering_) {
    aimed.push_back(Aim(plan_.faults.size() + aimed.size()));
    sick_ |= std::visit([this](auto& one) { return Pin(&one); }, fault);
  }
  // A minority may stay faulty; copies that are lost are part of it.
  if (!cluster_->CanSpare(sick_)) {
    lingering_.clear();
    sick_ = 0;
    for (const Strike& strike : aimed) {
      strikes_.push_back(strike);
      Report({"only a minority may stay faulty after the heal"});
    }
  }
  for (size_t i = 0; i < lingering_.size(); ++i) {
    ++upsets_;
    restless_ |= std::holds_alternative<Flap>(lingering_[i]) ||
                 std::holds_alternative<CrashLoop>(lingering_[i]);
    Begin(aimed[i], lingering_[i]);
  }
}

uint32_t FaultInjector::Resolve(const Victim& victim) const {
  return victim.Resolve(cluster_->leader(), cluster_->size());
}

uint32_t FaultInjector::MarkUnhealthy(const Victim& victim, int64_t length_us) {
  const uint32_t node = Resolve(victim);
  Instant& until = unhealthy_until_[node];
  until = std::max(until, scheduler_->now() + length_us + kConvalescenceUs);
  return node;
}

bool FaultInjector::ReachesHealthyMajority(uint32_t client) const {
  const uint32_t nodes = cluster_->size();
  uint32_t unhealthy = 0;
  for (const auto& [node, until] : unhealthy_until_) {
    if (scheduler_->now() < until || !cluster_->up(node)) {
      unhealthy |= 1U << node;
    }
  }
  const auto reached_by = [&](Process from) {
    uint32_t reached = 0;
    for (Process to = 0; to < nodes; ++to) {
      if (!network_->Blocked(from, to) && !network_->Blocked(to, from)) {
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

// Names the victim by its number. Gives a bit for each node that the fault
// touches.
template <typename T>
uint32_t FaultInjector::Pin(T* fault) const {
  if constexpr (requires { fault->victim; }) {
    if constexpr (requires { fault->peer; }) {
      if (fault->peer.has_value()) fault->peer->node = Resolve(*fault->peer);
    }
    fault->victim.node = Resolve(fault->victim);
    return uint32_t{1} << fault->victim.node;
  } else if constexpr (std::is_same_v<T, Partition>) {
    fault->side = fault->Resolve(cluster_->leader(), cluster_->size());
    fault->with.node = Resolve(fault->with);
    return fault->side;
  } else if constexpr (requires { fault->client; }) {
    return 0;
  } else {
    return (uint32_t{1} << cluster_->size()) - 1;
  }
}

size_t FaultInjector::Last(Active active, int64_t length_us) {
  active.fault = doing_;
  active.strike = strikes_.size() - 1;
  if (NeedsLivingVictim(*doing_)) {
    active.node = Resolve(VictimsOf(*doing_).front());
    if (!cluster_->up(active.node)) active.boots = cluster_->boots(active.node);
  }
  active_.push_back(std::move(active));
  const size_t index = active_.size() - 1;
  scheduler_->After(length_us, {SimEvent::Kind::kFaultEnd, 0, index});
  return index;
}

void FaultInjector::BlockLinks(Active* active) {
  for (const auto& [from, to] : active->blocked) {
    network_->AddBlock(from, to, active->block);
  }
}

void FaultInjector::Cut(Active active, int64_t length_us) {
  if (active.blocked.empty() && active.refused.empty()) {
    Report({"it cuts no link"});
  }
  BlockLinks(&active);
  Last(std::move(active), length_us);
}

void FaultInjector::UnblockLinks(Active* active) {
  for (const auto& [from, to] : std::exchange(active->blocked, {})) {
    network_->RemoveBlock(from, to, active->block);
  }
}

// The links between the nodes of `side` and the other nodes.
std::vector<std::pair<Process, Process>> FaultInjector::LinksOf(uint32_t side,
                                                                Way way) const {
  std::vector<std::pair<Process, Process>> links;
  for (Process a = 0; a < cluster_->size(); ++a) {
    for (Process b = 0; b < cluster_->size(); ++b) {
      if ((side >> a & 1) == 0 || (side >> b & 1) != 0) continue;
      if (way != Way::kIn) links.push_back({a, b});
      if (way != Way::kOut) links.push_back({b, a});
    }
  }
  return links;
}

// A node has one value of each setting, such as its disk's speed. Restoring an
// earlier value instead would change the meaning of existing scenarios.
void FaultInjector::ReportOverlaps(const Active& ending) {
  for (const Active& other : active_) {
    if (ending.over || other.over || &other == &ending ||
        other.node != ending.node || strikes_[other.strike].withheld ||
        !SharesSetting(*ending.fault, *other.fault)) {
      continue;
    }
    strikes_[other.strike].problem =
        "it ended with another fault of its kind; leave a gap between them";
  }
}

void FaultInjector::End(Active* active) {
  if (active->over) return;
  if (active->boots == cluster_->boots(active->node)) {
    strikes_[active->strike].problem = "the node was down for the whole time";
    strikes_[active->strike].withheld = true;
  }
  active->over = true;
  upsets_ += healed_;
  if (std::holds_alternative<SlowReader>(*active->fault)) {
    for (const auto& [from, to] : active->blocked) {
      left_unread_ += network_->HeldOn(from, to);
    }
  }
  UnblockLinks(active);
  network_->EndStalls(active->stalled);
  for (const auto& [from, to] : active->refused) {
    network_->ChangeRefusals(from, to, -1);
  }
  if (std::holds_alternative<SlowNode>(*active->fault)) {
    cluster_->SetSlowness(active->node, 100);
  } else if (std::holds_alternative<SlowDisk>(*active->fault)) {
    cluster_->SetDiskSlowness(active->node, 100);
  } else if (std::holds_alternative<DiskFull>(*active->fault)) {
    cluster_->FreeDisk(active->node);
  } else if (std::holds_alternative<DiskReadOnly>(*active->fault)) {
    cluster_->SetReadOnly(active->node, false);
  } else if (std::holds_alternative<ClockRate>(*active->fault)) {
    cluster_->SetClockRate(active->node, 0);
  } else if (std::holds_alternative<Weather>(*active->fault) ||
             std::holds_alternative<NodeWeather>(*active->fault)) {
    SetLinks();
  } else if (std::holds_alternative<WildClock>(*active->fault)) {
    cluster_->SetClockRate(active->node, 0);
  } else if (std::holds_alternative<CoarseClock>(*active->fault)) {
    cluster_->SetClockGrain(active->node, 1);
  } else if (std::holds_alternative<LateTimers>(*active->fault)) {
    cluster_->SetTimerLateness(active->node, 100);
  } else if (const auto* clock = std::get_if<ClientClock>(active->fault)) {
    workload_->ResetClock(clock->client);
  } else if (std::holds_alternative<CrashLoop>(*active->fault)) {
    cluster_->Revive(active->node);
  } else if (std::holds_alternative<CloneNode>(*active->fault)) {
    cluster_->StopClone();
  } else if (const auto* hole = std::get_if<BlackHole>(active->fault)) {
    network_->GiveUpBlackHoles(hole->first, hole->second);
  }
}

void FaultInjector::SetLinks() {
  const Process processes =
      std::max(links_end_, cluster_->size() + workload_->clients());
  for (Process from = 0; from < processes; ++from) {
    for (Process to = 0; to < processes; ++to) {
      LinkProfile profile = fair_;
      for (const Active& active : active_) {
        if (active.over) continue;
        if (const auto* weather = std::get_if<Weather>(active.fault)) {
          profile = Together(profile, weather->profile);
        } else if (const auto* own = std::get_if<NodeWeather>(active.fault)) {
          if (active.node != from && active.node != to) continue;
          profile = Together(profile, own->profile);
        }
      }
      // A late copy would reach the next incarnation, which TCP cannot do.
      if (cluster_->enrollment() != nullptr) profile.duplicate = 0;
      network_->SetProfile(from, to, profile);
    }
  }
}

// ------------------------------------------------------------------ faults

void FaultInjector::Do(const Crash& fault) {
  cluster_->Crash(MarkUnhealthy(fault.victim, fault.down_us), fault.power,
                  fault.down_us, fault.crashes_in_boot);
}

void FaultInjector::Do(const CrashAtEffect& fault) {
  cluster_->CrashAtEffect(Arm(Resolve(fault.victim), Trigger::kEffect),
                          fault.effects, fault.power, fault.down_us);
}

void FaultInjector::Do(const CrashInDiskJob& fault) {
  cluster_->CrashInDiskJob(Arm(Resolve(fault.victim), Trigger::kDiskJob),
                           fault.operations, fault.down_us);
}

void FaultInjector::Do(const CleanStop& fault) {
  const uint32_t node = MarkUnhealthy(fault.victim, fault.down_us);
  cluster_->CleanStop(Arm(node, Trigger::kHandOver), fault.down_us);
}

void FaultInjector::Do(const ReplaceDisk& fault) {
  Report(cluster_->ReplaceDisk(Resolve(fault.victim), fault.kind, fault.down_us));
}

void FaultInjector::Do(const ChangeRelease& fault) {
  Report(cluster_->ChangeRelease(Resolve(fault.victim), fault));
}

void FaultInjector::Do(const WipeDisk& fault) {
  Report(cluster_->WipeDisk(Resolve(fault.victim), fault));
}

void FaultInjector::Do(const CloneNode& fault) {
  Report(cluster_->CloneMember(Resolve(fault.victim), fault.with_disk));
  Last({}, fault.length_us);
}

void FaultInjector::Do(const PowerCut& fault) {
  for (uint32_t node = 0; node < cluster_->size(); ++node) {
    // They come back one by one.
    cluster_->Crash(node, true, fault.down_us + fault.down_us * node / 4);
  }
}

void FaultInjector::Do(const Pause& fault) {
  cluster_->Pause(Resolve(fault.victim), fault.length_us);
}

void FaultInjector::Do(const SlowNode& fault) {
  const uint32_t node = Resolve(fault.victim);
  cluster_->SetSlowness(node, fault.percent);
  Last({.node = node}, fault.length_us);
}

void FaultInjector::Do(const SlowDisk& fault) {
  const uint32_t node = Resolve(fault.victim);
  cluster_->SetDiskSlowness(node, fault.percent);
  Last({.node = node}, fault.length_us);
}

void FaultInjector::Do(const DiskStall& fault) {
  cluster_->StallDisk(MarkUnhealthy(fault.victim, fault.length_us),
                      fault.length_us);
}

void FaultInjector::Do(const SyncError& fault) {
  Do(DiskFailure{.victim = fault.victim,
                 .of = OperationClass::kSync,
                 .down_us = fault.down_us});
}

void FaultInjector::Do(const ClockRate& fault) {
  const uint32_t node = Resolve(fault.victim);
  cluster_->SetClockRate(
      node, std::clamp(fault.rate_ppm, -kClockRateMaxPpm, kClockRateMaxPpm));
  Last({.node = node}, fault.length_us);
}

void FaultInjector::Do(const Partition& fault) {
  const uint32_t side = fault.Resolve(cluster_->leader(), cluster_->size());
  Cut({.blocked = LinksOf(side, fault.way), .block = fault.block},
      fault.length_us);
}

void FaultInjector::Do(const Isolate& fault) {
  const uint32_t node = Resolve(fault.victim);
  Active active;
  for (Process other = 0; other < processes_; ++other) {
    if (other == node || (fault.peer && other != Resolve(*fault.peer))) {
      continue;
    }
    if (fault.way != Way::kIn) active.blocked.push_back({node, other});
    if (fault.way != Way::kOut) active.blocked.push_back({other, node});
  }
  Cut(std::move(active), fault.length_us);
}

void FaultInjector::Do(const SidecarRestart& fault) {
  const uint32_t node = Resolve(fault.victim);
  Active active{.refused = LinksOf(1U << node, Way::kBoth)};
  for (const auto& [from, to] : active.refused) {
    network_->ChangeRefusals(from, to, 1);
  }
  network_->EndPeerConnections(node);
  Cut(std::move(active), fault.length_us);
}

void FaultInjector::Do(const Clog& fault) {
  Active active{.blocked = {{fault.from, fault.to}}};
  network_->AddBlock(fault.from, fault.to, active.block);
  Last(std::move(active), fault.length_us);
}

void FaultInjector::Do(const ResetLink& fault) {
  if (network_->ResetConnections(fault.first, fault.second, fault.reset,
                                 fault.cut) == 0) {
    Report({kNoConnection});
  }
}

void FaultInjector::Do(const BlackHole& fault) {
  const uint64_t before = network_->effects().black_holes;
  network_->BlackHole(fault.first, fault.second);
  if (network_->effects().black_holes == before) Report({kNoConnection});
  Last({}, fault.length_us);
}

void FaultInjector::Do(const Weather& fault) {
  Last({}, fault.length_us);
  SetLinks();
}

void FaultInjector::Do(const ClientCrash& fault) {
  workload_->Crash(fault.client, fault.down_us);
}

void FaultInjector::Do(const Depose& fault) {
  const uint32_t victim = Resolve(fault.victim);
  Active active;
  for (Process other = 0; other < cluster_->size(); ++other) {
    if (other == victim) continue;
    active.blocked.push_back({other, victim});
    network_->AddBlock(other, victim, active.block);
    network_->ResetConnections(victim, other, SimNetwork::Reset::kSecondOnly,
                               false);
  }
  Last(std::move(active), fault.length_us);
}

void FaultInjector::Do(const ClientPause& fault) {
  workload_->Pause(fault.client, fault.length_us);
}

void FaultInjector::Do(const DiskFailure& fault) {
  cluster_->FailOperation(
      Arm(Resolve(fault.victim), static_cast<Trigger>(fault.of)),
      {.of = fault.of,
       .skip = fault.skip,
       .code = fault.full ? DiskError::Code::kFull : DiskError::Code::kIo},
      fault.down_us);
}

void FaultInjector::Do(const DiskFull& fault) {
  const uint32_t node = MarkUnhealthy(fault.victim, fault.length_us);
  cluster_->FillDisk(node, fault.room);
  Last({.node = node}, fault.length_us);
}

void FaultInjector::Do(const DiskReadOnly& fault) {
  const uint32_t node = Resolve(fault.victim);
  cluster_->SetReadOnly(node, true);
  Last({.node = node}, fault.length_us);
}

void FaultInjector::Do(const DamageDisk& fault) {
  Report(cluster_->DamageDisk(Resolve(fault.victim), fault.kind, fault.salt));
}

}  // namespace raregistry::sim
