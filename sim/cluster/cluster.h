// Cluster: the nodes of a simulated world. Each is the Replica that ships, on
// a SimDisk and a port of the SimNetwork, formatted and booted as in
// production, run in loop turns on its own clock.
//
// Fault model of a process and its machine.
//   crash          the process dies at once, or between two port calls of a
//                  turn, or between two file operations of a disk job or of a
//                  boot. Killed: what it wrote stays in the page cache. Power
//                  lost: what was not synced may be lost, the clock starts anew
//   clean stop     the process hands over leadership, if it can, and ends; its
//                  machine goes on
//   pause          time and arrivals go on, turns do not
//   slow           turns and disk jobs take a multiple of their time
//   full disk      for a while nothing grows. The node must not stop: it takes
//                  what its log has room for, then waits, and goes on by itself
//   disk error     any operation fails, once; or the disk is read-only for a
//                  while (sim_disk.h). The node must stop by itself, or not
//                  start. It is started again, sometimes with
//                  its machine and sometimes without: then the page cache shows
//                  what a failed sync did not bring to the disk
//   disk damage    what was synced rots, gets lost or lands elsewhere
//                  (sim_disk.h), as far as a fault budget allows
//                  (fault_budget.h). A node that refuses to start because of
//                  it, or stops because it finds out, is a lost copy: only an
//                  operator can bring it back, as a new incarnation, and here
//                  is none: it stays down for good. It may refuse only what it
//                  cannot do without: not a snapshot, if an older one and the
//                  log give the same state
//   other disk     the disk is lost, as by damage, and the node goes on with
//   one
//                  that is none of this cluster (member_faults.h): a stranger,
//                  which nobody else here counts as a node any more
//   release        a member may be of the release before: today's code that
//                  knows fewer cluster versions, or has an older Behavior
//   clock          offset, and a rate within the declared error
//   wall clock     a small skew; one may be far off, or jump. All may run fast,
//                  so that a short run reaches long retry delays
#ifndef RAREGISTRY_SIM_CLUSTER_CLUSTER_H_
#define RAREGISTRY_SIM_CLUSTER_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/base/behavior.h"
#include "raft/base/fields.h"
#include "registry/replica/replica.h"
#include "sim/checkers/cluster_checker.h"
#include "sim/checkers/load_checkers.h"
#include "sim/cluster/enrollment_rules.h"
#include "sim/cluster/fault_budget.h"
#include "sim/cluster/trail.h"
#include "sim/disk/sim_disk.h"
#include "sim/disk/sim_disk_queue.h"
#include "sim/faults/member_faults.h"
#include "sim/scenario/bounds.h"
#include "sim/scenario/cut_point.h"
#include "sim/world/random.h"
#include "sim/world/scheduler.h"
#include "sim/world/sim_network.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

// Told of each file operation that a node is about to do, from its first boot
// on; nobody changes anything.
using FileObserver = std::function<void(
    uint32_t node, Instant at, const FileOperation& what, const SimDisk& disk)>;

// Told of each step of a node, after it, and of the node's end. The references
// in a Step are valid during the call only. An observer cannot change the run.
struct NodeObserver {
  struct Step {
    uint64_t number = 0;  // of the run, as Trail counts
    Instant at;
    uint32_t node = 0;
    raft::Time clock;  // the node's own
    const registry::Event& event;
    const registry::Effects& effects;
    const registry::Node& state;
    raft::FoundingId founding;
    const Turns& turns;
  };
  std::function<void(const Step& step)> on_step;  // may be null
  std::function<void(Instant, uint32_t node)> on_end;            // likewise
  std::function<void(const registry::ReplicaOptions&)> on_boot;  // likewise
  // Receives a sentence when a node refuses to start, or halts because its disk
  // has failed. It may be null.
  std::function<void(Instant, uint32_t node, const std::string&)> on_failure;
};

struct ClusterOptions {
  uint64_t seed = 0;
  uint32_t nodes = 3;
  uint32_t first_voters = 0;  // the others join later; 0: all vote
  bool old_release = false;   // all begin as members of the release before
  bool unfounded = false;  // the first members found their cluster in the run
  raft::Duration heartbeat = raft::Millis(50);
  raft::Duration election = raft::Millis(300);
  raft::storage::StorageOptions storage;
  DiskProfile disk;
  Bounds bounds;
  CutPoint cut;
  bool accounts = false;  // members have a secret in their configuration
  // Outside the fault model: disks that say OK to a sync and do nothing. The
  // canary that the checkers must catch.
  bool lying_disks = false;
  // Damage to disks may take more copies than a majority can spare
  // (FaultBudget).
  bool beyond_minority = false;
  FileObserver on_file_operation;  // may be null
  NodeObserver observer;
  // The nodes start with empty disks and enroll, with this silence.
  std::optional<raft::Duration> rejoin;
  Process spare = 0;                 // the machine for clones; 0: there is none
  bool grows = false;                // see LoseCluster
  bool wall_clocks = false;          // the nodes read theirs
  int64_t wall_clock_speed = 1;      // of all nodes
  raft::Versions old_versions = {};  // of `old_release`
  bool distant = false;              // the nodes are far apart
  bool lead_after_snapshot = false;  // see WorldConfig
  bool lease_only = false;           // likewise
  bool meters = false;               // for `registryctl top`
  std::vector<raft::Release> releases;  // see WorldConfig
  std::optional<uint32_t> first_leader;

  uint32_t copies() const {
    return rejoin.has_value() || grows ? kNoCopy + 1 : nodes;
  }
};

// What happened to the nodes (effects, not draws).
struct ClusterEffects {
  static constexpr std::string_view kName = "ClusterEffects";
  uint64_t turns = 0;
  uint64_t kills = 0;
  uint64_t power_losses = 0;
  uint64_t crashes_between_effects = 0;  // a turn was cut short
  uint64_t effects_suppressed = 0;       // port calls that it did not get to
  uint64_t crashes_in_disk_jobs = 0;
  uint64_t crashes_in_boot = 0;
  uint64_t leaders_crashed = 0;
  uint64_t halts = 0;  // stopped by themselves, because of their disk
  uint64_t boots = 0;
  uint64_t boots_failed = 0;  // ... because of it
  // Damage to disks, by what a boot would make of it then: it goes on as if
  // nothing had been, is refused, comes up short.
  uint64_t damage_harmless = 0;
  uint64_t damage_plain = 0;
  uint64_t damage_silent = 0;
  uint64_t damage_withheld = 0;    // the budget did not allow it
  uint64_t copies_refused = 0;     // lost: the node refused to start
  uint64_t copies_found_lost = 0;  // lost: the node stopped by itself
  uint64_t boots_short = 0;        // ... with less than was promised
  uint64_t turns_late = 0;         // put off by a pause
  uint64_t turns_slow = 0;
  uint64_t turns_ended_early = 0;  // with inputs left for the next
  uint64_t disk_jobs_delayed = 0;
  // Bounds that were met: a leader's window held entries back; a request was
  // answered that there are too many; a message to a peer was dropped, and a
  // client closed, because too much was queued for it.
  uint64_t windows_filled = 0;
  uint64_t overloads_told = 0;
  uint64_t peer_queues_full = 0;
  uint64_t client_queues_full = 0;
  uint64_t clocks_changed = 0;
  uint64_t terms_begun = 0;  // by the first candidate of each
  uint64_t clean_stops = 0;
  uint64_t transfers_begun = 0;  // of leadership
  uint64_t campaigns_asked = 0;  // begun because a leader said so
  uint64_t snapshots_taken = 0;
  uint64_t snapshots_installed = 0;  // another node's, by a running node
  uint64_t log_releases = 0;
  uint64_t syncs_paced = 0;
  // Full disks: commands refused because of one; appends that had to wait.
  uint64_t commands_without_room = 0;
  uint64_t appends_put_off = 0;
  uint64_t disks_replaced = 0;    // by strangers'
  uint64_t boots_unfounded = 0;   // before the cluster had begun
  uint64_t releases_changed = 0;  // restarts as another release
  uint64_t releases_refused = 0;  // ... that the directory did not allow
  uint64_t recordings = 0;        // that were run again
  uint64_t all_client_queues_full = 0;
  uint64_t clients_refused = 0;
  uint64_t learner_turns = 0;
  // Elected within an election timeout of installing a snapshot.
  uint64_t leaders_after_snapshot = 0;
  // Turns of a leader while a node of a newer or of an older release runs.
  uint64_t turns_of_older_leader = 0;
  uint64_t turns_of_newer_leader = 0;
  bool operator==(const ClusterEffects&) const = default;
  RAREGISTRY_FIELDS(turns, kills, power_losses, crashes_between_effects,
                    effects_suppressed, crashes_in_disk_jobs, crashes_in_boot,
                    leaders_crashed, halts, boots, boots_failed,
                    damage_harmless, damage_plain, damage_silent,
                    damage_withheld, copies_refused, copies_found_lost,
                    boots_short, turns_late, turns_slow, turns_ended_early,
                    disk_jobs_delayed, windows_filled, overloads_told,
                    peer_queues_full, client_queues_full, clocks_changed,
                    terms_begun, clean_stops, transfers_begun, campaigns_asked,
                    snapshots_taken, snapshots_installed, log_releases,
                    syncs_paced, commands_without_room, appends_put_off,
                    disks_replaced, boots_unfounded, releases_changed,
                    releases_refused, recordings, all_client_queues_full,
                    clients_refused, learner_turns, leaders_after_snapshot,
                    turns_of_older_leader, turns_of_newer_leader)
};

struct RejoinEffects {
  uint64_t disk_wiped = 0;
  uint64_t blank_image_restored = 0;
  uint64_t old_disk_reattached = 0;
  uint64_t disk_cloned = 0;
  uint64_t configuration_cloned = 0;
  uint64_t power_cut_in_setup = 0;
  uint64_t enrollments = 0;
  RAREGISTRY_FIELDS(disk_wiped, blank_image_restored, old_disk_reattached,
                    disk_cloned, configuration_cloned, power_cut_in_setup)
};

// What a node is, in few numbers, now and then part of a run's digest.
struct NodeDigest {
  static constexpr std::string_view kName = "NodeDigest";
  bool up = false;
  raft::Term term;
  raft::NodeId vote;
  raft::Index commit;
  raft::Index last;
  uint64_t state = 0;  // of the state machine
  uint64_t disk = 0;   // 0 if not asked for
  bool operator==(const NodeDigest&) const = default;
  RAREGISTRY_FIELDS(up, term, vote, commit, last, state, disk)
};

// Why the cluster withheld or altered a fault. It is empty if it did neither.
struct Deviation {
  std::string_view why = {};
  bool withheld = true;
  std::string place = {};  // see Strike::place
};

// What an armed fault waits for. The first four are those of OperationClass.
enum class Trigger : uint8_t {
  kEffect = kOperationClasses,
  kDiskJob,
  kHandOver,
};

class Cluster {
 public:
  // Everything outlives the cluster. Nodes are processes 0 to nodes - 1.
  Cluster(const ClusterOptions& options, Scheduler* scheduler,
          SimNetwork* network, ClusterChecker* checker, Violations* violations,
          Trail* trail);
  ~Cluster();
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;

  // Formats every node's disk (some with a power cut on the way) and boots it.
  void Start();
  // `life_of` returns ReplicaOptions::life for a node that is about to boot.
  void SetLives(std::function<std::string(uint32_t node)> life_of) {
    life_of_ = std::move(life_of);
  }
  // Before each boot, `layer` returns the Vfs through which the node uses its
  // disk. Whatever `layer` owns outlives the node's files.
  using DiskLayer = std::function<raft::storage::Vfs*(SimDisk*)>;
  void SetDiskLayer(uint32_t node, DiskLayer layer);
  // Call this after using the disk of a node that is up. Returns whether a
  // fault has struck in a file operation, and has ended the process.
  bool DieIfDiskIsDead(uint32_t node);

  void OnNetworkInput(uint32_t node, NetworkInput input);
  // kTurn, kWake, kDiskJob and kRestart of a node.
  void OnEvent(const SimEvent& event);

  // ------------------------------------------------------------- faults
  // On a node that is down these do nothing.
  void Crash(uint32_t node, bool power, int64_t down_us,
             uint32_t crashes_in_boot = 0);
  void CrashAtEffect(uint32_t node, uint32_t effects, bool power,
                     int64_t down_us);
  void CrashInDiskJob(uint32_t node, uint32_t operations, int64_t down_us);
  // As by SIGTERM: the process ends when it leads no longer, or could not hand
  // over.
  void CleanStop(uint32_t node, int64_t down_us);
  void Pause(uint32_t node, int64_t length_us);
  void StallDisk(uint32_t node, int64_t length_us);
  // The error waits for its operation, over crashes, and also on a node that is
  // down: a boot may meet it. If it stops the node, then for `down_us`.
  void FailOperation(uint32_t node, const DiskError& error, int64_t down_us);
  // Damages what was synced, whether the node is up or down, unless the fault
  // budget withholds it. `draw` decides the rest.
  Deviation DamageDisk(uint32_t node, DamageKind kind, uint64_t draw);
  Deviation ReplaceDisk(uint32_t node, StrangeDisk kind, int64_t down_us);
  Deviation ChangeRelease(uint32_t node, const sim::ChangeRelease& change);
  // Whether the fault that was last armed with this trigger has not struck.
  bool Awaits(uint32_t node, Trigger trigger);
  // These hold on over crashes, until set back.
  void FillDisk(uint32_t node, uint64_t room);  // bytes that still fit
  void FreeDisk(uint32_t node);
  void SetReadOnly(uint32_t node, bool read_only);
  void SetLeaseOnly(uint32_t node, bool lease_only);  // from its next boot
  void SetSlowness(uint32_t node, int64_t percent);
  void SetDiskSlowness(uint32_t node, int64_t percent, bool bulk_only = false);
  void SetClockRate(uint32_t node, int64_t rate_ppm);
  void JumpClock(uint32_t node, int64_t ahead_us);
  void SetClockGrain(uint32_t node, int64_t grain_us);
  void SetTimerLateness(uint32_t node, int64_t percent);
  void HoldTimers(uint32_t node, int64_t length_us);
  // One that is down comes back soon.
  void Revive(uint32_t node);
  // Disarms what has not happened yet, ends pauses and stalls, and brings
  // everybody back soon.
  void Heal();

  // ------------------------------------------------- cluster_rejoin.cc
  Deviation WipeDisk(uint32_t node, const sim::WipeDisk& fault);
  Deviation CloneMember(uint32_t node, bool with_disk);
  void StartClone(uint32_t node, bool with_disk);
  void StopClone() { Exclude(size()); }
  // As an operator does with a damaged disk, or that of a replaced incarnation.
  void EmptyUselessDisks();
  // From now on, WipeDisk allows for one voter less.
  void ExpectRemoval() { removals_ = 1; }
  // Null unless the nodes enroll.
  EnrollmentRules* enrollment() { return enrollment_.get(); }
  raft::NodeId id(uint32_t node) const;
  // Whether the machine has a copy of this member's log.
  bool HasCopy(raft::NodeId member) const;
  // Null unless the node is up and enrolls.
  const registry::Applicant* applicant(uint32_t node) const;
  const RejoinEffects& rejoin_effects() const { return rejoin_effects_; }

  // ----------------------------------------------- cluster_recovery.cc
  // An outsider is a machine that does not belong to the cluster that the
  // checker follows. It counts as down. Node size() is the clone, which always
  // is one.

  // All processes end, and all machines become outsiders.
  void End();
  // The disk of a machine that is down, without pending errors.
  SimDisk* RepairedDisk(uint32_t node);
  void InstallDisk(uint32_t node, const SimDisk& disk);
  // After End: a new cluster begins as in ClusterChecker::Restart.
  void Begin(registry::StateMachine state, raft::Term term,
             raft::Duration founding_wait = {});
  // Boots a member of the new cluster.
  void Admit(uint32_t node);
  // Boots an outsider. With `competes`, it becomes the member if it finds no
  // rival.
  void RestartOutsider(uint32_t node, bool competes);
  // Whether the outsider is down, or its directory has been refused.
  bool HasGivenUp(uint32_t node) const;
  uint32_t yielded() const { return yielded_; }  // to a rival

  // -------------------------------------------- cluster_wall_clocks.cc
  registry::ClusterTime WallTime() const;  // of a perfect clock
  // All wall clocks jump ahead together, so that long delays end in a run.
  void AdvanceWallClocks(raft::Duration by);
  // The one wall clock that may be far off is set right.
  void CorrectWallClocks() { wall_clocks_corrected_at_ = scheduler_->now(); }
  // For a node that is up, some seconds after CorrectWallClocks.
  std::string WhyClusterTimeIsWrong(uint32_t node) const;

  // ---------------------------------------------------------- observers
  uint32_t size() const { return options_.nodes; }
  bool up(uint32_t node) const;
  uint64_t boots(uint32_t node) const;  // including those that failed
  // nullptr while it is down.
  const registry::Replica* replica(uint32_t node) const;
  // The node that leads in the highest term, if one is up that thinks so.
  std::optional<uint32_t> leader() const;
  // Whether another node than ClusterOptions::first_leader came to lead first.
  bool MissedFirstLeader() const;
  // The end of the longest log.
  raft::Index logged() const;
  // Whether the cluster can be asked to get on: a majority of its nodes can
  // come up with everything that is committed.
  bool Recoverable();
  // ... also without the nodes whose bit is set.
  bool CanSpare(uint32_t nodes);
  // Neither damaged nor short of anything, as far as the budget knows.
  bool CopyIsIntact(uint32_t node);
  // Every member whose copy is not lost is up, has applied all that is
  // committed, has the same state and waits for nothing; and no change of
  // members is under way.
  bool Converged() const;
  // All members are of the new release: the one before knows no watches.
  bool AllUpgraded() const;
  // Belongs to the cluster, as far as that is committed.
  bool IsMember(uint32_t node) const;
  // Is up and has applied everything up to `index`.
  bool HasApplied(uint32_t node, raft::Index index) const;
  // When the clock of who led in `term` was last beyond the declared error; see
  // NodeClock::LastBeyond.
  Instant LeaderClockBeyond(raft::Term term) const;
  // The same for the clock of any node.
  Instant AnyClockBeyond() const;
  // Of who leads now.
  bool LeaderClockStands() const;
  // What the clock of a node shows. Its process notices nothing.
  raft::Time ClockOf(uint32_t node) const;
  // And it refuses writes until another leads, or an election timeout is over.
  bool HandsOverForEver() const;
  TimeEffects time_effects() const;  // of all nodes
  std::string Describe() const;
  Load LoadAmongTheLiving(const registry::Node& node) const;
  std::string DescribeNode(uint32_t node) const;
  // One line that changes when a role or a term does.
  std::string RolesText() const;
  // Reading every byte of the `disks` costs as much as some thousand events.
  std::vector<NodeDigest> StateDigests(bool disks) const;
  PointsPassed points_passed(uint32_t node) const;
  // Of members that are up: what their recorders have must run again as they
  // did.
  void CheckRecordings();
  ClusterEffects effects() const;
  SimDiskEffects disk_effects() const;
  // Bit i is set if ProbeId i was seen.
  uint64_t probes() const { return probes_; }

 private:
  class Ports;
  struct Input;
  struct Node;

  Node& at(uint32_t node) { return *nodes_.at(node); }
  Process ProcessOf(uint32_t node) const {
    return node < size() ? node : options_.spare;
  }
  // The node's number in the checker and the budget.
  uint32_t copy(uint32_t node) const { return CopyOf(id(node)); }
  bool IsChecked(uint32_t node) const;
  bool IsLost(uint32_t node) const;
  void OnStarted(uint32_t node);
  void Watch(uint32_t node);
  void EndTurn(uint32_t node);
  // cluster_rejoin.cc
  absl::Status PrepareDirectory(uint32_t node);
  void StartApplicant(uint32_t node);
  bool RestartsWithLabel(uint32_t node);
  bool HasEmptiedFounder() const;
  std::string_view WhyKeepsDisk(uint32_t node);
  void SwapDisk(uint32_t node, const SimDisk& disk, raft::NodeId owner,
                int64_t down_us);
  // cluster_recovery.cc
  void Exclude(uint32_t node);
  void Include(uint32_t node);
  void BeginRivalCheck(uint32_t node);
  void RunRivalCheck(uint32_t node);
  void OnNoRival(uint32_t node);
  uint32_t first_voters() const {
    return options_.first_voters == 0 ? size() : options_.first_voters;
  }
  void FormatDisk(uint32_t node);
  void Boot(uint32_t node);
  void ScheduleRestart(uint32_t node, int64_t down_us);
  void RunTurn(uint32_t node);
  static bool Shown(Node* node, NetworkInput* input);
  void CheckBounds(uint32_t node);
  registry::TraceSink* RecorderOf(uint32_t node);
  void CheckRecording(uint32_t node);
  bool StopsNow(uint32_t node) const;
  void RunDiskJob(uint32_t node, const SimEvent& event);
  bool DiedAtFileCut(uint32_t node) const;
  bool CutWithoutPower(uint32_t node) const;
  void LosePower(uint32_t node, uint64_t draw);
  void Die(uint32_t node, bool power, int64_t down_us);
  void ResetIfEmbedded(uint32_t node);
  void LeaveJobHalfDone(uint32_t node);
  void Observe(uint32_t node, const registry::Event& event,
               const registry::Effects& effects);
  // `records`: how many of the log recovery found.
  absl::StatusOr<DiskState> Recover(SimDisk disk,
                                    uint64_t* records = nullptr) const;
  bool NoticeGrownDamage(uint32_t node);
  Deviation ChargeDamage(uint32_t node, const DiskDamage& damage,
                         const Copies& copies);
  void ReportNeedless(uint32_t node, SimDisk refused, SimDisk::Loss loss,
                      const absl::Status& refusal);
  Copies CopiesNow() const;
  void OnBooted(uint32_t node);
  void OnHalt(uint32_t node);
  void ReportFailure(uint32_t node, const std::string& text) const;
  void OnRefusal(uint32_t node, const absl::Status& status);
  absl::Status OnFileOperation(uint32_t node, const FileOperation& operation);
  // cluster_wall_clocks.cc
  void ReadWallClock(uint32_t node);
  void CheckClusterTime(uint32_t node, const registry::ClockReading& reading);
  // cluster_members.cc
  void NoteSnapshotAndRole(uint32_t node, const registry::Event& event);
  void HandOverAfterSnapshot(uint32_t node);
  void FavorFirstLeader();
  void FollowFirstElection(uint32_t node);
  bool LoseCopy(uint32_t node);
  bool VotesAtLeader(uint32_t node) const;
  void FormatStrangeDisk(uint32_t node, StrangeDisk kind);
  void ApplyStrangeness(uint32_t node, registry::ReplicaOptions* options) const;
  void CheckStranger(uint32_t node);
  void TryWrongDirectory(uint32_t node, const registry::Ports& ports);
  void CheckRefused(uint32_t node);
  void CheckVersion(uint32_t node, const raft::Persist& persist);
  bool RefusedAsTooOld(uint32_t node, const absl::Status& status);
  void UpgradeTheRest();
  void Upgrade(uint32_t node);
  static void AddCounters(const registry::Replica& replica,
                          ClusterEffects* effects);
  NodeClock DrawClock(uint32_t node);
  registry::ReplicaOptions ReplicaOptionsOf(uint32_t node) const;

  const ClusterOptions options_;
  Scheduler* const scheduler_;
  SimNetwork* const network_;
  ClusterChecker* const checker_;
  Violations* const violations_;
  Trail* const trail_;
  FaultBudget budget_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::unique_ptr<EnrollmentRules> enrollment_;
  RejoinEffects rejoin_effects_;
  std::function<std::string(uint32_t node)> life_of_;  // may be null
  uint32_t removals_ = 0;
  uint32_t slowed_ = 0;    // a bit for each node; see FavorFirstLeader
  bool replaced_ = false;  // End has been called
  raft::Duration founding_wait_;
  std::optional<uint32_t> winner_;  // of the rival checks
  uint32_t yielded_ = 0;
  bool healed_ = false;
  Instant wall_clocks_corrected_at_{INT64_MAX};
  int64_t wall_clocks_advanced_us_ = 0;
  std::map<raft::Term, uint32_t> leaders_;  // ever
  raft::Term newest_term_;                  // that anybody stood for
  ClusterEffects effects_;
  uint64_t probes_ = 0;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_CLUSTER_H_
