// UndoOperator restores the durable actors to past states with the product's
// RecordUndo. It repeats each plan until a run ends, and reverts some plans.
// It also applies the plans that runs write for their doubtful records.
//   undo_saves_first  each replaced value is in the synced undo file, and stays
//   undo_follows_plan a plan writes only its values, each at most once, spares
//                     later writes unless it may overwrite, and reports truly
//
// Fault model. Besides the faults of all clients, a run is killed in any round:
// during the append, which tears, after it, or with its calls in flight.
#ifndef RAREGISTRY_SIM_WORKLOADS_PAST_UNDO_OPERATOR_H_
#define RAREGISTRY_SIM_WORKLOADS_PAST_UNDO_OPERATOR_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "registry/undo/record_undo.h"
#include "sim/clients/request_program.h"
#include "sim/workloads/past/past_rules.h"

namespace raregistry::sim {

struct UndoCounts {
  uint64_t plans_finished = 0;
  uint64_t reverts = 0;
  uint64_t resumes = 0;
  uint64_t kills_in_append = 0;
  uint64_t kills_before_calls = 0;
  uint64_t kills_in_calls = 0;
  uint64_t restored = 0;
  uint64_t overwritten = 0;
  uint64_t skipped = 0;
  uint64_t doubtful = 0;
  uint64_t doubts_restored = 0;
  RAREGISTRY_FIELDS(plans_finished, reverts, resumes, kills_in_append,
                    kills_before_calls, kills_in_calls, restored, overwritten,
                    skipped, doubtful, doubts_restored)
};

class UndoOperator : public RequestProgram {
 public:
  UndoOperator(WorkloadHost* host, Process process, const PastRules* past);

  // Call this after each accepted save of a durable actor's record.
  void OnSaved(const registry::SaveRecord& save);
  void OnRecovery();

  void OnEvent(const SimEvent& event) override;
  void Crash(bool power, int64_t down_us) override;
  void Count(Counters* counters) const override;

 private:
  // A plan, over all of its runs.
  struct Job {
    registry::UndoPlan plan;
    registry::UndoOptions options;
    std::string undo_file;
    std::map<std::string, std::string> replaced;  // according to the Raft log
    bool finished = false;
    std::string doubtful_plan;  // of the run that finished the job
  };

  void StartRun(Draws* draws);
  void TakeUpDoubts(Draws* draws);
  std::string DrawPlan(Draws* draws);
  void RunRound();
  void Send(std::vector<registry::CallBody> calls);
  void CheckUndoFile(const Job& job);
  void CheckOutcomes();
  void NoteRecord(const std::string& key);
  void Fail(std::string_view checker, const std::string& text);

  WorkloadHost* const host_;
  const Process self_;
  const PastRules* const past_;
  std::shared_ptr<Job> job_;
  // The save of a killed run can be committed during a later job.
  std::map<registry::Revision, std::shared_ptr<Job>> jobs_by_token_;
  std::map<std::string, registry::StoredRecord> records_;
  std::unique_ptr<registry::RecordUndo> run_;
  std::vector<registry::CallResult> results_;
  uint64_t rounds_ = 0;
  uint64_t turns_to_live_ = 0;  // 0: no kill is planned
  UndoCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_PAST_UNDO_OPERATOR_H_
