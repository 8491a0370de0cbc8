#include "registry/replica/replica_disk.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"
#include "registry/protocol/counters.h"

namespace raregistry::registry {
namespace {

void Tell(const raft::storage::Storage& storage, WalResult* result) {
  result->short_of_room = storage.short_of_room();
  result->more_to_release = storage.more_to_release();
  result->version = storage.version();
}

SyncPacer PacerFor(const ReplicaOptions& options) {
  if (!options.behavior.paces_syncs()) return SyncPacer({}, {});
  return SyncPacer(
      raft::Micros(static_cast<int64_t>(options.limits.sync_spacing_us)),
      raft::Micros(static_cast<int64_t>(options.limits.sync_stall_us)));
}

}  // namespace

ReplicaDisk::ReplicaDisk(const ReplicaOptions* options, const Ports& ports,
                         raft::storage::OpenResult opened, TraceWriter* trace,
                         ReplicaCore* replica)
    : options_(options),
      queue_(ports.disk),
      trace_(trace),
      replica_(replica),
      storage_(std::move(opened.storage)),
      version_(opened.recovered.identity.version),
      pacer_(PacerFor(*options)),
      worker_(std::make_shared<SnapshotWorker>(
          SnapshotWorker::Options{
              .data_dir = options->data_dir,
              .owner = {.cluster = opened.recovered.identity.cluster,
                        .node = opened.recovered.identity.node},
              .leases_per_check = options->limits.leases_per_check,
              .message_bytes = options->limits.snapshot_message_bytes,
              .tell_state_bytes = TracesState(ports)},
          ports.vfs, std::move(opened.snapshots))) {
  CHECK(queue_ != nullptr);
  // At once: the first try tells the node.
  if (opened.recovered.short_of_room) {
    room_ = Room::kShort;
    room_try_at_ = replica_->now();
  }
}

void ReplicaDisk::Release(const ReleaseLog& release) {
  release_through_ = std::max(release_through_, release.through);
}

// An offer that needs a newer version than the directory names is dropped until
// it does; the leader makes it again.
void ReplicaDisk::Store(raft::StoreSnapshot store) {
  if (store.piece.version > version_) {
    raise_to_ = std::max(raise_to_, store.piece.version);
  } else if (bulk_.size() < kBulkQueueMax) {
    bulk_.push_back(std::move(store));
  } else {
    ++counters_.bulk_dropped;
  }
}

void ReplicaDisk::Submit() {
  CountTurn();
  // Reads and writes take turns.
  if (wal_job_ == 0) {
    if (reads_.empty() || write_next_) SubmitWal();
    write_next_ = wal_job_ == 0 && !reads_.empty();
    if (write_next_) SubmitRead();
  }
  SubmitBulk();
}

raft::Time ReplicaDisk::NextDeadline() const {
  if (wal_job_ != 0) return raft::Time::Never();
  return std::min({room_try_at_, paced_until_,
                   remember_.has_value() ? remember_at_ : raft::Time::Never()});
}

void ReplicaDisk::Halt() {
  persists_.clear();
  reads_.clear();
  bulk_.clear();
}

std::function<absl::Status()> ReplicaDisk::LastJob() const {
  if (replica_->halted() || wal_job_ != 0) return nullptr;
  return [storage = storage_] { return storage->Seal(); };
}

void ReplicaDisk::AddCounters(StatusReply* status) const {
  AddCounter(status, counters::kBulkDropped, counters_.bulk_dropped);
  AddCounter(status, counters::kBulkJobs, counters_.bulk_jobs);
  AddCounter(status, counters::kLogReads, reads_done_);
  AddCounter(status, counters::kLogReadsFailed, reads_failed_);
  AddCounter(status, counters::kLogReleases, counters_.log_releases);
  AddCounter(status, counters::kLogReleasesFailed,
             counters_.log_releases_failed);
  AddCounter(status, counters::kVersionsRaised, counters_.versions_raised);
  AddCounter(status, counters::kRoomTries, counters_.room_tries);
  AddCounter(status, counters::kAppendsPutOff, counters_.appends_put_off);
  AddCounter(status, counters::kSyncs, counters_.syncs);
  AddCounter(status, counters::kSyncsPaced, counters_.syncs_paced);
  AddCounter(status, counters::kWalEntries, counters_.wal_entries);
  AddCounter(status, counters::kWalRecords, counters_.wal_records);
}

// Group commit: one job at a time, and what queued up behind it is the next
// one, with one sync for all.
void ReplicaDisk::SubmitWal() {
  if (remember_.has_value() && remember_at_ <= replica_->now()) {
    return SubmitRemember();
  }
  if (raise_to_ > version_) return SubmitRaise();
  const bool append_first =
      append_next_ && !persists_.empty() && room_ != Room::kNone;
  if (release_through_ > raft::Index(0) && !append_first) {
    return SubmitRelease();
  }
  const bool due = room_try_at_ <= replica_->now();
  counters_.room_tries += due;
  if (due && room_ == Room::kShort) return SubmitRelease();
  // While the log waits for room nothing is confirmed to the node, so it says
  // nothing that the disk does not know.
  if (persists_.empty() || (!due && room_ == Room::kNone)) return;
  const raft::Time next = NextSync();
  if (next <= replica_->now()) return SubmitAppend();
  paced_until_ = next;
}

// A write without entries, such as a vote, does not wait. Nothing waits while
// the clock stands still or the disk is nearly full.
raft::Time ReplicaDisk::NextSync() const {
  if (room_ != Room::kEnough || turns_at_one_time_ >= kTurnsOfStandingClock) {
    return raft::Time();
  }
  uint64_t entries = 0;
  for (const raft::Persist& persist : persists_) {
    if (persist.entries.empty()) return raft::Time();
    entries += persist.entries.size();
  }
  return pacer_.NextSync(entries);
}

void ReplicaDisk::SubmitAppend() {
  wal_job_ = ++last_job_;
  append_next_ = false;
  ++counters_.syncs;
  counters_.syncs_paced +=
      std::exchange(paced_until_, raft::Time::Never()) != raft::Time::Never();
  wal_batch_ = std::make_shared<std::vector<raft::Persist>>(
      raft::storage::TakeBatch(options_->storage, &persists_));
  wal_token_ = wal_batch_->back().token;
  counters_.wal_records += wal_batch_->size();
  uint64_t entries = 0;
  for (const raft::Persist& persist : *wal_batch_) {
    entries += persist.entries.size();
  }
  counters_.wal_entries += entries;
  pacer_.OnBegin(replica_->now(), entries);
  wal_result_ = std::make_shared<WalResult>();
  queue_->Submit(
      DiskLane::kWal, wal_job_,
      [storage = storage_, batch = wal_batch_, result = wal_result_] {
        absl::Status status = storage->Append(*batch);
        // Freed on this thread: the node's would have to wait for it.
        if (status.ok()) batch->clear();
        Tell(*storage, result.get());
        return status;
      });
}

// Segment by segment, in turns with what waits to be appended: under load
// something always does. Also the way to try for room, for it ends with that.
void ReplicaDisk::SubmitRelease() {
  wal_job_ = ++last_job_;
  append_next_ = true;
  wal_batch_ = nullptr;
  wal_result_ = std::make_shared<WalResult>();
  counters_.log_releases += release_through_ > raft::Index(0);
  released_through_ = std::max(released_through_,
                               std::exchange(release_through_, raft::Index(0)));
  const raft::Index through =
      raft::storage::ReleasableBefore(persists_, released_through_);
  release_rest_ = through < released_through_;
  queue_->Submit(DiskLane::kWal, wal_job_,
                 [storage = storage_, result = wal_result_, through] {
                   absl::Status status = storage->Release(through);
                   Tell(*storage, result.get());
                   return status;
                 });
}

// The entries may be gone by now, which is no fault of the disk.
void ReplicaDisk::SubmitRead() {
  wal_job_ = ++last_job_;
  reading_ = std::exchange(reads_, {});
  pieces_ = std::make_shared<std::vector<raft::LogPiece>>();
  queue_->Submit(
      DiskLane::kWal, wal_job_,
      [storage = storage_, reads = reading_, pieces = pieces_,
       bytes = options_->raft_limits.read_bytes()] {
        absl::Status status;
        for (const raft::ReadEntries& read : reads) {
          auto entries = storage->Read(read.after.index, read.through, bytes);
          raft::LogPiece& piece = pieces->emplace_back();
          if (entries.ok()) {
            piece =
                std::make_shared<std::vector<raft::Entry>>(*std::move(entries));
          } else if (!absl::IsOutOfRange(entries.status())) {
            status.Update(entries.status());
          }
        }
        return status;
      });
}

void ReplicaDisk::OnReadDone(uint64_t job, const absl::Status& status,
                             std::vector<raft::LogPiece> pieces) {
  CHECK(wal_job_ != 0);
  CHECK_EQ(job, wal_job_);
  pieces.resize(reading_.size());
  std::vector<raft::EntriesRead> answers;
  answers.reserve(pieces.size());
  for (size_t i = 0; i < pieces.size(); ++i) {
    answers.push_back({.asked = reading_[i], .piece = std::move(pieces[i])});
  }
  trace_->ReadDone(job, status, answers);
  wal_job_ = 0;
  reading_.clear();
  pieces_.reset();
  reads_done_ += answers.size();
  if (!status.ok()) {
    ++reads_failed_;
    read_error_ = std::string(status.message());
  }
  for (const raft::EntriesRead& answer : answers) {
    if (!replica_->halted()) replica_->Step(answer);
  }
}

void ReplicaDisk::Remember(const raft::DiskRecord& disk) {
  if (!remembering_) remember_ = disk;
}

void ReplicaDisk::SubmitRemember() {
  wal_job_ = ++last_job_;
  wal_batch_ = nullptr;
  wal_result_ = std::make_shared<WalResult>();
  remembering_ = true;
  queue_->Submit(DiskLane::kWal, wal_job_,
                 [storage = storage_, result = wal_result_,
                  disk = *std::exchange(remember_, std::nullopt)] {
                   absl::Status status = storage->Remember(disk);
                   Tell(*storage, result.get());
                   return status;
                 });
}

void ReplicaDisk::SubmitRaise() {
  wal_job_ = ++last_job_;
  wal_batch_ = nullptr;
  wal_result_ = std::make_shared<WalResult>();
  ++counters_.versions_raised;
  const raft::Version to = std::exchange(raise_to_, raft::kFirstVersion);
  queue_->Submit(DiskLane::kWal, wal_job_,
                 [storage = storage_, result = wal_result_, to] {
                   absl::Status status = storage->Raise(to);
                   Tell(*storage, result.get());
                   return status;
                 });
}

// Turns make a try due as well, after 64, 128, 256 and so on since the last one
// by the clock, because the clock may stand still:
//   n1 leads, its disk is full, and its clock stops; the disk has room again
//   reads make n1 speak, so no follower stands for election
//   n1 would refuse every write for ever
// A clock that is seen to stand needs no such patience: without its heartbeats
// a leader may take many seconds for 128 turns.
void ReplicaDisk::CountTurn() {
  const raft::Time now = replica_->now();
  if (std::exchange(last_turn_at_, now) != now) turns_at_one_time_ = 0;
  if (++turns_at_one_time_ % kTurnsOfStandingClock == 0 &&
      room_ != Room::kEnough) {
    room_try_at_ = now;
  }
  if (room_ == Room::kEnough || room_try_at_ <= replica_->now()) {
    turns_without_try_ = 0;
    turns_before_try_ = kTurnsBeforeTry;
  } else if (++turns_without_try_ >= turns_before_try_) {
    turns_without_try_ = 0;
    turns_before_try_ *= 2;
    room_try_at_ = replica_->now();
  }
}

// Told at each try: see RoomTried.
void ReplicaDisk::OnRoom(Room room) {
  const Room before = std::exchange(room_, room);
  if (room != Room::kEnough) paced_until_ = raft::Time::Never();
  room_try_at_ = raft::Time::Never();
  if (room != Room::kEnough) {
    room_try_at_ = replica_->now() +
                   std::min(options_->room_retry,
                            raft::Duration(2 * options_->election.value()));
  } else if (before == room) {
    return;
  }
  replica_->Step(RoomTried{room});
}

void ReplicaDisk::SubmitBulk() {
  if (bulk_job_ != 0 || bulk_.empty()) return;
  bulk_job_ = ++last_job_;
  ++counters_.bulk_jobs;
  bulk_result_ =
      std::make_shared<BulkResult>(BulkResult{.asked_at = replica_->now()});
  queue_->Submit(DiskLane::kBulk, bulk_job_,
                 [worker = worker_, result = bulk_result_,
                  work = std::move(bulk_.front())] {
                   return worker->Do(work, result.get());
                 });
  bulk_.pop_front();
}

void ReplicaDisk::OnDone(uint64_t job, absl::Status status) {
  if (job == bulk_job_) {
    return OnBulkDone(job, std::move(status), std::move(*bulk_result_));
  }
  if (pieces_ != nullptr) return OnReadDone(job, status, std::move(*pieces_));
  OnWalDone(job, std::move(status), *wal_result_);
}

void ReplicaDisk::OnWalDone(uint64_t job, absl::Status status,
                            WalResult result) {
  trace_->WalDone(job, status, result);
  CHECK(wal_job_ != 0);
  CHECK_EQ(job, wal_job_);
  wal_job_ = 0;
  wal_result_.reset();
  version_ = std::max(version_, result.version);
  const auto batch = std::exchange(wal_batch_, nullptr);
  if (batch != nullptr) pacer_.OnEnd(replica_->now());
  const bool remembered = std::exchange(remembering_, false);
  if (remembered && status.ok()) replica_->Remembered();
  if (remembered && !status.ok()) {
    remember_at_ = replica_->now() + options_->room_retry;
  }
  if (batch == nullptr) {
    // The log is as good as it was; the next snapshot tries again.
    if (!status.ok()) {
      ++counters_.log_releases_failed;
      result.more_to_release = false;
    }
  } else if (absl::IsResourceExhausted(status)) {
    // Nothing of it has happened. It comes again, in one batch with what
    // follows.
    ++counters_.appends_put_off;
    persists_.insert(persists_.begin(), batch->begin(), batch->end());
    return OnRoom(Room::kNone);
  } else if (!status.ok()) {
    return replica_->Halt("the Raft log could not be written: " +
                          status.ToString());
  } else {
    replica_->Step(raft::PersistDone{wal_token_});
    result.more_to_release |= std::exchange(release_rest_, false);
  }
  if (result.more_to_release) {
    release_through_ = std::max(release_through_, released_through_);
  }
  if (replica_->halted()) return;
  if (!result.short_of_room) {
    OnRoom(Room::kEnough);
  } else if (batch == nullptr && room_ == Room::kNone) {
    room_try_at_ = replica_->now();  // what was released may do for what waits
  } else if (batch == nullptr || room_ != Room::kShort) {
    OnRoom(Room::kShort);
  }
}

void ReplicaDisk::OnBulkDone(uint64_t job, absl::Status status,
                             BulkResult result) {
  trace_->BulkDone(job, status, result);
  CHECK(bulk_job_ != 0);
  CHECK_EQ(job, bulk_job_);
  bulk_job_ = 0;
  bulk_result_.reset();
  if (!status.ok()) {
    replica_->Halt("a snapshot could not be written: " + status.ToString());
    return;
  }
  if (!result.event.has_value()) return;
  replica_->Step(*result.event);
  // What the node did not take, or what it left in exchange.
  if (auto* received = std::get_if<StateReceived>(&*result.event)) {
    bulk_.push_back(DropState{std::move(received->state)});
  }
}

void ReplicaDisk::Append(raft::Persist persist) {
  persists_.push_back(std::move(persist));
}

void ReplicaDisk::Do(BulkWork work) { bulk_.push_back(std::move(work)); }

}  // namespace raregistry::registry
