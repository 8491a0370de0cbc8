// Tests a rolling upgrade. Three registryd processes of the last release run
// under load, and are replaced one at a time by the current release on the same
// data directories. Only the real programs of both releases can show that they
// are compatible.
#ifndef RAREGISTRY_TOOLS_LOAD_ROLLING_UPGRADE_H_
#define RAREGISTRY_TOOLS_LOAD_ROLLING_UPGRADE_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "raft/base/version.h"

namespace raregistry::tools {

// Faults that a run can inject, to prove that it detects them.
enum class Planted {
  kNothing,
  kLostWrite,   // a write is recorded that was never made
  kOtherState,  // the state of n1 is misread
  kCrash,       // members are stopped by SIGKILL, so that none hands over
};

struct RollingUpgradeOptions {
  std::string old_registryd;  // paths of the programs
  std::string new_registryd;
  uint64_t entries = 5000;  // committed while the releases are mixed
  // Restarted members need a snapshot from the other release, not only its
  // Raft log.
  bool snapshots = true;
  size_t clients = 6;
  size_t in_flight = 2;  // for each client
  uint64_t seed = 1;     // determines the requests
  // The longest that a client may wait for a response. It gives up after twice
  // this time. A handover takes milliseconds and an election a few hundred, and
  // the rest allows for a busy disk.
  raft::Duration call_max = raft::Millis(5'000);
  std::string history_out;  // the history, one JSON object a line
  bool verbose = false;     // prints a line for each step
  Planted planted = Planted::kNothing;
};

struct RollingUpgradeReport {
  uint64_t mixed_entries = 0;    // committed while the releases were mixed
  uint64_t states_compared = 0;  // indexes that all members reported
  raft::Version before;          // the cluster version
  raft::Version after;
  raft::Duration longest_call;  // from request to response
  uint64_t calls = 0;
  uint64_t acknowledged = 0;  // writes
};

// The error message names the member and the difference. The codes are:
//   - DataLoss: a write is lost or duplicated, the history is not linearizable,
//     or two members have different states at one index.
//   - FailedPrecondition: the cluster version rose while a member ran the old
//     release, or is not the newest afterwards. Both releases may have the same
//     version.
//   - DeadlineExceeded: a client waited too long, or a member did not do what
//     it was told.
//   - Unknown: a member exited unexpectedly, or in the wrong way.
absl::StatusOr<RollingUpgradeReport> RunRollingUpgrade(
    const RollingUpgradeOptions& options);

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_LOAD_ROLLING_UPGRADE_H_
