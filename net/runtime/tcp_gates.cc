#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/runtime/tcp_transport_impl.h"
#include "raft/wire/secret.h"

namespace raregistry::net {
namespace {

using registry::Listener;

// How soon a connection ends whose other side is not trusted any more.
constexpr raft::Duration kJudgeEvery = raft::Millis(1'000);
// Members are lost one after the other. All at once would look like a dead
// leader, and cause an election.
constexpr raft::Duration kBetweenPeers = raft::Millis(200);
// Some milliseconds of work, then the others have their turn.
constexpr size_t kJudgedAtOnce = 16;
constexpr raft::Duration kBetweenJudgements = raft::Millis(10);

}  // namespace

Gate* TcpTransport::Impl::GateOf(const Connection& connection) const {
  const std::shared_ptr<Gate>& gate =
      connection.to_program                               ? gates_.programs
      : connection.listening == nullptr                   ? gates_.dialled
      : connection.listening->listener == Listener::kPeer ? gates_.peers
                                                          : gates_.clients;
  return gate.get();
}

// A gate that is replaced may be destroyed before it has answered, so the
// connections that wait for it end.
void TcpTransport::Impl::SetGates(const Gates& gates) {
  std::vector<std::pair<ConnectionPtr, const Gate*>> waiting;
  for (const auto& [id, connection] : connections_) {
    if (connection->at_gate) {
      waiting.emplace_back(connection, GateOf(*connection));
    }
  }
  gates_ = gates;
  for (const auto& [connection, gate] : waiting) {
    if (GateOf(*connection) != gate) Passed(connection->id.value(), Socket());
  }
  judged_ = {};
  judge_at_ = gates_ == Gates() ? raft::Time::Never() : raft::Time();
}

Gate::Done TcpTransport::Impl::PassTo(const ConnectionPtr& connection) {
  connection->given_up = std::make_shared<std::atomic<bool>>(false);
  connection->at_gate = true;
  return [way = way_back_, weak = weak_from_this(),
          id = connection->id.value()](Socket socket) {
    way->Post([weak, id, passed = std::make_shared<Socket>(std::move(socket))] {
      const std::shared_ptr<Impl> self = weak.lock();
      if (self != nullptr) self->Passed(id, std::move(*passed));
    });
  };
}

void TcpTransport::Impl::Passed(uint64_t id, Socket socket) {
  const auto found = connections_.find(id);
  if (shut_down_ || found == connections_.end()) return;
  const ConnectionPtr connection = found->second;
  if (!std::exchange(connection->at_gate, false)) return;
  if (connection->listening != nullptr) {
    unproven_[connection->listening->listener].Remove(id);
  }
  if (socket.is_open() &&
      (!connection->judge_on_entry ||
       GateOf(*connection)->Trusts(socket, connection->address))) {
    return Entered(connection, std::move(socket));
  }
  if (connection->listening != nullptr) return Forget(connection.get());
  ++counters_.dial_failed;
  Broke(connection);
}

// Returns false if every connection of the listener has passed its gate.
bool TcpTransport::Impl::EvictUnproven(Listener listener) {
  const std::optional<uint64_t> victim = unproven_[listener].Victim();
  if (!victim.has_value()) return false;
  const ConnectionPtr connection = connections_.at(*victim);
  GateOf(*connection)->Evict(connection->given_up);
  Forget(connection.get());
  return true;
}

// A judgement looks at signatures: those of 10,000 connections take seconds.
void TcpTransport::Impl::JudgeAgain(raft::Time now) {
  if (const auto editions = Editions(); editions != judged_) {
    judged_ = editions;
    to_judge_.clear();
    for (const auto& [id, connection] : connections_) to_judge_.push_back(id);
  }
  for (size_t i = 0; i < kJudgedAtOnce && !to_judge_.empty(); ++i) {
    const auto found = connections_.find(to_judge_.back());
    to_judge_.pop_back();
    if (found == connections_.end()) continue;
    const ConnectionPtr connection = found->second;
    connection->judge_on_entry = connection->at_gate;
    if (!connection->open) continue;
    Gate* gate = GateOf(*connection);
    if (gate == nullptr ||
        gate->Trusts(connection->socket, connection->address)) {
      continue;
    }
    Broke(connection);
    const bool peer = connection->listening == nullptr ||
                      connection->listening->listener == Listener::kPeer;
    if (peer && gates_.peers != nullptr) {
      judge_at_ = now + kBetweenPeers;
      return;
    }
  }
  judge_at_ = now + (to_judge_.empty() ? kJudgeEvery : kBetweenJudgements);
}

std::array<uint64_t, 4> TcpTransport::Impl::Editions() const {
  const auto of = [](const std::shared_ptr<Gate>& gate) {
    return gate == nullptr ? 0 : gate->edition();
  };
  return {of(gates_.peers), of(gates_.clients), of(gates_.dialled),
          of(gates_.programs)};
}

ListenerFigures TcpTransport::Impl::FiguresOf(Listener listener) const {
  ListenerFigures figures;
  for (const auto& listening : listening_ports_) {
    if (listening->listener == listener) figures.refused += listening->refused;
  }
  for (const auto& [id, connection] : connections_) {
    const ListeningPort* listening = connection->listening;
    if (!connection->open || listening == nullptr ||
        listening->listener != listener) {
      continue;
    }
    ++figures.open;
    figures.plaintext += connection->socket.cipher() == nullptr;
  }
  return figures;
}

OtherSide TcpTransport::Impl::WhoIs(registry::ConnectionId id) const {
  const auto found = connections_.find(id.value());
  if (found == connections_.end()) return {};
  const Socket& socket = found->second->socket;
  const Cipher* cipher = socket.cipher();
  return {.encrypted = cipher != nullptr,
          .certified = cipher != nullptr && cipher->HasCertificate(),
          .local = socket.IsLocal(),
          .host = socket.OtherHost()};
}

bool TcpTransport::Impl::Certifies(registry::ConnectionId id,
                                   const std::string& host) const {
  const auto found = connections_.find(id.value());
  if (found == connections_.end()) return false;
  const Cipher* cipher = found->second->socket.cipher();
  return cipher != nullptr && cipher->Certifies(host);
}

std::vector<std::string> TcpTransport::Impl::NamesOf(
    registry::ConnectionId id) const {
  const auto found = connections_.find(id.value());
  if (found == connections_.end()) return {};
  const Cipher* cipher = found->second->socket.cipher();
  return cipher == nullptr ? std::vector<std::string>() : cipher->Names();
}

bool DetectsProxiesByDefault() {
  // `docker run --env-file` keeps quotation marks.
  const char* const variable = std::getenv("RAREGISTRY_NAME_RELEASE");
  std::string value = variable == nullptr ? "" : variable;
  std::erase_if(value,
                [](char c) { return c <= ' ' || c == '"' || c == '\''; });
  return value != "early";
}

std::string TcpTransport::Impl::SourceOf(registry::ConnectionId id) const {
  const auto found = connections_.find(id.value());
  if (found == connections_.end() || !options_.detects_proxies) return "";
  const Connection& connection = *found->second;
  return connection.socket.EndText(/*own=*/connection.listening == nullptr);
}

std::optional<std::string> TcpTransport::Impl::SecretFor(
    registry::ConnectionId id) const {
  std::string secret = options_.secret ? options_.secret() : "";
  if (secret.empty() || secret == raft::kStayAnonymous) return secret;
  const char* plaintext = std::getenv("RAREGISTRY_PLAINTEXT");
  const OtherSide who = WhoIs(id);
  const bool unheard = who.encrypted || who.local ||
                       (plaintext != nullptr && std::string(plaintext) == "1");
  if (!unheard) return std::nullopt;
  return secret;
}

}  // namespace raregistry::net
