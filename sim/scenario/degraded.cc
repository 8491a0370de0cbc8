// Scenarios in which nodes keep running while something stays wrong with them.
// The faults last until the workload ends, and cluster/workload_service.cc
// checks that clients are served meanwhile. The heal only precedes the final
// comparison of the nodes.
#include <algorithm>
#include <array>
#include <bit>
#include <utility>
#include <vector>

#include "sim/faults/fault_plan.h"
#include "sim/scenario/accounts.h"
#include "sim/scenario/scenario.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

class DegradedDraw {
 public:
  DegradedDraw(const SeedOptions& options, const WorldConfig& usual)
      : options_(options),
        draws_(options.seed, ShapeKey::kDegraded),
        nodes_(usual.nodes),
        scenario_{.seed = options.seed, .config = usual} {}

  Scenario Draw() && {
    WorldConfig& config = scenario_.config;
    config.bounds = {};
    if (draws_.Chance(300'000)) {
      config.bounds.node.snapshot_bytes = 16'000;
    }
    // SlowDisk multiplies the jitter and the tail as well.
    config.disk = {.job_us = kMillisecond, .jitter_us = 10};
    config.degraded_sync_us = kMillisecond;
    config.watches = true;
    // Two thirds of a lease must cover a request and a dial that both time out.
    config.lease_us = draws_.Between(4, 10) * kSecond;
    DrawFaults();
    config.lease_us =
        std::max(config.lease_us, kSyncsPerLease * config.degraded_sync_us);
    // Every rule has time to fail after the last fault has begun.
    config.length_us = scenario_.plan.heal_at_us =
        at_us_ + (10 + options_.seconds) * kSecond +
        10 * config.degraded_sync_us;
    DrawWorkload();
    std::ranges::stable_sort(scenario_.plan.faults, {}, &TimedFault::at_us);
    std::ranges::stable_sort(scenario_.operations, {}, &TimedOperation::at_us);
    return std::move(scenario_);
  }

 private:
  static constexpr int64_t kForever = 10'000 * kSecond;

  void Add(const Fault& fault) {
    scenario_.plan.faults.push_back({at_us_, fault});
  }

  // Consecutive seeds take the situations in turn, so a few seeds cover all.
  void DrawFaults() {
    at_us_ += draws_.Between(kSecond, 3 * kSecond);
    switch (options_.seed % 10) {
      case 0:
        return FillDisks(nodes_, 0);
      case 1:
        return OnMinority([this](Victim one) { FillDisks(1, one.node); });
      case 2:
        return OnMinority([this](Victim one) {
          Add(DiskStall{one, kForever});
        });
      case 3:
        return OnMinority([this](Victim one) { SlowDown(one, DrawSync()); });
      case 4:
        return SlowDownAll();
      case 5:
        return OnMinority([this](Victim one) { CutOneWay(one); });
      case 6:
        return CutClientsFromLeader();
      case 7:
        return CutClientsAtRandom();
      default:
        return SplitMembers();
    }
  }

  template <typename F>
  void OnMinority(const F& add) {
    const uint32_t first = draws_.Chance(600'000) ? 0 : 1;
    const int64_t count = draws_.Between(1, (nodes_ - 1) / 2);
    for (uint32_t i = 0; i < count; ++i) {
      add(Victim{first + i});
    }
  }

  uint32_t DrawFollower() {
    return 1 + static_cast<uint32_t>(draws_.Below(nodes_ - 1));
  }

  void FillDisks(uint32_t count, uint32_t first) {
    for (uint32_t i = 0; i < count; ++i) {
      const auto room = static_cast<uint32_t>(draws_.Below(3) * 2'000);
      Add(DiskFull{{first + i}, room, kForever});
    }
  }

  int64_t DrawSync() { return draws_.Between(2, 40) * 50 * kMillisecond; }

  void SlowDown(Victim victim, int64_t sync_us) {
    WorldConfig& config = scenario_.config;
    config.degraded_sync_us = std::max(config.degraded_sync_us, sync_us);
    Add(SlowDisk{victim, 100 * sync_us / config.disk.job_us, kForever});
  }

  void SlowDownAll() {
    // A sync stores only a part of a segment. With tiny segments, the workload
    // would exceed the throughput of the disks, and no majority would be
    // healthy.
    scenario_.config.segment_bytes = 256 << 10;
    const int64_t sync_us = DrawSync();
    const bool equal = draws_.Chance(600'000);
    for (uint32_t node = 0; node < nodes_; ++node) {
      SlowDown({node}, equal ? sync_us : DrawSync());
    }
    StopLater({Victim::kLeader});
  }

  void StopLater(Victim victim) {
    at_us_ += draws_.Between(0, 8 * kSecond);
    const int64_t down_us =
        draws_.Chance(300'000) ? kForever : draws_.Between(1, 3 * kSecond);
    if (draws_.Chance(300'000)) {
      Add(CleanStop{victim, down_us});
    } else {
      Add(Crash{victim, draws_.Chance(500'000), down_us});
    }
  }

  // Cuts one direction of one link of the victim, or of all its links.
  void CutOneWay(Victim victim) {
    const bool out = draws_.Chance(500'000);
    const auto block = draws_.Chance(500'000) ? SimNetwork::Block::kHold
                                              : SimNetwork::Block::kLose;
    if (draws_.Chance(500'000)) {
      Add(Partition{0, victim, out ? Way::kOut : Way::kIn, block, kForever});
    } else {
      const uint32_t bit = DrawFollower() * (out ? 1 : 8);
      Add(Topology{victim, uint64_t{1} << bit, block, kForever});
    }
  }

  void CutClient(uint32_t client, uint32_t members) {
    Add(ClientCut{client, members, static_cast<Way>(draws_.Below(3)), kForever,
                  draws_.Chance(400'000)});
  }

  void CutClientsFromLeader() {
    for (uint32_t client = 0; client < scenario_.config.clients; ++client) {
      CutClient(client, 1);
    }
    const uint32_t follower = DrawFollower();
    const uint64_t what = draws_.Below(4);
    if (what == 0) {
      // The clients' machine has an embedded node, which loses the leader too.
      const uint64_t cuts =
          (uint64_t{1} << follower) | (uint64_t{1} << (8 * follower));
      Add(Topology{{0}, cuts, SimNetwork::Block::kHold, kForever});
    } else if (what < 3) {
      // The follower probably forwards for some of the clients.
      scenario_.config.lease_us = 10 * kSecond;
      StopLater({follower});
    }
  }

  // A client may have to try every node unsuccessfully, for a second each.
  void CutClientsAtRandom() {
    scenario_.config.lease_us = 2 * kSecond * (nodes_ + 1);
    for (uint32_t client = 0; client < scenario_.config.clients; ++client) {
      CutClient(client,
                static_cast<uint32_t>(draws_.Below((1U << nodes_) - 1)));
    }
    if (draws_.Chance(300'000)) {
      StopLater({Victim::kLeader});
    }
  }

  // Returns a random set of nodes, with one bit for each.
  uint32_t DrawGroup() {
    return 1 + static_cast<uint32_t>(draws_.Below((1U << nodes_) - 1));
  }

  // Keeps the links inside a group, and cuts those that leave it.
  void CutAround(uint32_t group, int64_t length_us) {
    const uint64_t shape = draws_.Below(5);
    uint64_t cuts = 0;
    for (uint32_t from = 0; from < nodes_; ++from) {
      for (uint32_t to = 0; to < nodes_; ++to) {
        const bool from_group = (group >> from & 1) != 0;
        const bool to_group = (group >> to & 1) != 0;
        const std::array cut = {
            from_group != to_group, from_group && !to_group,
            !from_group && to_group, !from_group || !to_group,
            (!from_group || !to_group) && draws_.Chance(500'000)};
        cuts |= uint64_t{from != to && cut[shape]} << (8 * from + to);
      }
    }
    if (cuts != 0) {
      Add(Topology{{0},
                   cuts,
                   static_cast<SimNetwork::Block>(draws_.Below(2)),
                   length_us});
    }
  }

  // The last partition leaves a majority of the voters connected. Some nodes
  // may become learners long before it, or while it begins.
  void SplitMembers() {
    scenario_.config.lease_us = 4 * kSecond * nodes_;
    const uint32_t all = (1U << nodes_) - 1;
    // The workloads of `mixed` assume that all nodes vote.
    const uint32_t voters =
        scenario_.config.program_links || draws_.Chance(400'000) ? all
                                                                 : DrawGroup();
    Reconfigure change;
    for (uint32_t node = 0; node < nodes_; ++node) {
      if ((voters >> node & 1) == 0) {
        change.learner.push_back({node});
      }
    }
    const bool overlaps = draws_.Chance(300'000);
    if (voters != all) {
      Add(change);
      at_us_ += overlaps ? draws_.Between(0, 8 * kMillisecond) : kSecond;
    }
    if (draws_.Chance(300'000)) {
      const int64_t length_us = draws_.Between(kMillisecond, 5 * kSecond);
      CutAround(DrawGroup(), length_us);
      at_us_ += length_us;
    }
    uint32_t group = DrawGroup();
    while (group == all ||
           2 * std::popcount(group & voters) <= std::popcount(voters)) {
      group = DrawGroup();
    }
    CutAround(group, kForever);
    if (draws_.Chance(300'000)) {
      StopLater({static_cast<uint32_t>(std::countr_one(group))});
    }
    at_us_ += kSecond * nodes_;  // for a client that tries every node
  }

  void DrawWorkload() {
    WorldConfig& config = scenario_.config;
    std::vector<TimedOperation>& all = scenario_.operations;
    std::vector<TimedFault>& faults = scenario_.plan.faults;
    const int64_t rate = options_.operations_per_second.value_or(8);
    all = DrawOperations(options_.seed, config.clients,
                         rate * config.length_us / kSecond, config.length_us);
    // The faults assume that the first node leads.
    all.push_back(
        {.at_us = kDegradedFromUs,
         .body = registry::TransferRequest{{.slot = 1, .incarnation = 1}}});
    // One client dies, and another must open its session despite the faults.
    faults.push_back({draws_.Between(at_us_, config.length_us - 1),
                      ClientCrash{config.clients - 1, kSecond}});
    // An administrator with a wrong secret would create no accounts, and would
    // rightly lose a session that it opened before secrets were checked.
    config.accounts = true;
    for (uint32_t node = 0; node < nodes_; ++node) {
      config.accounts &= ConfiguredSecret(options_.seed, node, 1) ==
                         SecretOfClient(options_.seed, 0, 1);
    }
    if (!config.accounts) {
      return;
    }
    // The accounts never change. The clients restart once the accounts exist.
    const auto create = DrawAccountChanges(options_.seed, config.clients, 0);
    all.insert(all.end(), create.begin(), create.end());
    for (uint32_t client = 1; client < config.clients; ++client) {
      faults.push_back({kDegradedFromUs, ClientCrash{client, kMillisecond}});
    }
  }

  const SeedOptions& options_;
  Draws draws_;
  const uint32_t nodes_;
  Scenario scenario_;
  int64_t at_us_ = kDegradedFromUs;
};

}  // namespace

Scenario DrawDegraded(const SeedOptions& options, const WorldConfig& usual) {
  return DegradedDraw(options, usual).Draw();
}

}  // namespace raregistry::sim
