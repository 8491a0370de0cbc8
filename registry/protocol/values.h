// The basic types of the registry's data, and their limits.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_VALUES_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_VALUES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "raft/base/fields.h"
#include "raft/base/types.h"

namespace raregistry::registry {

// The index of the session's OpenSession entry; 0 is "no session".
using SessionId = raft::StrongNumber<struct SessionIdTag>;
// Numbers a session's commands, from 1, in the order the client made them.
using Sequence = raft::StrongNumber<struct SequenceTag>;
// The index of the log entry that made a change.
using Revision = raft::Index;

// FORMAT: limits that both sides enforce before anything reaches the log.
inline constexpr size_t kRegistryNameBytesMax = 255;
inline constexpr size_t kKeyBytesMax = 1 << 10;
inline constexpr size_t kValueBytesMax = 64 << 10;
inline constexpr size_t kNonceBytesMin = 8;
inline constexpr size_t kNonceBytesMax = 64;
inline constexpr uint64_t kReplyWindow = 1024;  // sequences above low water
// The released processes whose numbers a session remembers individually.
inline constexpr size_t kReleasedProcessesMax = 256;
inline constexpr size_t kKeysPageMax = 1000;
// What List may ask for. Releases before 1.5 return at most kKeysPageMax.
inline constexpr uint32_t kListPageMax = 5000;
inline constexpr raft::Duration kTtlMin = raft::Millis(100);  // or 0: permanent
inline constexpr raft::Duration kTtlMax = raft::Millis(24 * 3600 * 1000);
// The most eighths of its TTL for which a session can be marked as silent. A
// new leader always waits out the remaining time, at least three eighths,
// itself.
inline constexpr uint32_t kSilentMax = 6;
// These limits keep every response inside one frame. They bound the number of
// registries, the registrations of one process under one key, and the size of a
// lookup's response, in which each registration counts as kRegistrationBytes
// plus its value.
inline constexpr size_t kRegistriesMax = 1024;
inline constexpr size_t kRepeatsMax = kKeysPageMax;
inline constexpr size_t kLookupBytesMax = 768 << 10;
inline constexpr size_t kRegistrationBytes = 64;
// The most registrations that one response counts individually.
inline constexpr uint64_t kCountedMax = 100'000;
// The most waiters in the queue of one name, and in all queues together. When a
// session ends, one entry passes each of its names to the first waiter.
inline constexpr size_t kQueueMax = kKeysPageMax;
inline constexpr uint64_t kQueuedMax = 1 << 16;
// The size limit of a registry's metadata. Each item counts as
// kRegistrationBytes plus its key and value.
inline constexpr size_t kMetadataBytesMax = 64 << 10;
// The size limits of one program's address, and of all addresses in a response.
// Each address counts as kRegistrationBytes plus its length.
inline constexpr size_t kHostBytesMax = 255;
inline constexpr size_t kHostsBytesMax = 128 << 10;
// The longest time for which a member holds a request for changes.
inline constexpr raft::Duration kChangesWaitMax = raft::Millis(60'000);

// A process: local id `local` (0: the session's main process) inside a session.
// Never reused, because sessions are not.
struct Pid {
  SessionId session;
  uint64_t local = 0;

  auto operator<=>(const Pid&) const = default;
  RAREGISTRY_FIELDS(session, local)
};

// Text (any bytes) or an integer. No floating point on the server.
using Value = std::variant<std::string, int64_t>;

enum class RegistryKind : uint8_t { kUnique = 1, kDuplicate = 2 };
std::string_view ToString(RegistryKind kind);

// One registration. `revision` is the fencing token: the index at which `pid`
// got the name; `modified` that of the last change of the value.
struct Registration {
  Pid pid;
  Value value;
  Revision revision;
  Revision modified;

  bool operator==(const Registration&) const = default;
  RAREGISTRY_FIELDS(pid, value, revision, modified)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_VALUES_H_
