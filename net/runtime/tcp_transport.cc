#include "net/runtime/tcp_transport.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <asio.hpp>
#include <cerrno>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/runtime/descriptors.h"
#include "net/runtime/inherited.h"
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
constexpr auto kAcceptPause = std::chrono::milliseconds(100);

}  // namespace

// ------------------------------------------------------------- listening

absl::StatusOr<std::string> TcpTransport::Impl::Bind(const std::string& text,
                                                     Listener listener,
                                                     AddressFor purpose) {
  const absl::StatusOr<Address> address = ParseAddress(text);
  if (!address.ok()) return address.status();
  absl::StatusOr<std::vector<tcp::acceptor>> bound =
      BindAll(loop_->io(), *address, purpose);
  if (!bound.ok()) return bound.status();
  Address taken = *address;
  taken.port = bound->front().local_endpoint().port();
  for (tcp::acceptor& acceptor : *bound) {
    listening_ports_.push_back(std::make_unique<ListeningPort>(
        loop_->io(), std::move(acceptor), listener));
  }
  return ToString(taken);
}

std::vector<std::string> TcpTransport::Impl::ListensAt(
    Listener listener) const {
  std::vector<std::string> places;
  for (const std::unique_ptr<ListeningPort>& door : listening_ports_) {
    if (door->listener != listener) continue;
    const tcp::endpoint at = door->acceptor.local_endpoint();
    places.push_back(
        ToString(Address{.host = at.address().to_string(), .port = at.port()}));
  }
  return places;
}

absl::Status TcpTransport::Impl::Start(TurnHandler* handler) {
  CHECK(handler_ == nullptr);
  handler_ = handler;
  if (absl::Status status = loop_->OpenSocketSet(); !status.ok()) return status;
  for (const std::unique_ptr<ListeningPort>& door : listening_ports_) {
    if (absl::Status status = Open(door.get()); !status.ok()) return status;
  }
  SetGates(gates_);
  loop_->Add(this);
  loop_->Activate(this);  // so that the handler hears the time
  return absl::OkStatus();
}

absl::Status TcpTransport::Impl::Open(ListeningPort* door) {
  asio::error_code error;
  door->acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (!error) door->acceptor.non_blocking(true, error);
  if (error) return ToStatus(error, "listen");
  WaitForAccept(door);
  return absl::OkStatus();
}

absl::StatusOr<std::string> TcpTransport::Impl::Listen(const std::string& text,
                                                       Listener listener) {
  const size_t before = listening_ports_.size();
  absl::StatusOr<std::string> taken =
      Bind(text, listener, AddressFor::kDialling);
  for (size_t i = before; i < listening_ports_.size(); ++i) {
    if (absl::Status status = Open(listening_ports_[i].get()); !status.ok()) {
      listening_ports_.resize(before);
      return status;
    }
  }
  return taken;
}

void TcpTransport::Impl::WaitForAccept(ListeningPort* door) {
  door->acceptor.async_wait(
      tcp::acceptor::wait_read,
      [self = shared_from_this(), door](const asio::error_code& error) {
        if (error || self->shut_down_) return;  // the door may be gone
        door->ready = true;
        self->loop_->Activate(self.get());
      });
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
  door->ready = false;
  for (int i = 0; i < kAcceptsPerTurn; ++i) {
    Socket socket = Socket::Accept(door->acceptor.native_handle());
    if (!socket.is_open()) {
      if (errno == EAGAIN) return WaitForAccept(door);
      if (errno == ECONNABORTED || errno == EINTR) continue;
      ++counters_.accept_failed;
      door->pause.expires_after(kAcceptPause);
      door->pause.async_wait(
          [self = shared_from_this(), door](const asio::error_code& error) {
            if (!error && !self->shut_down_) self->WaitForAccept(door);
          });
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
  WaitForAccept(door);
}

// --------------------------------------------------------------- dialling

ConnectionPtr TcpTransport::Impl::NewConnection() {
  const ConnectionId id(++last_id_);
  auto connection = std::make_shared<Connection>(loop_->io(), id);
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

// The first of them, from `next` on, where somebody listens.
//
// The socket is closed on exec from its first moment. Else a program that a
// service has started would keep the connection open after the service died.
void TcpTransport::Impl::Dial(const ConnectionPtr& connection,
                              const NameLookup::Endpoints& endpoints,
                              size_t next) {
  if (next == endpoints.size()) {
    ++counters_.dial_failed;
    const bool refused = next > 0 && connection->refusals == next;
    return Broke(connection,
                 refused ? Delivery::Kind::kRefused : Delivery::Kind::kClosed);
  }
  const tcp::endpoint& endpoint = endpoints[next];
  asio::error_code error;
  connection->StopDialling();
  const int socket = NewDescriptor([&] {
    return ::socket(endpoint.protocol().family(), SOCK_STREAM | SOCK_CLOEXEC,
                    0);
  });
  if (socket < 0) return Dial(connection, endpoints, next + 1);
  connection->dialled.assign(endpoint.protocol(), socket, error);
  if (error) {
    ::close(socket);
    return Dial(connection, endpoints, next + 1);
  }
  CloseInForkedChild(socket);
  connection->dialled.async_connect(
      endpoint, [self = shared_from_this(), connection, endpoints,
                 next](const asio::error_code& error) {
        if (connection->closed) return;
        if (error == asio::error::connection_refused) ++connection->refusals;
        if (error) return self->Dial(connection, endpoints, next + 1);
        Socket socket(connection->dialled.release());
        if (Gate* gate = self->GateOf(*connection)) {
          const Gate::Done done = self->PassTo(connection);
          return gate->Dial(std::move(socket), connection->address,
                            connection->given_up, done);
        }
        self->Entered(connection, std::move(socket));
      });
}

void TcpTransport::Impl::Entered(const ConnectionPtr& connection,
                                 Socket socket) {
  Tell({.kind = connection->listening == nullptr ? Delivery::Kind::kOpened
                                                 : Delivery::Kind::kAccepted,
        .connection = connection,
        .listener = connection->listening == nullptr
                        ? Listener::kPeer
                        : connection->listening->listener});
  if (!socket.Prepare(options_.unacknowledged_ms_max) ||
      !loop_->AddSocket(socket.descriptor(), this, connection->id.value())) {
    return Broke(connection);
  }
  connection->socket = std::move(socket);
  connection->open = true;
  // A cipher may have read ahead, of which no event will tell.
  if (connection->socket.cipher() != nullptr) MarkReadable(connection);
}

std::string TcpTransport::Impl::OwnHost(ConnectionId id) const {
  const auto found = connections_.find(id.value());
  if (found == connections_.end() || !found->second->open) return "";
  tcp::endpoint own;
  socklen_t size = own.capacity();
  if (getsockname(found->second->socket.descriptor(), own.data(), &size) != 0) {
    return "";
  }
  own.resize(size);
  return own.address().to_string();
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
  if (connection->socket.is_open()) {
    loop_->RemoveSocket(connection->socket.descriptor());
    if (resets) connection->socket.ResetOnClose();
    connection->socket.Close();
  } else {
    asio::error_code ignored;
    if (resets) {
      // The other side may have answered already.
      connection->dialled.set_option(asio::socket_base::linger(true, 0),
                                     ignored);
    }
    connection->StopDialling();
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
  listening_ports_.clear();
  readable_.clear();
  readable_clients_.clear();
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

void TcpTransport::Wake() { impl_->Wake(); }

void TcpTransport::Shutdown() { impl_->Shutdown(); }

ListenerFigures TcpTransport::FiguresOf(Listener listener) const {
  return impl_->FiguresOf(listener);
}
size_t TcpTransport::Unsent(ConnectionId connection) const {
  return impl_->Unsent(connection);
}
const TcpCounters& TcpTransport::counters() const { return impl_->counters(); }

}  // namespace raregistry::net
