#include "registry/top/cluster_view.h"

#include <functional>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "registry/meters/call_source.h"
#include "registry/text/members.h"

namespace raregistry::registry {
namespace {

// A candidate that is cut off has the highest term, but the others go on.
raft::NodeId LeaderOfAMajority(const std::vector<MemberReport>& members) {
  std::map<raft::NodeId, size_t> followers;
  size_t voters = 0;
  for (const MemberReport& one : members) {
    if (one.member.after != raft::Standing::kVoter) continue;
    ++voters;
    if (one.status) ++followers[one.status->leader];
  }
  for (const auto& [leader, count] : followers) {
    if (2 * count > voters) return leader;
  }
  return raft::kNobody;
}

// FORMAT: release 1.8 repeats each hostless type as a Host without a session.
void ReadLegacyFields(top::NodeReport* report) {
  auto& hosts = *report->mutable_hosts();
  const auto is_type = [](const top::Host& one) { return one.session() == 0; };
  hosts.erase(std::remove_if(hosts.begin(), hosts.end(), is_type), hosts.end());
}

}  // namespace

uint64_t Rate(float rate) {
  return rate > 0 ? static_cast<uint64_t>(std::clamp(rate, 1.0F, 1e9F)) : 0;
}

bool DelaysWork(const top::KeyLoad& key) {
  return key.wait_micros() >= kLongWaitMicros ||
         key.message_wait_micros() >= kLongMessageWaitMicros;
}

bool IsHarmlessJob(const KeyView& one) {
  constexpr uint64_t kJobMicrosMax = 300'000'000;
  if (one.key->hung_micros() > 0 && one.key->message_wait_micros() == 0) {
    return false;  // The node could not tell.
  }
  return one.key->hung_micros() < kJobMicrosMax &&
         CallSource::FromWire(one.key->caller_session()).kind ==
             CallSource::Kind::kMessages &&
         !DelaysWork(*one.key);
}

ClusterView::ClusterView(const std::vector<MemberReport>& members) {
  std::pair<raft::Term, raft::NodeId> latest;
  nodes.reserve(members.size());
  for (const MemberReport& member : members) {
    nodes.push_back({&member, ToString(member.member.node)});
    if (!member.status) continue;
    NodeView& node = nodes.back();
    const StatusReply& status = *member.status;
    statuses.push_back({node.name, &status});
    latest = std::max(latest, std::pair(status.term, status.leader));
    node.has_report =
        !status.top.empty() && node.report.ParseFromString(status.top);
    if (!node.has_report) {
      node.report.Clear();
    } else if (!newest || newest->member->status->applied < status.applied) {
      newest = &node;
    }
    ReadLegacyFields(&node.report);
    requests.Add(node.report);
    detailed = detailed && !node.report.redacted();
  }
  leader = latest.second.valid() ? latest.second : LeaderOfAMajority(members);
  for (const NodeView& from : nodes) {
    if (from.member->member.node != leader) continue;
    if (from.member->status) leading = &from;
    for (const top::PeerLink& link : from.report.peers()) {
      for (NodeView& to : nodes) {
        if (to.member->member.node.slot == link.node() &&
            (to.member->status || to.member->denied)) {
          to.link = link;
        }
      }
    }
  }
  Rank();
}

void ClusterView::Rank() {
  std::map<std::pair<std::string, uint64_t>, const top::Host*> freshest;
  std::vector<const top::NodeReport*> reports;
  const auto age = [](const top::Host& host) {
    return host.has_report() ? host.age_micros() : UINT64_MAX;
  };
  for (const NodeView& node : nodes) {
    reports.push_back(&node.report);
    // A node without a leader may have missed a host's registration.
    if (node.member->status && node.member->status->leader.valid()) {
      const auto& types = node.report.hostless_types();
      hostless.insert(types.begin(), types.end());
    }
    for (const top::Host& host : node.report.hosts()) {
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
    return std::tuple(Rate(report.refused_per_second()),
                      !report.failing().empty(), report.troubled(),
                      Rate(report.calls_per_second()));
  });
  callers = NewestCallerReports(reports);
  failures = MergeFailures(callers, hosts);
  std::ranges::stable_sort(keys, std::greater(), [](const KeyView& one) {
    const top::KeyLoad& delays =
        IsHarmlessJob(one) ? top::KeyLoad::default_instance() : *one.key;
    return std::tuple(delays.hung_micros(),
                      delays.handler_micros() / kDelayingHandlerMicros,
                      Rate(one.key->calls_per_second()));
  });
  std::ranges::stable_sort(clients, std::greater(), [](const ClientView& one) {
    return std::pair(!one.client->indirect(),
                     Rate(one.client->requests_per_second()));
  });
}

std::string ClusterView::Named(const char* before, const std::string& name,
                               const char* otherwise) const {
  return detailed && !name.empty() ? before + EscapedForDisplay(name)
                                   : otherwise;
}

std::string ClusterView::Actor(const top::Host& host,
                               const top::KeyLoad& key) const {
  return Named("", host.type() + "/" + key.key(), "an actor") +
         Named(" on ", host.name());
}

std::string ClusterView::Sends(const top::ClientLoad& client,
                               uint64_t rate) const {
  return absl::StrCat(Named("The client ", client.name(), "One client"),
                      Named(" of the account ", client.account()), " sends ",
                      rate, client.http() ? " HTTP" : "", " requests/s");
}

}  // namespace raregistry::registry
