#include "net/http/front.h"

#include <pthread.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "net/http/access_checks.h"
#include "net/http/admission.h"
#include "net/http/calls.h"
#include "net/http/clients.h"
#include "net/http/cluster_ids.h"
#include "net/http/connections.h"
#include "net/http/dispatcher_host.h"
#include "net/http/header_checks.h"
#include "net/http/http_meter.h"
#include "net/http/local_routes.h"
#include "net/http/member_survey.h"
#include "net/http/subscriptions.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"

namespace raregistry::net {
namespace {

using registry::ConnectionId;
using registry::HttpRequest;
using registry::HttpRequestId;
using registry::HttpResponse;
using registry::HttpTarget;
using registry::MemoryClaim;

// Connections beyond the limit, for health checks: a node that refuses one is
// restarted.
constexpr size_t kPlacesForHealth = 64;
// The client needs the rest of its time for another node.
constexpr raft::Duration kConfirmClusterTimeout = raft::Millis(1'000);
// A client that half-closes right after its request still reads the response.
constexpr raft::Duration kGivesUpAfter = raft::Millis(100);
// However large the machine is, requests and responses get no more than this.
constexpr uint64_t kMessageMemoryMax = 1 << 30;
constexpr uint64_t kCachedSessionBytes = 256;
constexpr uint64_t kOpenConnectionBytes = registry::kIdleConnectionBytes +
                                          registry::kOpenTlsBytes +
                                          registry::kOpenRequestBytes;

struct ActorCall {
  std::string type;
  raft::Time begun;
  bool abandoned = false;
};

TcpOptions TcpOptionsOf(const HttpFrontOptions& options) {
  return {.accepted_clients_max = options.connections_max + kPlacesForHealth,
          .descriptor_max = options.descriptor_max,
          // Renewals are read before uploads, and most of a turn's buffer is
          // left for the responses of the nodes.
          .client_bytes_per_turn = registry::kClientBytesPerTurn,
          .single_requests = true,
          .unacknowledged_ms_max = 30'000,
          .resets = false,
          .half_close = true,
          .detects_proxies = options.detects_proxies,
          .gates = {.clients = options.access.gate}};
}

registry::ClientOptions ClientOptionsOf(const HttpFrontOptions& options,
                                        FrontIds* ids) {
  registry::ClientOptions client;
  client.endpoints = options.endpoints;
  client.bound_to = &ids->relayed;
  client.open_session = false;
  client.read_identities = true;
  client.appends_shortage = true;
  client.is_operator = true;  // The HTTP port has a limit of its own.
  client.name = registry::kHttpFrontEndName;
  // These limits apply to all connections together.
  client.in_flight_max = 512;
  client.waiting_max = 2 * options.connections_max;
  return client;
}

HttpResponse OtherClusterRefusal() {
  return registry::Refusal(
      412,
      "this node belongs to another cluster than Raregistry-Cluster and "
      "Raregistry-Founding name; check the address, and whether the cluster "
      "was recreated");
}

HttpResponse UnconfirmedClusterRefusal(const HttpTarget& target) {
  // After this prefix, clients repeat even a call on another node.
  std::string detail(IsCall(target) ? registry::kNotRelayed : "");
  detail +=
      "this node is empty, and has not reached the expected "
      "cluster";
  return registry::ErrorResponse(registry::Error::kUnavailable, detail);
}

}  // namespace

// Owns the thread and the parts, and passes each request to the part that
// serves it.
class HttpFront::Impl : public TurnHandler, private HttpConnections::Handler {
 public:
  explicit Impl(const HttpFrontOptions& options)
      : options_(options),
        ids_{options.ids, options.ids},
        transport_(&loop_, TcpOptionsOf(options)),
        admission_(
            &loop_, ClientOptionsOf(options, &ids_), options.access.to_members,
            [this](const PendingRequest& request, SecretStatus secret) {
              Serve(request.id, request.received, request.target, request.who,
                    secret);
              if (request.half_closed) OnHalfClose(request.id);
            },
            [this] { transport_.Wake(); }),
        clients_(&loop_, ClientOptionsOf(options, &ids_),
                 options.access.to_members, options.access.folder,
                 &admission_.checks()),
        calls_(&clients_),
        self_(options.data_dir, options.release, options.syncs, Now()),
        survey_(&loop_, &self_, options.access.to_members),
        connections_(&transport_, this, &meter_, options.node, &ids_,
                     options.connections_max),
        dispatcher_(&connections_, &clients_, &self_, options.lease_only,
                    [this] { transport_.Wake(); }),
        subscriptions_(&connections_, &clients_, &calls_, &self_,
                       [this] { transport_.Wake(); }) {
    LimitMemory();
  }

  absl::Status Listen() {
    absl::StatusOr<std::string> taken =
        transport_.Bind(options_.listen, registry::Listener::kClient);
    if (!taken.ok()) return taken.status();
    address_ = *std::move(taken);
    return transport_.Start(this);
  }
  void Run() {
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "rareg-http");
      loop_.RunUntil([this] {
        clients_.Sweep();
        survey_.Sweep();
        ReportFinishedCalls();
        return false;
      });
    });
  }
  void Stop() {
    loop_.Stop();
    thread_.join();
  }
  void FinishCalls(std::function<void()> done) {
    loop_.Post([this, done = std::move(done)]() mutable {
      calls_.RefuseNewCalls();
      subscriptions_.OnNodeStops();
      calls_finished_ = std::move(done);
      finish_calls_by_ = Now() + registry::kCallTimeout;
    });
  }
  void Tell(NodeMetrics figures) {
    loop_.Post([this, figures = std::move(figures)]() mutable {
      ListenerFigures own = transport_.FiguresOf(registry::Listener::kClient);
      meter_.Publish(own.refused + transport_.counters().accept_failed);
      own.refused += turned_away_;
      figures.listeners.emplace_back("http", own);
      figures.denials.wrong_secret += wrong_secrets_;
      admission_.SetAccounts(figures.accounts, figures.status.applied);
      calls_.SetAccounts(figures.accounts);
      SetIds({figures.status.cluster, figures.founding});
      dispatcher_.SetClusterVersion(figures.status.version);
      LimitMemory();
      const auto memory = connections_.MeasureMemory();
      figures.http_bytes = memory.bytes;
      figures.http_limit_bytes = memory.limit;
      figures.http_refusals = memory.refusals;
      self_.Hear(std::move(figures), Now());
    });
  }
  registry::HttpLoad TakeLoad() { return meter_.TakeLoad(); }
  bool AwaitsFigures() const { return admission_.waiting(); }
  void SetHosts(std::vector<std::string> hosts) {
    loop_.Post([this, hosts = std::move(hosts)]() mutable {
      options_.hosts = std::move(hosts);
    });
  }
  void SetAccessPolicy(const HttpAccessPolicy& access) {
    loop_.Post([this, access] {
      options_.access = access;
      transport_.SetGates({.clients = access.gate});
      connections_.AbortRequests([&access](const OtherSide& who) {
        return RefuseUnauthenticated(access, who).has_value();
      });
      transport_.Wake();
      admission_.SetGate(access.to_members);
      survey_.SetGate(access.to_members);
      clients_.SetTls(access.to_members, access.folder);
    });
  }
  const std::string& address() const { return address_; }

  void OnTime(raft::Time now) override {
    meter_.OnTime(now);
    connections_.OnTime(now);
    admission_.OnTime();
    dispatcher_.OnTime();
    subscriptions_.OnTime();
  }
  void OnAccepted(ConnectionId id, registry::Listener) override {
    connections_.OnAccepted(id);
  }
  void OnOpened(ConnectionId) override {}
  void OnBytes(ConnectionId id, std::string_view bytes) override {
    connections_.OnBytes(id, bytes);
  }
  void OnEnded(ConnectionId id) override { connections_.OnEnded(id); }
  void OnClosed(ConnectionId id) override { connections_.OnClosed(id); }
  void OnTurnEnd() override { connections_.OnTurnEnd(); }
  raft::Time NextDeadline() const override {
    return std::min({connections_.NextDeadline(), admission_.NextDeadline(),
                     dispatcher_.NextDeadline(), clients_.NextDeadline(),
                     survey_.NextDeadline(), subscriptions_.NextDeadline(),
                     finish_calls_by_});
  }

 private:
  void ReportFinishedCalls() {
    if (calls_finished_ == nullptr) return;
    const bool busy =
        calls_.unfinished() > 0 || connections_.HasUnsentResponse();
    if (busy && Now() < finish_calls_by_) return;
    finish_calls_by_ = raft::Time::Never();
    std::exchange(calls_finished_, nullptr)();
  }

  // The cluster clients and the caches of sessions come out of the same memory.
  void LimitMemory() {
    uint64_t all = std::min<uint64_t>(
        options_.memory_bytes,
        kMessageMemoryMax + options_.connections_max * kOpenConnectionBytes);
    // Accounts that are in use must not leave their own requests without room.
    all -= std::min(clients_.LimitMemory(all / 8), all / 2);
    const size_t of_names = dispatcher_.cached_sessions();
    const size_t of_calls = calls_.cached_sessions();
    size_t cached = of_names + of_calls;
    const size_t allowed = connections_.CacheLimit(all) / kCachedSessionBytes;
    if (cached > allowed) {
      const size_t for_calls = of_calls * allowed / cached;
      calls_.TrimSessions(for_calls);
      dispatcher_.TrimSessions(allowed - for_calls);
      cached = allowed;
    }
    connections_.SetMemoryLimit(all - cached * kCachedSessionBytes);
  }

  MemoryClaim ClaimOf(const ReceivedRequest& header, size_t body_bytes,
                      const OtherSide& who) const override {
    std::string_view account;
    if (admission_.StatusOf(header.request.secret, &account) !=
        SecretStatus::kAccount) {
      account = "";
    }
    const auto target = registry::ParseTarget(header.request.target);
    return {PayerOf(account, who.host),
            target.ok() ? KindOfClaim(header.request, *target, body_bytes)
                        : MemoryClaim::Kind::kOther};
  }

  void OnRequest(HttpRequestId id, const ReceivedRequest& received,
                 const OtherSide& who) override {
    const HttpRequest& request = received.request;
    const auto target = registry::RenewalOfHold(request);
    if (!target.has_value() ||
        connections_.HasRoomForHold(
            id, ClaimOf(received, request.body.size(), who), request)) {
      return Route(id, received, who);
    }
    ReceivedRequest renewal = received;
    renewal.request.target = *target;
    renewal.request.body.clear();
    Route(id, renewal, who);
  }
  void Route(HttpRequestId id, const ReceivedRequest& received,
             const OtherSide& who) {
    const HttpRequest& request = received.request;
    if (request.method == "OPTIONS" && request.target == "*") {
      return connections_.Respond(id, ServerOptionsResponse());
    }
    const absl::StatusOr<HttpTarget> target =
        registry::ParseTarget(request.target);
    if (!target.ok()) {
      return connections_.Respond(
          id, registry::Refusal(400, absl::StrCat(target.status().message())));
    }
    if (const auto response = ServeHealth(request, *target, self_, Now())) {
      return connections_.Respond(id, *response);
    }
    std::string_view account;
    const SecretStatus secret = admission_.StatusOf(request.secret, &account);
    connections_.SetMetered(
        id, meter_.OnRequest(who.host, account, request.method, *target,
                             connections_.full()));
    if (connections_.full()) {
      ++turned_away_;
      return connections_.RespondAndClose(
          id, registry::ErrorResponse(registry::Error::kUnavailable,
                                      HttpMeter::kNoRoomForConnections));
    }
    const MemoryClaim claim{
        PayerOf(secret == SecretStatus::kAccount ? account : "", who.host),
        KindOfClaim(request, *target, request.body.size())};
    if (!connections_.Admit(id, claim, request)) return;
    if (const auto page = ServeErrorPage(request, *target)) {
      return connections_.Respond(id, *page);
    }
    if (const auto refusal = RefuseUnauthenticated(options_.access, who)) {
      return connections_.Respond(id, *refusal);
    }
    if (!received.expected.Matches(ids_.node)) {
      // A load balancer may send the next connection to the right cluster.
      return connections_.RespondAndClose(id, OtherClusterRefusal());
    }
    if (const auto page = ServeStatusPage(request, *target)) {
      return connections_.Respond(id, *page);
    }
    if (NeedsConfirmation(request, who, secret)) {
      return admission_.Confirm({id, received, *target, who});
    }
    Serve(id, received, *target, who, secret);
  }
  void OnHalfClose(HttpRequestId id) override {
    admission_.OnHalfClose(id);
    const auto unconfirmed = unconfirmed_.find(id);
    if (unconfirmed != unconfirmed_.end()) {
      unconfirmed->second.half_closed = true;
    }
    dispatcher_.OnHalfClose(id);
    NoteCallerLeft(id);
  }
  void OnConnectionLost(HttpRequestId id) override {
    NoteCallerLeft(id);
    admission_.OnConnectionLost(id);
    unconfirmed_.erase(id);
    dispatcher_.OnConnectionLost(id);
    subscriptions_.OnConnectionLost(id);
  }
  void OnReaderCaughtUp(HttpRequestId id) override {
    dispatcher_.OnReaderCaughtUp(id);
    subscriptions_.OnReaderCaughtUp(id);
  }
  void OnStreamRefused(HttpRequestId id, const std::string& detail) override {
    subscriptions_.OnStreamRefused(id, detail);
  }

  void SetIds(const registry::ClusterIds& ids) {
    ids_.node = ids;
    if (ids_.relayed.Adopt(ids)) return;
    // The node was empty, and has joined another cluster than the front used.
    // Sessions and revisions of that cluster mean something else here.
    connections_.AbortRequests([](const OtherSide&) { return true; });
    ids_.relayed = ids;
    clients_.ForgetCluster();
    calls_.ForgetCluster();
    dispatcher_.ForgetCluster();
    transport_.Wake();
  }

  // A node without a founding ID matches any request, but the cluster to which
  // it relays may not. A harmless read reveals that cluster's IDs.
  void ConfirmCluster(PendingRequest request, SecretStatus secret) {
    const HttpRequestId id = request.id;
    const auto on_read = [this, id, secret](const registry::CallResult& read) {
      const auto waiting = unconfirmed_.extract(id);
      if (waiting.empty()) return;
      const PendingRequest& next = waiting.mapped();
      const registry::ClusterIds& expected = next.received.expected;
      // A cluster that release 1.0 created has no founding ID.
      const bool served = std::holds_alternative<registry::ReadReply>(read);
      if (ids_.Confirm(expected) ||
          (served && expected.Matches(ids_.relayed))) {
        Relay(id, next.received.request, next.target, secret);
        if (next.half_closed) OnHalfClose(id);
      } else {
        connections_.RespondAndClose(id,
                                     UnconfirmedClusterRefusal(next.target));
      }
      transport_.Wake();
    };
    clients_.Start(request.received.request.secret, /*in_session=*/false,
                   registry::ReadOperation(registry::ListRegistries{}), on_read,
                   kConfirmClusterTimeout);
    unconfirmed_.emplace(id, std::move(request));
  }

  // Whether an outdated copy of the accounts could cause a wrong refusal.
  bool NeedsConfirmation(const HttpRequest& request, const OtherSide& who,
                         SecretStatus secret) const {
    if (secret == SecretStatus::kUnknown) return admission_.checks().started();
    return secret == SecretStatus::kIgnored &&
           RefuseBrowser(options_.hosts, request, who.encrypted, secret)
               .has_value();
  }

  void Serve(HttpRequestId id, const ReceivedRequest& received,
             const HttpTarget& target, const OtherSide& who,
             SecretStatus secret) {
    const HttpRequest& request = received.request;
    if (const auto response = RespondLocally(received, target, who, secret)) {
      return connections_.Respond(id, *response);
    }
    if (secret == SecretStatus::kWrong) return RefuseSecret(id, target);
    const std::vector<std::string>& path = target.path;
    if (path.size() == 2 && path[0] == "v1" &&
        (path[1] == "cluster" || path[1] == "top")) {
      return SurveyMembers(id, request, path[1] == "top");
    }
    if (!ids_.Confirm(received.expected)) {
      return ConfirmCluster({id, received, target, who}, secret);
    }
    Relay(id, request, target, secret);
  }

  void Relay(HttpRequestId id, const HttpRequest& request,
             const HttpTarget& target, SecretStatus secret) {
    if (IsCall(target)) return CallServer(id, request, target, secret);
    dispatcher_.OnRequest(id, request, target);
  }

  // nullopt: the request needs the cluster.
  std::optional<HttpResponse> RespondLocally(const ReceivedRequest& received,
                                             const HttpTarget& target,
                                             const OtherSide& who,
                                             SecretStatus secret) const {
    const HttpRequest& request = received.request;
    if (auto refusal =
            RefuseBrowser(options_.hosts, request, who.encrypted, secret)) {
      return refusal;
    }
    if (auto refusal = RefuseUnsupportedHeaders(received)) return refusal;
    return ServeDescription(request, target, self_);
  }

  void RefuseSecret(HttpRequestId id, const HttpTarget& target) {
    const auto output = target.parameters.find("output");
    const HttpResponse refusal = registry::ErrorResponse(
        registry::Error::kPermissionDenied, registry::kWrongSecret,
        /*bare=*/output != target.parameters.end() &&
            output->second == "value");
    ++wrong_secrets_;
    self_.Count(refusal.status, std::nullopt);
    connections_.Respond(id, refusal);
  }

  void SurveyMembers(HttpRequestId id, const HttpRequest& request, bool top) {
    if (const auto refusal = RefuseUnlessRead(request)) {
      return connections_.Respond(id, *refusal);
    }
    survey_.Ask(request.secret, top, [this, id](const HttpResponse& response) {
      connections_.Respond(id, response);
      transport_.Wake();  // The survey has a new deadline.
    });
  }

  void NoteCallerLeft(HttpRequestId id) {
    const auto call = actor_calls_.find(id);
    if (call == actor_calls_.end()) return;
    call->second.abandoned |= Now() - call->second.begun >= kGivesUpAfter;
  }

  // Only this node knows of a call that succeeded too late for its caller.
  void EndActorCall(HttpRequestId id, const HttpResponse& response) {
    self_.CountActorCall(response.status);
    const ActorCall call = std::move(actor_calls_.extract(id).mapped());
    if (response.status != 200) return;
    const std::string type = registry::Ranking::Shortened(call.type);
    HttpResponse seen;
    if (call.abandoned) {
      seen.error = registry::Error::kOutcomeUnknown;
      // FORMAT: the check of slow handlers looks for the type at the end.
      seen.cause = "callers give up on their calls to " + type;
    }
    meter_.OnResponse({{"", "", type}, registry::RequestClass::kWrite}, seen);
  }

  void CallServer(HttpRequestId id, const HttpRequest& request,
                  const HttpTarget& target, SecretStatus secret) {
    auto called = ParseCall(request, target, secret == SecretStatus::kAccount);
    if (const auto* refusal = std::get_if<HttpResponse>(&called)) {
      return connections_.Respond(id, *refusal);
    }
    HttpCall& call = std::get<HttpCall>(called);
    if (call.subscribes) return subscriptions_.OnRequest(id, std::move(call));
    const bool to_actor = call.target.method.has_value();
    if (to_actor) actor_calls_[id] = {call.target.registry, Now()};
    connections_.BeginCall(id, /*may_have_effect=*/true);
    calls_.Call(std::move(call),
                [this, id, to_actor](const HttpResponse& response) {
                  connections_.EndCall(id);
                  if (to_actor) EndActorCall(id, response);
                  self_.Count(response.status, std::nullopt);
                  if (calls_.stopping()) {
                    return connections_.RespondAndClose(id, response);
                  }
                  connections_.Respond(id, response);
                  connections_.Shed();
                });
  }

  HttpFrontOptions options_;
  FrontIds ids_;
  EventLoop loop_;
  TcpTransport transport_;
  Admission admission_;
  HttpClients clients_;
  HttpCalls calls_;
  NodeHealth self_;
  MemberSurvey survey_;
  HttpMeter meter_;
  HttpConnections connections_;
  DispatcherHost dispatcher_;
  HttpSubscriptions subscriptions_;
  std::string address_;
  std::map<HttpRequestId, PendingRequest> unconfirmed_;  // see ConfirmCluster
  std::map<HttpRequestId, ActorCall> actor_calls_;
  uint64_t turned_away_ = 0;  // because all places were taken
  uint64_t wrong_secrets_ = 0;
  std::function<void()> calls_finished_;
  raft::Time finish_calls_by_ = raft::Time::Never();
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
void HttpFront::Tell(NodeMetrics figures) { impl_->Tell(std::move(figures)); }
registry::HttpLoad HttpFront::TakeLoad() { return impl_->TakeLoad(); }
bool HttpFront::AwaitsFigures() const { return impl_->AwaitsFigures(); }
void HttpFront::SetAccessPolicy(const HttpAccessPolicy& access) {
  impl_->SetAccessPolicy(access);
}
void HttpFront::FinishCalls(std::function<void()> done) {
  impl_->FinishCalls(std::move(done));
}
void HttpFront::SetHosts(std::vector<std::string> hosts) {
  impl_->SetHosts(std::move(hosts));
}

}  // namespace raregistry::net
