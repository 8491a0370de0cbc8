#include "registry/program/own_connections.h"

#include <algorithm>

#include "raft/wire/frame.h"

namespace raregistry::registry {

ConnectionId OwnConnections::Connect(const std::string& address) {
  return sockets_->Connect(address);
}

ConnectionId OwnConnections::ConnectToProgram(const std::string& address) {
  const ConnectionId id = sockets_->ConnectToProgram(address);
  if (!address_.empty() && address == address_) {
    ends_[id].dialed = true;
  }
  return id;
}

void OwnConnections::OnAccepted(ConnectionId id) {
  const bool expected = std::ranges::any_of(ends_, [](const auto& entry) {
    return entry.second.dialed && entry.second.other == ConnectionId();
  });
  if (expected) {
    ends_.try_emplace(id);
  }
}

void OwnConnections::OnBytes(ConnectionId id, std::string_view bytes) {
  const auto found = ends_.find(id);
  if (found == ends_.end()) {
    return;
  }
  End& end = found->second;
  end.received += bytes.size();
  if (!end.dialed && end.other == ConnectionId()) {
    end.hello += bytes.substr(0, raft::kHelloFrameBytesMax - end.hello.size());
  }
}

// Each hello is unique, and CallsReceiver responds to it only once. If another
// program sends a copy first, this program's own connection is refused. The
// dialed end then receives nothing, and so nothing skips the socket.
bool OwnConnections::Pair(ConnectionId id, End* accepted) {
  for (auto& [other, end] : ends_) {
    if (end.dialed && end.other == ConnectionId() && !end.hello.empty() &&
        accepted->hello.starts_with(end.hello)) {
      end.other = id;
      accepted->other = other;
      return true;
    }
  }
  return false;
}

// No byte may overtake one that is still in the socket.
bool OwnConnections::SkipsSocket(const End& end) const {
  const auto other = ends_.find(end.other);
  return other != ends_.end() && other->second.received == end.sent &&
         (end.dialed ? end : other->second).received > 0;
}

size_t OwnConnections::Send(ConnectionId id, std::string bytes) {
  if (on_send_) {
    on_send_(id, bytes);
  }
  const auto found = ends_.find(id);
  if (found == ends_.end()) {
    return sockets_->Send(id, std::move(bytes));
  }
  End& end = found->second;
  if (SkipsSocket(end)) {
    if (end.queue.empty()) {
      end.queue.swap(bytes);
    } else {
      end.queue += bytes;
    }
    return end.queue.size() - end.taken;
  }
  if (end.dialed && end.sent == 0) {
    end.hello = bytes;
  }
  end.sent += bytes.size();
  if (!end.dialed && end.other == ConnectionId() && !Pair(id, &end)) {
    ends_.erase(found);
  }
  return sockets_->Send(id, std::move(bytes));
}

void OwnConnections::Close(ConnectionId id) {
  sockets_->Close(id);
  OnClosed(id);
}

// The other end learns of it from its socket.
void OwnConnections::OnClosed(ConnectionId id) {
  const auto closed = ends_.extract(id);
  if (closed.empty()) {
    return;
  }
  if (const auto other = ends_.find(closed.mapped().other);
      other != ends_.end()) {
    other->second.queue.clear();
    other->second.taken = 0;
  }
}

bool OwnConnections::HasQueued() const {
  return std::ranges::any_of(
      ends_, [](const auto& entry) { return !entry.second.queue.empty(); });
}

void OwnConnections::Deliver(const Received& received) {
  for (auto next = ends_.begin(); next != ends_.end();) {
    const ConnectionId id = next->first;
    End& end = next->second;
    if (end.queue.empty()) {
      ++next;
      continue;
    }
    std::string bytes;
    if (end.taken == 0 && end.queue.size() <= bytes_per_turn_) {
      bytes.swap(end.queue);
    } else {
      bytes = end.queue.substr(end.taken, bytes_per_turn_);
      end.taken += bytes.size();
      if (2 * end.taken >= end.queue.size()) {
        end.queue.substr(std::exchange(end.taken, 0)).swap(end.queue);
      }
    }
    received(end.other, bytes);
    next = ends_.upper_bound(id);
  }
}

}  // namespace raregistry::registry
