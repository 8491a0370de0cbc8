// Storage: a node's durable state in one data directory over a Vfs: identity,
// hard state and log (WAL), snapshots.
//
//   <dir>/identity              cluster id, node id, incarnation, voters
//   <dir>/disk                  which disk this is, and who founded the cluster
//   <dir>/wal/000000000001.wal  segments, numbered
//   <dir>/wal/spare2            room for the next one
//   <dir>/wal/reserve           a little room for a start on a full disk
//   <dir>/snapshots/            see SnapshotStore; made with the first one
//
// Byte for byte: FORMAT.md.
//
// Threading: Format and Open run before the node does; afterwards the WAL lane
// alone calls a Storage, one call at a time.
#ifndef RAREGISTRY_RAFT_STORAGE_STORAGE_H_
#define RAREGISTRY_RAFT_STORAGE_STORAGE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/disk.h"
#include "raft/base/limits.h"
#include "raft/base/types.h"
#include "raft/io/raft_io.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/snapshot_format.h"
#include "raft/storage/format/vfs.h"
#include "raft/storage/snapshot_store.h"

namespace raregistry::raft::storage {

struct StorageOptions {
  // Size of a new segment; a larger batch gets a larger one.
  uint64_t segment_bytes = kWalSegmentBytes;
  // Batches begin at multiples of this, a multiple of 512. Blocks of the file
  // system's size mean that no block with durable bytes is ever written again.
  uint32_t block_bytes = 4096;
  // Zeros written ahead of the log in one go (see Wal::PadAndZeroAhead).
  uint64_t zero_ahead_bytes = 256 << 10;
  // A directory that needs a newer one is refused.
  Version understands = kNewestVersion;

  // Held for a start on a full disk, which writes the last batch anew.
  uint64_t reserve_bytes() const;
  // Of the segment that such a start makes, what must be left for more: a node
  // that cannot even write down its vote is no use, though it runs.
  uint64_t start_room_bytes() const { return reserve_bytes() / 4; }
  // The largest batch that is sure to fit in there. See TakeBatch.
  uint64_t batch_bytes() const {
    return reserve_bytes() - start_room_bytes() - block_bytes;
  }

  // For the simulator: segments roll all the time and cost little memory.
  static StorageOptions Tiny() {
    return {.segment_bytes = 16 << 10,
            .block_bytes = 512,
            .zero_ahead_bytes = 1024};
  }
};

// What a directory held at boot, after the torn tail (if any) was cut.
struct Recovered {
  Identity identity;
  DiskRecord disk;
  Term term;
  NodeId vote;
  // Contiguous from behind `base`, unless it is abridged.
  std::vector<Entry> log;
  // Set if the log is too long for the memory: its last index. `log` then has
  // all entries that are no commands, and Storage::Read has the rest.
  std::optional<Index> abridged_through;
  // A snapshot covers everything up to it ({0, 0}: the log is whole).
  EntryId base;
  // The newest one, verified; at `base` or, where log was kept, behind it.
  std::optional<SnapshotHeader> snapshot;
  // Damaged newer ones that the log stands in for, to be told to an operator.
  std::vector<std::string> snapshots_passed_over;
  uint64_t torn_bytes_cut = 0;  // bytes of an unfinished last batch removed
  uint64_t records = 0;         // over all segments
  uint64_t segments = 0;
  // See Storage::short_of_room. Not part of the state.
  bool short_of_room = false;
};

// Creates `dir` (its parent must exist) with `identity`. `disk` may be without
// an id, as release 1.0 leaves it: the node draws one. FailedPrecondition if
// it is formatted already or holds a log; a crash in the middle leaves either a
// directory that Format accepts again or one that Open accepts. The name of
// `dir` is made durable only if its parent may be opened and synced; whoever
// made `dir` must see to it otherwise.
absl::Status Format(Vfs* vfs, const std::string& dir, const Identity& identity,
                    const DiskRecord& disk = {});

// Takes from `waiting` what the next Append should get, in order: at most
// options.batch_bytes(), but at least one entry. A persist that is too large
// alone is split: its first entries go under the token before its own, which
// only the last part completes. A crash may keep a part without the rest.
std::vector<Persist> TakeBatch(const StorageOptions& options,
                               std::vector<Persist>* waiting);

// How much of `through` may be released while `waiting` is not appended: up to
// where the log on the disk is the committed one.
Index ReleasableBefore(const std::vector<Persist>& waiting, Index through);

class Storage {
 public:
  virtual ~Storage() = default;

  // Appends the persists in order, one record each, and makes them durable
  // with one sync. ResourceExhausted: the segment is full, there is no spare
  // one and no room for another; nothing has happened, the same batch may come
  // again later, and what comes after it must wait for it. After any other
  // error the caller must halt the node: it is not known what is durable, and
  // every further Append is refused with FailedPrecondition.
  virtual absl::Status Append(const std::vector<Persist>& batch) = 0;

  // Returns the entries that follow `after`: at least one, and none beyond
  // `through`. It stops at the end of the record that completes `bytes`, or
  // sooner. OutOfRange: the entries were released or truncated, or a snapshot
  // has replaced them. No error changes anything.
  virtual absl::StatusOr<std::vector<Entry>> Read(Index after, Index through,
                                                  uint64_t bytes) = 0;

  // Entries up to `through`, which is committed and at most what a durable
  // snapshot covers, are not needed any more: gives the room of the oldest
  // segment back, if it holds nothing else; 0 gives nothing back. Up to there
  // the log on the disk must be the committed one: no persist that replaces
  // some of it may be waiting (see ReleasableBefore). Then tries to
  // make the spare segment, if there is none. An error leaves the log as good
  // as it was and need not stop the node; a later call tries again.
  virtual absl::Status Release(Index through) = 0;
  // There is another segment that a Release like the last one would remove: one
  // at a time, because some milliseconds each add up, and what is to be
  // appended waits for them. Known after each of the calls above.
  virtual bool more_to_release() const = 0;

  // What a program must understand to open this directory. It rises by itself
  // before an entry is written that sets a newer version; before a snapshot that
  // needs one is received, Raise must have succeeded. An error leaves all as it
  // was; a later call tries again. Else:
  //   n3 gets a snapshot of version 2, acknowledges it, and goes back to the
  //   older release, which finds the snapshot damaged, and begins with the one
  //   before: n3 has forgotten what it acknowledged
  virtual Version version() const = 0;
  virtual absl::Status Raise(Version version) = 0;

  // Makes `disk` durable in place of what the directory said. An error leaves
  // one or the other; a later call tries again.
  virtual absl::Status Remember(const DiskRecord& disk) = 0;

  // There is no room for a spare segment, or there was none for the last batch:
  // the disk is full (or a quota is
  // used up). What is left of the segment in use is all that Append can count
  // on; whoever calls it should now keep it for what matters most. Known after
  // Open, and again after each of the calls above.
  virtual bool short_of_room() const = 0;

  // For a clean stop. Appends a batch that repeats the term and vote, so that
  // recovery cannot take corruption of the last batch for an interrupted write.
  // Does nothing after an error, on a full disk, or if the log has that proof.
  virtual absl::Status Seal() = 0;
};

struct OpenResult {
  std::unique_ptr<Storage> storage;
  Recovered recovered;
  // For the bulk lane; nullptr if the directory has none yet: see
  // SnapshotStore::Open. The Storage holds the directory's lock for it.
  std::unique_ptr<SnapshotStore> snapshots;
};

// Receives a line for the diagnostic log.
using Warn = std::function<void(const std::string&)>;

// Opens a formatted directory, locks it for the life of the Storage, recovers
// the log. Everything in Recovered is durable on return, also what a process
// killed before its sync left in the page cache. Errors name file, offset and
// what to do: NotFound (not formatted), FailedPrecondition (locked; of a newer
// format; segments of another cluster or node than the identity),
// ResourceExhausted (no room for a segment; the log is unchanged), DataLoss
// (corruption anywhere but in the torn tail: never silently truncated). The
// host compares Recovered::identity with its configuration. `visit` reads the
// newest snapshot, see SnapshotStore::Recover. `warn` is told what the recovery
// leaves out, before the log changes. A log of more than `log_bytes_max` is
// abridged.
absl::StatusOr<OpenResult> Open(Vfs* vfs, const std::string& dir,
                                const StorageOptions& options,
                                const SnapshotVisitor& visit = nullptr,
                                const Warn& warn = nullptr,
                                uint64_t log_bytes_max = UINT64_MAX);

// Durably removes a corrupt end of the log (see CorruptEnd). The directory must
// already belong to a new cluster, and the caller must hold its lock.
absl::Status DropCorruptEnd(Vfs* vfs, const std::string& dir,
                            const WalOwner& owner);

}  // namespace raregistry::raft::storage

#endif  // RAREGISTRY_RAFT_STORAGE_STORAGE_H_
