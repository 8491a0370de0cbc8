#include "net/http/front.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <thread>
#include <utility>
#include <variant>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "net/client.h"
#include "net/http/calls.h"
#include "net/http/change.h"
#include "net/http/clients.h"
#include "net/http/exchange.h"
#include "net/http/parameters.h"
#include "net/http/places.h"
#include "net/http/request.h"
#include "net/http/routes.h"
#include "net/http/visitors.h"
#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "raft/base/digest.h"

namespace raregistry::net {
namespace {

using registry::ConnectionId;

// From the first byte of a request to the end of its header; from there to the
// end of its body; and without any, which is longer than load balancers keep a
// connection.
constexpr raft::Duration kRequestWait = raft::Millis(10'000);
constexpr raft::Duration kBodyWait = raft::Millis(30'000);
constexpr raft::Duration kIdle = raft::Millis(75'000);
// For a client that was told that the connection ends here.
constexpr raft::Duration kFarewell = raft::Millis(2'000);
constexpr raft::Duration kAgain = raft::Millis(200);
// A client may be gone so long, without a word, before its names are free.
constexpr unsigned kHeldSilenceMs = 3'000;
// Sessions of clients whose numbers are known; without it, a renewal is an
// entry of the log.
constexpr size_t kSessionsKnown = 100'000;
// A client that has not read so much gets nothing more until it has. A stream
// keeps its place meanwhile.
constexpr size_t kUnreadMax = 64 << 10;
constexpr raft::Duration kUnreadPause = raft::Millis(20);
// Messages longer than a value, at once: anybody may begin one.
constexpr size_t kLongBodiesMax = 128;
// Beyond the bound, for health checks: one that is refused costs a member its
// life.
constexpr size_t kPlacesForHealth = 64;

RequestKind KindOfRequest(const HttpRequest& request,
                          const HttpTarget& target) {
  if (request.method != "GET" && request.method != "HEAD") {
    return RequestKind::kWrite;
  }
  return target.parameters.contains("max_age") ||
                 target.parameters.contains("at_least")
             ? RequestKind::kStaleRead
             : RequestKind::kRead;
}

std::string_view WhyRefused(int status) {
  return status == 413 ? "a value has 64 KiB at most, a message 1,000,000 bytes"
         : status == 431 ? "the header has 16 KiB at most"
                         : "this is no request that HTTP/1.1 knows";
}

bool Passes(const std::string& path) {
  return path == "livez" || path == "readyz" || path == "metrics";
}

}  // namespace

class HttpFront::Impl : public TurnHandler {
 public:
  explicit Impl(const HttpFrontOptions& options)
      : options_(options),
        transport_(&loop_, {.accepted_clients_max =
                                options.connections_max + kPlacesForHealth,
                            .unacknowledged_ms_max = 30'000,
                            .resets = false,
                            .gates = {.clients = options.door.gate}}),
        clients_(&loop_, ClientOptionsOf(options), options.door.to_members),
        calls_(options.endpoints, options.door.folder),
        places_(options.connections_max),
        now_(Now()),
        self_(options.data_dir, options.release, options.syncs, now_) {}

  absl::Status Listen() {
    absl::StatusOr<std::string> taken =
        transport_.Bind(options_.listen, registry::Listener::kClient);
    if (!taken.ok()) return taken.status();
    address_ = *std::move(taken);
    return transport_.Start(this);
  }
  void Run() {
    thread_ = std::thread([this] {
      loop_.RunUntil([this] {
        clients_.Sweep();
        return false;
      });
    });
  }
  void Stop() {
    loop_.Stop();
    thread_.join();
  }
  void Tell(MemberFigures figures) {
    loop_.Post([this, figures = std::move(figures)]() mutable {
      ListenerFigures own = transport_.FiguresOf(registry::Listener::kClient);
      own.refused += turned_away_;
      figures.listeners.emplace_back("http", own);
      self_.Hear(std::move(figures), now_);
    });
  }
  void SetHosts(std::vector<std::string> hosts) {
    loop_.Post([this, hosts = std::move(hosts)]() mutable {
      options_.hosts = std::move(hosts);
    });
  }
  void SetDoor(const HttpDoor& door) {
    loop_.Post([this, door] {
      options_.door = door;
      transport_.SetGates({.clients = door.gate});
      clients_.SetGate(door.to_members);
      calls_.SetTls(door.folder);
    });
  }
  const std::string& address() const { return address_; }

  void OnTime(raft::Time now) override {
    now_ = now;
    while (!deadlines_.empty() && deadlines_.begin()->first <= now_) {
      const ConnectionId id = deadlines_.begin()->second;
      Connection& connection = connections_.at(id);
      if (!std::exchange(connection.pauses, false)) {
        End(id);
        continue;
      }
      SetDeadline(id, &connection, raft::Time::Never());
      if (connection.busy()) {
        Ask(id, &connection);
      } else {
        SetDeadline(id, &connection, now_ + kRequestWait);
        ReadOn(id);
      }
    }
    while (!ends_.empty() && ends_.begin()->first <= now_) {
      const SessionEnd end = std::move(ends_.begin()->second);
      ends_.erase(ends_.begin());
      DoEnd(end);
    }
  }
  void OnAccepted(ConnectionId id, registry::Listener) override {
    Connection& connection = connections_[id];
    connection.who = transport_.WhoIs(id);
    SetDeadline(id, &connection, now_ + kRequestWait);
    places_.Take(id, connection.who.host);
    places_.Idle(id, now_);
    if (!places_.full()) return;
    const std::optional<ConnectionId> leaves = places_.WhoCanGo();
    if (leaves.has_value() && *leaves != id) End(*leaves);
  }
  void OnOpened(ConnectionId) override {}
  void OnBytes(ConnectionId id, std::string_view bytes) override {
    const auto found = connections_.find(id);
    if (found == connections_.end() || found->second.last) return;
    // Whoever holds a name by the connection has nothing more to say.
    if (found->second.streams) return;
    Connection& connection = found->second;
    places_.Busy(id);
    const bool reads = !connection.busy() && !connection.pauses;
    if (reads && !connection.reader.in_request()) {
      SetDeadline(id, &connection, now_ + kRequestWait);
    }
    connection.reader.Feed(bytes);
    if (reads) return ReadOn(id);
    // While a request waits for its answer, others may stand behind it, but not
    // any number of them.
    if (connection.reader.buffered() >
        kHttpHeaderBytesMax + kHttpBodyBytesMax) {
      End(id);
    }
  }
  void OnClosed(ConnectionId id) override { Forget(id); }
  // So ends the connection of a program that is no more. A living one may have
  // lost it, and comes back with its session: then the lease decides.
  void OnEnded(ConnectionId id) override {
    const auto found = connections_.find(id);
    if (found != connections_.end()) found->second.ended = true;
    Forget(id);
  }
  void OnTurnEnd() override {}
  raft::Time NextDeadline() const override {
    return std::min(
        deadlines_.empty() ? raft::Time::Never() : deadlines_.begin()->first,
        ends_.empty() ? raft::Time::Never() : ends_.begin()->first);
  }

 private:
  struct Connection {
    OtherSide who;
    std::string secret;  // of the request under way
    RequestReader reader;
    raft::Time deadline = raft::Time::Never();
    std::unique_ptr<HttpExchange> exchange;  // under way
    HttpChange* change = nullptr;            // ... if it is one
    uint64_t asked = 0;    // its number; answers of others are late
    bool pauses = false;   // until its deadline
    bool streams = false;  // the answer has begun, and goes on
    raft::Time begun;
    RequestKind kind = RequestKind::kRead;
    bool keep_alive = true;
    bool with_body = true;
    bool last = false;   // nothing is read any more
    bool ended = false;  // by the client's side
    bool calls = false;  // a server, whose reply comes from another thread

    bool busy() const { return exchange != nullptr || calls; }
  };

  // The end of a session whose connection has closed.
  struct SessionEnd {
    std::string secret;
    registry::Operation operation;
    raft::Time until;  // then its lease has ended it
  };

  static registry::ClientOptions ClientOptionsOf(
      const HttpFrontOptions& options) {
    registry::ClientOptions client;
    client.endpoints = options.endpoints;
    client.open_session = false;
    // Of all connections together.
    client.in_flight_max = 512;
    client.waiting_max = 2 * options.connections_max;
    return client;
  }

  void SetDeadline(ConnectionId id, Connection* connection, raft::Time at) {
    deadlines_.erase({connection->deadline, id});
    connection->deadline = at;
    if (at != raft::Time::Never()) deadlines_.emplace(at, id);
  }
  void Forget(ConnectionId id) {
    const auto found = connections_.find(id);
    if (found == connections_.end()) return;
    SetDeadline(id, &found->second, raft::Time::Never());
    const HttpChange* change = found->second.change;
    if (change != nullptr && (found->second.ended || change->name().empty())) {
      EndSessionOf(found->second.secret, *change);
    }
    connections_.erase(found);
    places_.Leave(id);
    long_bodies_.erase(id);
  }
  void EndSessionOf(const std::string& secret, const HttpChange& change) {
    if (auto end = change.AtEnd()) {
      ends_.emplace(now_ + end->after,
                    SessionEnd{secret, std::move(end->operation),
                               now_ + end->after + end->matters});
    }
  }
  // Until it is done, or has happened by itself: nobody is there to ask again.
  void DoEnd(const SessionEnd& end) {
    clients_.Start(
        end.secret, /*in_session=*/true, end.operation,
        [this, end](const registry::CallResult& result) {
          const bool done =
              std::holds_alternative<registry::CommandReply>(result);
          if (!done && now_ < end.until) ends_.emplace(now_ + kAgain, end);
        },
        kAnswerWait);
  }
  void End(ConnectionId id) {
    transport_.Close(id);
    Forget(id);
  }

  // Else a client that asks and never reads would fill the member's memory. The
  // kernel ends its connection after TcpOptions::unacknowledged_ms_max.
  bool WaitsForReader(ConnectionId id, Connection* connection) {
    if (transport_.Unsent(id) <= kUnreadMax) return false;
    connection->pauses = true;
    SetDeadline(id, connection, now_ + kUnreadPause);
    return true;
  }

  // One request after the other, as they were sent.
  void ReadOn(ConnectionId id) {
    while (true) {
      const auto found = connections_.find(id);
      if (found == connections_.end() || found->second.last ||
          found->second.busy()) {
        return;
      }
      Connection* connection = &found->second;
      if (connection->reader.buffered() > 0 && WaitsForReader(id, connection)) {
        return;
      }
      HttpRequest request;
      const bool was_in_body = connection->reader.in_body();
      switch (connection->reader.Next(&request)) {
        case RequestReader::Result::kNeedMore:
          if (connection->reader.body_bytes() > kHttpBodyBytesMax &&
              long_bodies_.insert(id).second &&
              long_bodies_.size() > kLongBodiesMax) {
            connection->keep_alive = false;
            return Answer(id, connection,
                          ErrorAnswer(registry::Error::kUnavailable,
                                      "too many long messages are under way"));
          }
          if (!was_in_body && connection->reader.in_body()) {
            SetDeadline(id, connection, now_ + kBodyWait);
          }
          if (connection->reader.TakeContinue()) {
            transport_.Send(id, "HTTP/1.1 100 Continue\r\n\r\n");
          }
          return;
        case RequestReader::Result::kRefused:
          connection->keep_alive = false;
          connection->with_body = true;
          return Answer(id, connection,
                        Refusal(connection->reader.refusal(),
                                WhyRefused(connection->reader.refusal())));
        case RequestReader::Result::kRequest:
          Handle(id, connection, request);
      }
    }
  }

  void Handle(ConnectionId id, Connection* connection,
              const HttpRequest& request) {
    connection->keep_alive = request.keep_alive;
    connection->with_body = request.method != "HEAD";
    connection->begun = now_;
    connection->secret = request.secret;
    const absl::StatusOr<HttpTarget> target = ParseTarget(request.target);
    if (!target.ok()) {
      return Answer(id, connection,
                    Refusal(400, absl::StrCat(target.status().message())));
    }
    const std::string& first = target->path[0];
    if (target->path.size() == 1 && Passes(first)) {
      return Answer(id, connection,
                    first == "livez"    ? self_.Live(now_)
                    : first == "readyz" ? self_.Ready(now_)
                                        : self_.Metrics());
    }
    if (places_.full()) {
      ++turned_away_;
      connection->keep_alive = false;
      return Answer(
          id, connection,
          ErrorAnswer(registry::Error::kUnavailable,
                      "this member has no room for more connections"));
    }
    if (target->path.size() == 2 && first == "errors") {
      return Answer(id, connection, ExplainError(target->path[1]));
    }
    const OtherSide& who = connection->who;
    if (const auto refusal = RefuseStranger(options_.door, who)) {
      return Answer(id, connection, *refusal);
    }
    // No page knows a secret.
    if (const auto refusal =
            RefuseBrowser(options_.hosts, request,
                          who.encrypted || !request.secret.empty())) {
      return Answer(id, connection, *refusal);
    }
    if (target->path == std::vector<std::string>{"v1", "status"} &&
        request.method != "POST") {
      return Answer(id, connection, self_.Status(request.secret));
    }
    if (target->path.size() > 1 && first == "v1" &&
        target->path[1] == "calls") {
      return CallServer(id, connection, request, *target);
    }
    HttpRoute route = RouteOf(request, *target, now_);
    if (route.refusal.has_value()) {
      return Answer(id, connection, *route.refusal);
    }
    if (route.change != nullptr) {
      const auto known = sessions_.find(route.change->name());
      if (known != sessions_.end()) route.change->Meet(known->second);
      route.change->Begin(now_);
    }
    connection->exchange = std::move(route.exchange);
    connection->change = route.change;
    connection->kind = KindOfRequest(request, *target);
    SetDeadline(id, connection, raft::Time::Never());
    Ask(id, connection);
  }

  void CallServer(ConnectionId id, Connection* connection,
                  const HttpRequest& request, const HttpTarget& target) {
    Parameters parameters(&target);
    parameters.Know({"registry", "key"});
    const std::vector<std::string>& path = target.path;
    const std::string* registry = parameters.Text("registry");
    const std::string* key = parameters.Text("key");
    if (registry == nullptr && path.size() > 2) registry = &path[2];
    if (key == nullptr && path.size() > 3) key = &path[3];
    if (request.method != "POST" || registry == nullptr || key == nullptr) {
      parameters.Refuse(
          "a server is called by POST /v1/calls/REGISTRY/KEY; the body is the "
          "message");
    }
    if (parameters.refusal().has_value()) {
      return Answer(id, connection, *parameters.refusal());
    }
    SetDeadline(id, connection, raft::Time::Never());
    connection->calls = true;
    const uint64_t number = connection->asked = ++questions_;
    calls_.Call(
        request.secret, *registry, *key, request.body,
        [=, this](HttpAnswer answer) {
          loop_.Post([this, id, number, answer = std::move(answer)] {
            const auto found = connections_.find(id);
            if (found == connections_.end() || found->second.asked != number) {
              return;
            }
            found->second.calls = false;
            self_.Count(answer.status, std::nullopt);
            Answer(id, &found->second, answer);
            ReadOn(id);
          });
        });
  }

  void Ask(ConnectionId id, Connection* connection) {
    const HttpExchange& exchange = *connection->exchange;
    if (connection->streams && WaitsForReader(id, connection)) return;
    if (exchange.when() > now_) {
      connection->pauses = true;
      return SetDeadline(id, connection, exchange.when());
    }
    const uint64_t number = connection->asked = ++questions_;
    registry::CallBody next = exchange.next();
    const bool in_session = std::holds_alternative<registry::Operation>(next);
    clients_.Start(
        connection->secret, in_session, std::move(next),
        [this, id, number](const registry::CallResult& result) {
          const auto found = connections_.find(id);
          if (found == connections_.end() || found->second.asked != number) {
            return;
          }
          OnResult(id, &found->second, result);
        },
        exchange.timeout());
  }

  void OnResult(ConnectionId id, Connection* connection,
                const registry::CallResult& result) {
    now_ = Now();  // this is a turn of the client: OnTime may be long ago
    HttpExchange& exchange = *connection->exchange;
    const std::optional<HttpAnswer> answer = exchange.Take(result, now_);
    // A browser gives up after any status but 200. That is right for a refusal,
    // and wrong for an outage.
    if (exchange.streams() && !connection->streams &&
        connection->change == nullptr &&
        (!answer.has_value() || answer->status >= 500)) {
      connection->streams = true;
      // Not all clients of a member that dies come back at the same moment.
      const uint64_t retry_ms = 500 + raft::Mix(id.value()) % 2'500;
      transport_.Send(id, absl::StrCat(EncodeStream(options_.node),
                                       "retry: ", retry_ms, "\n\n"));
    }
    if (connection->streams) {
      // What was sent before the outage stays true; the next connection goes
      // on.
      std::string more = exchange.TakeParts();
      if (answer.has_value()) {
        return connection->change != nullptr
                   ? End(id)
                   : EndWith(id, connection, std::move(more));
      }
      if (connection->change != nullptr && !more.empty()) {
        more = EncodeChunk(more);
      }
      if (!more.empty()) transport_.Send(id, std::move(more));
    }
    if (!answer.has_value()) return Ask(id, connection);
    self_.Count(answer->status,
                exchange.waited() ? std::nullopt
                                  : std::optional(now_ - connection->begun),
                connection->kind);
    if (connection->change != nullptr) Remember(*connection->change);
    if (exchange.streams() && connection->change != nullptr) {
      connection->streams = true;
      transport_.GiveUpAfter(id, kHeldSilenceMs);
      transport_.Send(id, EncodeHeld(*answer, options_.node));
      return Ask(id, connection);
    }
    Finish(connection);
    Answer(id, connection, *answer);
    ReadOn(id);
  }

  // The last event of a stream.
  void EndWith(ConnectionId id, Connection* connection, std::string event) {
    if (!event.empty()) transport_.Send(id, std::move(event));
    Finish(connection);
    connection->last = true;
    SetDeadline(id, connection, now_ + kAgain);
  }

  // A refused `hold` leaves a session behind, as the end of its connection
  // does.
  void Finish(Connection* connection) {
    if (connection->change != nullptr) {
      EndSessionOf(connection->secret, *connection->change);
    }
    connection->change = nullptr;
    connection->exchange = nullptr;
  }

  void Remember(const HttpChange& change) {
    if (change.name().empty()) return;
    const std::optional<HttpChange::Session> session = change.session();
    if (!session.has_value()) {
      sessions_.erase(change.name());
      return;
    }
    if (sessions_.size() >= kSessionsKnown) sessions_.clear();
    sessions_[change.name()] = *session;
  }

  void Answer(ConnectionId id, Connection* connection,
              const HttpAnswer& answer) {
    transport_.Send(id, Encode(answer, options_.node, connection->keep_alive,
                               connection->with_body));
    connection->last = !connection->keep_alive;
    if (connection->last) connection->reader = RequestReader();
    long_bodies_.erase(id);
    places_.Idle(id, now_);
    SetDeadline(id, connection,
                now_ + (connection->last                  ? kFarewell
                        : connection->reader.in_request() ? kRequestWait
                                                          : kIdle));
  }

  HttpFrontOptions options_;
  EventLoop loop_;
  TcpTransport transport_;
  HttpClients clients_;
  HttpCalls calls_;
  Places places_;
  raft::Time now_;
  SelfView self_;
  std::string address_;
  std::map<ConnectionId, Connection> connections_;
  std::set<std::pair<raft::Time, ConnectionId>> deadlines_;
  std::set<ConnectionId> long_bodies_;
  uint64_t questions_ = 0;
  uint64_t turned_away_ = 0;  // for want of a place
  absl::flat_hash_map<std::string, HttpChange::Session> sessions_;  // by name
  std::multimap<raft::Time, SessionEnd> ends_;
  std::thread thread_;
};

HttpFront::HttpFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
HttpFront::~HttpFront() { impl_->Stop(); }

absl::StatusOr<std::unique_ptr<HttpFront>> HttpFront::Start(
    const HttpFrontOptions& options) {
  auto impl = std::make_unique<Impl>(options);
  const absl::Status listens = impl->Listen();
  if (!listens.ok()) return listens;
  impl->Run();
  return std::unique_ptr<HttpFront>(new HttpFront(std::move(impl)));
}

const std::string& HttpFront::address() const { return impl_->address(); }
void HttpFront::Tell(MemberFigures figures) { impl_->Tell(std::move(figures)); }
void HttpFront::SetDoor(const HttpDoor& door) { impl_->SetDoor(door); }
void HttpFront::SetHosts(std::vector<std::string> hosts) {
  impl_->SetHosts(std::move(hosts));
}

}  // namespace raregistry::net
