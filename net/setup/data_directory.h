// Creates and inspects a node's data directory in the file system.
#ifndef RAREGISTRY_NET_SETUP_DATA_DIRECTORY_H_
#define RAREGISTRY_NET_SETUP_DATA_DIRECTORY_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "net/server/log.h"
#include "net/server/posix_vfs.h"

namespace raregistry::net {

// Creates `path` and its missing parents, and makes their directory entries
// durable. Otherwise a power loss could take the directory, and with it the
// whole log. Existing parents need not be readable, because a service's
// directory is often inside one that it may only traverse.
absl::Status MakeDurableDirectory(const std::string& path);

// `path` if it exists, or else the nearest name above it that does. A dangling
// link exists.
std::string NearestExisting(const std::string& path);

// If the process is root's, it continues as the owner and group of `path`, so
// that the node can open the files that it writes. For a missing `path` the
// nearest directory above it counts, provided that its owner can write there.
// PermissionDenied: the owner cannot reach `path`, and the process stays
// root's.
absl::Status ActAsOwnerOf(const std::string& path);

// Also true for a missing directory, and for the root of an empty file system.
bool IsEmptyDirectory(const std::string& path);

// Notes are text files in the default directory of a Member, which say how the
// directory was last used (raft/storage/FORMAT.md).
inline constexpr char kHostNameNote[] = "host_name";
inline constexpr char kClusterNote[] = "cluster_list";
// Empty if the note is missing or cannot be read.
std::string ReadNote(const std::string& data_dir, const char* name);
// After a failure the note is missing, which is better than outdated.
void WriteNote(PosixVfs* locked, const char* name, const std::string& text,
               const Log& log);

// The name of the file system of `path` if its locks are not enforced across
// machines, so that two machines could run the same node. Otherwise empty.
std::string SharedFileSystem(const std::string& path);
// Like SharedFileSystem, for an f_type of statfs(2).
std::string NameIfShared(int64_t type);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SETUP_DATA_DIRECTORY_H_
