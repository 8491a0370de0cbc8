#include "registry/top/node_meter.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "registry/protocol/forwarded.h"
#include "registry/top/host_reports.h"
#include "registry/top/hostless_types.h"
#include "registry/top/upkeep_meter.h"

namespace raregistry::registry {
namespace {

using raft::Duration;
using raft::Time;

constexpr Duration kMeterWindow = raft::Millis(5'000);
constexpr Duration kUsualRoundTripWindow = raft::Millis(30 * 60'000L);
// Reports are not part of a turn's budget, so viewers share them for this long.
constexpr Duration kReportReuse = raft::Millis(500);
// For the same reason, further viewers in a turn get only the worst hosts.
constexpr size_t kTurnReportBytesMax = 1 << 20;
constexpr int kBriefHostsMax = 2;
constexpr size_t kNodeRowsMax = 20;
// The first byte of a client's key in a Ranking.
constexpr char kDirectClient = 'd';
constexpr char kIndirectClient = 'i';
constexpr char kHttpClient = 'h';

// Times one log entry at a time, from its append until `done` reaches it.
class EntryTimer {
 public:
  void Update(raft::Index last, raft::Index done, Time now,
              NodeMeter::Durations* sum) {
    if (timed_.has_value() && *timed_ <= done) {
      ++sum->count;
      sum->micros += Pending(now);
    }
    if (timed_ <= done || timed_ > last) timed_.reset();
    if (timed_.has_value() || last <= done) return;
    timed_ = last;
    since_ = now;
  }
  uint64_t Pending(Time now) const {
    return timed_.has_value() ? (now - since_).value() : 0;
  }

 private:
  std::optional<raft::Index> timed_;
  Time since_;
};

void SetLatency(NodeMeter::Durations a, NodeMeter::Durations b,
                top::Latency* out) {
  out->set_count(a.count + b.count);
  out->set_mean_micros((a.micros + b.micros) /
                       std::max<uint64_t>(out->count(), 1));
}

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

// Clearing the text instead would keep the unknown fields of a newer host.
top::HostReport FiguresOf(const top::HostReport& report) {
  top::HostReport out;
  out.set_interval_millis(report.interval_millis());
  out.set_troubled(report.troubled());
  out.set_calls_per_second(report.calls_per_second());
  out.set_refused_per_second(report.refused_per_second());
  for (const top::KeyLoad& key : report.keys()) {
    top::KeyLoad* added = out.add_keys();
    added->set_calls_per_second(key.calls_per_second());
    added->set_handler_micros(key.handler_micros());
    added->set_hung_micros(key.hung_micros());
    added->set_wait_micros(key.wait_micros());
  }
  return out;
}

void Redact(const StateMachine& state, top::NodeReport* out) {
  out->set_redacted(true);
  UpkeepMeter::Redact(out->mutable_upkeep());
  for (top::Host& host : *out->mutable_hosts()) {
    const Revision type =
        state.TypeOf(host.type() + std::string(kActorHostsSuffix));
    host.set_type(std::to_string(type.value()));
    host.clear_name();
    if (host.has_report()) *host.mutable_report() = FiguresOf(host.report());
  }
  for (top::ClientLoad& client : *out->mutable_clients()) {
    client.clear_name();
    client.clear_account();
    client.clear_address();
  }
  for (top::RegistryMemory& row : *out->mutable_registries()) row.clear_name();
}

class WindowedMeter final : public NodeMeter {
 public:
  WindowedMeter(const Node* node, Sources sources, Time now)
      : node_(*node), sources_(std::move(sources)), now_(now) {
    previous_.begun = current_.begun = now;
  }

  void OnConnected(ConnectionId client, std::string_view name) override {
    Connection& added = connections_[client];
    if (IsForwarded(client)) {
      added.key = kIndirectClient +
                  ("forwarded by n" + std::to_string(ForwarderOf(client)));
      return;
    }
    if (sources_.address_of) added.address = sources_.address_of(client);
    if (name.empty()) name = added.address;
    added.key = (name == kHttpFrontEndName ? kIndirectClient : kDirectClient) +
                Ranking::Shortened(name.empty() ? "unnamed" : name);
  }
  void OnClosed(ConnectionId client) override {
    auto closed = connections_.extract(client);
    if (!closed.empty()) Rank(client, &closed.mapped());
    last_ = connections_.end();
  }
  void OnRequest(ClientReceived* received) override {
    const ConnectionId client = received->connection;
    if (last_ == connections_.end() || last_->first != client) {
      last_ = connections_.find(client);
    }
    if (last_ != connections_.end()) ++last_->second.requests;
    if (const auto* read = std::get_if<ReadRequest>(&received->request.body)) {
      const auto* lookup = std::get_if<Lookup>(&read->operation);
      // Several status pages together would poll as fast as a caller.
      if (lookup != nullptr && lookup->key == kActorHostsKey &&
          last_ != connections_.end() &&
          last_->second.key[0] == kDirectClient) {
        hostless_.OnLookup(lookup->registry, node_.state(), now_);
      }
      return;
    }
    auto* status = std::get_if<StatusRequest>(&received->request.body);
    if (status != nullptr && !status->host_report.empty()) {
      OnHostReport(client, std::exchange(status->host_report, {}));
    }
  }
  void OnFailure(const Failure& failure) override {
    if (failure.detail == kOverloaded ||
        failure.detail.starts_with(kTooManyRequests)) {
      ++current_.refused;
    }
  }
  void AddTo(const Event& request, StatusReply* status) override {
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
      brief = report.SerializeAsString();
      until = now_ + kReportReuse;
    }
    status->top = turn_bytes_ < kTurnReportBytesMax ? whole : brief;
    turn_bytes_ += status->top.size();
  }

  void OnTurnEnd(Time now) override {
    now_ = now;
    turn_bytes_ = 0;
    const raft::Raft& raft = node_.raft();
    upkeep_.OnTurnEnd(raft, now);
    sync_.Update(raft.last_index(), raft.stable_index(), now, &timed_syncs_);
    if (raft.role() == raft::Role::kLeader) {
      commit_.Update(raft.last_index(), raft.commit(), now, &current_.commits);
    } else {
      commit_ = {};
    }
    if (now < next_sample_) return;
    next_sample_ = now + raft::kRoundTripInterval;
    SampleRoundTrips();
    if (now - current_.begun < kMeterWindow) return;
    Collect();
    previous_ = std::exchange(current_, Window{.begun = now});
  }
  void Add(const HttpLoad& load) override {
    current_.http_requests += load.requests;
    current_.refused += load.refused;
    for (const Ranking::Row& row : load.clients.Top(kNodeRowsMax)) {
      current_.clients.Add(kHttpClient + row.key, row.weight,
                           row.key + ' ' + row.label);
    }
  }
  size_t entries() const override {
    return connections_.size() + hosts_.size();
  }

 private:
  struct Connection {
    uint64_t requests = 0;  // that are not ranked yet
    std::string key;
    std::string address;
  };
  struct EncodedReport {
    Time reused_until;
    std::string whole;
    std::string brief;
  };
  struct Window {
    Time begun;
    uint64_t requests = 0;
    uint64_t http_requests = 0;
    uint64_t refused = 0;
    Durations syncs;
    Durations commits;
    Ranking clients;  // labeled "ADDRESS ACCOUNT"
  };
  // Minima ignore the delays of a busy machine.
  struct RoundTrips {
    std::array<int64_t, 4> recent = {};
    size_t samples = 0;
    std::array<int64_t, 2> usual = {INT64_MAX, INT64_MAX};
    Time usual_until;
  };

  // Node::MayRenew checks this only at the leader.
  bool Owns(ConnectionId client, SessionId session) const {
    const Accounts& accounts = node_.state().accounts();
    const auto account = accounts.FindNamed(node_.AccountOf(client));
    return (account && accounts.at(*account).sessions.contains(session)) ||
           node_.state().MayRenew(/*by=*/Revision(), session);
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

  void SampleRoundTrips() {
    for (const raft::Peer& peer : node_.raft().peers()) {
      RoundTrips& link = links_[peer.id.slot];
      const std::optional<Duration> sample = node_.raft().RoundTripTo(peer);
      if (!sample.has_value()) {
        link.samples = 0;
        continue;
      }
      if (link.samples == 0) link.recent.fill(sample->value());
      link.recent[link.samples++ % link.recent.size()] = sample->value();
      link.usual[0] = std::min(link.usual[0], sample->value());
    }
    for (auto& [slot, link] : links_) {
      if (now_ < link.usual_until) continue;
      link.usual = {INT64_MAX, link.usual[0]};
      link.usual_until = now_ + kUsualRoundTripWindow;
    }
  }

  void Rank(ConnectionId client, Connection* connection) {
    if (connection->requests == 0) return;
    current_.requests += connection->requests;
    current_.clients.Add(connection->key,
                         std::exchange(connection->requests, 0),
                         connection->address + ' ' + node_.AccountOf(client));
  }

  // Brings the current window up to date.
  void Collect() {
    for (auto& [client, connection] : connections_) Rank(client, &connection);
    const Durations syncs = sources_.syncs ? sources_.syncs() : timed_syncs_;
    current_.syncs.count += syncs.count - collected_syncs_.count;
    current_.syncs.micros += syncs.micros - collected_syncs_.micros;
    collected_syncs_ = syncs;
    hosts_.Expire(node_.state(), now_);
    hostless_.Expire(node_.state(), now_);
  }

  float Rate(uint64_t count) const {
    const Duration span = std::max(now_ - previous_.begun, raft::Millis(1'000));
    return static_cast<float>(count) * 1e6F / static_cast<float>(span.value());
  }

  void AddClients(top::NodeReport* out) const {
    std::vector<Ranking::Row> rows = current_.clients.Top(kNodeRowsMax);
    for (Ranking::Row& row : previous_.clients.Top(kNodeRowsMax)) {
      const auto same = std::ranges::find(rows, row.key, &Ranking::Row::key);
      if (same == rows.end()) {
        rows.push_back(std::move(row));
      } else {
        same->weight += row.weight;
      }
    }
    std::ranges::sort(rows, std::greater(), &Ranking::Row::weight);
    rows.resize(std::min(rows.size(), kNodeRowsMax));
    for (const Ranking::Row& row : rows) {
      top::ClientLoad* client = out->add_clients();
      client->set_name(row.key.substr(1));
      client->set_http(row.key[0] == kHttpClient);
      client->set_indirect(row.key[0] == kIndirectClient);
      const size_t space = row.label.find(' ');
      client->set_address(row.label.substr(0, space));
      client->set_account(row.label.substr(space + 1));
      client->set_requests_per_second(Rate(row.weight));
    }
  }

  // A former leader still knows what is usual, which its successor may not.
  void AddLinks(top::NodeReport* out) const {
    for (const auto& [slot, link] : links_) {
      const int64_t usual = std::ranges::min(link.usual);
      if (usual == INT64_MAX) continue;
      top::PeerLink* added = out->add_peers();
      added->set_node(slot);
      added->set_usual_micros(usual);
      // The first response after a reconnection may have waited long.
      if (link.samples < 2) continue;
      for (const raft::Peer& peer : node_.raft().peers()) {
        if (peer.id.slot == slot && node_.raft().RoundTripTo(peer)) {
          added->set_round_trip_micros(std::ranges::min(link.recent));
        }
      }
    }
  }

  top::NodeReport Report() {
    Collect();
    top::NodeReport out;
    SetLatency(previous_.syncs, current_.syncs, out.mutable_sync());
    // A full disk is not a slow one.
    if (node_.room() != Room::kNone) {
      out.set_pending_sync_micros(sync_.Pending(now_));
    }
    out.set_requests_per_second(Rate(previous_.requests + current_.requests));
    out.set_refused_per_second(Rate(previous_.refused + current_.refused));
    out.set_http_requests_per_second(
        Rate(previous_.http_requests + current_.http_requests));
    if (node_.raft().role() == raft::Role::kLeader) {
      SetLatency(previous_.commits, current_.commits, out.mutable_commit());
    }
    AddLinks(&out);
    hosts_.AddTo(node_.state(), now_, &out);
    hostless_.AddTo(node_, &out);
    AddClients(&out);
    AddMemory(node_, &out);
    upkeep_.AddTo(node_, now_, out.mutable_upkeep());
    if (sources_.upkeep) sources_.upkeep(out.mutable_upkeep());
    return out;
  }

  const Node& node_;
  const Sources sources_;
  Time now_;  // the end of the last turn
  Time next_sample_;
  size_t turn_bytes_ = 0;
  std::map<ConnectionId, Connection> connections_;
  // Saves the search for all but the first request of a batch.
  std::map<ConnectionId, Connection>::iterator last_ = connections_.end();
  Window previous_;
  Window current_;
  EntryTimer sync_;
  EntryTimer commit_;
  Durations timed_syncs_;
  Durations collected_syncs_;
  std::map<uint8_t, RoundTrips> links_;  // by node number
  HostReports hosts_;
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
