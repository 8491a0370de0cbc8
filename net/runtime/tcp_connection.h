// The internal state of a TcpTransport's connections and listening ports.
#ifndef RAREGISTRY_NET_RUNTIME_TCP_CONNECTION_H_
#define RAREGISTRY_NET_RUNTIME_TCP_CONNECTION_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/runtime/name_lookup.h"
#include "net/runtime/output_queue.h"
#include "net/runtime/socket.h"
#include "registry/protocol/transport.h"

namespace raregistry::net {

struct ListeningPort {
  // Distinguishes the keys of ports from connection IDs in the event loop.
  static constexpr uint64_t kKeyBit = uint64_t{1} << 63;

  ListeningPort(Socket socket, registry::Listener listener)
      : socket(std::move(socket)), listener(listener) {}
  bool CanAccept() const { return ready && resumes_at == raft::Time::Never(); }

  Socket socket;
  const registry::Listener listener;
  size_t open = 0;                // accepted here and not closed
  size_t refused = 0;             // refused for exceeding the limit
  bool watched = false;           // in the ReadySet
  bool ready = false;             // connections may be waiting
  bool passes_on_tuning = false;  // accepted sockets need no Socket::Tune
  raft::Time resumes_at = raft::Time::Never();  // set after a failed accept
};

struct Connection {
  explicit Connection(registry::ConnectionId id) : id(id) {}

  const registry::ConnectionId id;
  std::string address;      // dialled, for the gate
  bool to_program = false;  // it leads to a program, not to a member
  size_t refusals = 0;      // addresses at which TCP refused the dial
  // Tells the gate that the handler has abandoned the connection. Null if the
  // connection has no gate.
  std::shared_ptr<std::atomic<bool>> given_up;
  NameLookup::Endpoints endpoints;  // to dial, in this order
  size_t dials = 0;                 // how many of the endpoints have been tried
  // Each of these sockets is in the ReadySet while it is open.
  Socket dialled;  // used until the connection is established
  Socket socket;   // used afterwards
  ListeningPort* listening = nullptr;  // the port that accepted it
  bool open = false;                   // bytes may flow
  bool closed = false;                 // the end: nothing is delivered any more
  bool at_gate = false;                // the gate has its socket
  // The trust settings changed during the handshake, so check it again after.
  bool judge_on_entry = false;
  bool in_readable = false;
  bool undelivered = false;  // this turn has read bytes for the handler
  bool ends = false;         // reading continues until the end of the stream
  bool in_dirty = false;
  bool waits_to_write = false;
  raft::Time retry_write_at;  // even without an event; see Impl::Send
  bool input_ended = false;   // only with TcpOptions::half_close
  bool finishing = false;     // FinishSending was called
  bool output_ended = false;  // FIN was sent, or nothing can be sent any more

  OutputQueue output;
};
using ConnectionPtr = std::shared_ptr<Connection>;

// An event for the handler. Each event-loop iteration delivers the events in
// the order in which they occurred.
struct Delivery {
  enum class Kind {
    kAccepted,
    kOpened,
    kBytes,
    kClosed,
    kRefused,
    kEnded,
    kHalfClosed
  };
  Kind kind;
  ConnectionPtr connection;
  registry::Listener listener = registry::Listener::kPeer;  // kAccepted
  std::string_view bytes;  // kBytes: in the arena
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_TCP_CONNECTION_H_
