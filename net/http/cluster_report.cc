#include "net/http/cluster_report.h"

#include <algorithm>
#include <string_view>

#include "raft/parts/quorum.h"
#include "registry/protocol/counters.h"
#include "registry/text/members.h"

namespace raregistry::net {
namespace {

// A deposed leader may not have heard of the later term yet.
const registry::StatusReply* ReportedLeader(
    const std::vector<MemberReport>& reports) {
  const registry::StatusReply* leader = nullptr;
  raft::Term latest;
  for (const MemberReport& report : reports) {
    if (!report.status) continue;
    latest = std::max(latest, report.status->term);
    if (report.status->role == raft::Role::kLeader &&
        report.status->term == latest) {
      leader = &*report.status;
    }
  }
  return leader != nullptr && leader->term == latest ? leader : nullptr;
}

bool ReportsStall(const registry::StatusReply* status, raft::NodeId node) {
  return status != nullptr &&
         CounterValue(*status, counters::kStalled, ToString(node)) > 0;
}

// A voter that responds but has stalled, or is cut off from the leader, adds
// nothing to the margin. During a change of members, both sets of voters need a
// majority.
int64_t ReportedMargin(const std::vector<MemberReport>& reports,
                       const registry::StatusReply* leader) {
  std::optional<int64_t> smallest;
  for (const auto standing :
       {&registry::MemberStatus::before, &registry::MemberStatus::after}) {
    size_t voters = 0;
    int64_t available = 0;
    for (const MemberReport& report : reports) {
      if (report.member.*standing != raft::Standing::kVoter) continue;
      ++voters;
      available += report.status &&
                   !ReportsStall(&*report.status, report.member.node) &&
                   !ReportsStall(leader, report.member.node) &&
                   (leader == nullptr || report.status->leader == leader->node);
    }
    if (voters == 0) continue;
    const int64_t margin =
        available - static_cast<int64_t>(raft::MajorityOf(voters));
    smallest = std::min(smallest.value_or(margin), margin);
  }
  return smallest.value_or(-1);
}

std::vector<std::string_view> ReportedProblems(const MemberReport& report) {
  if (!report.status) return {report.denied ? "denied" : "unreachable"};
  std::vector<std::string_view> problems;
  if (!report.status->leader.valid()) problems.emplace_back("no_leader");
  if (report.status->room == registry::Room::kNone) {
    problems.emplace_back("disk_full");
  }
  const auto has = [&report](const registry::CounterSpec& counter) {
    return CounterValue(*report.status, counter) > 0;
  };
  if (has(counters::kBehind)) problems.emplace_back("behind");
  if (has(counters::kDiskStalled)) problems.emplace_back("disk_stalled");
  if (has(counters::kStatesDisputed)) problems.emplace_back("states_differ");
  return problems;
}

void WriteMemberReport(const MemberReport& report,
                       const registry::StatusReply* leader,
                       registry::JsonWriter* json) {
  json->BeginObject();
  json->Key("node").Text(ToString(report.member.node));
  json->Key("client_address").Text(report.member.client_address);
  json->Key("voter").Bool(report.member.before == raft::Standing::kVoter ||
                          report.member.after == raft::Standing::kVoter);
  json->Key("problems").BeginArray();
  for (const auto problem : ReportedProblems(report)) json->Text(problem);
  json->EndArray();
  if (report.status && leader != nullptr) {
    // The member may have responded later than the leader.
    const raft::Index applied =
        std::min(report.status->applied, leader->commit);
    json->Key("lag").Unsigned(leader->commit.value() - applied.value());
  }
  if (report.status) {
    json->Key("status").BeginObject();
    WriteFields(*report.status, json);
    json->EndObject();
  }
  json->EndObject();
}

}  // namespace

registry::HttpResponse ClusterReport(raft::NodeId self,
                                     const std::vector<MemberReport>& reports) {
  const registry::StatusReply* leader = ReportedLeader(reports);
  registry::JsonWriter json;
  json.BeginObject();
  json.Key("node").Text(ToString(self));
  json.Key("leader");
  leader == nullptr ? json.Null() : json.Text(ToString(leader->node));
  json.Key("quorum_margin").Number(ReportedMargin(reports, leader));
  json.Key("members").BeginArray();
  for (const MemberReport& report : reports) {
    WriteMemberReport(report, leader, &json);
  }
  json.EndArray().EndObject();
  return registry::JsonResponse(&json);
}

}  // namespace raregistry::net
