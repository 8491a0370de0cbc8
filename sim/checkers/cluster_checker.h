// What must hold between the nodes of a cluster, whatever happens to it. Each
// rule is a class of plain values that a test can feed with an illegal state
// (log_checkers.h, durable_log.h, registry_checkers.h); ClusterChecker feeds
// them from the nodes after every step, incrementally, so that a run can afford
// all of them.
#ifndef RAREGISTRY_SIM_CHECKERS_CLUSTER_CHECKER_H_
#define RAREGISTRY_SIM_CHECKERS_CLUSTER_CHECKER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/base/types.h"
#include "raft/invariants/invariants.h"
#include "raft/io/membership.h"
#include "raft/io/raft_io.h"
#include "registry/node/node.h"
#include "registry/node/node_io.h"
#include "registry/state/state_machine.h"
#include "sim/checkers/deposed_answers.h"
#include "sim/checkers/derived_state.h"
#include "sim/checkers/early_denials.h"
#include "sim/checkers/grace_end.h"
#include "sim/checkers/kept_log_checker.h"
#include "sim/checkers/lease_bound.h"
#include "sim/checkers/lease_checkers.h"
#include "sim/checkers/lease_oracle.h"
#include "sim/checkers/log/durable_log.h"
#include "sim/checkers/log/electorate.h"
#include "sim/checkers/log/log_checkers.h"
#include "sim/checkers/log/member_walks.h"
#include "sim/checkers/log/snapshot_members.h"
#include "sim/checkers/log/version_rise.h"
#include "sim/checkers/log/violation.h"
#include "sim/checkers/logged_entries.h"
#include "sim/checkers/open_watches.h"
#include "sim/checkers/read_indexes.h"
#include "sim/checkers/registry_checkers.h"
#include "sim/checkers/steady_progress.h"
#include "sim/checkers/step_down.h"
#include "sim/world/scheduler.h"

namespace raregistry::sim {

// Told of every committed command with its answer, once, in order.
class ApplyWitness {
 public:
  virtual ~ApplyWitness() = default;
  virtual void OnApply(const raft::Entry& entry,
                       const std::optional<registry::Command>& command,
                       const registry::CommandReply& reply) = 0;
};

class ClusterChecker {
 public:
  ClusterChecker(uint32_t nodes, Violations* violations, ApplyWitness* witness);

  // Without it all clocks keep to the declared error.
  void SetLeaderClocks(LeaderClocks clocks) {
    leader_clocks_ = std::move(clocks);
  }
  // When a clock was last beyond it that decides about the session's end in
  // `term`.
  Instant LeaseBeyond(registry::SessionId session, raft::Term term) const {
    return deciders_.LastBeyond(leader_clocks_, session, term);
  }

  // Call this only if the leaders' clocks keep to the declared error.
  void JudgeLeaseBound() { lease_bound_.Begin(); }

  // A new cluster replaces this one. Its log begins with a snapshot of `state`
  // in `term`, unless the state is empty. All nodes must be down.
  void Restart(registry::StateMachine state, raft::Term term);
  // The node's next boot finds a directory that it has not written itself.
  void OnNewDirectory(uint32_t node) { nodes_[node].new_directory = true; }
  // Marks are counted from the start of the newest cluster's log.
  raft::Index Position(raft::Index index) const {
    return std::max(index, raft::Index(origin_)) - origin_;
  }

  // A node has read its disk. `granted`: what damage may have left there, or
  // nullptr.
  void OnBoot(uint32_t node, const registry::Node& booted,
              const DiskState* granted = nullptr);
  // Its process has died.
  void OnDeath(uint32_t node) {
    nodes_[node].raft = nullptr;
    steady_.OnDeath(node);
    lease_bound_.OnLeadsNoMore(node, now_);
  }
  // After every step of a node.
  void OnStep(uint32_t node, Instant now, const registry::Node& stepped,
              const registry::Event& event, const registry::Effects& effects);
  // Its turn is over, and the next begins at `wake` by its clock, if nothing
  // arrives before.
  void OnSleep(uint32_t node, raft::Time wake, IdleLanes idle) {
    const std::string stands = steady_.OnSleep(node, now_, idle);
    if (!stands.empty()) {
      violations_->Add(
          Violation::Kind::kLiveness, "steady_progress",
          ToString(nodes_[node].raft->config().self) + ": " + stands);
    }
    if (const raft::Raft& raft = *nodes_[node].raft;
        raft.role() == raft::Role::kLeader) {
      nodes_[node].step_down.OnLeads(
          {raft.config().self, raft.term(), raft.members_index(),
           raft.members(), raft.config().election},
          violations_);
    }
    lease_ends_.OnSleep(node, wake, violations_);
    grace_.OnSleep(node, wake, violations_);
  }

  // Which sessions the node should have ended long ago, by its clock; or "".
  std::string Overdue(uint32_t node, raft::Time now) const {
    return lease_ends_.Overdue(node, now);
  }

  uint64_t closed_with_nodes() const { return grace_.closed_with_nodes(); }
  raft::Index committed() const { return committed_.last() + origin_; }
  // The number of entries that the run has committed. This is not an index,
  // because a recovery makes the index jump.
  uint64_t entries_committed() const;
  const CommittedLog& committed_log() const { return committed_; }
  const DurableLog& disk(uint32_t node) const { return nodes_.at(node).disk; }
  const registry::StateMachine& state() const { return agreement_.state(); }
  // The newest members that are committed, and how often there were new ones.
  const raft::Membership& members() const { return members_; }
  uint64_t configurations() const { return configurations_; }
  const MemberWalks& walks() const { return walks_; }
  // Whose majority is needed now, or may be soon: of what is committed, of what
  // some node has in its log behind that, and of what the leader makes of those
  // who learn.
  std::vector<Electorate> electorates() const;
  // Changes whenever those may.
  uint64_t members_seen() const { return members_seen_; }
  // The marks of what a log has lost up to `base`. False: not committed.
  bool StartLog(raft::EntryId base, std::vector<Mark>* log) const;
  uint64_t leaders() const { return earlier_leaders_ + elections_.leaders(); }
  uint64_t commands_repeated() const { return once_.repeated(); }
  uint64_t names_passed_on() const { return queues_.passed_on(); }

 private:
  struct NodeView {
    explicit NodeView(const CommittedLog* committed) : disk(committed) {}
    const raft::Raft* raft = nullptr;  // nullptr while it is down
    uint64_t life = 0;
    bool new_directory = false;
    DurableLog disk;
    SyncsChecker syncs;
    LogBytesChecker log_bytes;
    size_t reads_forwarded = 0;
    uint64_t expiries_refused = 0;
    raft::RaftSummary before;
    raft::Index applied;
    // In which its log was first cut since it last asked its disk for anything.
    std::optional<raft::Term> cut_in;
    raft::SnapshotName taking;  // the snapshot of which it wrote last
    raft::Index snapshot;       // its newest durable one
    raft::Version needs;        // of its log, to be followed
    // In force there, or at its death.
    raft::Index members_index;
    raft::Membership members;
    StepDown step_down;
  };

  void Report(std::string_view checker, uint32_t node, std::string text);
  void OnEvent(uint32_t node, std::optional<raft::Term> leads_in,
               const registry::Event& event, const registry::Node& stepped);
  void OnVersions(uint32_t node, const raft::Raft& raft,
                  const raft::Receive* received);
  // The step changed what the summary tells. `received`: if it was a message.
  void OnMoved(uint32_t node, const registry::Node& stepped,
               const raft::Receive* received);
  void OnTurnEnd(uint32_t node, const registry::Node& stepped,
                 std::optional<raft::Term> leads_in);
  void OnPersist(uint32_t node, bool leads, const raft::Persist& persist);
  void OnSend(uint32_t node, const registry::Node& stepped,
              const raft::Send& send);
  void OnProposed(uint32_t node, const raft::Entry& entry);
  void OnWriteSnapshot(uint32_t node, const registry::WriteSnapshot& write);
  void OnLeadersMessage(uint32_t node, const raft::Raft& raft,
                        const raft::Send& send);
  void OnAck(uint32_t node, const raft::AppendReply& ack);
  void OnLeader(uint32_t node, const raft::Raft& raft);
  void OnApplied(uint32_t node, const registry::StateMachine& state);
  void CheckInvariants(uint32_t node, const raft::Raft& raft,
                       const raft::RaftSummary& now);
  void AdvanceCommit(uint32_t node, const registry::Node& stepped,
                     raft::Index from);
  void OnCommitted(const raft::Entry& entry);
  raft::Term TermAt(const raft::Raft& raft, raft::Index index) const;
  std::optional<Mark> MarkAt(uint32_t node, const raft::Raft& raft,
                             raft::Index index) const;
  uint32_t DurableCopies(raft::Index index, const Mark& mark) const;
  void SeeMembers(NodeView* view, const raft::Raft& raft);
  void CheckSuccession();

  Violations* const violations_;
  ApplyWitness* const witness_;  // may be nullptr
  uint64_t origin_ = 0;
  uint64_t earlier_leaders_ = 0;
  uint64_t earlier_entries_ = 0;
  CommittedLog committed_;
  LoggedEntries logged_;
  raft::Membership members_;
  raft::Index members_index_;
  uint64_t configurations_ = 0;
  MemberWalks walks_;
  SnapshotMembers snapshot_members_;
  uint64_t members_seen_ = 0;
  std::vector<NodeView> nodes_;
  LeaderClocks leader_clocks_;
  Instant now_;
  ElectionSafety elections_;
  VoteOnce votes_;
  ReadIndexes reads_;
  LogMatching matching_;
  StateAgreement agreement_;
  UniqueOwner owners_;
  QueueOrder queues_;
  NoGhosts ghosts_;
  LeaseDeciders deciders_;
  LeasePromise promises_;
  LeaseEnd lease_ends_;
  GraceEnd grace_;
  LeaseBound lease_bound_;
  DeposedAnswers deposed_answers_;
  EarlyDenials denials_;
  OpenWatches watches_;
  VersionRise versions_;
  ExactlyOnce once_;
  DerivedState derived_;
  SteadyProgress steady_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CHECKERS_CLUSTER_CHECKER_H_
