// Recorders of simulated members. In some runs every member has one, and each
// recording must run again as its member did, whatever faults there were.
#include <span>
#include <string>

#include "raft/base/digest.h"
#include "registry/ports/trace.h"
#include "registry/replica/recording.h"
#include "registry/replica/replay.h"
#include "registry/watch/history.h"
#include "sim/cluster/cluster_internal.h"

namespace raregistry::sim {
namespace {

// One run of so many: a replay takes as long as the run.
constexpr uint64_t kRecordedOf = 8;
constexpr uint64_t kDraw = 0x7265636f;

class TraceInMemory : public registry::TraceSink {
 public:
  void Append(std::string_view record) override {
    registry::AppendTraceRecord(record, &file);
  }
  std::string file;
};

}  // namespace

registry::TraceSink* Cluster::RecorderOf(uint32_t node) {
  if (raft::Mix(options_.seed, kDraw) % kRecordedOf != 0) return nullptr;
  Node& booting = at(node);
  booting.recorder_memory.resize(registry::kRecorderBytesMin /
                                 sizeof(uint64_t));
  booting.recorder.emplace(
      std::span(reinterpret_cast<char*>(booting.recorder_memory.data()),
                registry::kRecorderBytesMin));
  return &*booting.recorder;
}

void Cluster::CheckRecording(uint32_t node) {
  Node& recorded = at(node);
  if (!recorded.recorder.has_value() || recorded.outsider) return;
  SimDisk disk = recorded.disk;
  disk.set_hook(nullptr);
  disk.ForgetErrors();
  TraceInMemory trace;
  const std::string_view memory(
      reinterpret_cast<const char*>(recorded.recorder_memory.data()),
      registry::kRecorderBytesMin);
  // There may legally be no recording: if nothing was recorded yet, if its
  // first snapshot is gone, or if the disk is corrupt.
  const absl::StatusOr<registry::SavedRecording> saved =
      registry::SaveRecording(memory, &disk, kDataDir, &trace);
  if (!saved.ok() || !saved->whole_log) return;
  ++effects_.recordings;
  const absl::StatusOr<registry::ReplayReport> report =
      registry::ReplayTrace(trace.file);
  // An oversized record suspends the recorder until its next checkpoint.
  const bool reaches_present = recorded.recorder->kept().bytes > 0;
  std::string why;
  if (!report.ok()) {
    why = report.status().ToString();
  } else if (report->mismatch.has_value()) {
    // A checkpoint omits a long history, so a replayed watch can get another
    // response (registry/replica/checkpoint.cc).
    const uint64_t history_bytes =
        recorded.replica == nullptr
            ? recorded.history_bytes_at_death
            : recorded.replica->node().history().bytes();
    if (history_bytes > registry::kHistoryOfCheckpoint) return;
    why = "step " + std::to_string(report->mismatch->step) + ": " +
          report->mismatch->what;
  } else if (recorded.replica != nullptr && reaches_present &&
             report->digest != recorded.replica->node().state().digest()) {
    why = "another state comes of it";
  }
  if (why.empty()) return;
  violations_->Add(Violation::Kind::kSafety, "recording",
                   "of " + ToString(IdOf(node)) + ": " + why);
}

void Cluster::CheckRecordings() {
  for (uint32_t node = 0; node < size(); ++node) {
    if (up(node)) CheckRecording(node);
  }
}

}  // namespace raregistry::sim
