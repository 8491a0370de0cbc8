#include "sim/scenario/incidents.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>
#include <vector>

#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"
#include "sim/world/random.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kRoutineRestartUs = 3 * kSecond;
constexpr uint64_t kIncidentsInTurn = 20;

// The seed modulo kIncidentsInTurn. The remaining values mean kFaults.
enum class Incident : uint8_t {
  kRoutine,
  kDeploys,
  kThrows,
  kSlowHandlers,
  kNoMethod,
  kCutOff,
  kHostsDown,
  kHostsDie,
  kWrongName,
  kRevoked,
  kRemoved,
  kQuota,
  kMemory,
  kMessageShare,
  kVictimFails,
  kLeaderDies,
  kDisks,
  kFaults,
  kHungJob = kIncidentsInTurn - 1
};

class IncidentDrawing {
 public:
  IncidentDrawing(const SeedOptions& options, Scenario* scenario)
      : draws_(options.seed, Stream::kShape),
        scenario_(*scenario),
        spec_(scenario->workloads.emplace_back(WorkloadSpec{"incidents"})),
        drawn_(std::exchange(scenario->plan, {}).faults) {
    Draw("from_ms", 4'000, 10'000);
    Draw("timeout_ms", 1'000, 5'000);
    Draw("hosts", 1, 2);
    Draw("bystander", 0, 5);
    if (draws_.Chance(300'000)) Draw("errors_percent", 1, 5);
    if (draws_.Chance(300'000)) Draw("contests", 2, 10);
    spec_.Set("redacted", draws_.Chance(150'000));
    spec_.Set("rests", draws_.Chance(300'000));
    from_us_ = kMillisecond * spec_.Get("from_ms");
    // The first failure takes a timeout, and so does the last one.
    heal_us_ = from_us_ + 2 * kMillisecond * spec_.Get("timeout_ms") +
               draws_.Between(20 * kSecond, 20 * kSecond + options.LengthUs());
    scenario->plan.heal_at_us = heal_us_;
    scenario->config.length_us = heal_us_ + kSecond;
  }

  void Add(Incident incident) {
    if (incident <= Incident::kDeploys || incident >= Incident::kVictimFails) {
      Use({"calls", "writes", "reads", "messages"});
    }
    if (incident <= Incident::kDeploys) {
      AddRoutine(incident == Incident::kDeploys);
    } else if (incident <= Incident::kHostsDie) {
      AddTroubleOfCalls(incident);
    } else if (incident <= Incident::kVictimFails) {
      AddTroubleOfVictim(incident);
    } else if (incident == Incident::kLeaderDies) {
      AddDyingLeaders();
    } else if (incident == Incident::kDisks) {
      AddBadDisks();
    } else if (incident == Incident::kHungJob) {
      AddHungJob();
    } else {
      AddLastingFaults();
    }
    if (incident >= Incident::kThrows && incident <= Incident::kQuota &&
        incident != Incident::kHostsDown && incident != Incident::kHostsDie &&
        draws_.Chance(300'000)) {
      const int64_t period_ms = draws_.Between(2'000, 12'000);
      Draw("on_ms", period_ms * 55 / 100, period_ms * 85 / 100);
      spec_.Set("off_ms",
                static_cast<uint32_t>(period_ms) - spec_.Get("on_ms"));
    }
  }

 private:
  void Draw(const char* option, int64_t low, int64_t high) {
    spec_.Set(option, static_cast<uint32_t>(draws_.Between(low, high)));
  }
  bool Toss() { return draws_.Chance(500'000); }
  // The victim sends one of these kinds of requests, and perhaps others.
  void Use(const std::vector<const char*>& kinds) {
    const char* const certain = kinds[draws_.Below(kinds.size())];
    for (const char* kind : kinds) {
      if (kind == certain || draws_.Chance(300'000)) Draw(kind, 4, 10);
    }
  }

  void AddRoutine(bool deploys) {
    if (deploys) {
      spec_.Set("hosts", 2);
      Use({"calls"});
      return Draw("deploy_ms", 2'000, 8'000);
    }
    if (Toss()) {
      spec_.Set("messages", 1);
      Draw("job_ms", 1'000, 20'000);
    }
    const bool restarts = Toss();
    uint32_t node = 0;
    for (int64_t at_us = from_us_; at_us + kRoutineRestartUs < heal_us_;
         at_us += draws_.Between(4 * kSecond, 8 * kSecond)) {
      const Victim victim{node++ % scenario_.config.nodes};
      if (restarts && node <= scenario_.config.nodes) {
        AddFault(at_us, CleanStop{victim, draws_.Between(1, kRoutineRestartUs)},
                 &scenario_);
      } else {
        AddFault(at_us, TransferLeader{{Victim::kFollower}}, &scenario_);
      }
    }
  }

  void AddTroubleOfCalls(Incident incident) {
    Use({"calls"});
    if (incident == Incident::kThrows) {
      Draw("throws_percent", 60, 100);
      spec_.Set("server", Toss());
    } else if (incident == Incident::kSlowHandlers) {
      const int64_t timeout_ms = spec_.Get("timeout_ms");
      Draw("handler_ms", timeout_ms / 2, 2 * timeout_ms);
    } else if (incident == Incident::kNoMethod) {
      spec_.Set("no_method", 1);
    } else if (incident == Incident::kCutOff) {
      Draw("cut_off", 1, 2);
      spec_.Set("refuses", Toss());
      spec_.Set("spares_host", spec_.Get("hosts") > 1 && Toss());
    } else if (incident == Incident::kHostsDown) {
      spec_.Set("hosts_down", 1);
    } else if (Toss()) {
      spec_.Set("kills_hosts", 1);
    } else {
      Draw("host_life_ms", 300, Toss() ? 700 : 4'000);
    }
  }

  void AddTroubleOfVictim(Incident incident) {
    if (incident == Incident::kWrongName) {
      const bool type = Toss();
      spec_.Set(type ? "no_type" : "no_registry", 1);
      spec_.Set("server", Toss());
      type ? Use({"calls", "messages"}) : Use({"writes", "reads"});
    } else if (incident <= Incident::kRemoved) {
      spec_.Set(incident == Incident::kRevoked ? "revoked" : "removed", 1);
      Use({"calls", "writes", "reads", "messages"});
      spec_.Set("server", spec_.Has("calls") && Toss());
    } else if (incident == Incident::kQuota) {
      scenario_.config.bounds.node.requests_per_second = 40;
      Draw(Toss() ? "writes" : "reads", 4, 6);
      Draw("flood", 90, 160);
    } else if (incident <= Incident::kMessageShare) {
      const bool records = incident == Incident::kMemory;
      scenario_.config.bounds.memory = 700'000;
      Use({records ? "writes" : "messages"});
      Draw(records ? "write_bytes" : "message_bytes", 25'000, 40'000);
    } else if (draws_.Chance(400'000)) {
      spec_.Set("victim_down", 1);
      Use({"reads"});
      Draw("bystander", 1, 5);
    } else if (Toss()) {
      Draw("victim_life_ms", 2'000, 6'000);
    } else {
      spec_.Set("lease_ms", 2'000);
      Draw("victim_pause_ms", 2'500, 4'000);
    }
  }

  // The queue takes a while to outgrow any set of standbys.
  void AddHungJob() {
    spec_.Set("hung_job", 1);
    scenario_.plan.heal_at_us += 15 * kSecond;
    scenario_.config.length_us += 15 * kSecond;
  }

  void AddDyingLeaders() {
    const int64_t gap_us = draws_.Between(kSecond / 2, 5 * kSecond);
    const Crash crash{.victim = {Victim::kLeader},
                      .power = Toss(),
                      .down_us = draws_.Between(1, 2 * kSecond)};
    for (int64_t at_us = from_us_; at_us < heal_us_; at_us += gap_us) {
      AddFault(at_us, crash, &scenario_);
    }
  }

  void AddBadDisks() {
    const int64_t length_us = heal_us_ - from_us_;
    const Fault faults[] = {DiskFull{.length_us = length_us},
                            DiskStall{.length_us = length_us},
                            SlowDisk{.percent = draws_.Between(50'000, 500'000),
                                     .length_us = length_us}};
    // Otherwise the open segment would have room for all writes.
    scenario_.config.segment_bytes = 4 << 10;
    Use({"writes"});
    AddToMajority(from_us_, faults[draws_.Below(std::size(faults))]);
  }

  void AddToMajority(int64_t at_us, Fault fault) {
    const int64_t nodes = scenario_.config.nodes;
    const int64_t hit = draws_.Between(nodes / 2 + 1, nodes);
    for (uint32_t node = 0; node < hit; ++node) {
      const bool aimed = std::visit(
          [node](auto& one) {
            if constexpr (requires { one.victim; }) one.victim = {node};
            return requires { one.victim; };
          },
          fault);
      AddFault(at_us, fault, &scenario_);
      if (!aimed) return;
    }
  }

  void AddLastingFaults() {
    spec_.Set("wrong_clock", draws_.Chance(100'000));
    std::erase_if(drawn_, [](const TimedFault& timed) {
      return !FitsIncidents(timed.fault) || IsRoutine(timed.fault);
    });
    for (int64_t left = draws_.Between(1, 4); left > 0 && !drawn_.empty();
         --left) {
      Fault fault = drawn_[draws_.Below(drawn_.size())].fault;
      const int64_t at_us = from_us_ + draws_.Between(0, 2 * kSecond);
      std::visit(
          [length_us = heal_us_ - at_us](auto& one) {
            if constexpr (requires { one.length_us; }) {
              one.length_us = length_us;
            } else if constexpr (requires { one.down_us; }) {
              one.down_us = length_us;
            }
          },
          fault);
      Toss() ? AddToMajority(at_us, fault) : AddFault(at_us, fault, &scenario_);
    }
  }

  Draws draws_;
  Scenario& scenario_;
  WorkloadSpec& spec_;
  std::vector<TimedFault> drawn_;  // by the profile
  int64_t from_us_ = 0;
  int64_t heal_us_ = 0;
};

}  // namespace

Scenario DrawIncidents(const SeedOptions& options) {
  const bool five = Draws(options.seed, ShapeKey::kNodes).Chance(150'000);
  Scenario scenario = DrawCluster(options, five ? 5 : 3);
  scenario.config.accounts = true;
  scenario.config.segment_bytes = 256 << 10;
  auto incident = static_cast<Incident>(options.seed % kIncidentsInTurn);
  if (options.profile == Profile::kHealthy) {
    incident = static_cast<Incident>(options.seed % 2);
  } else if (options.profile != Profile::kAll) {
    incident = Incident::kFaults;
  }
  IncidentDrawing(options, &scenario).Add(incident);
  return scenario;
}

bool FitsIncidents(const Fault& fault) {
  return !HasTrait<kBreaksClock>(fault) && !HasTrait<kNeedsRejoin>(fault) &&
         !std::holds_alternative<DamageDisk>(fault) &&
         !std::holds_alternative<ReplaceDisk>(fault) &&
         !std::holds_alternative<ChangeRelease>(fault) &&
         !std::holds_alternative<Reconfigure>(fault) &&
         !std::holds_alternative<LoseCluster>(fault);
}

bool IsRoutine(const Fault& fault) {
  const auto* stop = std::get_if<CleanStop>(&fault);
  return HasTrait<kNeedsOperator>(fault) ||
         (stop != nullptr && stop->down_us <= kRoutineRestartUs);
}

}  // namespace raregistry::sim
