// TcpTransport: raregistry::registry::Transport on non-blocking TCP sockets,
// for one handler in one EventLoop. The handler owns framing, dialling and
// back-off; what is here moves bytes, in few system calls.
#ifndef RAREGISTRY_NET_RUNTIME_TCP_TRANSPORT_H_
#define RAREGISTRY_NET_RUNTIME_TCP_TRANSPORT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/gate.h"
#include "registry/protocol/transport.h"

namespace raregistry::net {

// False with RAREGISTRY_NAME_RELEASE=early.
bool DetectsProxiesByDefault();

struct TcpOptions {
  // Accepted connections beyond these are closed at once; each listener has its
  // own bound, so that clients, however many, cannot keep the peers out.
  size_t accepted_peers_max = 256;
  size_t accepted_clients_max = 10'000;
  // So is a client with a higher descriptor. A new descriptor is the lowest
  // free one, so this leaves the process some, whatever its other listeners
  // accept.
  size_t descriptor_max = SIZE_MAX;
  // A connection delivers at most this much in one turn, so that a fast sender
  // cannot starve the others.
  size_t read_bytes_per_turn = 256 << 10;
  // The same for all connections of the client listener together, which are
  // then read after the others. 0: no limit.
  size_t client_bytes_per_turn = 0;
  // Set this if clients send one request at a time, as in HTTP. The turn is
  // then shared by the estimated time of requests, and its last read can exceed
  // `client_bytes_per_turn`.
  bool single_requests = false;
  // A connection whose sent bytes stay unacknowledged for so long is given up
  // (TCP_USER_TIMEOUT; left alone, Linux goes on for a quarter of an hour). A
  // dialled peer connection only sends: a path that silently swallows is
  // noticed by nothing else.
  unsigned unacknowledged_ms_max = 3000;
  // Closes what it has dialled with a reset, as a client does: see
  // registry::TransportHandler::OnEnded.
  bool resets = true;
  // A connection stays open for sending after OnEnded, because the other side
  // may still read. It ends with Close, or with a later OnClosed.
  bool half_close = false;
  // Otherwise SourceOf is always empty.
  bool detects_proxies = DetectsProxiesByDefault();
  // What connections pass before anybody hears of them.
  Gates gates = {};
  // Of the account with which this program speaks to members; called for each
  // connection. Empty: there is none.
  std::function<std::string()> secret = {};
};

// Who is at the other end of an open connection.
struct OtherSide {
  bool encrypted = false;
  bool certified = false;  // has shown a certificate
  bool local = false;      // on this machine, or behind a proxy there
  std::string host;        // its address
};

// The connections of one listener.
struct ListenerFigures {
  uint64_t open = 0;
  uint64_t plaintext = 0;  // of these
  uint64_t refused = 0;    // beyond the bound, since the start
};

// Connections that were refused or broke, since the start.
struct TcpCounters {
  uint64_t accepted = 0;
  uint64_t accept_refused = 0;  // beyond the bound
  uint64_t accept_failed = 0;   // out of descriptors, say
  uint64_t dial_failed = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  uint64_t reads = 0;   // system calls that brought bytes
  uint64_t writes = 0;  // system calls that took bytes
};

// Used on the loop's thread; created and destroyed outside of turns. Closes
// every socket when destroyed, without telling the handler.
class TcpTransport : public registry::Transport {
 public:
  explicit TcpTransport(EventLoop* loop, const TcpOptions& options = {});
  ~TcpTransport() override;

  // Takes an address to listen on; port 0 picks a free one. A name may stand
  // for several, see BindAll. Returns the address taken, with the name. The
  // port takes connections from Start on. AlreadyExists when it is in use,
  // InvalidArgument when it is none, Unknown for other failures. Waits for the
  // lookup of a name.
  absl::StatusOr<std::string> Bind(const std::string& address,
                                   registry::Listener listener,
                                   AddressFor purpose = AddressFor::kListening);
  // The same after Start, at an address that others dial.
  absl::StatusOr<std::string> Listen(const std::string& address,
                                     registry::Listener listener);
  // The address of this machine that an open connection has; empty: there is no
  // such connection.
  std::string OwnHost(registry::ConnectionId connection) const;
  OtherSide WhoIs(registry::ConnectionId connection) const;
  // Whether the other side has proved by its certificate that it is `host`.
  bool Certifies(registry::ConnectionId connection,
                 const std::string& host) const;
  // The names in the other side's certificate.
  std::vector<std::string> NamesOf(registry::ConnectionId connection) const;
  // The literal addresses that Bind took.
  std::vector<std::string> ListensAt(registry::Listener listener) const;

  // Opens the listeners and lets `handler`, which must outlive this, take part
  // in the loop's turns. Once, and before the first Connect.
  absl::Status Start(TurnHandler* handler);

  // A host that is a name is resolved first, without blocking the loop.
  registry::ConnectionId Connect(const std::string& address) override;
  registry::ConnectionId ConnectToProgram(const std::string& address) override;
  size_t Send(registry::ConnectionId connection, std::string bytes) override;
  void Close(registry::ConnectionId connection) override;
  // Over TLS, or to this machine itself; with RAREGISTRY_PLAINTEXT=1 always.
  std::optional<std::string> SecretFor(
      registry::ConnectionId connection) override;
  std::string SourceOf(registry::ConnectionId connection) override;

  // Others than TcpOptions::gates. Open connections that they do not trust end.
  void SetGates(const Gates& gates);
  // Another bound than TcpOptions::unacknowledged_ms_max, for one connection.
  void GiveUpAfter(registry::ConnectionId connection, unsigned ms);
  // See Socket::LimitUnsent. The rest stays in the queue that Send reports.
  void LimitUnsent(registry::ConnectionId connection, int bytes);
  // Ends the stream to the other side after all bytes of Send. The connection
  // still receives, because a close with unread input causes a reset, which can
  // discard those bytes. OnClosed follows when the other side has ended too.
  void FinishSending(registry::ConnectionId connection);
  // The connection will end with a reset, also if this process is killed.
  void ResetOnClose(registry::ConnectionId connection);
  // Writes the bytes of Send now, instead of at the end of the turn.
  void Flush();
  // Gives the handler a turn, after another handler has changed its deadline.
  void Wake();

  // Closes every connection and listener; the handler hears nothing more. The
  // destructor does the same.
  void Shutdown();

  const TcpCounters& counters() const;
  ListenerFigures FiguresOf(
      registry::Listener listener) const;  // O(connections)
  // Bytes of Send that the kernel has not taken yet.
  size_t Unsent(registry::ConnectionId connection) const;
  // Whether input may have arrived that the handler has not received yet.
  bool HasInput(registry::ConnectionId connection) const;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;  // shared with waits not yet answered
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_TCP_TRANSPORT_H_
