// Survivor: what one data directory knows of its cluster, and the new cluster
// that begins with it. For an operator who has lost a majority of the disks for
// good, or every disk, and has a backup.
//
// What a single disk cannot tell is which of its last entries were committed,
// and what others acknowledged without it. So all of its log counts, and the
// new cluster begins where nothing that the old one may have said can come
// again:
//
//   - Its first index is far behind every index of the old one. Revisions,
//     fencing tokens and numbers of sessions are indexes.
//       the survivor ends at 100, programs have seen 120; 101 to 120 would be
//       given out again, and a program that returns has somebody else's session
//     A second recovery, from another survivor or one backup twice, begins at
//     another index yet, because time has passed.
//   - Sessions with a lease end. Programs open new ones, and register again.
//       session 90 is on the survivor, its name x of entry 115 is not; its
//       program is answered as ever, and believes in x while another has it
//     Whoever begins the cluster waits first until no such lease can run.
//   - It has an id of its own (raft::RecoveredId), and one member. What was
//     only cut off, and comes back, is refused: it would take the new log for
//     its own.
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
  // As the last entry about them says, committed or not. Empty: none does, and
  // `identity` names the first ones.
  raft::Membership members;
  StateMachine state;  // with every entry of the log applied
};

// Reads the stopped node's directory `dir`, and changes nothing. Errors as
// raft::storage::Open's.
absl::StatusOr<Survivor> ReadSurvivor(raft::storage::Vfs* vfs,
                                      const std::string& dir);

// The longest lease of a session, 0 if there is none.
raft::Duration LongestLease(const StateMachine& state);

struct NewCluster {
  raft::DiskId disk;          // drawn anew
  uint64_t unix_seconds = 0;  // now
  std::string contact;        // of its member: ContactOf
};

// The index at which a cluster begins that goes on from `last`.
raft::Index FirstIndexAfter(raft::Index last, uint64_t unix_seconds);
// False: this clock is wrong, or that of an earlier recovery was. The first
// index is then above those of the cluster of `last`, but not of every other
// one.
bool ClockIsPast(raft::Index last, uint64_t unix_seconds);

// Makes the directory the only member of a new cluster. Killed at any moment,
// the directory opens, belongs to no cluster with others, and ReadSurvivor and
// this can be repeated.
absl::Status BeginAnew(raft::storage::Vfs* vfs, const std::string& dir,
                       Survivor survivor, const NewCluster& next);

// The same in an empty folder, for `identity`, with a state that was kept
// elsewhere. Killed, it leaves a folder that is not formatted.
absl::Status BeginElsewhere(raft::storage::Vfs* vfs, const std::string& dir,
                            const raft::storage::Identity& identity,
                            StateMachine state, const NewCluster& next);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_RECOVERY_SURVIVOR_H_
