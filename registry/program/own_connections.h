// OwnConnections lets a program's calls to itself skip the socket. It is the
// Transport of the program's calls, and wraps the real one.
//
// The program still dials its own address, and both ends exchange their hellos
// over the socket. Only the later bytes pass through memory. The connection
// therefore has the same TLS handshake, caller's names, limits and lifetime as
// any other, and its ends run the same code.
#ifndef RAREGISTRY_REGISTRY_PROGRAM_OWN_CONNECTIONS_H_
#define RAREGISTRY_REGISTRY_PROGRAM_OWN_CONNECTIONS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "registry/protocol/transport.h"

namespace raregistry::registry {

class OwnConnections : public Transport {
 public:
  // Like a socket, a connection delivers at most so much in one turn.
  static constexpr size_t kBytesPerTurn = 256 << 10;
  using Received = std::function<void(ConnectionId, std::string_view)>;

  // Simulations lower `bytes_per_turn`.
  explicit OwnConnections(Transport* sockets,
                          size_t bytes_per_turn = kBytesPerTurn)
      : sockets_(sockets),
        bytes_per_turn_(std::clamp<size_t>(bytes_per_turn, 64, kBytesPerTurn)) {
  }

  // For checkers: `sent` gets the arguments of each Send.
  void ObserveSends(Received sent) { on_send_ = std::move(sent); }

  // Only later connections to this address skip the socket.
  void set_address(std::string address) { address_ = std::move(address); }

  ConnectionId Connect(const std::string& address) override;
  ConnectionId ConnectToProgram(const std::string& address) override;
  size_t Send(ConnectionId id, std::string bytes) override;
  void Close(ConnectionId id) override;
  std::string SourceOf(ConnectionId id) override {
    return sockets_->SourceOf(id);
  }

  // Call these with the events of the real transport, before handling them.
  void OnAccepted(ConnectionId id);
  void OnBytes(ConnectionId id, std::string_view bytes);
  void OnClosed(ConnectionId id);

  bool HasQueued() const;
  // `received` may open and close connections.
  void Deliver(const Received& received);
  size_t entries() const { return ends_.size(); }

 private:
  // An end of a connection to this program. Until it responds, an accepted end
  // may also belong to another program.
  struct End {
    bool dialed = false;
    ConnectionId other;
    // Until `other` is known: the first bytes from the dialed end.
    std::string hello;
    // Over the socket.
    uint64_t sent = 0;
    uint64_t received = 0;
    // For the other end, which has already got the first `taken` bytes.
    std::string queue;
    size_t taken = 0;
  };

  bool Pair(ConnectionId id, End* accepted);
  bool SkipsSocket(const End& end) const;

  Transport* const sockets_;
  const size_t bytes_per_turn_;
  Received on_send_;
  std::string address_;
  std::map<ConnectionId, End> ends_;
};

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_PROGRAM_OWN_CONNECTIONS_H_
