// Internal declarations that the source files of Workload share.
#ifndef RAREGISTRY_SIM_CLUSTER_WORKLOAD_INTERNAL_H_
#define RAREGISTRY_SIM_CLUSTER_WORKLOAD_INTERNAL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "registry/client/client.h"
#include "registry/client/client_link.h"
#include "registry/client/view.h"
#include "sim/checkers/lease_checkers.h"
#include "sim/cluster/workload.h"
#include "sim/world/simulated_process.h"

namespace raregistry::sim {

struct Observing {
  registry::View view;
  std::string registry;
  registry::KeyRange range;
  registry::ReadRequest asked;
  registry::Revision shown;  // the view is complete up to there
  std::optional<registry::CallId> call;
  Instant asked_at;
  std::optional<raft::Time> next_at;  // to ask again, by its clock
  bool denied = false;                // its account may not see that
};

// In worlds with accounts, after one in this many refusals a client tries to
// renew the holder's session.
inline constexpr uint64_t kStrangersRenew = 8;

struct Workload::Client {
  explicit Client(SimulatedProcess<registry::ClientLink> process)
      : self(std::move(process)) {}

  SimulatedProcess<registry::ClientLink> self;
  registry::Caller caller;  // what members see of its secret
  uint64_t last_call = 0;
  std::vector<const TimedOperation*> due;  // to ask in the next turn
  bool progress_due = false;
  bool rebirth = false;  // its session has ended, so it restarts
  uint64_t restart = 0;
  int64_t rate_ppm = 0;  // of its clock, when nothing is wrong with that
  std::map<registry::CallId, Pending> pending;
  std::set<std::pair<registry::SessionId, registry::Sequence>> sent;
  // Newest `modified` that it saw of a key: for compare-and-set.
  std::map<std::string, registry::Revision> seen;
  registry::Revision newest;  // of all answers
  std::optional<Observing> watching;
  // The unanswered calls from before the client's restart, which it sends
  // again.
  std::vector<registry::CallBody> again;
  // For workload_service.cc:
  std::optional<Instant> cut_off_at;  // when Exempt was last called
  bool recovering = false;   // No write that it issued since has committed.
  bool has_written = false;  // in this life
  Instant served_at;
  std::string write_failure = "none";
  TimedOperation probe;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_WORKLOAD_INTERNAL_H_
