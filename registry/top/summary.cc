#include "registry/top/summary.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raregistry/registry/top/top.pb.h"
#include "registry/protocol/counters.h"
#include "registry/text/members.h"

namespace raregistry::registry {
namespace {

// Causes precede their symptoms.
constexpr std::string_view kWarningOrder[] = {
    "unreachable", "no_leader", "slow_disk",    "slow_link",    "memory",
    "disk_full",   "no_host",   "hung_handler", "slow_handler", "hot_key",
    "host_full",   "flood",     "overloaded"};
constexpr size_t kWarningsMax = 8;
constexpr size_t kWarningsOfKindMax = 2;
constexpr size_t kRowsMax = 20;
// A link is an outlier if it is this many times slower than usual.
constexpr uint64_t kOutlierFactor = 4;
constexpr uint64_t kOutlierLinkMicros = 40'000;
constexpr uint64_t kSlowMicros = 500'000;  // For any commit or handler.
constexpr uint64_t kSlowSyncMicros = 100'000;
constexpr uint64_t kStalledSyncMicros = 2'000'000;
constexpr uint64_t kDelayingHandlerMicros = 100'000;
constexpr uint64_t kFloodRequestsPerSecond = 1'000;
constexpr uint64_t kLongWaitMicros = 250'000;
constexpr uint64_t kBacklogWaitMicros = 1'000;
constexpr uint64_t kSaturatedMicrosPerSecond = 700'000;

// Rounds down, but a rare event counts as 1. A faulty host may send any float.
uint64_t Rate(float rate) {
  return rate > 0 ? static_cast<uint64_t>(std::clamp(rate, 1.0F, 1e9F)) : 0;
}

// On an overloaded host, a quick key goes first. It then waits no longer than
// the slow handlers of other keys take, and is not the cause of the overload.
bool WaitsOnlyForAThread(const top::HostReport& host, const top::KeyLoad& key) {
  return std::ranges::any_of(host.keys(), [&](const top::KeyLoad& other) {
    return other.key() != key.key() &&
           other.handler_micros() >= key.wait_micros() / 2;
  });
}

TopCell Measured(uint64_t value) {
  return value > 0 ? TopCell(value) : TopCell();
}

std::string Text(const std::string& text) { return EscapedForDisplay(text); }

bool IsSlow(const top::KeyLoad& key) {
  return key.handler_micros() >= (key.wait_micros() >= kLongWaitMicros
                                      ? kDelayingHandlerMicros
                                      : kSlowMicros);
}

// Names what takes the most memory, or returns "" if that is unknown.
std::string LargestConsumer(const top::NodeReport& report) {
  const auto size = [](const top::RegistryMemory& one) {
    return one.name_bytes() + one.record_bytes() + one.message_bytes();
  };
  uint64_t other = report.state_bytes();
  for (const auto& one : report.registries()) {
    other -= std::min(other, size(one));
  }
  if (other > report.state_bytes() / 2) {
    return "receipts, sessions and other data take " + TopSizeText(other);
  }
  if (report.registries().empty()) return "";
  return "the largest registry is " + report.registries(0).name() + " with " +
         TopSizeText(size(report.registries(0)));
}

// Requests per second, of one node or of several.
struct RequestRates {
  uint64_t binary = 0;
  uint64_t indirect = 0;  // The part of `binary` that is sent for others.
  uint64_t http = 0;

  RequestRates& Add(const top::NodeReport& report) {
    binary += Rate(report.requests_per_second());
    http += Rate(report.http_requests_per_second());
    for (const top::ClientLoad& client : report.clients()) {
      if (client.indirect()) indirect += Rate(client.requests_per_second());
    }
    return *this;
  }
  // An HTTP request that the front end passes on counts once.
  uint64_t Received() const { return binary + http - std::min(http, indirect); }
  uint64_t Direct() const { return binary + http - std::min(binary, indirect); }
};

struct NodeView {
  const MemberReport* member;
  std::string name;
  top::NodeReport report = {};
  bool has_report = false;
  top::PeerLink link = {};  // From the leader.
};
struct KeyView {
  const top::Host* host;
  const top::KeyLoad* key;
};
struct ClientView {
  const NodeView* node;
  const top::ClientLoad* client;
};

// The members' reports, without duplicates and with the worst rows first.
struct ClusterView {
  explicit ClusterView(const std::vector<MemberReport>& members);
  ClusterView(const ClusterView&) = delete;
  void Rank();

  std::vector<NodeView> nodes;
  std::vector<const top::Host*> hosts;
  std::set<std::string> hostless;  // Actor types that are in demand.
  std::vector<KeyView> keys;
  std::vector<ClientView> clients;
  const NodeView* newest = nullptr;  // Has applied the most, and has a report.
  RequestRates requests;
  raft::NodeId leader;
  size_t responded = 0;
  bool detailed = true;
};

ClusterView::ClusterView(const std::vector<MemberReport>& members) {
  std::pair<raft::Term, raft::NodeId> latest;
  nodes.reserve(members.size());
  for (const MemberReport& member : members) {
    nodes.push_back({&member, ToString(member.member.node)});
    if (!member.status) continue;
    NodeView& node = nodes.back();
    const StatusReply& status = *member.status;
    ++responded;
    latest = std::max(latest, std::pair(status.term, status.leader));
    node.has_report =
        !status.top.empty() && node.report.ParseFromString(status.top);
    if (!node.has_report) {
      node.report.Clear();
    } else if (!newest || newest->member->status->applied < status.applied) {
      newest = &node;
    }
    requests.Add(node.report);
    detailed = detailed && !node.report.redacted();
  }
  leader = latest.second;
  for (const NodeView& from : nodes) {
    if (from.member->member.node != leader) continue;
    for (const top::PeerLink& link : from.report.peers()) {
      for (NodeView& to : nodes) {
        const auto& [member, status, denied] = *to.member;
        if (member.node.slot == link.node() && (status || denied)) {
          to.link = link;
        }
      }
    }
  }
  Rank();
}

void ClusterView::Rank() {
  std::map<std::pair<std::string, uint64_t>, const top::Host*> freshest;
  const auto age = [](const top::Host& host) {
    return host.has_report() ? host.age_micros() : UINT64_MAX;
  };
  for (const NodeView& node : nodes) {
    for (const top::Host& host : node.report.hosts()) {
      if (host.session() == 0) {
        // A node without a leader may have missed a host's registration.
        const auto& status = node.member->status;
        if (status && status->leader.valid()) hostless.insert(host.type());
        continue;
      }
      const top::Host*& kept = freshest[{host.type(), host.session()}];
      if (kept == nullptr || age(host) < age(*kept)) kept = &host;
    }
    for (const auto& client : node.report.clients()) {
      clients.push_back({&node, &client});
    }
  }
  for (const auto& [id, host] : freshest) {
    hosts.push_back(host);
    for (const auto& key : host->report().keys()) keys.push_back({host, &key});
  }
  std::ranges::stable_sort(hosts, std::greater(), [](const top::Host* host) {
    const top::HostReport& report = host->report();
    return std::tuple(Rate(report.refused_per_second()), report.troubled(),
                      Rate(report.calls_per_second()));
  });
  std::ranges::stable_sort(keys, std::greater(), [](const KeyView& one) {
    return std::tuple(one.key->hung_micros(),
                      one.key->handler_micros() / kDelayingHandlerMicros,
                      Rate(one.key->calls_per_second()));
  });
  std::ranges::stable_sort(clients, std::greater(), [](const ClientView& one) {
    return std::pair(!one.client->indirect(),
                     Rate(one.client->requests_per_second()));
  });
}

class Diagnosis {
 public:
  explicit Diagnosis(const ClusterView& view) : view_(view) {
    for (const NodeView& node : view.nodes) {
      CheckContact(node);
      if (!node.member->status) continue;
      CheckSpeed(node);
      CheckRoom(node);
    }
    if (!view.leader.valid() && view.responded > 0) {
      Warn("no_leader", "The cluster has no leader, so requests fail; ",
           view.responded, " of ", view.nodes.size(), " members responded");
    }
    for (const std::string& type : view.hostless) {
      Warn("no_host", "Calls or messages wait for ",
           Named("the type ", type, "an actor type"),
           ", which has no live host");
    }
    for (const KeyView& one : view.keys) CheckHandler(*one.host, *one.key);
    for (const top::Host* host : view.hosts) CheckHost(*host);
    // These explain the nodes' refusals, so no client is to blame.
    for (const char* cause : {"no_leader", "memory", "disk_full"}) {
      if (found_.contains(cause)) return;
    }
    for (const NodeView& node : view.nodes) CheckLoad(node);
  }

  void AddTo(TopSummary* summary) {
    if (found_.empty()) summary->note = MainClient();
    // Each kind gets a first place before any kind gets a second.
    size_t spare = kWarningsMax - std::min(kWarningsMax, found_.size());
    for (const std::string_view kind : kWarningOrder) {
      size_t shown = 0;
      for (const std::string& text : found_[kind]) {
        if (summary->warnings.size() == kWarningsMax ||
            shown == kWarningsOfKindMax || (shown > 0 && spare == 0)) {
          ++summary->warnings_omitted;
          continue;
        }
        if (shown++ > 0) --spare;
        summary->warnings.push_back({kind, text});
      }
    }
  }

 private:
  template <typename... Parts>
  void Warn(std::string_view kind, const Parts&... parts) {
    found_[kind].push_back(absl::StrCat(parts..., "."));
  }
  // The only way for users' text to enter a warning.
  std::string Named(const char* before, const std::string& name,
                    const char* otherwise = "") const {
    return view_.detailed && !name.empty() ? before + Text(name) : otherwise;
  }
  std::string Actor(const top::Host& host, const top::KeyLoad& key) const {
    return Named("", host.type() + "/" + key.key(), "an actor") +
           Named(" on ", host.name());
  }

  std::string Sends(const top::ClientLoad& client, uint64_t rate) const {
    return absl::StrCat(Named("The client ", client.name(), "One client"),
                        Named(" of the account ", client.account()), " sends ",
                        rate, client.http() ? " HTTP" : "", " requests/s");
  }

  std::string MainClient() const {
    const uint64_t total = view_.requests.Direct();
    for (const auto& [node, client] : view_.clients) {
      if (client->indirect()) continue;
      uint64_t rate = 0;  // To all nodes.
      for (const auto& [via, other] : view_.clients) {
        if (other == client ||
            (view_.detailed && other->name() == client->name() &&
             other->http() == client->http())) {
          rate += Rate(other->requests_per_second());
        }
      }
      if (rate < kFloodRequestsPerSecond || 2 * rate <= total) continue;
      return absl::StrCat(Sends(*client, rate), ", ",
                          100 * rate / std::max(rate, total),
                          "% of all requests.");
    }
    return "";
  }

  void CheckContact(const NodeView& node) {
    const auto& [member, status, denied] = *node.member;
    if (!status && !denied) {
      Warn("unreachable", node.name, " does not respond",
           view_.newest ? Named(" at ", member.client_address) : "");
    } else if (status && !status->leader.valid() && view_.leader.valid()) {
      Warn("unreachable", node.name, " has no contact with the leader ",
           ToString(view_.leader));
    }
  }

  void CheckSpeed(const NodeView& node) {
    const uint64_t sync = node.report.sync().mean_micros();
    const uint64_t trip = node.link.round_trip_micros();
    // Other links are no measure, because a member may be in a distant region.
    uint64_t best_trip = trip;
    const auto lower = [](uint64_t* best, uint64_t measured) {
      if (measured > 0) *best = std::min(*best, measured);
    };
    lower(&best_trip, node.link.usual_micros());
    for (const top::PeerLink& back : node.report.peers()) {
      if (back.node() == view_.leader.slot) {
        lower(&best_trip, back.usual_micros());
      }
    }
    if (node.report.pending_sync_micros() >= kStalledSyncMicros ||
        CounterValue(*node.member->status, counters::kDiskStalled) > 0) {
      Warn("slow_disk", "The disk of ", node.name, " has stalled in a sync");
    } else if (sync >= kSlowSyncMicros) {
      Warn("slow_disk", "The disk of ", node.name, " takes ", TopTimeText(sync),
           " per sync");
    }
    if (trip >= std::max(kOutlierFactor * best_trip, kOutlierLinkMicros)) {
      Warn("slow_link", "The link from the leader ", ToString(view_.leader),
           " to ", node.name, " has a round trip of ", TopTimeText(trip),
           " instead of ", TopTimeText(best_trip));
    }
  }

  void CheckRoom(const NodeView& node) {
    const StatusReply& status = *node.member->status;
    if (status.room == Room::kNone ||
        (status.room == Room::kShort && !status.short_of_memory)) {
      Warn("disk_full", "The disk of ", node.name, " is full");
    }
    const uint64_t limit = node.report.state_bytes_max();
    const bool full =
        status.short_of_memory ||
        CounterValue(status, counters::kRecordsFull) > 0 ||
        (limit > 0 && node.report.state_bytes() >= limit / 10 * 9);
    // All nodes hold the same data, so one warning is enough.
    if (!full || found_.contains("memory")) return;
    Warn(
        "memory", "The data is at or near the memory limit",
        limit > 0 ? ", which allows " + TopSizeText(limit) : "",
        view_.newest ? Named("; ", LargestConsumer(view_.newest->report)) : "");
  }

  void CheckHandler(const top::Host& host, const top::KeyLoad& key) {
    const std::string handler =
        "The handler" + Named(" ", key.method()) + " of " + Actor(host, key);
    if (key.hung_micros() > 0) {
      Warn("hung_handler", handler, " has not returned for ",
           TopTimeText(key.hung_micros()));
    } else if (IsSlow(key)) {
      Warn("slow_handler", handler, " takes ",
           TopTimeText(key.handler_micros()),
           Named("; its main caller is ", key.caller()));
    }
  }

  void CheckHost(const top::Host& host) {
    const top::HostReport& report = host.report();
    const bool refuses = report.refused_per_second() > 0;
    const std::string refusal =
        absl::StrCat(" refuses ", Rate(report.refused_per_second()), " calls/s",
                     Named(": ", report.refusal_cause()));
    for (const top::KeyLoad& key : report.keys()) {
      const uint64_t calls = Rate(key.calls_per_second());
      // A key without a backlog harms nobody, however busy it is.
      if (calls < 2 || key.wait_micros() < kBacklogWaitMicros ||
          key.handler_micros() >= kSlowMicros) {
        continue;
      }
      const bool saturated =
          calls * key.handler_micros() >= kSaturatedMicrosPerSecond;
      const bool dominates = 2 * calls >= Rate(report.calls_per_second()) &&
                             !(refuses && WaitsOnlyForAThread(report, key));
      const bool harms = refuses || key.wait_micros() >= kLongWaitMicros;
      if (!harms || !(saturated || dominates)) continue;
      return Warn("hot_key", calls, " calls/s",
                  Named(" mostly from ", key.caller()), " saturate ",
                  Actor(host, key), refuses ? ", and the host" + refusal : "");
    }
    if (refuses) {
      Warn("host_full", Named("The host ", host.name(), "A host"),
           Named(" of ", host.type()), refusal);
    }
  }

  // Whether the client is a host whose calls explain its requests. A call can
  // cost a registration, a load, a save and a release.
  bool WorksForCallers(const top::ClientLoad& client) const {
    constexpr uint64_t kRequestsPerCallMax = 4;
    uint64_t calls = 0;
    for (const top::Host* host : view_.hosts) {
      if (host->name().empty() || host->name() != client.name()) continue;
      calls += Rate(host->report().calls_per_second());
    }
    return calls > 0 &&
           Rate(client.requests_per_second()) <= kRequestsPerCallMax * calls;
  }

  void CheckLoad(const NodeView& node) {
    const uint64_t total =
        std::max(Rate(node.report.requests_per_second()),
                 Rate(node.report.http_requests_per_second()));
    const uint64_t commit = node.report.commit().mean_micros();
    const bool refuses = node.report.refused_per_second() >= 1;
    const bool lags =
        commit >= kSlowMicros && total >= kFloodRequestsPerSecond &&
        !found_.contains("slow_disk") && !found_.contains("slow_link");
    if (!refuses && !lags) return;
    const std::string harm =
        refuses ? absl::StrCat(node.name, " refuses ",
                               Rate(node.report.refused_per_second()),
                               " requests/s")
                : absl::StrCat(node.name, " takes ", TopTimeText(commit),
                               " per commit");
    // Another node may pass its client's flood on to this one.
    const bool relayed =
        std::ranges::any_of(node.report.clients(), [total](const auto& one) {
          return one.indirect() && 2 * Rate(one.requests_per_second()) >= total;
        });
    for (const auto& [via, client] : view_.clients) {
      const uint64_t rate = Rate(client->requests_per_second());
      if (client->indirect() || (via != &node && !relayed) ||
          2 * rate < total || WorksForCallers(*client)) {
        continue;
      }
      return Warn("flood", Sends(*client, rate), ", and ", harm);
    }
    Warn("overloaded", harm, " because of its load",
         refuses ? " or an account's quota" : "");
  }

  const ClusterView& view_;
  std::map<std::string_view, std::vector<std::string>> found_;  // by kind
};

void AddNodes(const ClusterView& view, TopSummary* summary) {
  TopTable table{
      "nodes",
      {"node", "role", "state", "requests_per_second", "refused_per_second",
       "sync_us", "commit_us", "round_trip_us"}};
  uint64_t all_refused = 0;
  for (const auto& [member, name, report, has_report, link] : view.nodes) {
    const uint64_t requests = RequestRates().Add(report).Received();
    const uint64_t refused = Rate(report.refused_per_second());
    const TopCell commit = Measured(report.commit().mean_micros());
    TopCell role;
    std::string state = member->denied ? "denied" : "unreachable";
    if (member->status) {
      role = std::string(RoleName(member->status->role));
      state = has_report ? "ok" : "no data";
    }
    table.rows.push_back({name, role, state, has_report ? requests : TopCell(),
                          has_report ? refused : TopCell(),
                          Measured(report.sync().mean_micros()), commit,
                          Measured(link.round_trip_micros())});
    all_refused += refused;
    if (member->member.node == view.leader) summary->commit_us = commit;
  }
  summary->tables.push_back(std::move(table));
  if (view.newest == nullptr) return;
  for (const top::Host* host : view.hosts) {
    all_refused += Rate(host->report().refused_per_second());
  }
  summary->requests_per_second = view.requests.Received();
  summary->refused_per_second = all_refused;
}

void AddRankings(const ClusterView& view, TopSummary* summary) {
  TopTable hosts{
      "hosts",
      {"host", "type", "state", "calls_per_second", "refused_per_second"}};
  for (const top::Host* host : view.hosts) {
    const bool ok = host->has_report();
    hosts.rows.push_back(
        {Text(host->name()), Text(host->type()), ok ? "ok" : "no data",
         ok ? Rate(host->report().calls_per_second()) : TopCell(),
         ok ? Rate(host->report().refused_per_second()) : TopCell()});
  }
  TopTable keys{"keys",
                {"type", "key", "method", "calls_per_second", "handler_us",
                 "running_us", "caller"}};
  for (const auto& [host, key] : view.keys) {
    keys.rows.push_back({Text(host->type()), Text(key->key()),
                         Text(key->method()), Rate(key->calls_per_second()),
                         Measured(key->handler_micros()),
                         Measured(key->hung_micros()), Text(key->caller())});
  }
  TopTable clients{
      "clients",
      {"client", "account", "node", "protocol", "requests_per_second"}};
  for (const auto& [node, client] : view.clients) {
    clients.rows.push_back({Text(client->name()), Text(client->account()),
                            node->name, client->http() ? "http" : "binary",
                            Rate(client->requests_per_second())});
  }
  TopTable registries{
      "registries",
      {"registry", "name_bytes", "record_bytes", "message_bytes"}};
  if (view.newest != nullptr) {
    for (const top::RegistryMemory& one : view.newest->report.registries()) {
      registries.rows.push_back({Text(one.name()), one.name_bytes(),
                                 one.record_bytes(), one.message_bytes()});
    }
  }
  for (TopTable* table : {&hosts, &keys, &clients, &registries}) {
    table->rows.resize(view.detailed ? std::min(table->rows.size(), kRowsMax)
                                     : 0);
    summary->tables.push_back(std::move(*table));
  }
}

}  // namespace

TopSummary SummarizeTop(const std::vector<MemberReport>& members) {
  const ClusterView view(members);
  TopSummary summary;
  if (view.leader.valid()) summary.leader = ToString(view.leader);
  summary.detailed = view.detailed;
  Diagnosis(view).AddTo(&summary);
  AddNodes(view, &summary);
  AddRankings(view, &summary);
  return summary;
}

void WriteTop(const TopSummary& summary, JsonWriter* json) {
  const auto write = [json](std::string_view key, const TopCell& cell) {
    json->Key(key);
    if (const auto* number = std::get_if<uint64_t>(&cell)) {
      json->Unsigned(std::min<uint64_t>(*number, kJsonIntegerMax));
    } else {
      const auto* text = std::get_if<std::string>(&cell);
      text == nullptr ? json->Null() : json->Text(*text);
    }
  };
  json->BeginObject().Key("detailed").Bool(summary.detailed);
  write("leader", summary.leader);
  write("requests_per_second", summary.requests_per_second);
  write("refused_per_second", summary.refused_per_second);
  write("commit_us", summary.commit_us);
  json->Key("warnings").BeginArray();
  for (const auto& [kind, text] : summary.warnings) {
    json->BeginObject().Key("kind").Text(kind);
    json->Key("text").Text(text).EndObject();
  }
  json->EndArray().Key("warnings_omitted").Unsigned(summary.warnings_omitted);
  for (const TopTable& table : summary.tables) {
    json->Key(table.name).BeginArray();
    for (const auto& row : table.rows) {
      json->BeginObject();
      for (size_t i = 0; i < row.size(); ++i) write(table.columns[i], row[i]);
      json->EndObject();
    }
    json->EndArray();
  }
  json->EndObject();
}

std::string TopTimeText(uint64_t micros) {
  if (micros < 1'000) return absl::StrCat(micros, "us");
  if (micros < 5'000'000) return absl::StrCat(micros / 1'000, "ms");
  return absl::StrCat(micros / 1'000'000, "s");
}

std::string TopSizeText(uint64_t bytes) {
  if (bytes < 10 << 10) return absl::StrCat(bytes, "B");
  if (bytes < 10 << 20) return absl::StrCat(bytes >> 10, "KiB");
  return absl::StrCat(bytes >> 20, "MiB");
}

}  // namespace raregistry::registry
