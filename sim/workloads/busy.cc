// The workload `busy`: a program that is killed under load
// (names/busy_program.h).
#include "sim/clients/program_workload.h"
#include "sim/workloads/names/busy_program.h"

namespace raregistry::sim {
namespace {

class BusyWorkload : public ProgramWorkload {
 public:
  BusyWorkload(WorkloadHost* host, const WorkloadSpec& /*spec*/,
               Process first) {
    const auto calm_leadership = [host]() -> std::optional<uint64_t> {
      const Scenario& scenario = host->scenario;
      if (host->scheduler->now() < Instant(scenario.plan.heal_at_us) ||
          !host->cluster->leader().has_value() || scenario.config.embedded ||
          scenario.config.lease_only || scenario.config.proxied ||
          !scenario.plan.lingering.empty() ||
          FindDisaster(scenario) != nullptr) {
        return std::nullopt;
      }
      return host->checker->leaders();
    };
    host->Add(first,
              std::make_unique<BusyProgram>(host, first, calm_leadership));
  }
};

const bool kBusyWorkload = RegisterWorkload(
    "busy", {
                .why_invalid =
                    [](auto& scenario, auto&) {
                      return scenario.config.bounds.node.sessions_per_account ==
                                     0
                                 ? ""
                                 : "it would use up sessions_per_account";
                    },
                .make = MakeWorkload<BusyWorkload>,
            });

}  // namespace
}  // namespace raregistry::sim
