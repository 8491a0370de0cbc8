// ReplicaFounding tracks which cluster this node belongs to, and decides which
// other nodes belong to it.
//
// Both sides of a connection between nodes begin with an Introduction.
// ReplicaFounding checks that the other node has the disk and the cluster that
// are expected for its number. Messages of other nodes never reach raft::Raft,
// which would treat them as a member's. Otherwise:
//   1. n1 serves alone. n2 and n3 start, formatted with the full member list.
//   2. They elect a leader with a higher term. n1 follows it, and two unrelated
//      logs are mixed.
// The initial members found their cluster before they vote (raft/founding).
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_FOUNDING_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_FOUNDING_H_

#include <optional>
#include <utility>
#include <vector>

#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "raft/founding/founding.h"
#include "raft/io/membership.h"
#include "raft/io/message.h"
#include "raft/storage/storage.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

// Why a node is not taking part in a cluster, for operator messages.
struct FoundingTrouble {
  // Why the member `by` refuses this node. With kNone, no member has refused
  // it, and `waits` lists the nodes that it is waiting for.
  raft::Refusal refusal = raft::Refusal::kNone;
  raft::NodeId by;
  bool by_recovered = false;  // `by` is in a cluster that was recovered
  raft::Founding::Waits waits;
  bool joins = false;  // it waits to be admitted
  bool operator==(const FoundingTrouble&) const = default;
};

class ReplicaFounding {
 public:
  ReplicaFounding(const ReplicaOptions* options,
                  const raft::storage::Recovered& recovered);

  // Whether raft may vote.
  bool founded() const;
  // Whether raft may campaign, which also requires that
  // ReplicaOptions::founding_wait has passed.
  bool may_stand() const { return !founding() || (founded() && !waits_); }
  // Call this in each turn. Returns true in the turn in which that wait begins.
  bool CountWait(raft::Time now);
  // The initial members that vote, if known. Those declared absent join later.
  std::vector<raft::NodeId> voters() const;
  raft::Introduction introduction() const;

  // Why `node`, with the introduction `them`, is refused; kNone if it is not.
  raft::Refusal Judge(raft::NodeId node, const raft::Introduction& them,
                      const raft::Membership& members) const;
  // Whether raft's messages go between this node and `node`, in both
  // directions.
  bool MayTalk(raft::NodeId node, const raft::Introduction& them) const;

  // A connection with `node` is established and was accepted.
  void Greeted(raft::NodeId node, const raft::Introduction& them);
  void Lost(raft::NodeId node);
  // A dial to `node` has failed.
  void Missed(raft::NodeId node);
  // Another cluster is running at the addresses of this cluster's members.
  void HearStanding();
  void Hear(raft::NodeId from, const raft::FounderSays& says);
  // A message that MayTalk did not let through.
  void HeldBack(raft::NodeId from, const raft::Introduction& them,
                const raft::Message& message);
  // `by`, of the cluster `theirs`, has refused this node.
  void Refused(raft::NodeId by, raft::Refusal refusal, raft::FoundingId theirs);
  // This node's log, or that of a peer which it accepts, has an entry.
  void BeMember();

  // The record to make durable before calling Remembered, or nullptr.
  const raft::DiskRecord* to_remember() const;
  void Remembered();
  // True once the node has durably recorded that its cluster was recovered
  // without it. The node must then stop.
  bool given_up() const { return record().cluster == raft::kGivenUp; }

  // The message to send to the other initial members now, if any.
  std::optional<raft::FounderSays> TakeSaying(raft::Time now);
  raft::Time NextDeadline() const;

  // Returns nullopt if this node is taking part in its cluster.
  std::optional<FoundingTrouble> trouble() const;

  // For checkpoints. False until the cluster is founded.
  bool CanBeSaved() const { return !founding(); }
  template <typename F>
  void EachField(F& f) {
    raft::DiskRecord known = record();
    f(known, stage_, adopting_, said_, say_at_, answer_, refusal_, refused_by_,
      by_recovered_);
    if (!F::kReads) return;
    machine_.reset();
    record_ = std::move(known);
  }

 private:
  bool Together(raft::NodeId node, const raft::Introduction& them) const;
  bool founding() const { return machine_.has_value() && !machine_->ended(); }
  const raft::DiskRecord& record() const {
    return machine_.has_value() ? machine_->record() : record_;
  }

  const ReplicaOptions* const options_;
  const bool old_;  // it behaves like release 1.0
  raft::Stage stage_;
  raft::DiskRecord record_;  // of a node that founds nothing
  // The record to store once it knows its cluster.
  std::optional<raft::DiskRecord> adopting_;
  std::optional<raft::Founding> machine_;  // for an initial member
  raft::FounderSays said_;
  raft::Time say_at_;
  bool waits_;
  raft::Time waits_until_ = raft::Time::Never();  // Never: not founded yet
  bool answer_ = false;  // another founder still needs a response
  raft::Refusal refusal_ = raft::Refusal::kNone;
  raft::NodeId refused_by_;
  bool by_recovered_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_FOUNDING_H_
