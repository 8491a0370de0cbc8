// The messages with which a follower relays a client's connection to the
// leader. registry/replica/replica_forwarding.cc describes their use.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_FORWARDED_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_FORWARDED_H_

#include <cstdint>
#include <string>

#include "raft/base/version.h"
#include "registry/protocol/accounts.h"
#include "registry/protocol/transport.h"

namespace raregistry::registry {

struct Forwarded {
  static constexpr raft::Version kSince{5};
  // FORMAT.
  enum class Kind : uint8_t {
    // From the follower:
    kOpen = 1,
    kRequest = 2,
    kClose = 3,
    // From the leader:
    kResponse = 4,
    kReset = 5,
  };

  Kind kind = Kind::kOpen;
  ConnectionId client;  // the client's connection at the follower
  std::string payload;  // an encoded ClientRequest or ClientResponse
  Caller caller;        // of kOpen
  bool operator==(const Forwarded&) const = default;
};

// The leader gives each forwarded client a connection ID that no transport
// uses: the highest bit, the follower's node number, and a counter. Bit 31 is
// set too, because Backups identifies a reader by the lower half.
constexpr ConnectionId ForwardedConnection(uint8_t follower, uint64_t count) {
  return ConnectionId(uint64_t{1} << 63 | uint64_t{follower} << 55 |
                      ((uint64_t{1} << 31) + count));
}
constexpr bool IsForwarded(ConnectionId id) { return id.value() >> 63 != 0; }
constexpr uint8_t ForwarderOf(ConnectionId id) {
  return static_cast<uint8_t>(id.value() >> 55);
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_FORWARDED_H_
