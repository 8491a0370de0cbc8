// The implementation of TcpTransport. Its methods are in three files:
// tcp_transport.cc (opening and closing connections), tcp_gates.cc (admitting
// them) and tcp_bytes.cc (reading and writing).
#ifndef RAREGISTRY_NET_RUNTIME_TCP_TRANSPORT_IMPL_H_
#define RAREGISTRY_NET_RUNTIME_TCP_TRANSPORT_IMPL_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/gate.h"
#include "net/runtime/name_lookup.h"
#include "net/runtime/socket.h"
#include "net/runtime/tcp_connection.h"
#include "net/runtime/tcp_transport.h"
#include "net/runtime/unproven_connections.h"
#include "registry/protocol/transport.h"

namespace raregistry::net {

class TcpTransport::Impl : public Participant,
                           public std::enable_shared_from_this<Impl> {
 public:
  Impl(EventLoop* loop, const TcpOptions& options)
      : loop_(loop),
        options_(options),
        gates_(options.gates),
        way_back_(std::make_shared<LoopDoor>(loop)) {}

  absl::StatusOr<std::string> Bind(const std::string& text,
                                   registry::Listener listener,
                                   AddressFor purpose);
  absl::StatusOr<std::string> Listen(const std::string& text,
                                     registry::Listener listener);
  std::string SourceOf(registry::ConnectionId id) const;
  std::string OwnHost(registry::ConnectionId id) const;
  void SetGates(const Gates& gates);
  OtherSide WhoIs(registry::ConnectionId id) const;
  bool Certifies(registry::ConnectionId id, const std::string& host) const;
  std::vector<std::string> NamesOf(registry::ConnectionId id) const;
  std::optional<std::string> SecretFor(registry::ConnectionId id) const;
  void GiveUpAfter(registry::ConnectionId id, unsigned ms);
  void LimitUnsent(registry::ConnectionId id, int bytes);
  std::vector<std::string> ListensAt(registry::Listener listener) const;
  absl::Status Start(TurnHandler* handler);
  void Shutdown();

  registry::ConnectionId Connect(const std::string& text,
                                 bool to_program = false);
  size_t Send(registry::ConnectionId id, std::string bytes);
  void FinishSending(registry::ConnectionId id);
  void ResetOnClose(registry::ConnectionId id);
  void Close(registry::ConnectionId id);
  void Flush();
  void Wake() { loop_->Activate(this); }

  void OnSocketEvent(uint64_t key, uint32_t flags) override;
  void Read(Arena* arena) override;
  void OnTime(raft::Time now) override;
  void Deliver() override;
  void OnTurnEnd() override { handler_->OnTurnEnd(); }
  void Write() override;
  bool HasMore() const override;
  raft::Time NextDeadline() const override;

  const TcpCounters& counters() const { return counters_; }
  ListenerFigures FiguresOf(registry::Listener listener) const;
  size_t Unsent(registry::ConnectionId id) const;
  bool HasInput(registry::ConnectionId id) const;

 private:
  absl::Status OpenPorts(size_t first);
  void ClosePorts(size_t first);
  bool IsFull(registry::Listener listener) const;
  void AcceptFrom(ListeningPort* listening);
  ConnectionPtr NewConnection();
  void Dial(const ConnectionPtr& connection,
            const NameLookup::Endpoints& endpoints);
  void DialNext(const ConnectionPtr& connection);
  void OnDialEvent(const ConnectionPtr& connection, uint32_t flags);
  // Takes an open socket out of the ReadySet, and returns it.
  Socket Unwatch(Socket* socket);
  // tcp_gates.cc
  Gate* GateOf(const Connection& connection) const;
  Gate::Done PassTo(const ConnectionPtr& connection);
  void Passed(uint64_t id, Socket socket);
  bool EvictUnproven(registry::Listener listener);
  void JudgeAgain(raft::Time now);
  std::array<uint64_t, 4> Editions() const;

  // Reports the open connection to the handler, and starts reading from it.
  // A `watched` socket is already in the ReadySet.
  void Entered(const ConnectionPtr& connection, Socket socket,
               bool watched = false);
  // The connection has ended without a request from the handler. Queues the
  // event that reports this.
  void Broke(const ConnectionPtr& connection,
             Delivery::Kind how = Delivery::Kind::kClosed);
  void Forget(Connection* connection);
  void MarkReadable(const ConnectionPtr& connection, bool busy = false);
  // These two return how much of `most` they have used. It is for all of the
  // queue together, and each connection may take `least` of it. Unless
  // `long_inputs` is null, a connection with a long input moves there unread,
  // if another long input precedes it in that queue or in this call. With
  // `single_requests`, the last read of a busy client can exceed `most`.
  size_t ReadQueue(std::deque<ConnectionPtr>* queue, size_t most, size_t least,
                   Arena* arena,
                   std::deque<ConnectionPtr>* long_inputs = nullptr);
  size_t ReadFrom(const ConnectionPtr& connection, size_t most, Arena* arena);
  void OnInputEnded(const ConnectionPtr& connection);
  void WriteTo(const ConnectionPtr& connection);
  void MarkDirty(const ConnectionPtr& connection);
  void Tell(Delivery delivery);
  void DeliverOne(const Delivery& delivery);

  EventLoop* const loop_;
  const TcpOptions options_;
  TurnHandler* handler_ = nullptr;
  bool in_turn_ = false;  // between OnTime and Write
  bool shut_down_ = false;
  Gates gates_;
  const std::shared_ptr<LoopDoor> way_back_;  // lets the gates post to the loop
  raft::Time judge_at_ = raft::Time::Never();
  // The gates' editions at the last check.
  std::array<uint64_t, 4> judged_ = {};
  // Connections to check against those editions.
  std::vector<uint64_t> to_judge_;
  std::vector<std::unique_ptr<ListeningPort>> listening_ports_;
  std::map<registry::Listener, UnprovenConnections> unproven_;  // at the gates
  uint64_t last_id_ = 0;
  absl::flat_hash_map<uint64_t, ConnectionPtr> connections_;

  // The connections that may have input. The first has waited longest. The last
  // three are only for `client_bytes_per_turn`. An uploading client waits for
  // the first read of a long input. A busy client had more input than its last
  // read took. With `single_requests`, a short rest may wait among the first
  // reads.
  std::deque<ConnectionPtr> readable_;
  std::deque<ConnectionPtr> readable_clients_;
  std::deque<ConnectionPtr> uploading_clients_;
  std::deque<ConnectionPtr> busy_clients_;
  std::vector<ConnectionPtr> dirty_;  // have output to write
  std::vector<Delivery> deliveries_;
  std::vector<Delivery> delivering_;  // a member, so that its memory is reused
  TcpCounters counters_;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_RUNTIME_TCP_TRANSPORT_IMPL_H_
