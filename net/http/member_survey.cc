#include "net/http/member_survey.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "raft/wire/secret.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kSurveyTimeout = raft::Millis(1'000);
constexpr raft::Duration kSurveyAtMostEvery = raft::Millis(200);
constexpr raft::Duration kSurveyIdleMax = raft::Millis(10'000);
// Each viewer has a connection to every member.
constexpr size_t kSurveyViewersMax = 64;

}  // namespace

MemberSurvey::MemberSurvey(EventLoop* loop, const NodeHealth* self,
                           std::shared_ptr<Gate> gate)
    : loop_(loop), self_(self), gate_(std::move(gate)) {}

void MemberSurvey::Ask(const std::string& secret, bool top, Done done) {
  if (const auto refusal = self_->RefuseStatus(secret)) return done(*refusal);
  // The node's own certificate must not identify an anonymous caller.
  const std::string shown(secret.empty() ? raft::kStayAnonymous : secret);
  if (viewers_.size() >= kSurveyViewersMax && !viewers_.contains(shown)) {
    return done(registry::ErrorResponse(
        registry::Error::kUnavailable,
        "too many different secrets are reading the cluster's status"));
  }
  Viewer& viewer = viewers_[shown];
  (top ? viewer.top_next_round : viewer.waiting).push_back(std::move(done));
}

void MemberSurvey::SetGate(std::shared_ptr<Gate> gate) {
  gate_ = std::move(gate);
  for (const auto& [secret, viewer] : viewers_) {
    for (const auto& [address, client] : viewer.clients) client->SetGate(gate_);
  }
}

raft::Time MemberSurvey::Viewer::NextDeadline() const {
  if (unanswered > 0) return raft::Time::Never();
  return begun + (idle() ? kSurveyIdleMax : kSurveyAtMostEvery);
}

raft::Time MemberSurvey::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  for (const auto& [secret, viewer] : viewers_) {
    next = std::min(next, viewer.NextDeadline());
  }
  return next;
}

void MemberSurvey::Sweep() {
  // Near the limit, idle viewers make room at once.
  const bool crowded = viewers_.size() > kSurveyViewersMax / 2;
  for (auto next = viewers_.begin(); next != viewers_.end();) {
    const auto at = next++;
    Viewer& viewer = at->second;
    if (viewer.unanswered > 0) continue;
    const bool due = viewer.NextDeadline() <= Now();
    if (!viewer.idle()) {
      if (due) BeginRound(at->first, &viewer);
    } else if (due || crowded) {
      viewers_.erase(at);
    }
  }
}

void MemberSurvey::BeginRound(const std::string& secret, Viewer* viewer) {
  viewer->begun = Now();
  viewer->top_this_round = std::exchange(viewer->top_next_round, {});
  // Only clients that worked are reused: the others may be backing off.
  auto reusable = std::exchange(viewer->clients, {});
  for (const MemberReport& report : std::exchange(viewer->reports, {})) {
    if (!report.status) reusable.erase(report.member.client_address);
  }
  for (const registry::MemberStatus& member : self_->status().members) {
    auto& client = viewer->clients[member.client_address];
    if (client == nullptr) client = std::move(reusable[member.client_address]);
    if (client == nullptr) {
      registry::ClientOptions options = OneMember(member.client_address);
      options.cluster = raft::ClusterId();  // The variable is for clients.
      options.name = "status-page";
      client = std::make_unique<AsyncClient>(loop_, std::move(options), gate_,
                                             [secret] { return secret; });
    }
    client->Start(
        registry::StatusRequest{.top = !viewer->top_this_round.empty()},
        [this, viewer,
         index = viewer->reports.size()](const registry::CallResult& result) {
          OnResult(result, &viewer->reports[index]);
          if (--viewer->unanswered == 0) EndRound(viewer);
        },
        kSurveyTimeout);
    viewer->reports.push_back({.member = member});
  }
  viewer->unanswered = std::max<size_t>(viewer->reports.size(), 1);
  // A node that waits to join a cluster knows no members.
  if (viewer->reports.empty()) {
    loop_->Post([this, viewer] { EndRound(viewer); });
  }
}

void MemberSurvey::OnResult(const registry::CallResult& result,
                            MemberReport* report) const {
  const auto* status = std::get_if<registry::StatusReply>(&result);
  // Another node may have taken over the address of a stopped member.
  if (status != nullptr && status->node == report->member.node &&
      status->cluster == self_->status().cluster) {
    report->status = *status;
  } else if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    report->denied = failure->error == registry::Error::kPermissionDenied;
  }
}

void MemberSurvey::EndRound(Viewer* viewer) {
  viewer->unanswered = 0;
  const registry::HttpResponse response =
      ClusterReport(self_->status().node, viewer->reports);
  for (const Done& done : std::exchange(viewer->waiting, {})) done(response);
  if (viewer->top_this_round.empty()) return;
  registry::JsonWriter json;
  WriteTop(SummarizeTop(viewer->reports), &json);
  const registry::HttpResponse top = registry::JsonResponse(&json);
  for (const Done& done : std::exchange(viewer->top_this_round, {})) done(top);
}

}  // namespace raregistry::net
