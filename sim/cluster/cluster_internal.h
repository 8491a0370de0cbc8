// Shared by the sources of Cluster only: a node, and what stands
// between it and its ports.
#ifndef RAREGISTRY_SIM_CLUSTER_CLUSTER_INTERNAL_H_
#define RAREGISTRY_SIM_CLUSTER_CLUSTER_INTERNAL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "registry/meters/node_meter.h"
#include "registry/ports/ports.h"
#include "registry/recovery/rival_check.h"
#include "registry/replica/replay_checks.h"
#include "registry/replica/replica.h"
#include "registry/replica/secret_hider.h"
#include "sim/cluster/addresses.h"
#include "sim/cluster/cluster.h"
#include "sim/cluster/node_recorder.h"
#include "sim/disk/sim_disk.h"
#include "sim/disk/sim_disk_queue.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

inline constexpr int64_t kHealedRestartUs = 100'000;

inline constexpr std::string_view kNothingCommitted =
    "the cluster had not committed anything yet";

inline raft::NodeId IdOf(uint32_t node) {
  return {.slot = static_cast<uint8_t>(node + 1), .incarnation = 1};
}

// What waits for a node's next turn.
struct Cluster::Input {
  bool is_disk = false;
  NetworkInput network;
  uint64_t job = 0;
  absl::Status status;
};

// A node's transport and disk queue, with a fuse: when it blows, the process
// is dead between two of its effects, and nothing that the turn still tries
// reaches the world.
class Cluster::Ports : public registry::Transport, public registry::DiskQueue {
 public:
  Ports(registry::Transport* transport, registry::DiskQueue* disk)
      : transport_(transport), disk_(disk) {}

  registry::ConnectionId Connect(const std::string& address) override {
    // Dead processes dial nobody; the id is one that no connection has.
    if (!Pass()) return registry::ConnectionId(UINT64_MAX - suppressed_);
    const registry::ConnectionId id = transport_->Connect(address);
    open_.insert(id);
    return id;
  }
  size_t Send(registry::ConnectionId connection, std::string bytes) override {
    return Pass() ? transport_->Send(connection, std::move(bytes)) : 0;
  }
  void Close(registry::ConnectionId connection) override {
    open_.erase(connection);
    if (Pass()) transport_->Close(connection);
  }
  std::string SourceOf(registry::ConnectionId connection) override {
    return transport_->SourceOf(connection);
  }
  // The process is about to be told this.
  void Tell(const NetworkInput& input) {
    if (input.kind == NetworkInput::Kind::kAccepted) {
      open_.insert(input.connection);
    } else if (input.kind == NetworkInput::Kind::kClosed ||
               input.kind == NetworkInput::Kind::kEnded) {
      open_.erase(input.connection);
    }
  }
  // Connections that stand or are dialled, as far as the process knows.
  size_t open() const { return open_.size(); }
  void Submit(registry::DiskLane lane, uint64_t job,
              std::function<absl::Status()> work) override {
    if (Pass()) disk_->Submit(lane, job, std::move(work));
  }

  void Arm(uint32_t effects) { fuse_ = effects; }
  // Blows at the call of this number, over all lives; 0: never.
  void CutAt(uint64_t call) { cut_at_ = call; }
  bool cut() const { return cut_at_ != 0 && calls_ >= cut_at_; }
  uint64_t calls() const { return calls_; }
  void Disarm() { fuse_.reset(); }
  // From now on nothing passes.
  void Blow() { blown_ = true; }
  void Reset() {
    open_.clear();
    blown_ = false;
    fuse_.reset();
  }
  bool blown() const { return blown_; }
  uint64_t suppressed() const { return suppressed_; }

 private:
  bool Pass() {
    if (!blown_ && fuse_.has_value() && (*fuse_)-- == 0) blown_ = true;
    if (!blown_ && ++calls_ == cut_at_) blown_ = true;
    suppressed_ += blown_;
    return !blown_;
  }

  registry::Transport* const transport_;
  registry::DiskQueue* const disk_;
  std::set<registry::ConnectionId> open_;
  std::optional<uint32_t> fuse_;
  uint64_t calls_ = 0;
  uint64_t cut_at_ = 0;
  bool blown_ = false;
  uint64_t suppressed_ = 0;
};

struct Cluster::Node {
  Node(SimDiskOptions disk_options, SimDiskQueue disk_queue, Turns node_turns)
      : disk(disk_options),
        queue(std::move(disk_queue)),
        turns(std::move(node_turns)) {}

  std::vector<uint64_t> recorder_memory;  // outlives the process
  std::optional<NodeRecorder> recorder;
  std::vector<registry::CheckedRecording> recordings;  // of its processes
  SimDisk disk;
  DiskLayer layer;  // may be null
  SimDiskQueue queue;
  Turns turns;
  std::unique_ptr<Ports> ports;
  std::unique_ptr<registry::Replica> replica;  // dies before what it stands on
  std::unique_ptr<registry::NodeMeter> meter;  // may be null
  std::optional<registry::SecretHider> hider;  // in worlds with accounts
  std::vector<Input> inbox;
  std::vector<Input> reading;  // its memory, between two turns
  uint64_t boots = 0;
  uint64_t crashes = 0;
  uint64_t clocks = 0;
  Instant wall_clock_due;
  raft::Time turn_time;  // on its own monotonic clock
  // The last readings in this life, and when the last two of each arrived.
  struct ClockHeard {
    registry::ClusterTime time;
    Instant at;
    Instant previous_at;
  };
  std::map<raft::NodeId, ClockHeard> clocks_heard;
  bool clock_lost = false;  // the machine lost power: another clock follows
  uint64_t file_operations_done = 0;
  uint64_t cut_at_file_operation = 0;  // 0: nowhere

  raft::Index applied;  // after its previous step
  // Until then, a snapshot that it has installed counts as new.
  Instant new_snapshot_until;
  bool asked_to_lead = false;  // since that snapshot

  // What is planned for it.
  std::set<Trigger> awaited;  // also if another crash came first
  bool effect_crash_power = false;
  int64_t effect_crash_down_us = 0;
  std::optional<uint32_t> file_operations;  // until the power fails
  int64_t disk_crash_down_us = 0;
  std::optional<int64_t> stop_down_us;  // it is told to stop, and down then
  bool stop_told = false;               // ... and has heard it
  bool handing_over = false;            // seen last
  int64_t halt_down_us = 0;             // after its disk has stopped it
  bool found_lost = false;              // it says that its disk lost something
  uint64_t failures_at_boot = 0;        // of the disk, before this life
  uint64_t full_when_booted = 0;        // likewise, of operations without room
  bool harmless_damage = false;         // in this life; see NoticeGrownDamage
  uint32_t crashes_in_boot = 0;
  bool restart_due = false;
  uint64_t restart = 0;  // number of the restart that counts
  int64_t slowness = 100;
  raft::Versions versions = raft::kNewestVersions;  // of its release
  raft::Behavior behavior;
  std::optional<bool> lease_only;  // replaces that of ClusterOptions
  raft::Version allowed;  // the newest, in this life or an earlier one
  std::optional<StrangeDisk> stranger;  // it runs on this, for good
  bool wrong_directory = false;         // its next boot finds another node's

  raft::NodeId id;
  bool outsider = false;
  bool new_directory = false;  // the checker has not seen it yet
  std::unique_ptr<registry::Applicant> applicant;
  std::optional<registry::DirectoryLabel> label;  // for its next boot
  std::optional<std::pair<SimDisk, raft::NodeId>> old_disk;
  std::optional<SimDisk> blank_image;
  uint32_t disks_lost = 0;
  // While it exists, it gets the turns instead of the replica.
  std::unique_ptr<registry::RivalCheck> rival_check;
  registry::RecoveryRecord unserved;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_CLUSTER_CLUSTER_INTERNAL_H_
