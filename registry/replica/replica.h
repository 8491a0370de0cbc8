// Replica runs a Node (node.h) on the I/O interfaces of ports.h. It decodes
// bytes into events and performs the node's effects. The simulator and
// registryd link the same object files, so the simulator tests the production
// code.
//
// Its parts:
//
//   ReplicaConnections  framing, hello, peer identity, dialing, output limits
//   Intake              requests that wait for room in a turn
//   ReplicaFounding     which nodes belong to this node's cluster
//   ReplicaDisk         disk jobs, and the work that waits for them
//   TraceWriter         the trace of the node's inputs and effects
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "raft/storage/storage.h"
#include "raregistry/registry/ports/trace.pb.h"
#include "registry/node/node.h"
#include "registry/node/node_io.h"
#include "registry/ports/ports.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/ports/trace.h"
#include "registry/replica/boot_state.h"
#include "registry/replica/intake.h"
#include "registry/replica/replica_connections.h"
#include "registry/replica/replica_core.h"
#include "registry/replica/replica_disk.h"
#include "registry/replica/replica_founding.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

// The sizes of a replica's containers between event-loop iterations, excluding
// those of its node. For checkers.
struct ReplicaSizes {
  ConnectionsSizes connections;
  size_t persists = 0;  // that wait for the disk
  size_t bulk = 0;      // work on snapshots, likewise
  uint64_t intake_bytes = 0;
  bool operator==(const ReplicaSizes&) const = default;
};

// The layout of a checkpoint that `release` wrote; see FORMAT.md.
uint32_t LayoutOf(const wire::TraceCheckpoint& checkpoint,
                  std::string_view release);

class Replica : public TransportHandler, private ReplicaCore {
 public:
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Opens storage (blocking), recovers, creates the node. The node's identity
  // comes from the data directory. The ports must outlive the replica. Errors:
  // those of storage::Open; FailedPrecondition when the directory's cluster,
  // node or first members are not those of `options`.
  static absl::StatusOr<std::unique_ptr<Replica>> Boot(
      const ReplicaOptions& options, const Ports& ports, raft::Time now,
      const raft::storage::Warn& warn = nullptr);
  // Like Boot, but starts from state that is already loaded. A replay
  // (replay.h), which has no directory, also uses it. `ports.vfs` may be null.
  static absl::StatusOr<std::unique_ptr<Replica>> Start(
      const ReplicaOptions& options, const Ports& ports, BootState boot,
      raft::Time now);
  // Restores the checkpoint (checkpoint.cc), and ends the turn in which it was
  // taken. The replica must have just been started from the checkpoint's
  // snapshot, with the log up to its commit index. Returns DataLoss if that
  // gives a different state, and InvalidArgument for a newer layout. If the
  // header's `release` is 1.2 to 1.4, it restores and verifies only the state,
  // and returns FailedPrecondition. The library :replay defines this method.
  absl::Status Resume(const wire::TraceCheckpoint& checkpoint,
                      const std::string& release);

  // In each event-loop iteration (a turn), call OnTime first, then pass in
  // everything that arrived (OnAccepted, OnOpened, OnBytes, OnClosed,
  // OnDiskDone), then call OnTurnEnd. Without OnTime first, new input would be
  // handled with an outdated time.
  void OnTime(raft::Time now);
  void OnAccepted(ConnectionId connection, Listener listener) override;
  void OnOpened(ConnectionId connection) override;
  void OnBytes(ConnectionId connection, std::string_view bytes) override;
  void OnClosed(ConnectionId connection) override;
  void OnEnded(ConnectionId connection) override;
  void OnRefused(ConnectionId connection) override;
  uint64_t clients_refused() const { return connections_.clients_refused(); }
  void OnDiskDone(uint64_t job, absl::Status status);
  // OnDiskDone for each kind of job, for a replay, which does not run the jobs.
  void OnWalDone(uint64_t job, absl::Status status, WalResult result);
  void OnBulkDone(uint64_t job, absl::Status status, BulkResult result);
  void OnReadDone(uint64_t job, const absl::Status& status,
                  std::vector<raft::LogPiece> pieces);
  void OnTurnEnd();
  // If this node leads, starts to transfer leadership to `to` or, with kNobody,
  // to the best follower. A host calls this within a turn before it stops.
  void HandOver(raft::NodeId to);
  // Sets the configured hash of the administrator's secret (TakeAdminSecret).
  void SetAdminSecret(const std::string& sha256);
  // A host calls this within a turn, about every kClockReadingInterval.
  void OnWallClock(ClusterTime reading);
  // True from HandOver until another node leads or the transfer is abandoned,
  // for at most two election timeouts and two syncs. A stopping host keeps
  // serving meanwhile, because its vote may be needed and its clients must be
  // redirected.
  bool HandingOver() const;
  // When the next turn must begin at the latest.
  raft::Time NextDeadline() const;

  // True if the disk has failed or has lost synced data. The replica sends
  // nothing more, and the host must stop the process.
  bool halted() const override { return !halt_reason_.empty(); }
  const std::string& halt_reason() const { return halt_reason_; }
  // It halted because it must not run on this disk, now or after a restart.
  bool disk_refused() const { return disk_refused_; }
  // It halted because its state differs from the majority's. The disk is fine.
  bool state_differs() const { return state_differs_; }
  // The host calls this after a halt; it blocks. If the disk has lost synced
  // data, it marks the directory, so that the node never starts on it again.
  absl::Status RecordHalt(raft::storage::Vfs* vfs) const;
  // The job that the host runs after the last turn of a clean stop; see
  // Storage::Seal. Null after a halt, and while the log's lane is busy.
  std::function<absl::Status()> LastDiskJob() const { return disk_.LastJob(); }

  const Node& node() const { return node_; }
  const ReplicaDisk& disk() const { return disk_; }
  // The host applies PeerOutput::KernelBytes to these connections.
  const std::map<ConnectionId, PeerOutput>& peer_outputs() const {
    return connections_.peer_outputs();
  }
  // The nodes that were refused since the last call, once for each reason.
  std::vector<RefusedPeer> TakeRefused() { return connections_.TakeRefused(); }
  MovedMembers TakeMoved() { return connections_.TakeMoved(); }
  std::vector<Audited> TakeAudited() { return node_.TakeAudited(); }
  LostSessions TakeLostSessions() { return node_.TakeLostSessions(); }
  // Why this node is not taking part in its cluster; nullopt if it is.
  std::optional<FoundingTrouble> trouble() const { return founding_.trouble(); }
  // The id of this node's cluster; 0 if it is not known yet.
  raft::FoundingId founding_id() const {
    return founding_.introduction().cluster;
  }
  raft::Introduction introduction() const { return founding_.introduction(); }
  ReplicaSizes sizes() const {
    return {.connections = connections_.sizes(),
            .persists = disk_.persists(),
            .bulk = disk_.bulk(),
            .intake_bytes = intake_.bytes()};
  }
  // The node's status with this replica's own counters.
  StatusReply Status() const;

  // For checkers: called after each Node::Step with the event and its effects,
  // before they are performed.
  using Observer = std::function<void(const Event&, const Effects&)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }
  // Call this before the first turn.
  void SetMeter(ReplicaMeter* meter) { connections_.SetMeter(meter); }

  template <typename F>
  void EachField(F& f) {  // for checkpoints
    f(now_, node_, founding_, connections_, disk_, intake_, turns_,
      hand_over_until_);
  }

 private:
  Replica(const ReplicaOptions& options, const Ports& ports, BootState boot,
          raft::Time now);

  raft::Time now() const override { return now_; }
  void Step(const Event& event) override;
  bool Withheld(const raft::Message& message,
                raft::Versions versions) const override {
    return node_.raft().Withheld(message, versions);
  }
  const raft::Membership& members() const override {
    return node_.raft().members();
  }
  const raft::Raft& consensus() const override { return node_.raft(); }
  raft::Version version() const override { return node_.state().version(); }
  bool IsStalledFollower() const override { return node_.IsStalledFollower(); }
  bool Allows(ConnectionId client, const Need& need) const override {
    return node_.Allows(client, need);
  }
  void Remembered() override;
  void StepNode(const Event& event);
  void Found();
  void Perform(const Event& cause, Effect* effect);
  void EndTurn();
  bool CanBeSaved() const;
  void SaveCheckpoint(size_t bytes_max);
  void Halt(const raft::Halt& halt);
  void Halt(const raft::LogUnreadable& unreadable);
  void Halt(const StateDiffers& differs);
  void Halt(std::string reason) override;
  void Leave(std::string reason) override;
  void AddCounters(StatusReply* status) const;
  void AddReleases(StatusReply* status) const;

  const ReplicaOptions options_;
  const std::function<void(StatusReply*)> describe_host_;
  const std::function<void(ReadReply*)> add_times_;
  raft::Time now_;  // the time of this turn; the parts need it from the start
  TraceWriter trace_;
  ReplicaFounding founding_;
  Node node_;
  ReplicaConnections connections_;
  ReplicaDisk disk_;
  Intake intake_;

  Observer observer_;
  uint64_t turns_ = 0;
  raft::Time hand_over_until_;  // at the latest; see HandingOver
  std::string halt_reason_;
  bool disk_refused_ = false;
  bool state_differs_ = false;
  bool rolled_back_ = false;
  bool members_changed_ = false;  // in this step
  Effects effects_;               // scratch of Step, empty between steps
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_H_
