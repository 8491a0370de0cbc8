#include "registry/meters/node_meter.h"

#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "registry/meters/caller_reports.h"
#include "registry/meters/client_meter.h"
#include "registry/meters/host_reports.h"
#include "registry/meters/hostless_types.h"
#include "registry/meters/link_meter.h"
#include "registry/meters/log_meter.h"
#include "registry/meters/missing_names.h"
#include "registry/meters/program_meter.h"
#include "registry/meters/queue_meter.h"
#include "registry/meters/restart_meter.h"
#include "registry/meters/upkeep_meter.h"
#include "registry/protocol/counters.h"
#include "registry/protocol/forwarded.h"

namespace raregistry::registry {
namespace {

using raft::Duration;
using raft::Time;

constexpr Duration kMeterWindow = raft::Millis(5'000);
// Reports are not part of a turn's budget, so viewers share them for this long.
constexpr Duration kReportReuse = raft::Millis(500);
// For the same reason, further viewers in a turn get only the worst hosts.
constexpr size_t kTurnReportBytesMax = 1 << 20;
constexpr int kBriefHostsMax = 2;
constexpr size_t kNodeRowsMax = 20;

void AddMemory(const Node& node, top::NodeReport* out) {
  const StateMachine& state = node.state();
  out->set_state_bytes(state.memory());
  if (node.least_memory() != UINT64_MAX) {
    out->set_state_bytes_max(node.least_memory() / 2);
  }
  std::multimap<uint64_t, top::RegistryMemory, std::greater<>> largest;
  for (const auto& [type, registry] : state.registries()) {
    const uint64_t names = StateMachine::MemoryOfNames(registry);
    const uint64_t records = state.records().RecordBytesOf(type);
    const uint64_t messages =
        state.messages().TotalsOf(type, node.cluster_time()).bytes;
    const uint64_t sum = names + records + messages;
    if (sum == 0 || registry.dropped() != Revision()) continue;
    if (largest.size() == kNodeRowsMax) {
      if (sum <= largest.rbegin()->first) continue;
      largest.erase(--largest.end());
    }
    auto& row = largest.emplace(sum, top::RegistryMemory())->second;
    row.set_name(registry.name());
    row.set_name_bytes(names);
    row.set_record_bytes(records);
    row.set_message_bytes(messages);
  }
  for (auto& [sum, row] : largest) *out->add_registries() = std::move(row);
}

// Removes the text that needs the `cluster` permission.
void Redact(const StateMachine& state, top::NodeReport* out) {
  out->set_redacted(true);
  HostReports::Redact(state, out);
  for (top::MessageTrouble& one : *out->mutable_upkeep()->mutable_messages()) {
    one.clear_type();
    one.clear_error();
  }
  for (top::ClientLoad& client : *out->mutable_clients()) {
    client.clear_name();
    client.clear_account();
    client.clear_address();
  }
  for (top::RegistryMemory& row : *out->mutable_registries()) row.clear_name();
  for (top::FailingRequests& row : *out->mutable_failing()) {
    row.clear_client();
    row.clear_account();
    row.clear_detail();
    if (row.has_name()) row.set_name("");
  }
  for (top::LostProgram& row : *out->mutable_lost_programs()) row.clear_name();
  out->clear_expiring_names();
  for (const top::LockQueue& row :
       std::exchange(*out->mutable_lock_queues(), {})) {
    if (!row.stuck()) continue;
    top::LockQueue* kept = out->add_lock_queues();
    kept->set_waiters(row.waiters());
    kept->set_held_micros(row.held_micros());
    kept->set_stuck(true);
  }
}

class WindowedMeter final : public NodeMeter {
 public:
  WindowedMeter(const Node* node, Sources sources, Time now)
      : node_(*node),
        sources_(std::move(sources)),
        now_(now),
        window_begun_(now),
        clients_(node, now),
        log_(node, sources_.syncs),
        links_(&node->raft()),
        restarts_(&node->raft(), sources_.crashes, now),
        programs_(node),
        missing_(node) {}

  void OnConnected(ConnectionId client, std::string_view name) override {
    const bool has_address = sources_.address_of && !IsForwarded(client);
    clients_.OnConnected(client, name,
                         has_address ? sources_.address_of(client) : "");
  }
  void OnTurnedAway(std::string_view name) override {
    clients_.OnRejected(top::FailingRequests::CONNECTIONS, name, 1);
  }
  void OnClosed(ConnectionId client) override { clients_.OnClosed(client); }
  void OnRequest(ClientReceived* received) override {
    const ConnectionId client = received->connection;
    ClientMeter::Connection* const from = clients_.OnRequest(*received);
    if (const auto* read = std::get_if<ReadRequest>(&received->request.body)) {
      missing_.OnRead(client, read->operation, now_);
      const auto* lookup = std::get_if<Lookup>(&read->operation);
      // Several status pages together would poll as fast as a caller.
      if (lookup != nullptr && lookup->key == kActorHostsKey &&
          from != nullptr && from->kind == ClientMeter::Kind::kDirect) {
        hostless_.OnLookup(lookup->registry, node_.state(), now_);
      }
      return;
    }
    const auto* alive = std::get_if<KeepAliveRequest>(&received->request.body);
    if (alive != nullptr && from != nullptr &&
        from->renewed != alive->session &&
        programs_.OnKeepAlive(*alive, now_)) {
      from->renewed = alive->session;
    }
    auto* status = std::get_if<StatusRequest>(&received->request.body);
    if (status != nullptr && !status->caller_report.empty()) {
      OnCallerReport(client, std::exchange(status->caller_report, {}));
    }
    if (status != nullptr && !status->host_report.empty()) {
      OnHostReport(client, std::exchange(status->host_report, {}));
    }
  }
  void OnResponse(const Reply& reply) override {
    clients_.OnResponse(reply);
    const auto* result = std::get_if<CommandReply>(&reply.response.body);
    if (result != nullptr && result->error == Error::kNotFound &&
        result->detail == "session") {
      programs_.OnNoSession(result->revision);
    }
  }
  void OnPeerHello(raft::NodeId peer, uint64_t boot,
                   std::string_view release) override {
    restarts_.OnPeerHello(peer, boot, release, now_);
  }
  void AddPeerReleases(StatusReply* status) const override {
    restarts_.AddPeerReleases(status);
  }
  void OnInvalidFrame(raft::FrameError error) override {
    invalid_frames_[error] = now_;
  }
  void OnVoteRequest(const raft::VoteRequest& request) override {
    restarts_.OnVoteRequest(request);
  }
  void AddTo(const Event& request, StatusReply* status) override {
    for (const auto& [error, at] : invalid_frames_) {
      AddCounter(status, counters::kFramesQuiet,
                 (now_ - at).value() / 1'000'000, ToString(error));
    }
    const auto* received = std::get_if<ClientReceived>(&request);
    if (received == nullptr) return;
    const auto* asked = std::get_if<StatusRequest>(&received->request.body);
    if (asked == nullptr || !asked->top) return;
    const bool detailed = node_.Allows(received->connection, {Right::kCluster});
    auto& [until, whole, brief] = detailed ? detailed_ : redacted_;
    if (now_ >= until) {
      top::NodeReport report = Report();
      if (!detailed) Redact(node_.state(), &report);
      whole = report.SerializeAsString();
      while (report.hosts_size() > kBriefHostsMax) {
        report.mutable_hosts()->RemoveLast();
        report.set_hosts_omitted(report.hosts_omitted() + 1);
      }
      while (report.callers_size() > kBriefHostsMax) {
        report.mutable_callers()->RemoveLast();
      }
      brief = report.SerializeAsString();
      until = now_ + kReportReuse;
    }
    status->top = turn_bytes_ < kTurnReportBytesMax ? whole : brief;
    turn_bytes_ += status->top.size();
  }

  void OnTurnEnd(Time now) override {
    now_ = now;
    turn_bytes_ = 0;
    upkeep_.OnTurnEnd(node_.raft(), now);
    log_.OnTurnEnd(now);
    links_.OnTurnEnd(now);
    restarts_.OnTurnEnd(now);
    programs_.OnTurnEnd();
    if (now >= next_second_) OnSecond();
  }
  void Add(const LostSessions& lost) override {
    for (const SessionDeparture& one : lost.listed) programs_.OnLost(one, now_);
  }
  void Add(const HttpLoad& load) override { clients_.Add(load); }
  size_t entries() const override { return clients_.size() + hosts_.size(); }

 private:
  struct EncodedReport {
    Time reused_until;
    std::string whole;
    std::string brief;
  };

  // Node::MayRenew checks this only at the leader.
  bool Owns(ConnectionId client, SessionId session) const {
    const Accounts& accounts = node_.state().accounts();
    const auto account = accounts.FindNamed(node_.AccountOf(client));
    return (account && accounts.at(*account).sessions.contains(session)) ||
           node_.state().MayRenew(/*by=*/Revision(), session);
  }

  void OnCallerReport(ConnectionId client, const std::string& bytes) {
    std::optional<top::CallerReport> report = CallerReports::Parse(bytes);
    if (!report.has_value()) return;
    CallerReports::Attribute(node_, client, clients_.NameOf(client), &*report);
    callers_.Add(client, *std::move(report), now_);
  }

  void OnHostReport(ConnectionId client, const std::string& bytes) {
    std::optional<top::HostReport> report = HostReports::Parse(bytes);
    if (!report.has_value()) return;
    const std::string hosts = report->type() + std::string(kActorHostsSuffix);
    const SessionId session(report->session());
    if (node_.state().FindRegistry(hosts) != nullptr &&
        node_.state().HasSession(session) && Owns(client, session) &&
        node_.Allows(client,
                     {Right::kWrite, hosts, KeyRange::OfKey(kActorHostsKey)})) {
      hosts_.Add(*std::move(report), now_);
    }
  }

  void CountRejections() {
    if (!sources_.rejections) return;
    // New certificates restart their count.
    const auto count = [this](FailureCause cause, uint64_t was, uint64_t is) {
      if (is > was) clients_.OnRejected(cause, "", is - was);
    };
    const Rejections before = std::exchange(rejections_, sources_.rejections());
    count(top::FailingRequests::CONNECTIONS, before.at_limit,
          rejections_.at_limit);
    count(top::FailingRequests::CERTIFICATES, before.certificates,
          rejections_.certificates);
  }

  void OnSecond() {
    next_second_ = now_ + raft::kRoundTripInterval;
    CountRejections();
    clients_.OnSecond(now_);
    log_.OnSecond(now_);
    links_.OnSecond(now_);
    restarts_.OnSecond(now_);
    programs_.OnSecond(now_);
    missing_.OnSecond(clients_, now_);
    queues_.OnSecond(node_, now_);
    if (now_ - window_begun_ < kMeterWindow) return;
    window_begun_ = now_;
    clients_.BeginWindow(now_);
    log_.BeginWindow();
    Expire();
  }

  void Expire() {
    hosts_.Expire(node_.state(), now_);
    callers_.Expire(now_);
    hostless_.Expire(node_.state(), now_);
  }

  top::NodeReport Report() {
    Expire();
    top::NodeReport out;
    clients_.AddTo(now_, &out);
    missing_.AddTo(&out);
    log_.AddTo(now_, &out);
    links_.AddTo(&out);
    restarts_.AddTo(now_, &out);
    programs_.AddTo(now_, &out);
    queues_.AddTo(node_.state(), now_, &out);
    hosts_.AddTo(node_.state(), now_, &out, node_.cluster_time());
    callers_.AddTo(now_, &out);
    hostless_.AddTo(node_, &out);
    AddMemory(node_, &out);
    upkeep_.AddTo(node_, now_, out.mutable_upkeep());
    if (sources_.upkeep) sources_.upkeep(out.mutable_upkeep());
    return out;
  }

  const Node& node_;
  const Sources sources_;
  Time now_;  // the end of the last turn
  Time next_second_;
  Time window_begun_;
  size_t turn_bytes_ = 0;
  Rejections rejections_;
  std::map<raft::FrameError, Time> invalid_frames_;  // the last of each kind
  ClientMeter clients_;
  LogMeter log_;
  LinkMeter links_;
  RestartMeter restarts_;
  ProgramMeter programs_;
  MissingNames missing_;
  QueueMeter queues_;
  HostReports hosts_;
  CallerReports callers_;
  HostlessTypes hostless_;
  UpkeepMeter upkeep_{now_};
  EncodedReport detailed_;
  EncodedReport redacted_;
};

}  // namespace

std::unique_ptr<NodeMeter> NodeMeter::Create(const Node* node, Sources sources,
                                             raft::Time now) {
  return std::make_unique<WindowedMeter>(node, std::move(sources), now);
}

}  // namespace raregistry::registry
