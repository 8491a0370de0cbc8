#include "net/http/connection_slots.h"

namespace raregistry::net {

using registry::ConnectionId;

void ConnectionSlots::Take(ConnectionId connection, std::string host) {
  ++hosts_[host].connections;
  taken_.emplace(connection, Taken{.host = std::move(host)});
}

void ConnectionSlots::Leave(ConnectionId connection) {
  const auto found = taken_.find(connection);
  if (found == taken_.end()) return;
  Busy(connection);
  const auto host = hosts_.find(found->second.host);
  if (--host->second.connections == 0) hosts_.erase(host);
  taken_.erase(found);
}

void ConnectionSlots::Idle(ConnectionId connection, raft::Time since) {
  Busy(connection);
  const auto found = taken_.find(connection);
  if (found == taken_.end()) return;
  found->second.idle_since = since;
  hosts_[found->second.host].idle.emplace(since, connection);
}

void ConnectionSlots::Busy(ConnectionId connection) {
  const auto found = taken_.find(connection);
  if (found == taken_.end() || !found->second.idle_since.has_value()) return;
  hosts_[found->second.host].idle.erase(
      {*found->second.idle_since, connection});
  found->second.idle_since.reset();
}

std::optional<ConnectionId> ConnectionSlots::ChooseConnectionToClose() const {
  const Host* most = nullptr;
  for (const auto& [name, host] : hosts_) {
    if (host.idle.empty()) continue;
    if (most == nullptr || host.connections > most->connections) most = &host;
  }
  if (most == nullptr) return std::nullopt;
  return most->idle.begin()->second;
}

}  // namespace raregistry::net
