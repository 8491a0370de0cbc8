// ArchiveKeeper runs the product's Archive for one node, in place of the
// server's thread, and has PastRules read the node's directory now and then.
//   archive_is_bounded  the archive keeps its limits of size, age and space,
//                       and warns once when they cut its past short
//
// Fault model. The node's faults also strike in the archive's file operations.
// The archive's clocks run ten times as fast as the node's. With `clock_jumps`,
// its wall clock steps both ways, and its machine sleeps for hours. With
// `power_cuts`, further power cuts are aimed at its steps. With `patient`, the
// archive doubts its clock for a while, and the clock is never wrong that long.
#ifndef RAREGISTRY_SIM_WORKLOADS_PAST_ARCHIVE_KEEPER_H_
#define RAREGISTRY_SIM_WORKLOADS_PAST_ARCHIVE_KEEPER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "raft/storage/archive/archive.h"
#include "sim/workloads/past/past_rules.h"
#include "sim/workloads/past/watched_vfs.h"

namespace raregistry::sim {

struct ArchiveCounts {
  uint64_t packing_steps = 0;
  uint64_t failed_steps = 0;
  uint64_t crashes_in_steps = 0;
  uint64_t clock_jumps = 0;
  // Steps that deleted files, by the limit that the archive then reported.
  uint64_t expired_by_age = 0;
  uint64_t expired_by_size = 0;
  uint64_t expired_for_space = 0;
  uint64_t warnings = 0;
  RAREGISTRY_FIELDS(packing_steps, failed_steps, crashes_in_steps, clock_jumps,
                    expired_by_age, expired_by_size, expired_for_space,
                    warnings)
};

class ArchiveKeeper : public SimulatedClient {
 public:
  ArchiveKeeper(WorkloadHost* host, const WorkloadSpec& spec, Process process,
                uint32_t node, PastRules* rules);

  void Start() override;
  void OnNetworkInput(NetworkInput /*input*/) override {}
  void OnEvent(const SimEvent& event) override;
  // Reads the directory, and then lets all that is archived grow too old.
  void Rest() override;
  void Count(Counters* counters) const override;

 private:
  // The cluster shares this, because the node's files outlive the workloads.
  struct Layer {
    explicit Layer(Violations* violations) : vfs(violations) {}
    WatchedVfs vfs;
    SimDisk* disk = nullptr;
    // The newest snapshot that was ahead of the log at a boot, or 0.
    raft::Index ahead_at_boot;
    std::optional<ReclaimingVfs> below;
    std::unique_ptr<raft::storage::Archive> archive;
  };

  void Observe();
  void RunSteps(uint64_t steps);
  void CountExpiry();
  void CheckLimits();
  void CheckWarnings();
  void Read(bool overtaken, Draws* draws);
  // Chooses a revision that an undisturbed node in its first life must offer.
  raft::EntryId ChooseOwed(Draws* draws) const;
  bool InFirstLife() const;
  bool Undisturbed() const;
  void Fail(std::string_view checker, const std::string& text);

  WorkloadHost* const host_;
  const Process process_;
  const uint32_t node_;
  PastRules* const rules_;
  const raft::storage::ArchiveLimits limits_;
  const bool clock_jumps_;
  const bool power_cuts_;
  const bool patient_;
  const std::shared_ptr<Layer> layer_;
  std::vector<raft::storage::Observation> observations_;
  std::optional<SimDisk> earlier_;  // the disk when a slow read began
  std::vector<std::string> too_old_;
  size_t too_old_after_ = 0;    // so many observations
  std::string live_at_rest_;    // with `patient`, the oldest live snapshot
  std::string oldest_segment_;  // in the archive after the last complete step
  int64_t slept_ms_ = 0;
  int64_t wall_error_ms_ = 0;
  uint64_t ticks_ = 0;
  bool rests_ = false;
  bool was_limited_ = false;  // by the disk's capacity
  ArchiveCounts counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_PAST_ARCHIVE_KEEPER_H_
