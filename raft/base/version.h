// The cluster version determines which entries, operations and formats a
// cluster uses.
//
// Members are upgraded one at a time, so two releases run together for a while.
// During that time, nothing may be written that the older release does not
// know:
//   1. The upgraded n1 logs a new operation and tells its client `ok`. The
//      older n2 applies the operation as `invalid`.
//   2. n1 fails, and the acknowledged name is lost.
// So the version is stored in the Raft log. The leader raises it with a
// kVersion entry once every member has reported that it supports the new
// version (raft_version.cc). The version never decreases.
#ifndef RAREGISTRY_RAFT_BASE_VERSION_H_
#define RAREGISTRY_RAFT_BASE_VERSION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/fields.h"
#include "raft/base/little_endian.h"
#include "raft/base/types.h"

namespace raregistry::raft {

using Version = StrongNumber<struct VersionTag, uint32_t>;

// FORMAT. All of these versions are released, so what they contain is frozen:
//   1  release 1.0, which stores no version
//   2  entries of kind kVersion, and the operations whose kSince is 2
//   3  ActFor, sessions held by a connection, and accounts
//   4  ActFor with the expected kind, and with fenced processes; memberships
//      with assigned incarnations
//   5  followers forward the requests of clients that cannot reach the leader;
//      the operations whose kSince is 5
//   6  the operations and fields that registry.proto marks with this version;
//      interrupted messages are retried at once
inline constexpr Version kFirstVersion{1};
inline constexpr Version kNewestVersion{6};
// A node that understands this version reports its health and adapts to slow
// disks, whatever the cluster version is.
inline constexpr Version kHealthVersion{5};

// The newest version that a member supports, and the newest that its operator
// allows. An operator who may want to downgrade keeps `allows` at the older
// release's version.
struct Versions {
  Version understands = kFirstVersion;
  Version allows = kFirstVersion;

  bool operator==(const Versions&) const = default;
  RAREGISTRY_FIELDS(understands, allows)
};
inline constexpr Versions kNewestVersions{kNewestVersion, kNewestVersion};

// A member that keeps the cluster version from rising. Both versions are 0 if
// the member has not responded to the leader.
struct VersionHeld {
  NodeId node;
  Versions versions;
  bool operator==(const VersionHeld&) const = default;
  RAREGISTRY_FIELDS(node, versions)
};

// FORMAT: the payload of an entry of kind kVersion: u32, little-endian.
inline std::string EncodeVersion(Version version) {
  std::string bytes;
  little_endian::Put(version.value(), &bytes);
  return bytes;
}
// Returns nullopt unless this release knows the version and an entry may set
// it.
inline std::optional<Version> DecodeVersion(std::string_view bytes) {
  if (bytes.size() != 4) return std::nullopt;
  const Version version(little_endian::Get<uint32_t>(bytes, 0));
  const bool known = version > kFirstVersion && version <= kNewestVersion;
  return known ? std::optional(version) : std::nullopt;
}

}  // namespace raregistry::raft

#endif  // RAREGISTRY_RAFT_BASE_VERSION_H_
