// ReplicaDisk: what stands between a replica and its disk. Jobs of two lanes,
// one in flight on each, and what waits for them: the log's appends and
// releases, and the work on snapshots.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_DISK_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_DISK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "raft/storage/storage.h"
#include "registry/node/node_io.h"
#include "registry/ports/ports.h"
#include "registry/ports/snapshot_worker.h"
#include "registry/ports/trace.h"
#include "registry/protocol/protocol.h"
#include "registry/replica/replica_core.h"
#include "registry/replica/replica_options.h"

namespace raregistry::registry {

// Pieces of snapshots that wait for the bulk lane; more are dropped, and their
// leader asks again.
inline constexpr size_t kBulkQueueMax = 64;

class ReplicaDisk {
 public:
  // On a directory that was opened. All that is pointed at must outlive this.
  ReplicaDisk(const ReplicaOptions* options, const Ports& ports,
              raft::storage::OpenResult opened, TraceWriter* trace,
              ReplicaCore* replica);

  // Effects of the node; they wait for Submit.
  void Append(raft::Persist persist) {
    persists_.push_back(std::move(persist));
  }
  void Release(const ReleaseLog& release);
  void Store(raft::StoreSnapshot store);
  // Makes it durable in the data directory, then tells the replica; tries again
  // until it can. A later one takes the place of one that waits.
  void Remember(const raft::DiskRecord& disk);
  void Do(BulkWork work) { bulk_.push_back(std::move(work)); }

  // At the end of a turn: begins the next job of each lane that is free.
  void Submit();
  // A job has ended.
  void OnDone(uint64_t job, absl::Status status);
  void OnWalDone(uint64_t job, absl::Status status, WalResult result);
  void OnBulkDone(uint64_t job, absl::Status status, BulkResult result);

  // When there is something to Submit, whatever else happens.
  raft::Time NextDeadline() const;
  // Forgets what waits.
  void Halt();
  void AddCounters(StatusReply* status) const;
  // What waits for a job of each lane, for checkers.
  size_t persists() const { return persists_.size(); }
  size_t bulk() const { return bulk_.size(); }

  // For checkpoints. False while a job is under way.
  bool CanBeSaved() const {
    return wal_job_ == 0 && bulk_job_ == 0 && bulk_.empty();
  }
  template <typename F>
  void EachField(F& f) {
    f(last_job_, wal_token_, persists_, release_through_, released_through_,
      release_rest_, append_next_, version_, raise_to_, remember_, remembering_,
      remember_at_, room_, room_try_at_, turns_without_try_, turns_before_try_,
      last_turn_at_, turns_at_one_time_, counters_);
  }

 private:
  static constexpr uint64_t kTurnsBeforeTry = 64;

  // By name in the status.
  struct Counters {
    uint64_t bulk_jobs = 0;
    uint64_t bulk_dropped = 0;  // StoreSnapshots: too many waited
    uint64_t log_releases = 0;
    uint64_t log_releases_failed = 0;
    uint64_t versions_raised = 0;  // for a snapshot
    uint64_t room_tries = 0;       // for a spare segment on a full disk
    uint64_t appends_put_off = 0;  // there was not even room for the log
    uint64_t syncs = 0;            // WAL jobs: one sync each
    uint64_t wal_records = 0;      // Persists in them
    uint64_t wal_entries = 0;      // log entries in those
  };

  void SubmitWal();
  void SubmitAppend();
  void SubmitRelease();
  void SubmitRaise();
  void SubmitRemember();
  void SubmitBulk();
  void OnRoom(Room room);
  void CountTurn();

  const ReplicaOptions* const options_;
  DiskQueue* const queue_;
  TraceWriter* const trace_;
  ReplicaCore* const replica_;
  uint64_t last_job_ = 0;  // of both lanes

  // The log's lane. The storage is shared with the job that runs there.
  std::shared_ptr<raft::storage::Storage> storage_;
  uint64_t wal_job_ = 0;  // in flight; 0: none
  // What it appends, for it may have to come again; nothing: it releases.
  std::shared_ptr<std::vector<raft::Persist>> wal_batch_;
  raft::PersistToken wal_token_;  // of its last
  std::shared_ptr<WalResult> wal_result_;
  std::vector<raft::Persist> persists_;  // wait for it
  // The disk may forget the log up to here, and is to be told so; 0: nothing.
  raft::Index release_through_;
  raft::Index released_through_;  // the disk was told so, or will be
  // It could not forget all of that, because of what waits to be appended.
  bool release_rest_ = false;
  bool append_next_ = false;  // the last job was a release
  // What the directory says that a program must understand, and what it is to
  // say before a snapshot is received that needs more.
  raft::Version version_;
  raft::Version raise_to_ = raft::kFirstVersion;
  std::optional<raft::DiskRecord> remember_;
  bool remembering_ = false;  // the job in flight
  raft::Time remember_at_;    // not before; the disk was full
  Room room_ = Room::kEnough;
  raft::Time room_try_at_ = raft::Time::Never();  // unless there is enough
  // Since the last try, and how many make the next one due without the clock.
  uint64_t turns_without_try_ = 0;
  uint64_t turns_before_try_ = kTurnsBeforeTry;
  raft::Time last_turn_at_;
  uint64_t turns_at_one_time_ = 0;

  // The bulk lane: snapshots. The worker is shared with its jobs.
  std::shared_ptr<SnapshotWorker> worker_;
  uint64_t bulk_job_ = 0;  // in flight; 0: none
  std::shared_ptr<BulkResult> bulk_result_;
  std::deque<BulkWork> bulk_;  // waits for it

  Counters counters_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_DISK_H_
