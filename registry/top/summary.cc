#include "registry/top/summary.h"

#include <algorithm>
#include <utility>

#include "registry/text/members.h"
#include "registry/top/checks.h"
#include "registry/top/cluster_comparison.h"
#include "registry/top/cluster_view.h"
#include "registry/top/status_checks.h"

namespace raregistry::registry {
namespace {

constexpr size_t kRowsMax = 20;

TopCell Measured(uint64_t value) {
  return value > 0 ? TopCell(value) : TopCell();
}

std::string Text(const std::string& text) { return EscapedForDisplay(text); }

// The view has only one cluster's members, so it cannot show this condition.
void CheckStrangers(const std::vector<StatusReply>& heard, bool other_founding,
                    Findings* found) {
  bool differ = other_founding;
  for (const StatusReply& one : heard) {
    for (const StatusReply& other : heard) {
      differ = differ || InDifferentClusters(one, other);
    }
  }
  if (!differ || found->Has(Condition::kDifferentClusters)) return;
  found->Add(Condition::kDifferentClusters,
             "The endpoints lead to members of different clusters");
}

// Each node counts all registered hosts, even if it lists only some.
uint64_t UnlistedHosts(const ClusterView& view) {
  uint64_t all = view.hosts.size();
  for (const NodeView& node : view.nodes) {
    const uint64_t omitted = node.report.hosts_omitted();
    if (omitted > 0) all = std::max(all, omitted + node.report.hosts().size());
  }
  return all - view.hosts.size();
}

void AddNodes(const ClusterView& view, TopSummary* summary) {
  TopTable table{"nodes",
                 {"node", "role", "state", "requests_per_second",
                  "refused_per_second", "sync_us", "commit_us", "round_trip_us",
                  "failed_per_second", "age_us", "release"}};
  const auto releases = KnownReleases(view.statuses);
  if (auto spare = SpareVoters(view.statuses)) summary->spare_voters = *spare;
  uint64_t all_refused = 0;
  for (const NodeView& node : view.nodes) {
    const auto& [member, name, report, has_report, link] = node;
    const uint64_t requests = RequestRates().Add(report).Received();
    const uint64_t refused = Rate(report.refused_per_second());
    const TopCell commit = Measured(report.commit().mean_micros());
    TopCell role;
    std::string state = member->denied ? "denied" : "unreachable";
    if (member->certificate_expired) state = "expired";
    if (IsOutOfReach(view, node)) state = "no data";
    if (member->status) {
      role = std::string(RoleName(member->status->role));
      if (IsLearner(view.statuses, member->status->node)) role = "learner";
      state = has_report ? "ok" : "no data";
    }
    const auto release = releases.find(member->member.node);
    table.rows.push_back(
        {name, role, state, has_report ? requests : TopCell(),
         has_report ? refused : TopCell(),
         Measured(report.sync().mean_micros()), commit,
         Measured(link.round_trip_micros()),
         has_report ? Rate(report.failed_per_second()) : TopCell(),
         Measured(report.uptime_micros()),
         release != releases.end() ? Text(release->second) : TopCell()});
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

TopTable FailuresTable(const ClusterView& view) {
  TopTable table{"failures",
                 {"caller", "target", "failed_per_second", "error"}};
  for (const FailureView& one : view.failures) {
    table.rows.push_back(
        {one.caller != nullptr ? Text(one.caller->name())
                               : "callers of " + Text(one.host->name()),
         Text(one.target), one.rate,
         ErrorNameOf(*one.calls) + view.Named(": ", one.error)});
  }
  return table;
}

TopTable LockQueuesOf(const ClusterView& view) {
  TopTable table{"lock_queues",
                 {"registry", "key", "waiters", "holder", "held_us"}};
  if (view.newest == nullptr) return table;
  for (const top::LockQueue& one : view.newest->report.lock_queues()) {
    table.rows.push_back({Text(one.registry()), Text(one.key()), one.waiters(),
                          Text(one.holder()), Measured(one.held_micros())});
  }
  return table;
}

void AddRankings(const ClusterView& view, TopSummary* summary) {
  TopTable hosts{"hosts",
                 {"host", "type", "state", "calls_per_second",
                  "refused_per_second", "failed_per_second", "age_us"}};
  for (const top::Host* host : view.hosts) {
    const bool ok = host->has_report();
    const uint64_t uptime = host->report().uptime_micros();
    hosts.rows.push_back(
        {Text(host->name()), Text(host->type()), ok ? "ok" : "no data",
         ok ? Rate(host->report().calls_per_second()) : TopCell(),
         ok ? Rate(host->report().refused_per_second()) : TopCell(),
         ok ? Rate(host->report().failed_per_second()) : TopCell(),
         ok ? uptime + host->age_micros() : TopCell()});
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
  TopTable failures = FailuresTable(view);
  TopTable locks = LockQueuesOf(view);
  hosts.rows_omitted = UnlistedHosts(view);
  for (TopTable* table : {&keys, &clients, &registries, &locks}) {
    table->capped = table->rows.size() >= kRowsMax;
  }
  for (TopTable* table :
       {&hosts, &keys, &clients, &registries, &locks, &failures}) {
    if (!view.detailed) table->rows.clear();
    const size_t shown = std::min(table->rows.size(), kRowsMax);
    table->rows_omitted += table->rows.size() - shown;
    table->rows.resize(shown);
    summary->tables.push_back(std::move(*table));
  }
}

}  // namespace

TopSummary SummarizeTop(const std::vector<MemberReport>& members,
                        const std::vector<StatusReply>& heard,
                        bool other_founding) {
  const ClusterView view(members);
  TopSummary summary;
  if (view.leader.valid()) summary.leader = ToString(view.leader);
  summary.detailed = view.detailed;
  Findings found;
  CheckNodes(view, &found);
  CheckStrangers(heard, other_founding, &found);
  CheckReach(view, &found);
  CheckHosts(view, &found);
  CheckSymptoms(view, &found);
  if (found.Warnings().empty()) NoteMainClient(view, &found);
  summary.warnings = found.Warnings();
  summary.notices = found.Notices();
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
  write("spare_voters", summary.spare_voters);
  WriteFindings("warnings", summary.warnings, json);
  json->Key("warnings_omitted").Unsigned(0);  // a released field
  WriteFindings("notices", summary.notices, json);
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

}  // namespace raregistry::registry
