// The port to the network, for nodes and clients alike. All calls of one
// transport, in both directions, happen on one thread.
#ifndef RAREGISTRY_REGISTRY_PROTOCOL_TRANSPORT_H_
#define RAREGISTRY_REGISTRY_PROTOCOL_TRANSPORT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "raft/base/types.h"

namespace raregistry::registry {

// A node's host passes it at most so many bytes from clients in one turn, and
// passes the bytes of its peers first.
inline constexpr size_t kClientBytesPerTurn = 192 << 10;

// One connection of this node's transport; never reused within a boot.
using ConnectionId = raft::StrongNumber<struct ConnectionIdTag>;

// Reliable ordered byte streams that can break at any byte. The replica owns
// framing, hello, dialling and back-off; the transport owns sockets.
class Transport {
 public:
  virtual ~Transport() = default;

  // Starts dialling; answered later by OnOpened or OnClosed, never from inside
  // the call. Ids are unique within the transport's life, across dialled and
  // accepted connections.
  virtual ConnectionId Connect(const std::string& address) = 0;
  // The same, where no member but another program takes messages.
  virtual ConnectionId ConnectToProgram(const std::string& address) {
    return Connect(address);
  }

  // Queues bytes; returns the bytes now queued on this connection and not yet
  // taken by the network, so that the caller can bound them. Ignored (0) on a
  // connection that is closed or not yet open.
  virtual size_t Send(ConnectionId connection, std::string bytes) = 0;

  // What a client says to a member first, over an open connection: its secret;
  // empty: it has none. nullopt: others could hear it there.
  virtual std::optional<std::string> SecretFor(ConnectionId) { return ""; }

  // The address and port of an open connection's dialing side, as this side
  // sees them. Empty if this side takes every path for direct.
  virtual std::string SourceOf(ConnectionId) { return ""; }

  // Closes at once, dropping queued bytes; no OnClosed follows. What a client
  // has dialled is reset: see OnEnded.
  virtual void Close(ConnectionId connection) = 0;
};

// Whether the two sides of a connection see different sources. A proxy or NAT
// then lies between them, so neither the end of the connection nor a refusal
// shows that the other program has died.
inline bool IsIndirect(std::string_view stated, std::string_view seen) {
  return !stated.empty() && !seen.empty() && stated != seen;
}

// Which door an accepted connection came through.
enum class Listener : uint8_t { kPeer = 1, kClient = 2 };

// What a transport calls; implemented by Replica and by the client link.
class TransportHandler {
 public:
  virtual ~TransportHandler() = default;
  virtual void OnAccepted(ConnectionId connection, Listener listener) = 0;
  virtual void OnOpened(ConnectionId connection) = 0;  // a dialled one
  // Valid only during the call; any split of the stream is possible.
  virtual void OnBytes(ConnectionId connection, std::string_view bytes) = 0;
  // By the other side or a failure; also for a dial that failed.
  virtual void OnClosed(ConnectionId connection) = 0;
  // Instead of OnClosed, if the other side has ended its stream and nothing
  // failed before: so a kernel ends the connections of a process that is no
  // more. A client that goes away by itself resets the connection.
  virtual void OnEnded(ConnectionId connection) { OnClosed(connection); }
  // Replaces OnClosed if TCP refused a dial at every address of the host, which
  // shows that nothing listens there. A timeout or a TLS error is no refusal.
  virtual void OnRefused(ConnectionId connection) { OnClosed(connection); }
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROTOCOL_TRANSPORT_H_
