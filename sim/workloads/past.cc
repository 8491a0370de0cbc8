// The workload `past`. The nodes keep archives, and an operator restores the
// actors from them. The rules are in past/.
#include "sim/clients/program_workload.h"
#include "sim/workloads/actors/application.h"
#include "sim/workloads/past/archive_keeper.h"
#include "sim/workloads/past/undo_operator.h"

namespace raregistry::sim {
namespace {

class PastWorkload : public ProgramWorkload {
 public:
  PastWorkload(WorkloadHost* host, const WorkloadSpec& spec, Process first)
      : host_(host), rules_(host) {
    auto undo = std::make_unique<UndoOperator>(host, first, &rules_);
    undo_ = undo.get();
    host->Add<FaultyClient>(first, std::move(undo));  // It embeds no node.
    for (uint32_t node = 0; node < host->cluster->size(); ++node) {
      const Process process = first + 1 + node;
      host->Add(process, std::make_unique<ArchiveKeeper>(host, spec, process,
                                                         node, &rules_));
    }
  }

  void OnApply(const raft::Entry& /*entry*/,
               const std::optional<registry::Command>& command,
               const registry::CommandReply& reply) override {
    if (!command.has_value() || reply.error != registry::Error::kOk ||
        host_->state().not_executed() != registry::NotExecuted::kNo) {
      return;
    }
    const auto* save = std::get_if<registry::SaveRecord>(&command->operation);
    if (save != nullptr && save->registry == kDurableType) {
      undo_->OnSaved(*save);
    }
  }
  void OnRecovery() override { undo_->OnRecovery(); }
  void Count(Counters* counters) const override {
    AddCounters("past_", rules_.counts(), counters);
  }

 private:
  WorkloadHost* const host_;
  PastRules rules_;
  UndoOperator* undo_ = nullptr;
};

const bool kPastWorkload = RegisterWorkload(
    "past", {
                .options =
                    {
                        {"expires"},  // An archive keeps only `age_s`.
                        {"age_s", 20, 86'400, 3, 40},
                        {"small"},  // An archive keeps only `kib`.
                        {"kib", 20, 1'024, 1, 60},
                        {"clock_jumps"},  // See archive_keeper.h.
                        {.name = "power_cuts", .most_drawn = 0},
                        // The limit follows the size of the state.
                        {.name = "elastic", .drawn_apart = true},
                        {.name = "patient", .drawn_apart = true},
                    },
                .needs = "actors",
                .processes = [](auto& scenario,
                                auto&) { return 1 + scenario.config.nodes; },
                .make = MakeWorkload<PastWorkload>,
            });

}  // namespace
}  // namespace raregistry::sim
