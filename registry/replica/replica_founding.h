// ReplicaFounding: which cluster this node belongs to, and which other nodes
// belong to it.
//
// A connection between nodes begins with an Introduction on both sides.
// ReplicaFounding checks that the other node runs on the disk, and belongs to
// the cluster, that its number stands for. A stranger's messages never reach
// raft::Raft, which would take them for those of a member.
//   n1 serves alone; n2 and n3, formatted with the whole list, start beside it
//   they elect a leader of a higher term, which n1 then hears: two logs meet
// First members found their cluster before they vote: raft/founding.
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

// What an operator has to know of a node that takes no part in a cluster.
struct FoundingTrouble {
  // Why a member, `by`, does not take this node for one; kNone: nobody has said
  // so yet, and `waits` says whom it waits for.
  raft::Refusal refusal = raft::Refusal::kNone;
  raft::NodeId by;
  bool by_recovered = false;  // `by` is in a cluster that was recovered
  raft::Founding::Waits waits;
  bool joins = false;  // it waits to be let in
  bool operator==(const FoundingTrouble&) const = default;
};

class ReplicaFounding {
 public:
  ReplicaFounding(const ReplicaOptions* options,
                  const raft::storage::Recovered& recovered);

  // Whether raft may vote.
  bool founded() const;
  // ... and stand: ReplicaOptions::founding_wait is over as well.
  bool may_stand() const { return !founding() || (founded() && !waits_); }
  // In each turn. True in the one in which that wait begins.
  bool CountWait(raft::Time now);
  // The first members that vote, if it is known; those that an operator did
  // without join later.
  std::vector<raft::NodeId> voters() const;
  raft::Introduction introduction() const;

  // What is wrong with `node`, which says `them`; kNone: nothing.
  raft::Refusal Judge(raft::NodeId node, const raft::Introduction& them,
                      const raft::Membership& members) const;
  // Whether raft's messages go between this node and `node`, in both
  // directions.
  bool MayTalk(raft::NodeId node, const raft::Introduction& them) const;

  // A connection with `node` stands, and nothing was wrong.
  void Greeted(raft::NodeId node, const raft::Introduction& them);
  void Lost(raft::NodeId node);
  // A dial to it was not answered.
  void Missed(raft::NodeId node);
  // Another cluster is where the members of this one should be.
  void HearStanding();
  void Hear(raft::NodeId from, const raft::FounderSays& says);
  // A message that MayTalk did not let through.
  void HeldBack(raft::NodeId from, const raft::Introduction& them,
                const raft::Message& message);
  // `by`, of the cluster `theirs`, has refused this node.
  void Refused(raft::NodeId by, raft::Refusal refusal, raft::FoundingId theirs);
  // The log has an entry, or those who talk with this node have.
  void BeMember();

  // To be made durable, then told by Remembered; nullptr: nothing.
  const raft::DiskRecord* to_remember() const;
  void Remembered();
  // Its cluster went on without this node, and that is durable: it must stop.
  bool given_up() const { return record().cluster == raft::kGivenUp; }

  // What the other first members should hear now; nothing most of the time.
  std::optional<raft::FounderSays> TakeSaying(raft::Time now);
  raft::Time NextDeadline() const;

  // Nothing, if this node is one of its cluster.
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
  const bool old_;  // plays release 1.0
  raft::Stage stage_;
  raft::DiskRecord record_;                   // of a node that founds nothing
  std::optional<raft::DiskRecord> adopting_;  // ... once it knows its cluster
  std::optional<raft::Founding> machine_;     // of a first member
  raft::FounderSays said_;
  raft::Time say_at_;
  bool waits_;
  raft::Time waits_until_ = raft::Time::Never();  // Never: not founded yet
  bool answer_ = false;                           // somebody still asks
  raft::Refusal refusal_ = raft::Refusal::kNone;
  raft::NodeId refused_by_;
  bool by_recovered_ = false;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_FOUNDING_H_
