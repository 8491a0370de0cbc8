#include "sim/workloads/past/undo_operator.h"

#include <optional>
#include <utility>
#include <variant>

#include "sim/cluster/addresses.h"
#include "sim/workloads/actors/application.h"
#include "sim/workloads/actors/record_rules.h"

namespace raregistry::sim {
namespace {

constexpr int64_t kUndoLeaseUs = 500'000;
constexpr int64_t kUndoRestartUs = 10'000;

}  // namespace

UndoOperator::UndoOperator(WorkloadHost* host, Process process,
                           const PastRules* past)
    : RequestProgram(host, process, raft::Micros(kUndoLeaseUs),
                     [this](Draws* draws) { StartRun(draws); }),
      host_(host),
      self_(process),
      past_(past) {}

void UndoOperator::StartRun(Draws* draws) {
  if (run_ != nullptr || records_.empty() ||
      host_->state().version() < registry::ForceRelease::kSince) {
    return;
  }
  if (job_ != nullptr && !job_->doubtful_plan.empty()) TakeUpDoubts(draws);
  if (job_ == nullptr || job_->finished) {
    if (draws->Chance(600'000)) return;
    const bool reverts =
        job_ != nullptr && !job_->replaced.empty() && draws->Chance(300'000);
    counts_.reverts += reverts;
    const auto plan = registry::DecodePlan(
        raft::Bytes(reverts ? job_->undo_file : DrawPlan(draws)));
    if (!plan.ok()) return Fail("undo_follows_plan", plan.status().ToString());
    job_ = std::make_shared<Job>(
        Job{*plan,
            {.overwrite = draws->Chance(600'000),
             .batch_keys = static_cast<uint32_t>(draws->Between(1, 4))}});
  }
  auto run = registry::RecordUndo::Start(
      job_->plan, raft::Bytes(job_->undo_file), job_->options);
  if (!run.ok()) return Fail("undo_saves_first", run.status().ToString());
  run_ = std::make_unique<registry::RecordUndo>(*std::move(run));
  counts_.resumes += !job_->undo_file.empty();
  job_->undo_file.resize(run_->intact_bytes());
  RunRound();
}

// The new job may restore each doubtful record once more.
void UndoOperator::TakeUpDoubts(Draws* draws) {
  const auto plan =
      registry::DecodePlan(raft::Bytes(std::exchange(job_->doubtful_plan, {})));
  if (!plan.ok()) return Fail("undo_follows_plan", plan.status().ToString());
  job_ = std::make_shared<Job>(
      Job{*plan, job_->options, job_->undo_file, job_->replaced});
  job_->options.overwrite = draws->Chance(700'000);
  for (const auto& [key, step] : plan->steps) job_->replaced.erase(key);
}

std::string UndoOperator::DrawPlan(Draws* draws) {
  registry::PlanWriter writer;
  writer.Header({.cluster = kClusterId,
                 .registry = kDurableType,
                 .planned = host_->state().applied()});
  for (const auto& [key, now] : records_) {
    if (draws->Chance(300'000)) continue;
    const auto* then = past_->sample().FindRecord(kDurableType, key);
    writer.Step(key, {raft::Bytes(then == nullptr ? "" : then->value),
                      now.modified, static_cast<uint32_t>(now.value.size())});
  }
  writer.End();
  return writer.Take();
}

void UndoOperator::OnEvent(const SimEvent& event) {
  RequestProgram::OnEvent(event);
  if (event.kind == SimEvent::Kind::kTurn && turns_to_live_ > 0 &&
      --turns_to_live_ == 0) {
    ++counts_.kills_in_calls;
    Crash(/*power=*/false, kUndoRestartUs);
  }
  while (run_ != nullptr && idle()) {
    run_->Take(results_, session());
    RunRound();
  }
}

void UndoOperator::RunRound() {
  std::optional<registry::UndoRound> round = run_->Next();
  if (!round.has_value()) {
    CheckOutcomes();
    // The next run needs a new session.
    return Crash(/*power=*/false, kUndoRestartUs);
  }
  Draws draws(host_->seed, Stream::kOperation, self_, ++rounds_, 1);
  std::string& append = round->append;
  const uint64_t fate = draws.Below(append.empty() ? 40 : 12);
  const bool tears = fate == 0 && !append.empty();
  if (tears) {
    const size_t size = append.size();
    append.resize(draws.Below(size));
    if (draws.Chance(500'000)) append.resize(size, '\0');
  }
  job_->undo_file += append;
  CheckUndoFile(*job_);
  if (tears || fate == 1) {
    ++(tears ? counts_.kills_in_append : counts_.kills_before_calls);
    // Some runs are repeated only after the lease has expired.
    return Crash(tears,
                 draws.Chance(200'000) ? 2 * kUndoLeaseUs : kUndoRestartUs);
  }
  if (fate == 2) turns_to_live_ = 1 + draws.Below(2);
  Send(std::move(round->calls));
}

void UndoOperator::Send(std::vector<registry::CallBody> calls) {
  results_.assign(calls.size(), {});
  for (size_t i = 0; i < calls.size(); ++i) {
    if (const auto* save = std::get_if<registry::SaveRecord>(
            std::get_if<registry::Operation>(&calls[i]))) {
      jobs_by_token_[save->token] = job_;
    }
    Call(std::move(calls[i]), [this, i](const registry::CallResult& result) {
      results_[i] = result;
    });
  }
}

void UndoOperator::Crash(bool power, int64_t down_us) {
  run_.reset();
  turns_to_live_ = 0;
  RequestProgram::Crash(power, down_us);
}

void UndoOperator::NoteRecord(const std::string& key) {
  const auto* record = host_->state().FindRecord(kDurableType, key);
  records_[key] = record == nullptr ? registry::StoredRecord() : *record;
}

void UndoOperator::OnSaved(const registry::SaveRecord& save) {
  const registry::StoredRecord before = records_[save.key];
  NoteRecord(save.key);
  if (!IsRestore(host_->state(), save)) return;
  Job& job = *jobs_by_token_.at(save.token);
  const registry::PlanStep& step = job.plan.steps.at(save.key);
  const bool doubtful = job.plan.header.continues != 0;
  const bool written =
      doubtful || (!step.uncertain() && before.modified != step.modified);
  counts_.doubts_restored += doubtful;
  ++counts_.restored;
  counts_.overwritten += written;
  host_->violations->Judged("undo_follows_plan");
  if (!job.replaced.emplace(save.key, before.value).second) {
    return Fail("undo_follows_plan", save.key + " is restored twice");
  }
  CheckUndoFile(job);
  if (written && !job.options.overwrite) {
    Fail("undo_follows_plan", save.key + " was written since the plan");
  } else if (records_[save.key].value != step.value.view()) {
    Fail("undo_follows_plan", save.key + " gets a value that was not planned");
  }
}

void UndoOperator::CheckUndoFile(const Job& job) {
  if (job.replaced.empty()) return;
  host_->violations->Judged("undo_saves_first");
  const auto file = registry::DecodePlan(raft::Bytes(job.undo_file));
  if (!file.ok()) return Fail("undo_saves_first", file.status().ToString());
  for (const auto& [key, value] : job.replaced) {
    const auto step = file->steps.find(key);
    if (step != file->steps.end() && step->second.value.view() == value) {
      continue;
    }
    Fail("undo_saves_first",
         ("the undo file lacks the replaced value [" + value)
             .append("] of ")
             .append(key));
  }
}

void UndoOperator::CheckOutcomes() {
  using Outcome = registry::UndoOutcome;
  for (const auto& [key, outcome] : run_->outcomes()) {
    counts_.skipped += outcome == Outcome::kWritten;
    counts_.doubtful += outcome == Outcome::kDoubtful;
    if (job_->replaced.contains(key)
            ? outcome == Outcome::kWritten || outcome == Outcome::kUnchanged
            : outcome == Outcome::kRestored) {
      Fail("undo_follows_plan", "the outcome of " + key + " is wrong");
    }
  }
  if (run_->failure().has_value()) return;
  job_->finished = true;
  // The other seeds leave the doubts, and may revert a plan in that state.
  if (host_->seed % 2 == 0) job_->doubtful_plan = run_->DoubtfulPlan();
  ++counts_.plans_finished;
  if (run_->outcomes().size() != job_->plan.steps.size()) {
    Fail("undo_follows_plan", "a run succeeds, but a key has no outcome");
  }
}

// The tool refuses a plan of the lost cluster.
void UndoOperator::OnRecovery() {
  Crash(/*power=*/false, kUndoRestartUs);
  job_.reset();
  for (uint64_t i = 0; i < kActorKeys; ++i) NoteRecord(ActorKey(i));
}

void UndoOperator::Count(Counters* counters) const {
  AddCounters("undo_", counts_, counters);
}

void UndoOperator::Fail(std::string_view checker, const std::string& text) {
  host_->violations->Add(Violation::Kind::kSafety, checker, text);
}

}  // namespace raregistry::sim
