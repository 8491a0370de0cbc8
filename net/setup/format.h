// Formats a node's data directory, and explains why a node cannot start or
// join, for example because its directory is missing or is not the one that the
// cluster knows. The explanations contain commands that an operator can paste
// unchanged.
#ifndef RAREGISTRY_NET_SETUP_FORMAT_H_
#define RAREGISTRY_NET_SETUP_FORMAT_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "net/config/registryd_config.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"
#include "raft/base/disk.h"
#include "registry/recovery/rival_check.h"
#include "registry/replica/replica.h"

namespace raregistry::net {

// Creates the directory. It must be on a disk that no other machine can start a
// node from.
absl::Status MakeOwnDirectory(const std::string& data_dir);
// Call this after ActAsOwnerOf. It warns on standard error if root is about to
// write into a directory of its own that is meant for a group, as Kubernetes'
// fsGroup makes it: that group could only read the new files.
void WarnIfGroupCannotWrite(const std::string& data_dir);
// A random id for a newly formatted disk.
raft::DiskId AnyDisk();
// This node's entry in the member list; nullptr if it has none.
const registry::MemberStatus* OwnMember(const RegistrydConfig& config);

// With `joins`, the directory records no members. A joining node that assumed
// it was a voter could help to elect a second leader before it is admitted.
// `before_write` is called before the first write, if there is one.
absl::Status FormatDirectory(const RegistrydConfig& config, bool joins,
                             const std::function<void()>& before_write);
// Like FormatDirectory, for a caller that holds the lock and has checked
// IsVacant under it.
absl::Status FormatVacantDirectory(const PosixVfs& locked,
                                   const RegistrydConfig& config, bool joins);
// Only reads. An error if the directory is formatted already, cannot be read,
// cannot be created because a file or a dangling link is in the way, or holds
// an unfinished restore.
absl::Status CheckFormat(const RegistrydConfig& config);

// Sets this node's incarnation, in the member list too.
void SetIncarnation(uint32_t incarnation, RegistrydConfig* config);
// Sets the incarnation from the data directory, unless the configuration names
// one. A node that returns on a new disk can thus keep its old configuration.
void TakeIncarnation(RegistrydConfig* config);
// Logs a warning if the cluster version is above the configured limit.
void WarnOfVersion(const RegistrydConfig& config, const Log& log);
// Logs a warning if another machine could start this node on the same data.
void WarnOfFolder(const RegistrydConfig& config, const Log& log);

// The message for a missing data directory. It covers both possible causes,
// because the node cannot tell which applies.
std::string WithoutData(const RegistrydConfig& config);
// The commands for a node whose disk is lost or no longer trusted. `moves`
// means that the old directory must be moved away first.
std::string LostDisk(const RegistrydConfig& config, bool moves);

// The commands that bring the other machines into a cluster that was recovered,
// and has no member but this node, with a sentence that introduces them. Empty
// if there is no other machine. `unlisted`: see UnlistedMembers.
std::string JoinRecovered(const RegistrydConfig& config,
                          const std::vector<registry::MemberStatus>& unlisted);

// Whether a system call failed with EIO. Unlike corruption, which has the same
// status code, such an error can pass and leave the data intact.
bool IsIoError(const absl::Status& status);

// The error of Server::Start, with the commands that help.
std::string ExplainFailedStart(const RegistrydConfig& config,
                               const absl::Status& status);
// Why the node takes no part in its cluster, and what to do.
std::string Explain(const RegistrydConfig& config,
                    const registry::FoundingTrouble& trouble);
// Why a restored node does not start, and the commands with which it joins.
std::string Explain(const RegistrydConfig& config,
                    const registry::Rival& rival);
// Why this node refuses a peer.
std::string Explain(const registry::RefusedPeer& refused);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_FORMAT_H_
