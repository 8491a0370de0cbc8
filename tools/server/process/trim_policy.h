// TrimPolicy decides when a node returns the memory of its compacted Raft log
// to the system. A busy node keeps it: new entries reuse it, and trimming takes
// tens of milliseconds.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_TRIM_POLICY_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_TRIM_POLICY_H_

#include <cstdint>
#include <utility>

namespace raregistry::tools {

class TrimPolicy {
 public:
  struct Sample {
    uint64_t requests = 0;  // reads and applied entries so far
    uint64_t log_base = 0;  // the index of the last compacted entry
    bool freeing = false;   // some compacted entries are still in memory
  };
  enum class Action { kNone, kTrim, kResume };  // see heap.h

  // Call this once per second.
  Action OnSample(const Sample& sample) {
    if (sample.requests - std::exchange(requests_, sample.requests) >
        kQuietRequestsMax) {
      quiet_samples_ = 0;
      return std::exchange(trimmed_, false) ? Action::kResume : Action::kNone;
    }
    if (++quiet_samples_ < kQuietSamplesMin || sample.freeing ||
        sample.log_base == trimmed_base_) {
      return Action::kNone;
    }
    trimmed_base_ = sample.log_base;
    trimmed_ = true;
    return Action::kTrim;
  }

 private:
  static constexpr uint64_t kQuietRequestsMax = 500;
  static constexpr uint64_t kQuietSamplesMin = 2;

  uint64_t requests_ = 0;
  uint64_t quiet_samples_ = 0;
  uint64_t trimmed_base_ = 0;
  bool trimmed_ = false;
};

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_TRIM_POLICY_H_
