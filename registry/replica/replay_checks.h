// Checks recordings for correctness. A plain replay (replay.h) shows only that
// a node did what this build would do, even if that was wrong.
//
// ReplayAndCheck runs the invariants of one node after each step, and collects
// what the node knew. CompareRecordings checks the safety properties of Raft on
// the terms and indexes that several recordings share.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLAY_CHECKS_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLAY_CHECKS_H_

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "raft/invariants/invariants.h"
#include "registry/replica/replay.h"

namespace raregistry::registry {

// What one node knew. All nodes of a cluster must have the same value for the
// same key, in all their processes.
struct NodeFacts {
  template <typename Key, typename Value>
  using Table = std::vector<std::pair<Key, Value>>;

  raft::ClusterId cluster;
  // Each restore and each recovery gives the cluster a new founding ID.
  raft::FoundingId founding;
  Table<raft::Term, raft::NodeId> leaders;
  // By term and voter. Only votes that were sent count, as these are durable.
  Table<std::pair<raft::Term, raft::NodeId>, raft::NodeId> votes;
  // A digest of each durable entry and of its predecessor's term.
  Table<std::pair<raft::Index, raft::Term>, uint64_t> entries;
  Table<raft::Index, raft::Term> committed;
  Table<raft::Index, StateDigest> states;
  // The highest index that the node committed in each term. Nodes may differ.
  Table<raft::Term, raft::Index> commit_of_term;
};

// Checks the steps of one process of a node against raft::Invariants.
class StepChecker {
 public:
  explicit StepChecker(const raft::RaftSummary& before) : before_(before) {}

  // `raft` has just handled `event`. Returns the rules that it broke.
  raft::Invariants::Violations OnStep(const Event& event,
                                      const raft::Raft& raft);

 private:
  raft::RaftSummary before_;
};

struct CheckedRecording {
  std::string name;  // for messages
  ReplayReport report;
  std::vector<std::string> violations;  // of the first step that has any
  NodeFacts facts;
};

// Replays `file` like ReplayTrace, and with the same errors. A turn that
// differs from the recording yields neither facts nor violations.
absl::StatusOr<CheckedRecording> ReplayAndCheck(std::string name,
                                                std::string_view file);

// The result for the recordings of one cluster.
struct ClusterComparison {
  std::vector<std::string> names;
  // The lowest and the highest that at least two recordings have in common.
  std::optional<std::pair<raft::Term, raft::Term>> terms;
  // All indexes that at least two have in common, as ranges in order.
  std::vector<std::pair<raft::Index, raft::Index>> indexes;
  std::vector<std::string> alone;  // the names of those that share no index
  std::vector<std::string> violations;  // the first of each rule
};

// Returns one result for each cluster. A restored or recovered cluster is a new
// cluster, which may have lost entries that the old cluster had committed.
std::vector<ClusterComparison> CompareRecordings(
    std::span<const CheckedRecording> recordings);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLAY_CHECKS_H_
