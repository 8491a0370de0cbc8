#include "net/runtime/tcp_transport.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/runtime/listening.h"
#include "net/runtime/tcp_transport_impl.h"
#include "raft/base/check.h"

namespace raregistry::net {
namespace {

using asio::ip::tcp;
using registry::ConnectionId;
using registry::Listener;

// Accepts of one listener in one turn.
constexpr int kAcceptsPerTurn = 64;
// Wait after an accept that failed for lack of descriptors: the connection
// stays in the queue, so that trying again at once would only spin.
constexpr raft::Duration kAcceptPause = raft::Millis(100);

// On Linux, an accepted socket inherits the options of its port. An emulated
// kernel may differ, so a port's first connection is checked.
bool TuneUnlessInherited(Socket* socket, ListeningPort* port) {
  if (port == nullptr) return socket->Tune();
  if (!port->passes_on_tuning) port->passes_on_tuning = socket->IsTuned();
  return port->passes_on_tuning || socket->Tune();
}

}  // namespace

// ------------------------------------------------------------- listening

absl::StatusOr<std::string> TcpTransport::Impl::Bind(const std::string& text,
                                                     Listener listener,
                                                     AddressFor purpose) {
  const absl::StatusOr<Address> address = ParseAddress(text);
  if (!address.ok()) return address.status();
  absl::StatusOr<std::vector<Socket>> bound = BindAll(*address, purpose);
  if (!bound.ok()) return bound.status();
  Address taken = *address;
  taken.port = OwnEnd(bound->front()).port();
  for (Socket& socket : *bound) {
    listening_ports_.push_back(
        std::make_unique<ListeningPort>(std::move(socket), listener));
  }
  return ToString(taken);
}

std::vector<std::string> TcpTransport::Impl::ListensAt(
    Listener listener) const {
  std::vector<std::string> places;
  for (const std::unique_ptr<ListeningPort>& door : listening_ports_) {
    if (door->listener != listener) continue;
    const tcp::endpoint at = OwnEnd(door->socket);
    places.push_back(
        ToString(Address{.host = at.address().to_string(), .port = at.port()}));
  }
  return places;
}

absl::Status TcpTransport::Impl::Start(TurnHandler* handler) {
  CHECK(handler_ == nullptr);
  handler_ = handler;
  if (absl::Status status = OpenPorts(0); !status.ok()) return status;
  SetGates(gates_);
  loop_->Add(this);
  loop_->Activate(this);  // so that the handler hears the time
  return absl::OkStatus();
}

// Listens on the ports from index `first` on. On failure, closes all of those.
absl::Status TcpTransport::Impl::OpenPorts(size_t first) {
  for (size_t i = first; i < listening_ports_.size(); ++i) {
    ListeningPort& port = *listening_ports_[i];
    const int socket = port.socket.descriptor();
    port.socket.Tune();
    port.watched = ::listen(socket, SOMAXCONN) == 0 &&
                   loop_->AddSocket(socket, this, ListeningPort::kKeyBit | i);
    if (port.watched) continue;
    const asio::error_code error = LastSystemError();
    ClosePorts(first);
    return ToStatus(error, "listen");
  }
  return absl::OkStatus();
}

void TcpTransport::Impl::ClosePorts(size_t first) {
  for (; listening_ports_.size() > first; listening_ports_.pop_back()) {
    ListeningPort& port = *listening_ports_.back();
    if (port.watched) Unwatch(&port.socket).Close();
  }
}

Socket TcpTransport::Impl::Unwatch(Socket* socket) {
  loop_->RemoveSocket(socket->descriptor());
  return std::move(*socket);
}

absl::StatusOr<std::string> TcpTransport::Impl::Listen(const std::string& text,
                                                       Listener listener) {
  const size_t before = listening_ports_.size();
  absl::StatusOr<std::string> taken =
      Bind(text, listener, AddressFor::kDialling);
  if (absl::Status status = OpenPorts(before); !status.ok()) return status;
  return taken;
}

// The bound is the listener's, however many addresses it has.
bool TcpTransport::Impl::IsFull(Listener listener) const {
  size_t open = 0;
  for (const std::unique_ptr<ListeningPort>& door : listening_ports_) {
    if (door->listener == listener) open += door->open;
  }
  return open >= (listener == Listener::kPeer ? options_.accepted_peers_max
                                              : options_.accepted_clients_max);
}

void TcpTransport::Impl::AcceptFrom(ListeningPort* door) {
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    Socket socket = Socket::Accept(door->socket.descriptor());
    if (!socket.is_open()) {
      if (errno == EAGAIN) {
        door->ready = false;
        return;
      }
      if (errno == ECONNABORTED || errno == EINTR) continue;
      ++counters_.accept_failed;
      door->resumes_at = Now() + kAcceptPause;
      return;
    }
    if (door->listener == Listener::kClient &&
        static_cast<size_t>(socket.descriptor()) > options_.descriptor_max) {
      ++counters_.accept_failed;
      ++door->refused;
      continue;
    }
    if (IsFull(door->listener)) {
      ++counters_.accept_refused;
      ++door->refused;
      if (!EvictUnproven(door->listener)) continue;
    }
    ++counters_.accepted;
    const ConnectionPtr connection = NewConnection();
    connection->listening = door;
    ++door->open;
    if (Gate* gate = GateOf(*connection)) {
      const Gate::Done done = PassTo(connection);
      unproven_[door->listener].Add(connection->id.value(), socket.OtherHost());
      gate->Accept(std::move(socket), connection->given_up, done);
    } else {
      Entered(connection, std::move(socket));
    }
  }
}

// --------------------------------------------------------------- dialling

ConnectionPtr TcpTransport::Impl::NewConnection() {
  const ConnectionId id(++last_id_);
  auto connection = std::make_shared<Connection>(id);
  connections_.emplace(id.value(), connection);
  return connection;
}

ConnectionId TcpTransport::Impl::Connect(const std::string& text,
                                         bool to_program) {
  CHECK(handler_ != nullptr);
  const ConnectionPtr connection = NewConnection();
  connection->to_program = to_program;
  connection->address = text;
  const absl::StatusOr<Address> address = ParseAddress(text);
  if (!address.ok()) {
    ++counters_.dial_failed;
    Broke(connection);
    return connection->id;
  }
  asio::error_code not_numeric;
  const auto ip = asio::ip::make_address(address->host, not_numeric);
  if (!not_numeric) {
    Dial(connection, {tcp::endpoint(ip, address->port)});
    return connection->id;
  }
  loop_->names().Find(*address, [weak = weak_from_this(), connection](
                                    const NameLookup::Endpoints& endpoints) {
    const std::shared_ptr<Impl> self = weak.lock();
    if (self && !connection->closed) self->Dial(connection, endpoints);
  });
  return connection->id;
}

// Connects to the first of `endpoints` that accepts the connection.
void TcpTransport::Impl::Dial(const ConnectionPtr& connection,
                              const NameLookup::Endpoints& endpoints) {
  connection->endpoints = endpoints;
  DialNext(connection);
}

void TcpTransport::Impl::DialNext(const ConnectionPtr& connection) {
  while (connection->dials < connection->endpoints.size()) {
    const tcp::endpoint& to = connection->endpoints[connection->dials++];
    Socket socket = Socket::Open(to.protocol().family());
    if (!socket.is_open()) continue;
    if (::connect(socket.descriptor(), to.data(), to.size()) != 0 &&
        errno != EINPROGRESS) {
      if (errno == ECONNREFUSED) ++connection->refusals;
      continue;
    }
    if (loop_->AddSocket(socket.descriptor(), this, connection->id.value())) {
      connection->dialled = std::move(socket);
      return;
    }
  }
  ++counters_.dial_failed;
  const bool refused =
      connection->dials > 0 && connection->refusals == connection->dials;
  Broke(connection,
        refused ? Delivery::Kind::kRefused : Delivery::Kind::kClosed);
}

// A socket has no event until its dial has succeeded or failed.
void TcpTransport::Impl::OnDialEvent(const ConnectionPtr& connection,
                                     uint32_t flags) {
  if ((flags & (EPOLLERR | EPOLLHUP)) != 0) {
    const int error = Unwatch(&connection->dialled).TakeError();
    if (error == ECONNREFUSED) ++connection->refusals;
    return DialNext(connection);
  }
  if (Gate* gate = GateOf(*connection)) {
    const Gate::Done done = PassTo(connection);
    return gate->Dial(Unwatch(&connection->dialled), connection->address,
                      connection->given_up, done);
  }
  Entered(connection, std::move(connection->dialled), /*watched=*/true);
}

void TcpTransport::Impl::Entered(const ConnectionPtr& connection, Socket socket,
                                 bool watched) {
  Tell({.kind = connection->listening == nullptr ? Delivery::Kind::kOpened
                                                 : Delivery::Kind::kAccepted,
        .connection = connection,
        .listener = connection->listening == nullptr
                        ? Listener::kPeer
                        : connection->listening->listener});
  if (!watched &&
      !loop_->AddSocket(socket.descriptor(), this, connection->id.value())) {
    return Broke(connection);
  }
  connection->socket = std::move(socket);
  if (!TuneUnlessInherited(&connection->socket, connection->listening) ||
      !connection->socket.GiveUpAfter(options_.unacknowledged_ms_max)) {
    return Broke(connection);
  }
  connection->open = true;
  // A cipher may have read ahead, of which no event will tell.
  if (connection->socket.cipher() != nullptr) MarkReadable(connection);
}

std::string TcpTransport::Impl::OwnHost(ConnectionId id) const {
  const auto found = connections_.find(id.value());
  if (found == connections_.end() || !found->second->open) return "";
  const tcp::endpoint own = OwnEnd(found->second->socket);
  return own.port() == 0 ? "" : own.address().to_string();
}

void TcpTransport::Impl::GiveUpAfter(ConnectionId id, unsigned ms) {
  const auto found = connections_.find(id.value());
  if (found != connections_.end()) found->second->socket.GiveUpAfter(ms);
}

void TcpTransport::Impl::LimitUnsent(ConnectionId id, int bytes) {
  const auto found = connections_.find(id.value());
  if (found != connections_.end()) found->second->socket.LimitUnsent(bytes);
}

void TcpTransport::Impl::ResetOnClose(ConnectionId id) {
  const auto found = connections_.find(id.value());
  if (found != connections_.end()) found->second->socket.ResetOnClose();
}

void TcpTransport::Impl::Broke(const ConnectionPtr& connection,
                               Delivery::Kind how) {
  connection->open = false;
  Tell({.kind = how, .connection = connection});
}

void TcpTransport::Impl::Tell(Delivery delivery) {
  deliveries_.push_back(std::move(delivery));
  loop_->Activate(this);
}

void TcpTransport::Impl::Forget(Connection* connection) {
  if (connection->closed) return;
  connection->closed = true;
  connection->open = false;
  if (connection->given_up != nullptr) connection->given_up->store(true);
  connection->output.Clear();
  if (connection->listening != nullptr) {
    --connection->listening->open;
    unproven_[connection->listening->listener].Remove(connection->id.value());
  }
  const bool resets = options_.resets && connection->listening == nullptr;
  for (Socket* socket : {&connection->dialled, &connection->socket}) {
    if (!socket->is_open()) continue;
    if (resets) socket->ResetOnClose();
    Unwatch(socket).Close();
  }
  connections_.erase(connection->id.value());
}

void TcpTransport::Impl::Close(ConnectionId id) {
  const auto found = connections_.find(id.value());
  if (found == connections_.end()) return;
  const ConnectionPtr keep_alive = found->second;
  Forget(keep_alive.get());
}

void TcpTransport::Impl::Shutdown() {
  if (std::exchange(shut_down_, true)) return;
  way_back_->Close();
  if (handler_ != nullptr) loop_->Remove(this);
  // In the order of their IDs, so that a simulated run repeats.
  const std::map<uint64_t, ConnectionPtr> ordered(connections_.begin(),
                                                  connections_.end());
  for (const auto& [id, connection] : ordered) Forget(connection.get());
  ClosePorts(0);
  readable_.clear();
  readable_clients_.clear();
  uploading_clients_.clear();
  busy_clients_.clear();
  dirty_.clear();
  deliveries_.clear();
}

// ------------------------------------------------------------ public face

TcpTransport::TcpTransport(EventLoop* loop, const TcpOptions& options)
    : impl_(std::make_shared<Impl>(loop, options)) {}

TcpTransport::~TcpTransport() { impl_->Shutdown(); }

absl::StatusOr<std::string> TcpTransport::Bind(const std::string& address,
                                               Listener listener,
                                               AddressFor purpose) {
  return impl_->Bind(address, listener, purpose);
}

absl::StatusOr<std::string> TcpTransport::Listen(const std::string& address,
                                                 Listener listener) {
  return impl_->Listen(address, listener);
}

std::string TcpTransport::SourceOf(ConnectionId connection) {
  return impl_->SourceOf(connection);
}

std::string TcpTransport::OwnHost(ConnectionId connection) const {
  return impl_->OwnHost(connection);
}

OtherSide TcpTransport::WhoIs(ConnectionId connection) const {
  return impl_->WhoIs(connection);
}

bool TcpTransport::Certifies(ConnectionId connection,
                             const std::string& host) const {
  return impl_->Certifies(connection, host);
}

std::vector<std::string> TcpTransport::NamesOf(ConnectionId connection) const {
  return impl_->NamesOf(connection);
}
std::optional<std::string> TcpTransport::SecretFor(ConnectionId connection) {
  return impl_->SecretFor(connection);
}
std::vector<std::string> TcpTransport::ListensAt(Listener listener) const {
  return impl_->ListensAt(listener);
}

absl::Status TcpTransport::Start(TurnHandler* handler) {
  return impl_->Start(handler);
}

ConnectionId TcpTransport::Connect(const std::string& address) {
  return impl_->Connect(address);
}

ConnectionId TcpTransport::ConnectToProgram(const std::string& address) {
  return impl_->Connect(address, /*to_program=*/true);
}

size_t TcpTransport::Send(ConnectionId connection, std::string bytes) {
  return impl_->Send(connection, std::move(bytes));
}

void TcpTransport::Close(ConnectionId connection) { impl_->Close(connection); }

void TcpTransport::SetGates(const Gates& gates) { impl_->SetGates(gates); }

void TcpTransport::GiveUpAfter(ConnectionId connection, unsigned ms) {
  impl_->GiveUpAfter(connection, ms);
}

void TcpTransport::LimitUnsent(ConnectionId connection, int bytes) {
  impl_->LimitUnsent(connection, bytes);
}

void TcpTransport::FinishSending(ConnectionId connection) {
  impl_->FinishSending(connection);
}

void TcpTransport::ResetOnClose(ConnectionId connection) {
  impl_->ResetOnClose(connection);
}

void TcpTransport::Flush() { impl_->Flush(); }

void TcpTransport::Wake() { impl_->Wake(); }

void TcpTransport::Shutdown() { impl_->Shutdown(); }

ListenerFigures TcpTransport::FiguresOf(Listener listener) const {
  return impl_->FiguresOf(listener);
}
size_t TcpTransport::Unsent(ConnectionId connection) const {
  return impl_->Unsent(connection);
}
bool TcpTransport::HasInput(ConnectionId connection) const {
  return impl_->HasInput(connection);
}
const TcpCounters& TcpTransport::counters() const { return impl_->counters(); }

}  // namespace raregistry::net
