// The parts of a ReadReply (reads.h) and of a CommandReply (command.h).
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_REPLY_PARTS_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_REPLY_PARTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/fields.h"
#include "raft/base/types.h"
#include "registry/protocol/values.h"

namespace raregistry::registry {

// Why a registration is gone.
enum class Reason : uint8_t {
  kNone = 0,          // it still exists
  kUnregistered = 1,  // by its process
  kProcessEnded = 2,
  kSessionEnded = 3,
  kLeaseRanOut = 4,
  kTakenAway = 5,  // by another process
  kConnectionClosed = 6,
  kUnknown = 255,  // a reason that only newer members know
};
std::string_view ToString(Reason reason);

// A change of one registration. It was removed if `gone` is set, updated if
// `before` is set, and created if `revision` is the registration's own
// revision.
struct RegistrationChange {
  static constexpr std::string_view kName = "RegistrationChange";
  Revision revision;
  std::string key;
  Registration registration;    // if it is gone: its last state
  std::optional<Value> before;  // the value before an update
  Reason gone = Reason::kNone;
  bool operator==(const RegistrationChange&) const = default;
  RAREGISTRY_FIELDS(revision, key, registration, before, gone)
};

struct RegistryInfo {
  std::string name;
  RegistryKind kind = RegistryKind::kUnique;
  uint64_t registrations = 0;
  Revision created;
  bool operator==(const RegistryInfo&) const = default;
  RAREGISTRY_FIELDS(name, kind, registrations, created)
};

// Tells a registry from the earlier and later registries of the same name.
struct RegistryOrigin {
  RegistryKind kind = RegistryKind::kUnique;
  Revision created;
  bool operator==(const RegistryOrigin&) const = default;
  RAREGISTRY_FIELDS(kind, created)
};

struct SessionInfo {
  SessionId session;
  raft::Duration ttl;  // 0: permanent
  uint64_t registrations = 0;
  std::string host;  // of SetHost; empty: it takes no messages
  std::string life;  // see registry/protocol/life.h; may be empty
  bool operator==(const SessionInfo&) const = default;
  template <typename F>
  void Fields(F&& f) const {
    f("session", session), f("ttl", ttl), f("registrations", registrations),
        f("host", host);
    // Omitted if empty, so that the digests in traces of release 1.1 stay
    // valid.
    if (!life.empty()) f("life", life);
  }
};

struct Host {
  SessionId session;
  std::string address;
  bool operator==(const Host&) const = default;
  RAREGISTRY_FIELDS(session, address)
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_REPLY_PARTS_H_
