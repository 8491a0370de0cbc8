// ServedReplica connects the replica to the event loop. It checks incoming
// connections, and reports the node's state to the HTTP front. Once the server
// stops listening, the node receives nothing new and only finishes the work it
// has begun.
#ifndef RAREGISTRY_NET_SERVER_SERVED_REPLICA_H_
#define RAREGISTRY_NET_SERVER_SERVED_REPLICA_H_

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "net/http/front.h"
#include "net/runtime/event_loop.h"
#include "net/runtime/tcp_transport.h"
#include "net/server/archive_thread.h"
#include "net/server/cluster_logger.h"
#include "net/server/health_monitor.h"
#include "net/server/hidden_secrets.h"
#include "net/server/member_meter.h"
#include "net/server/peer_guard.h"
#include "net/server/server_gates.h"
#include "net/server/trace_file.h"
#include "net/server/wall_clock.h"
#include "raft/founding/enrollment.h"
#include "registry/meters/node_meter.h"
#include "registry/replica/replica.h"

namespace raregistry::net {

class ServedReplica : public TurnHandler {
 public:
  void Serve(registry::Replica* replica, ClusterLogger* logger,
             TraceFile* trace, ArchiveThread* past) {
    replica_ = replica;
    logger_ = logger;
    trace_ = trace;
    past_ = past;
    health_ = std::make_unique<HealthMonitor>(&replica->node());
  }
  // Starts the measurements for `registryctl top`. Call this after Serve.
  void Measure(const TcpTransport* transport, const DurationHistogram* syncs,
               const std::unique_ptr<ServerGates>* gates,
               std::vector<raft::Time> crashes);
  void StopListening() { listening_ = false; }
  void GuardPeers(TcpTransport* transport, const TlsSettings& settings,
                  const Log& log) {
    guarded_ = transport;
    peers_.Configure(transport, settings, log);
  }
  void HideSecrets(const TcpTransport* transport, raft::Duration handshake) {
    transport_ = transport;
    handshake_ = handshake;
  }
  // `gates` is a pointer because a reload may replace the gates.
  void ShowTo(HttpFront* front, const std::unique_ptr<ServerGates>* gates) {
    front_ = front;
    gates_ = gates;
    SetTellAt();
  }
  void SayAlive(std::function<void()> alive) {
    alive_ = std::move(alive);
    SetTellAt();
  }
  void ReportReadiness(std::function<void(bool)> on_ready) {
    on_ready_ = std::move(on_ready);
  }
  void SetConfigCurrent(bool current) { config_current_ = current; }
  void AddHealthTo(registry::StatusReply* status) const;
  void AddTimesTo(registry::ReadReply* reply) { health_->AddTimes(reply); }
  void Hear(const registry::Event& event, const registry::Effects& effects) {
    health_->OnEvent(event, turn_begun_);
    if (front_ != nullptr) meter_.Hear(effects);
  }
  void TellThatItStops() {
    stopping_ = true;
    if (front_ != nullptr) Tell();
  }

  void OnTime(raft::Time now) override {
    turn_begun_ = now;
    replica_->OnTime(now);
    wall_clock_.Feed(replica_, now);
  }
  void OnAccepted(registry::ConnectionId connection,
                  registry::Listener listener) override {
    if (!listening_) return;
    if (listener == registry::Listener::kPeer) {
      peers_.Watch(connection);
    } else {
      guarded_->GiveUpAfter(connection, kClientPauseMaxMs);
    }
    secrets_.Watch(connection, listener, turn_begun_ + handshake_ + handshake_);
    replica_->OnAccepted(connection, listener);
  }
  void OnOpened(registry::ConnectionId connection) override {
    if (!listening_) return;
    guarded_->LimitUnsent(connection, registry::PeerOutput::kKernelBytesMin);
    replica_->OnOpened(connection);
  }
  void OnBytes(registry::ConnectionId connection,
               std::string_view bytes) override {
    if (!listening_) return;
    if (!peers_.Allows(connection, bytes, replica_->node().raft(),
                       replica_->founding_id())) {
      return Disconnect(connection);
    }
    if (!secrets_.Watches(connection)) {
      return replica_->OnBytes(connection, bytes);
    }
    const std::string shown = secrets_.Pass(connection, bytes, *transport_);
    if (!shown.empty()) replica_->OnBytes(connection, shown);
  }
  void OnClosed(registry::ConnectionId connection) override {
    peers_.Forget(connection);
    secrets_.Forget(connection);
    if (listening_) replica_->OnClosed(connection);
  }
  void OnEnded(registry::ConnectionId connection) override {
    peers_.Forget(connection);
    secrets_.Forget(connection);
    if (listening_) replica_->OnEnded(connection);
  }
  void OnRefused(registry::ConnectionId connection) override {
    if (listening_) replica_->OnRefused(connection);
  }
  void OnTurnEnd() override {
    for (const auto connection : peers_.TakeRefused(replica_->node().raft())) {
      Disconnect(connection);
    }
    replica_->OnTurnEnd();
    LimitKernelQueues();
    health_->OnTurnEnd(turn_begun_);
    past_->OnTurnEnd(replica_->node(), health_->UpToDate(turn_begun_),
                     turn_begun_);
    if (on_ready_) {
      const bool ready = leader().valid() && !health_->Behind() &&
                         replica_->node().raft().stall() == raft::Stall::kNone;
      if (std::exchange(ready_, ready) != ready) on_ready_(ready);
    }
    secrets_.ForgetExpired(turn_begun_);
    // Flush now, because the last iterations matter most if the node is killed.
    if (trace_ != nullptr) trace_->Flush();
    const raft::Time now = Now();
    registry::LostSessions lost = replica_->TakeLostSessions();
    top_->Add(lost);
    top_->OnTurnEnd(now);
    if (health_->was_catching_up()) lost = {};  // They ended in the past.
    logger_->Look(replica_, lost, turn_begun_, now);
    if (front_ != nullptr) {
      meter_.OnTurnEnd(replica_->node().raft(), turn_begun_, now);
    }
    const bool has_news =
        front_ != nullptr &&
        (leader() != told_leader_ || version() != told_version_ ||
         AccountsMoved() || health_->Behind() != told_behind_ ||
         founding() != told_founding_);
    if (front_ != nullptr && FrontNeedsAccounts()) {
      tell_at_ = std::min(tell_at_, told_at_ + kTellAtMostEvery);
    }
    if (has_news || now >= tell_at_) {
      if (front_ != nullptr) Tell();
      if (alive_) alive_();
      tell_at_ = Now() + kTellEvery;
    }
  }
  raft::Time NextDeadline() const override {
    return std::min({replica_->NextDeadline(), logger_->NextDeadline(),
                     tell_at_, wall_clock_.NextDeadline(),
                     past_->NextDeadline()});
  }

 private:
  void LimitKernelQueues() {
    const auto& outputs = replica_->peer_outputs();
    std::erase_if(kernel_bytes_, [&](const auto& entry) {
      return !outputs.contains(entry.first);
    });
    for (const auto& [id, output] : outputs) {
      const int bytes = output.KernelBytes();
      if (std::exchange(kernel_bytes_[id], bytes) != bytes) {
        guarded_->LimitUnsent(id, bytes);
      }
    }
  }

  // The transport's usual limit also ends a connection whose reader pauses, as
  // a proxy in front of a slow link does. No name depends on this limit,
  // because a broken connection leaves the decision to the lease (see Links).
  static constexpr unsigned kClientPauseMaxMs = 30'000;
  // How often the figures for load balancers and Prometheus are refreshed.
  static constexpr raft::Duration kTellEvery = raft::Millis(1'000);
  static constexpr raft::Duration kTellAtMostEvery = raft::Millis(20);

  void Disconnect(registry::ConnectionId connection) {
    guarded_->Close(connection);
    OnClosed(connection);
  }
  ListenerFigures ClientFigures() const {
    ListenerFigures figures =
        transport_->FiguresOf(registry::Listener::kClient);
    figures.refused += replica_->clients_refused();
    return figures;
  }
  raft::NodeId leader() const { return replica_->node().raft().leader(); }
  raft::Version version() const { return replica_->node().state().version(); }
  // The cluster that an unenrolled node has seen may have been recovered since.
  raft::FoundingId founding() const {
    return raft::IsUnenrolled(replica_->node().raft().config().self)
               ? raft::FoundingId()
               : replica_->founding_id();
  }
  // The front checks secrets against its copy of the accounts.
  bool FrontNeedsAccounts() const {
    const registry::StateMachine& state = replica_->node().state();
    return state.accounts_changed() > told_applied_ ||
           (front_->AwaitsFigures() && state.applied() > told_applied_);
  }
  // The front decides who may read the status, so it must not lag behind.
  bool AccountsMoved() const {
    const registry::StateMachine& state = replica_->node().state();
    return state.accounts_changed() != told_accounts_ ||
           (told_pending_at_.has_value() &&
            state.applied() > *told_pending_at_);
  }
  static bool PermissionsPending(const registry::StatusReply& status);
  void Tell() {
    told_at_ = Now();
    told_applied_ = replica_->node().state().applied();
    told_leader_ = leader();
    told_version_ = version();
    told_founding_ = founding();
    told_behind_ = health_->Behind();
    const registry::StateMachine& state = replica_->node().state();
    const registry::NodeLoad load = replica_->node().load();
    NodeMetrics figures{
        .status = replica_->Status(),
        .founding = told_founding_,
        .silent_peers = health_->CheckSilentPeers(turn_begun_),
        .registries = state.registry_count(),
        .waiting = state.queued_count(),
        .open_requests = load.commands + load.reads,
        .state_bytes = state.memory(),
        .state_limit_bytes = replica_->node().least_memory() / 2,
        .past_bytes = past_->bytes(),
        .past_coverage = past_->coverage(),
        .messages = state.MessageTotalsByType(replica_->node().cluster_time()),
        .listeners = {{"peer",
                       transport_->FiguresOf(registry::Listener::kPeer)},
                      {"client", ClientFigures()}},
        .config_current = config_current_,
        .tls = (*gates_)->figures(),
        .stopping = stopping_,
        .accounts = Accounts()};
    told_accounts_ = state.accounts_changed();
    told_pending_at_.reset();
    if (PermissionsPending(figures.status)) told_pending_at_ = state.applied();
    AddHealthTo(&figures.status);
    meter_.AddTo(&figures);
    const raft::Raft& raft = replica_->node().raft();
    for (const raft::Peer& peer : raft.peers()) {
      if (const auto time = raft.RoundTripTo(peer)) {
        figures.round_trips.emplace_back(peer.id, *time);
      }
    }
    const registry::HttpLoad http = front_->TakeLoad();
    top_->Add(http);
    logger_->LookAtHttp(http, told_at_);
    front_->Tell(std::move(figures));
  }
  // Copies the accounts without their sessions. There may be a million
  // sessions, and this runs every second on the thread that answers
  // keep-alives.
  std::shared_ptr<const registry::Accounts> Accounts() const {
    const registry::Accounts& all = replica_->node().state().accounts();
    if (all.open()) return nullptr;
    auto rights = std::make_shared<registry::Accounts>();
    all.ForEachAfter("", [&rights](registry::AccountId id,
                                   const registry::Account& account) {
      if (id == registry::AccountId()) {
        rights->Allow(id, account.grants);
      } else {
        rights->Add(id, {.name = account.name,
                         .grants = account.grants,
                         .certificates = account.certificates,
                         .secrets = account.secrets});
      }
      return true;
    });
    return rights;
  }
  void SetTellAt() {
    tell_at_ =
        front_ == nullptr && !alive_ ? raft::Time::Never() : raft::Time(Now());
  }

  registry::Replica* replica_ = nullptr;
  ClusterLogger* logger_ = nullptr;
  TraceFile* trace_ = nullptr;  // null: nothing is recorded
  HttpFront* front_ = nullptr;  // null: HTTP is off
  ArchiveThread* past_ = nullptr;
  MemberMeter meter_;
  std::unique_ptr<registry::NodeMeter> top_;
  std::unique_ptr<HealthMonitor> health_;
  raft::Time turn_begun_;
  WallClock wall_clock_;
  const std::unique_ptr<ServerGates>* gates_ = nullptr;
  bool config_current_ = true;
  TcpTransport* guarded_ = nullptr;
  std::map<registry::ConnectionId, int> kernel_bytes_;  // as last set
  PeerGuard peers_;
  const TcpTransport* transport_ = nullptr;
  HiddenSecrets secrets_;
  raft::Duration handshake_;
  std::function<void()> alive_;
  std::function<void(bool)> on_ready_;
  bool ready_ = false;
  raft::Time tell_at_ = raft::Time::Never();
  raft::Time told_at_;
  registry::Revision told_applied_;
  raft::NodeId told_leader_;
  raft::Version told_version_;
  raft::FoundingId told_founding_;
  registry::Revision told_accounts_;
  std::optional<raft::Index> told_pending_at_;
  bool told_behind_ = false;
  bool stopping_ = false;
  bool listening_ = true;
};

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_SERVER_SERVED_REPLICA_H_
