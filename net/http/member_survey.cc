#include "net/http/member_survey.h"

#include <utility>
#include <variant>

#include "raft/wire/secret.h"

namespace raregistry::net {
namespace {

constexpr raft::Duration kSurveyTimeout = raft::Millis(1'000);
constexpr raft::Duration kSurveyAtMostEvery = raft::Millis(200);
constexpr raft::Duration kSurveyIdleMax = raft::Millis(10'000);

}  // namespace

MemberSurvey::MemberSurvey(EventLoop* loop, const NodeHealth* self,
                           std::shared_ptr<Gate> gate)
    : loop_(loop), self_(self), gate_(std::move(gate)) {}

void MemberSurvey::Ask(const std::string& secret, Done done) {
  if (const auto refusal = self_->RefuseStatus(secret)) return done(*refusal);
  // The node's own certificate must not identify an anonymous caller.
  next_secret_ = secret.empty() ? std::string(raft::kStayAnonymous) : secret;
  waiting_.push_back(std::move(done));
}

void MemberSurvey::SetGate(std::shared_ptr<Gate> gate) {
  gate_ = std::move(gate);
  for (const auto& [address, client] : clients_) client->SetGate(gate_);
}

raft::Time MemberSurvey::NextDeadline() const {
  if (unanswered_ > 0) return raft::Time::Never();
  if (!waiting_.empty()) return begun_ + kSurveyAtMostEvery;
  return clients_.empty() ? raft::Time::Never() : begun_ + kSurveyIdleMax;
}

void MemberSurvey::Sweep() {
  const raft::Time due = NextDeadline();
  if (due == raft::Time::Never() || Now() < due) return;
  if (waiting_.empty()) return clients_.clear();
  BeginRound();
}

void MemberSurvey::BeginRound() {
  begun_ = Now();
  // Only clients that worked are reused: the others may be backing off.
  auto reusable = std::exchange(clients_, {});
  if (std::exchange(secret_, next_secret_) != next_secret_) reusable.clear();
  for (const MemberReport& report : std::exchange(reports_, {})) {
    if (!report.status) reusable.erase(report.member.client_address);
  }
  for (const registry::MemberStatus& member : self_->status().members) {
    std::unique_ptr<AsyncClient>& client = clients_[member.client_address];
    if (client == nullptr) client = std::move(reusable[member.client_address]);
    if (client == nullptr) {
      client = std::make_unique<AsyncClient>(
          loop_, OneMember(member.client_address), gate_,
          [secret = secret_] { return secret; });
    }
    client->Start(
        registry::StatusRequest{},
        [this, index = reports_.size()](const registry::CallResult& result) {
          OnResult(index, result);
        },
        kSurveyTimeout);
    reports_.push_back({.member = member});
  }
  unanswered_ = reports_.size();
  // A node that waits to join a cluster knows no members.
  if (unanswered_ == 0) loop_->Post([this] { EndRound(); });
}

void MemberSurvey::OnResult(size_t index, const registry::CallResult& result) {
  MemberReport& report = reports_[index];
  const auto* status = std::get_if<registry::StatusReply>(&result);
  // Another node may have taken over the address of a stopped member.
  if (status != nullptr && status->node == report.member.node &&
      status->cluster == self_->status().cluster) {
    report.status = *status;
  } else if (const auto* failure = std::get_if<registry::Failure>(&result)) {
    report.denied = failure->error == registry::Error::kPermissionDenied;
  }
  if (--unanswered_ == 0) EndRound();
}

void MemberSurvey::EndRound() {
  const registry::HttpResponse response =
      ClusterReport(self_->status().node, reports_);
  for (const Done& done : std::exchange(waiting_, {})) done(response);
}

}  // namespace raregistry::net
