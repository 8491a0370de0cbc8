#include "sim/scenario/aims.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "registry/conditions/condition_words.h"
#include "sim/scenario/fault_maker.h"
#include "sim/scenario/parts.h"
#include "sim/scenario/workloads.h"
#include "sim/world/durations.h"

namespace raregistry::sim {
namespace {

constexpr uint32_t kSeedsThatAim = 250'000;  // per million

class Aimer {
 public:
  Aimer(Profile profile, Draws draws, Scenario* scenario)
      : has_crashes_(HasCrashes(profile)), draws_(draws), scenario_(*scenario) {
    // These act within a short state, and every workload tolerates them.
    kinds_ = {Crash(),    Crash(),     CrashAtEffect(), CrashInDiskJob(),
              PowerCut(), Pause(),     CleanStop(),     Partition(),
              Isolate(),  Intercept(), Depose(),        DiskStall(),
              SyncError()};
    const std::vector<Fault> of_profile = GeneratedFaultKinds(profile);
    std::erase_if(kinds_, [&of_profile](const Fault& kind) {
      return std::ranges::count(of_profile, kind) == 0;
    });
    kinds_.insert(kinds_.end(), {TransferLeader(), CompactLog()});
    // The heal settles which nodes may stay faulty, so no change may follow it.
    if (ChangesMembers(scenario_) && scenario_.plan.lingering.empty()) {
      kinds_.emplace_back(Reconfigure());
    }
  }

  void AddChain() {
    chain_.clear();
    from_us_ = draws_.Between(1, scenario_.plan.heal_at_us * 2 / 3);
    do {
      AddPair();
    } while (chain_.size() < 4 && draws_.Chance(350'000));
    // A restart lifts `clients_max`, and lasting faults begin at the heal.
    if (draws_.Chance(150'000) && scenario_.config.bounds.clients_max == 0 &&
        scenario_.plan.lingering.empty()) {
      chain_.push_back({from_us_, EndFaults(),
                        FaultWait{true, "", draws_.LogUniform(100, kSecond)}});
    }
    std::vector<TimedFault>& faults = scenario_.plan.faults;
    faults.insert(
        std::ranges::upper_bound(faults, from_us_, {}, &TimedFault::at_us),
        chain_.begin(), chain_.end());
  }

 private:
  template <typename T>
  T AnyOf(const std::vector<T>& values) {
    return values[draws_.Below(values.size())];
  }

  std::string AnyValueOf(const std::string& name) {
    const auto word = std::ranges::find(registry::StepWords(), name,
                                        &registry::ConditionWord::name);
    return name + "=" + AnyOf(word->choices());
  }

  std::string AnyRequest() {
    std::vector<std::string> names = {"OpenSession", "EndSession", "Register",
                                      "Claim", "EndProcess"};
    if (FindWorkload(scenario_, "actors") != nullptr) {
      names.insert(names.end(),
                   {std::string(registry::SaveRecord::kName),
                    std::string(registry::SendToActor::kName),
                    std::string(registry::TakeMessages::kName), "SetHost"});
    }
    return "request=" + AnyOf(names);
  }

  void AddCause(const Fault& fault) {
    chain_.push_back({from_us_, fault});
    if (chain_.size() > 1) {
      chain_.back().wait = {.follows = true};
    }
  }

  // Also adds what brings about a state that is otherwise rare.
  std::string DrawState() {
    auto state = AnyOf<std::string>(
        {"probe", "probe", "probe", "sent", "received", "request", "joint",
         "transferring", "snapshotting", "installing", "installed", "down",
         "started", "election", "role=pre-candidate", "records>=2"});
    if (state == "probe" || state == "sent" || state == "received") {
      return AnyValueOf(state);
    }
    if (state == "request" ||
        (state == "joint" && !ChangesMembers(scenario_))) {
      return AnyRequest();
    }
    const Victim follower{Victim::kFollower};
    if (state == "transferring") {
      AddCause(TransferLeader{follower});
    } else if (state.starts_with("install") && has_crashes_) {
      AddCause(Crash{.victim = follower, .down_us = 700 * kMillisecond});
      AddCause(CompactLog{{Victim::kLeader}});
    } else if (state == "snapshotting") {
      AddCause(CompactLog{follower});
    }
    return state;
  }

  void AddPair() {
    FaultWait wait{.condition = DrawState()};
    wait.follows = !chain_.empty();
    wait.same_node = wait.follows && chain_.back().wait.has_value() &&
                     !chain_.back().wait->condition.empty() &&
                     draws_.Chance(500'000);
    if (draws_.Chance(500'000)) {
      wait.after_us = draws_.LogUniform(10, 100 * kMillisecond);
    }
    Fault fault = DrawFaultOfKind(AnyOf(kinds_), scenario_.config, &draws_);
    if (wait.condition != "down" && draws_.Chance(700'000)) {
      std::visit([this](auto& one) { AimAtThat(&one); }, fault);
    }
    chain_.push_back({from_us_, std::move(fault), std::move(wait)});
  }

  template <typename T>
  void AimAtThat(T* fault) {
    const Victim that{Victim::kThat};
    if constexpr (requires { fault->victim; }) {
      fault->victim = that;
    } else if constexpr (requires { fault->with; }) {
      fault->with = that;
      fault->side = 0;
    } else if constexpr (std::is_same_v<T, Intercept>) {
      (draws_.Chance(500'000) ? fault->from : fault->to) = that;
    } else if constexpr (std::is_same_v<T, TransferLeader>) {
      fault->to = that;
    } else if constexpr (std::is_same_v<T, Reconfigure>) {
      std::ranges::fill(fault->remove, that);
      std::ranges::fill(fault->learner, that);
    }
  }

  const bool has_crashes_;
  Draws draws_;
  Scenario& scenario_;
  std::vector<Fault> kinds_;
  std::vector<TimedFault> chain_;
  int64_t from_us_ = 0;
};

}  // namespace

void DrawAims(const SeedOptions& options, Scenario* scenario) {
  Draws draws(options.seed, ShapeKey::kAims);
  // The rules of a degraded run hold only for its own faults.
  if (!draws.Chance(kSeedsThatAim) || options.profile == Profile::kHealthy ||
      options.standard || options.plan.has_value() ||
      scenario->config.degraded_sync_us > 0 || scenario->config.nodes < 3) {
    return;
  }
  const int64_t chains = draws.Between(1, 3);
  Scenario aimed = *scenario;
  Aimer aimer(options.profile, draws, &aimed);
  for (int64_t i = 0; i < chains; ++i) {
    aimer.AddChain();
  }
  if (WhyInvalidWorkloads(aimed).empty()) {
    *scenario = std::move(aimed);
  }
}

std::string AimName(const TimedFault& timed) {
  const std::string& condition = timed.wait->condition;
  const char* const ends = condition.starts_with("role=") ? " " : " <>=";
  return condition.substr(0, condition.find_first_of(ends)) + "+" +
         std::string(NameOf(timed.fault));
}

}  // namespace raregistry::sim
