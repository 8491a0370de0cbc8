// Survivor is what one data directory knows about its cluster. The functions
// here start a new cluster from it, after a majority of the disks is lost
// permanently, or from a backup after all disks are lost.
//
// A single disk cannot tell which of its last entries were committed, or what
// the other members acknowledged without it. So its whole log is applied, and
// the new cluster is kept from conflicting with anything that the old one may
// have acknowledged:
//
//   - Its first index is far above every index of the old cluster, because
//     revisions, fencing tokens and session ids are indexes. Otherwise:
//       The survivor's log ends at 100, and programs have seen 120. Indexes 101
//       to 120 are used again, and a returning program has another program's
//       session.
//     The first index depends on the time, so a second recovery, from
//     another survivor or the same backup, starts at yet another index.
//   - Sessions with a lease are ended. Their programs open new sessions and
//     register again. Otherwise:
//       The survivor has session 90, but not its name x from entry 115. The
//       program's keep-alives succeed, so it assumes that it holds x while
//       another program does.
//     The caller must first wait until all such leases have expired.
//   - It has a new id (raft::RecoveredId) and one member. Old members that were
//     only cut off are refused when they return, because they would mistake the
//     new log for their own.
#ifndef RAREGISTRY_REGISTRY_RECOVERY_SURVIVOR_H_
#define RAREGISTRY_REGISTRY_RECOVERY_SURVIVOR_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "raft/base/disk.h"
#include "raft/base/types.h"
#include "raft/io/membership.h"
#include "raft/storage/format/identity.h"
#include "raft/storage/format/vfs.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

struct Survivor {
  raft::storage::Identity identity;
  raft::DiskRecord disk;
  raft::Term term;     // the newest that it has heard of
  raft::EntryId last;  // the end of its log
  // The membership from the last entry that changes it, committed or not. If
  // there is no such entry, this is empty and `identity` has the initial
  // members.
  raft::Membership members;
  StateMachine state;  // with every entry of the log applied
  // As in raft::storage::RecoveredWal.
  std::string discarded;
  bool corrupt_end = false;
};

// Reads the stopped node's directory `dir`, and changes nothing. Errors as
// raft::storage::Open's, but a corrupt end of the log is left out.
absl::StatusOr<Survivor> ReadSurvivor(raft::storage::Vfs* vfs,
                                      const std::string& dir);

// The longest lease of a session, 0 if there is none.
raft::Duration LongestLease(const StateMachine& state);

struct NewCluster {
  raft::DiskId disk;          // newly generated
  uint64_t unix_seconds = 0;  // now
  std::string contact;        // of its member: ContactOf
};

// The first index of a cluster that is recovered from a log ending at `last`.
raft::Index FirstIndexAfter(raft::Index last, uint64_t unix_seconds);
// Returns false if this clock, or the clock of an earlier recovery, is wrong.
// The first index is then above those of the cluster of `last`, but not
// necessarily above those of other recoveries.
bool ClockIsPast(raft::Index last, uint64_t unix_seconds);

// Makes the directory the only member of a new cluster. If this is killed at
// any point, a directory that opened before still opens, shares no cluster with
// other nodes, and ReadSurvivor and this function can be repeated.
absl::Status BeginAnew(raft::storage::Vfs* vfs, const std::string& dir,
                       Survivor survivor, const NewCluster& next);

// Like BeginAnew, but fills an empty directory from `identity` and a state that
// was kept elsewhere. If it is killed, the directory stays unformatted.
absl::Status BeginElsewhere(raft::storage::Vfs* vfs, const std::string& dir,
                            const raft::storage::Identity& identity,
                            StateMachine state, const NewCluster& next);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_RECOVERY_SURVIVOR_H_
