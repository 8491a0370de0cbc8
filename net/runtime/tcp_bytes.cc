#include <sys/epoll.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "net/runtime/output_queue.h"
#include "net/runtime/tcp_transport_impl.h"

namespace raregistry::net {
namespace {

constexpr size_t kFirstReadBytes = 4 << 10;
// A keep-alive or an HTTP renewal is usually shorter than this.
constexpr size_t kShortInputBytes = 1 << 10;
// An HTTP renewal can have 16 KiB of headers and a short body.
constexpr size_t kMediumInputBytes = 20 << 10;

size_t WaitingBytes(const Socket& socket) {
  int bytes = 0;
  if (ioctl(socket.descriptor(), FIONREAD, &bytes) != 0) return 0;
  return static_cast<size_t>(bytes);
}

}  // namespace

using registry::ConnectionId;

// ---------------------------------------------------------------- reading

void TcpTransport::Impl::OnSocketEvent(uint64_t key, uint32_t flags) {
  if ((key & ListeningPort::kKeyBit) != 0) {
    listening_ports_[key & ~ListeningPort::kKeyBit]->ready = true;
    return;
  }
  const auto found = connections_.find(key);
  if (found == connections_.end()) return;
  const ConnectionPtr& connection = found->second;
  // The event that completes a dial may also report the first input.
  if (connection->dialled.is_open()) OnDialEvent(connection, flags);
  if (!connection->open) return;
  if ((flags & EPOLLOUT) != 0 &&
      std::exchange(connection->waits_to_write, false)) {
    MarkDirty(connection);
  }
  if ((flags & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) {
    connection->ends = true;
    if ((flags & (EPOLLHUP | EPOLLERR)) != 0) {
      connection->output_ended = true;
    }
  }
  if ((flags & ~EPOLLOUT) != 0) MarkReadable(connection);
}

void TcpTransport::Impl::MarkReadable(const ConnectionPtr& connection,
                                      bool busy) {
  if (std::exchange(connection->in_readable, true)) return;
  if (options_.client_bytes_per_turn == 0 || connection->listening == nullptr ||
      connection->listening->listener != registry::Listener::kClient) {
    return readable_.push_back(connection);
  }
  if (!busy) return readable_clients_.push_back(connection);
  // The end of a renewal with long headers must not wait for whole uploads. If
  // none waits, their queue is faster, because it reads the rest in one piece.
  const bool ends_soon = options_.single_requests && !busy_clients_.empty() &&
                         WaitingBytes(connection->socket) <= kMediumInputBytes;
  (ends_soon ? uploading_clients_ : busy_clients_).push_back(connection);
}

// Heartbeats come first, and then short inputs such as a lone keep-alive. The
// first reads of thousands of uploads can take seconds, so they have their own
// queue. A keep-alive at the front of an upload fits into that short first
// read, so it does not wait until the other uploads are complete.
void TcpTransport::Impl::Read(Arena* arena) {
  for (const std::unique_ptr<ListeningPort>& listening : listening_ports_) {
    if (listening->CanAccept()) AcceptFrom(listening.get());
  }
  const size_t whole = options_.read_bytes_per_turn;
  const size_t most = options_.client_bytes_per_turn;
  ReadQueue(&readable_, arena->free_size() - std::min(most, arena->free_size()),
            whole, arena);
  const size_t first = busy_clients_.empty() ? most : most / 2;
  const size_t reserved =
      std::min(first / 2, uploading_clients_.size() * kFirstReadBytes);
  size_t taken = ReadQueue(&readable_clients_, first - reserved,
                           kFirstReadBytes, arena, &uploading_clients_);
  if (reserved > 0 || first - taken >= kFirstReadBytes) {
    taken +=
        ReadQueue(&uploading_clients_, first - taken, kFirstReadBytes, arena);
  }
  ReadQueue(&busy_clients_, most - taken, whole, arena);
}

size_t TcpTransport::Impl::ReadQueue(std::deque<ConnectionPtr>* queue,
                                     size_t most, size_t least, Arena* arena,
                                     std::deque<ConnectionPtr>* long_inputs) {
  most = std::min(most, arena->free_size());
  size_t bytes = 0;
  const bool single = options_.single_requests;
  // Sorting costs a system call, so short inputs alone are not sorted.
  bool sorts = long_inputs != nullptr &&
               (!long_inputs->empty() || (single && !busy_clients_.empty()));
  // Those that become readable again wait for the next turn.
  for (size_t left = queue->size(); left > 0 && bytes < most; --left) {
    // A tiny read would make a quiet client count as busy.
    if (bytes > 0 && most - bytes < kFirstReadBytes) break;
    const ConnectionPtr connection = std::move(queue->front());
    queue->pop_front();
    if (sorts && connection->open &&
        WaitingBytes(connection->socket) > kShortInputBytes) {
      long_inputs->push_back(connection);
      continue;
    }
    connection->in_readable = false;
    if (!connection->open) continue;
    const size_t share = std::max((most - bytes) / left, least);
    // The rest of an upload that is cut would wait for a whole further round.
    const size_t room = single && queue == &busy_clients_
                            ? arena->free_size()
                            : std::min(share, most - bytes);
    const size_t got = ReadFrom(connection, room, arena);
    // A short request takes about as long as 4 KiB of an upload. If only its
    // bytes counted, a flood would leave uploads a tenth of the time.
    bytes += single && sorts && got > 0 ? std::max(got, kFirstReadBytes) : got;
    sorts |= long_inputs != nullptr && got > kShortInputBytes;
  }
  return std::min(bytes, most);
}

size_t TcpTransport::Impl::ReadFrom(const ConnectionPtr& connection,
                                    size_t most, Arena* arena) {
  const size_t room = std::min(options_.read_bytes_per_turn, most);
  const Transfer got = connection->socket.Receive(arena->free_begin(), room);
  if (got.result == Transfer::Result::kEnded) OnInputEnded(connection);
  if (got.result == Transfer::Result::kBroken) Broke(connection);
  if (got.result != Transfer::Result::kMoved) return 0;
  ++counters_.reads;
  counters_.bytes_in += got.size;
  connection->undelivered = true;
  Tell({.kind = Delivery::Kind::kBytes,
        .connection = connection,
        .bytes = arena->Keep(got.size)});
  // A short read has emptied the socket; bytes that have come since cause an
  // event. An end that came together with these bytes was told with them.
  if (got.size == room || connection->ends) {
    MarkReadable(connection, /*busy=*/got.size == room);
  }
  return got.size;
}

bool TcpTransport::Impl::HasInput(ConnectionId id) const {
  const auto found = connections_.find(id.value());
  return found != connections_.end() &&
         (found->second->in_readable || found->second->undelivered);
}

// Every later event of a half-closed connection reads its end again.
void TcpTransport::Impl::OnInputEnded(const ConnectionPtr& connection) {
  if (!options_.half_close) return Broke(connection, Delivery::Kind::kEnded);
  if (!std::exchange(connection->input_ended, true)) {
    Tell({.kind = Delivery::Kind::kHalfClosed, .connection = connection});
  }
  if (connection->output_ended) Broke(connection);
}

void TcpTransport::Impl::OnTime(raft::Time now) {
  in_turn_ = true;
  if (now >= judge_at_) JudgeAgain(now);
  for (const std::unique_ptr<ListeningPort>& port : listening_ports_) {
    if (now >= port->resumes_at) port->resumes_at = raft::Time::Never();
  }
  handler_->OnTime(now);
}

raft::Time TcpTransport::Impl::NextDeadline() const {
  raft::Time deadline = std::min(handler_->NextDeadline(), judge_at_);
  for (const std::unique_ptr<ListeningPort>& port : listening_ports_) {
    deadline = std::min(deadline, port->resumes_at);
  }
  return deadline;
}

void TcpTransport::Impl::Deliver() {
  // Handlers may cause new deliveries (a failed Connect): the next turn's.
  delivering_.swap(deliveries_);
  for (const Delivery& delivery : delivering_) {
    if (!delivery.connection->closed) DeliverOne(delivery);
  }
  delivering_.clear();
}

void TcpTransport::Impl::DeliverOne(const Delivery& delivery) {
  const ConnectionId id = delivery.connection->id;
  switch (delivery.kind) {
    case Delivery::Kind::kAccepted:
      return handler_->OnAccepted(id, delivery.listener);
    case Delivery::Kind::kOpened:
      return handler_->OnOpened(id);
    case Delivery::Kind::kBytes:
      delivery.connection->undelivered = false;
      return handler_->OnBytes(id, delivery.bytes);
    case Delivery::Kind::kClosed:
      Forget(delivery.connection.get());
      return handler_->OnClosed(id);
    case Delivery::Kind::kRefused:
      Forget(delivery.connection.get());
      return handler_->OnRefused(id);
    case Delivery::Kind::kEnded:
      Forget(delivery.connection.get());
      return handler_->OnEnded(id);
    case Delivery::Kind::kHalfClosed:
      return handler_->OnEnded(id);
  }
}

// ---------------------------------------------------------------- writing

size_t TcpTransport::Impl::Send(ConnectionId id, std::string bytes) {
  const auto found = connections_.find(id.value());
  if (found == connections_.end() || !found->second->open) return 0;
  const ConnectionPtr& connection = found->second;
  // Without bytes, the caller asks whether a client still reads. The kernel
  // reports room only when a third of its buffer is free, which can take
  // minutes on a slow link. It accepts bytes sooner.
  if (bytes.empty() && connection->waits_to_write &&
      connection->listening != nullptr && Now() >= connection->retry_write_at) {
    connection->waits_to_write = false;
    connection->retry_write_at = Now() + raft::Millis(1'000);
  }
  connection->output.Add(std::move(bytes));
  if (connection->output.bytes() > 0) MarkDirty(connection);
  return connection->output.bytes();
}

void TcpTransport::Impl::FinishSending(ConnectionId id) {
  const auto found = connections_.find(id.value());
  if (found == connections_.end() || !found->second->open) return;
  found->second->finishing = true;
  MarkDirty(found->second);
}

size_t TcpTransport::Impl::Unsent(ConnectionId id) const {
  const auto found = connections_.find(id.value());
  return found == connections_.end() ? 0 : found->second->output.bytes();
}

void TcpTransport::Impl::MarkDirty(const ConnectionPtr& connection) {
  if (connection->in_dirty || connection->waits_to_write) return;
  connection->in_dirty = true;
  dirty_.push_back(connection);
  if (!in_turn_) loop_->Activate(this);
}

void TcpTransport::Impl::Write() {
  in_turn_ = false;
  Flush();
}

void TcpTransport::Impl::Flush() {
  for (const ConnectionPtr& connection : dirty_) {
    connection->in_dirty = false;
    if (connection->open) WriteTo(connection);
  }
  dirty_.clear();
}

void TcpTransport::Impl::WriteTo(const ConnectionPtr& connection) {
  while (connection->output.bytes() > 0) {
    const Transfer sent = connection->output.SendTo(&connection->socket);
    // TLS reports a failed write as kEnded once it has read the end.
    if (sent.result == Transfer::Result::kBroken ||
        sent.result == Transfer::Result::kEnded) {
      return Broke(connection);
    }
    if (sent.size > 0) ++counters_.writes;
    counters_.bytes_out += sent.size;
    if (sent.result == Transfer::Result::kNotNow) {
      connection->waits_to_write = true;  // until an event tells of room
      return;
    }
  }
  if (!connection->finishing || connection->output_ended) return;
  if (!connection->socket.FinishSending()) {
    connection->waits_to_write = true;
    return;
  }
  connection->output_ended = true;
  if (connection->input_ended) Broke(connection);
}

bool TcpTransport::Impl::HasMore() const {
  return !readable_.empty() || !readable_clients_.empty() ||
         !uploading_clients_.empty() || !busy_clients_.empty() ||
         !deliveries_.empty() || !dirty_.empty() ||
         std::ranges::any_of(listening_ports_, [](const auto& listening) {
           return listening->CanAccept();
         });
}

}  // namespace raregistry::net
