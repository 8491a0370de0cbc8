// ReplicaDisk queues and submits a replica's disk work. It has two lanes, each
// with at most one job in flight: one appends to, truncates and reads the log,
// and the other works on snapshots.
#ifndef RAREGISTRY_REGISTRY_REPLICA_REPLICA_DISK_H_
#define RAREGISTRY_REGISTRY_REPLICA_REPLICA_DISK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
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
#include "registry/replica/sync_pacer.h"

namespace raregistry::registry {

// The most snapshot pieces that wait for the bulk lane. Further pieces are
// dropped, and the leader sends them again.
inline constexpr size_t kBulkQueueMax = 64;

class ReplicaDisk {
 public:
  // Takes an opened directory. All pointers must outlive this object.
  ReplicaDisk(const ReplicaOptions* options, const Ports& ports,
              raft::storage::OpenResult opened, TraceWriter* trace,
              ReplicaCore* replica);

  // Effects of the node; they wait for Submit.
  void Append(raft::Persist persist);
  void Release(const ReleaseLog& release);
  void Read(const raft::ReadEntries& read) { reads_.push_back(read); }
  void Store(raft::StoreSnapshot store);
  // Stores the record durably, retrying until that succeeds, and then notifies
  // the replica. A later record replaces one that is still waiting.
  void Remember(const raft::DiskRecord& disk);
  void Do(BulkWork work);

  // At the end of a turn: begins the next job of each lane that is free.
  void Submit();
  // A job has ended.
  void OnDone(uint64_t job, absl::Status status);
  void OnWalDone(uint64_t job, absl::Status status, WalResult result);
  void OnBulkDone(uint64_t job, absl::Status status, BulkResult result);
  void OnReadDone(uint64_t job, const absl::Status& status,
                  std::vector<raft::LogPiece> pieces);

  // When Submit next has work to do, if nothing else happens.
  raft::Time NextDeadline() const;
  // Discards the queued work.
  void Halt();
  // See Replica::LastDiskJob.
  std::function<absl::Status()> LastJob() const;
  void AddCounters(StatusReply* status) const;
  // The jobs whose reads have met a fault of the disk, and the last such fault.
  uint64_t reads_failed() const { return reads_failed_; }
  const std::string& read_error() const { return read_error_; }
  // The amount of queued work in each lane, for checkers.
  size_t persists() const { return persists_.size(); }
  size_t bulk() const { return bulk_.size(); }

  // For checkpoints. False while a job is under way.
  bool CanBeSaved() const {
    return wal_job_ == 0 && bulk_job_ == 0 && bulk_.empty() && reads_.empty();
  }
  template <typename F>
  void EachField(F& f) {
    f(last_job_, wal_token_, persists_, release_through_, released_through_,
      release_rest_, append_next_, version_, raise_to_, remember_, remembering_,
      remember_at_, room_, room_try_at_, turns_without_try_, turns_before_try_,
      last_turn_at_, turns_at_one_time_, pacer_, paced_until_, counters_);
    if (f.layout() >= 3) f(reads_done_, reads_failed_);
  }

 private:
  static constexpr uint64_t kTurnsBeforeTry = 64;
  static constexpr uint64_t kTurnsOfStandingClock = 8;

  // The status reports these counters by name.
  struct Counters {
    uint64_t bulk_jobs = 0;
    uint64_t bulk_dropped = 0;  // StoreSnapshots: too many waited
    uint64_t log_releases = 0;
    uint64_t log_releases_failed = 0;
    uint64_t versions_raised = 0;  // for a snapshot
    uint64_t room_tries = 0;       // for a spare segment on a full disk
    uint64_t appends_put_off = 0;  // there was not even room for the log
    uint64_t syncs = 0;            // WAL jobs: one sync each
    uint64_t syncs_paced = 0;      // those that waited for the SyncPacer
    uint64_t wal_records = 0;      // Persists in them
    uint64_t wal_entries = 0;      // log entries in those
  };

  void SubmitWal();
  void SubmitRead();
  raft::Time NextSync() const;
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
  // The batch that the job appends, kept for a retry. Null if the job releases.
  std::shared_ptr<std::vector<raft::Persist>> wal_batch_;
  raft::PersistToken wal_token_;  // of the last Persist in the batch
  std::shared_ptr<WalResult> wal_result_;
  std::vector<raft::Persist> persists_;  // queued for the next job
  // The pending request to discard the log through this index; 0 if there is
  // none.
  raft::Index release_through_;
  raft::Index released_through_;  // the disk was told so, or will be
  // The last release was incomplete because of appends that are still queued.
  bool release_rest_ = false;
  bool append_next_ = false;  // the last job was a release
  // The version that the directory requires of a program, and the version to
  // store before receiving a snapshot that needs a newer one.
  raft::Version version_;
  raft::Version raise_to_ = raft::kFirstVersion;
  std::optional<raft::DiskRecord> remember_;
  bool remembering_ = false;  // the job in flight stores the record
  raft::Time remember_at_;    // the next retry after a full disk
  Room room_ = Room::kEnough;
  raft::Time room_try_at_ = raft::Time::Never();  // unless there is enough
  // The turns since the last retry, and how many turns trigger the next retry
  // regardless of the time.
  uint64_t turns_without_try_ = 0;
  uint64_t turns_before_try_ = kTurnsBeforeTry;
  raft::Time last_turn_at_;
  uint64_t turns_at_one_time_ = 0;
  SyncPacer pacer_;
  raft::Time paced_until_ = raft::Time::Never();  // unless an append waits
  std::vector<raft::ReadEntries> reads_;          // queued for the next job
  std::vector<raft::ReadEntries> reading_;        // in the job in flight
  std::shared_ptr<std::vector<raft::LogPiece>> pieces_;  // its result
  bool write_next_ = false;  // the last job was a read
  uint64_t reads_done_ = 0;
  uint64_t reads_failed_ = 0;
  std::string read_error_;

  // The bulk lane: snapshots. The worker is shared with its jobs.
  std::shared_ptr<SnapshotWorker> worker_;
  uint64_t bulk_job_ = 0;  // in flight; 0: none
  std::shared_ptr<BulkResult> bulk_result_;
  std::deque<BulkWork> bulk_;  // queued for the next job

  Counters counters_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_REPLICA_REPLICA_DISK_H_
