// AnnotatedRun adds to a recording what its nodes did not see: the faults and
// the programs of an application's simulated run.
#ifndef RAREGISTRY_TOOLS_DEBUGGER_ANNOTATED_RUN_H_
#define RAREGISTRY_TOOLS_DEBUGGER_ANNOTATED_RUN_H_

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "tools/debugger/run.h"

namespace raregistry::tools {

class AnnotatedRun : public Run {
 public:
  explicit AnnotatedRun(const Run* run) : run_(run) {}

  // Each line has tab-separated fields. Times are microseconds on the nodes'
  // clock, and notes are in the order of their times.
  //   fault|violation  START  LENGTH  TEXT
  //   ok|failed        START  LENGTH  TEXT  PROGRAM  RESULT
  absl::Status Read(std::string_view text);

  void Play(const TurnBuilderOptions& options,
            const RunObserver& observer) const override;
  raft::Time begin() const override { return run_->begin(); }
  size_t voters() const override { return run_->voters(); }
  std::string Headline() const override { return run_->Headline(); }
  std::string Fine() const override { return run_->Fine(); }
  bool IsOfApplication() const override { return !calls_.empty(); }

 private:
  const Run* const run_;
  std::vector<RunObserver::Note> notes_;
  std::vector<RunObserver::ProgramCall> calls_;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_DEBUGGER_ANNOTATED_RUN_H_
