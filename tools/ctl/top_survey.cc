#include "tools/ctl/top_survey.h"

#include <netdb.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <variant>

#include "absl/strings/str_join.h"
#include "net/client.h"
#include "net/own_identity.h"
#include "net/runtime/address.h"
#include "net/runtime/event_loop.h"
#include "registry/top/cluster_comparison.h"
#include "tools/ctl/ask_members.h"

namespace raregistry::tools::registryctl {
namespace {

// A tunnel may begin at a member's own address, or under a member's own name.
bool LeadsToThisMachine(const std::string& endpoint) {
  const auto address = net::ParseAddress(endpoint);
  if (!address.ok()) return false;
  if (net::IsLoopback(address->host)) return true;
  addrinfo* found = nullptr;
  if (getaddrinfo(address->host.c_str(), nullptr, nullptr, &found) != 0) {
    return false;
  }
  char host[NI_MAXHOST] = "";
  getnameinfo(found->ai_addr, found->ai_addrlen, host, sizeof(host), nullptr, 0,
              NI_NUMERICHOST);
  freeaddrinfo(found);
  return net::IsLoopback(host);
}

}  // namespace

// Asks each member once.
class TopSurvey::Round {
 public:
  explicit Round(TopSurvey* survey)
      : survey_(*survey),
        head_start_(std::min(raft::Millis(500),
                             raft::Duration(survey->timeout_.value() / 4))),
        awaited_(survey->endpoints_.begin(), survey->endpoints_.end()) {}

  // Returns false if it was canceled.
  bool Run(const std::function<bool()>& cancel) {
    for (const std::string& endpoint : survey_.endpoints_) Dial(endpoint);
    for (const auto& member : survey_.members_) Dial(member.client_address);
    while (open_ > 0 && !IsComplete()) {
      loop_.Turn(net::Now() + raft::Millis(50));
      if (cancel && cancel()) return false;
      for (const Response& response : std::exchange(arrived_, {})) {
        --open_;
        response.about.valid() ? OnRelayed(response) : OnDirect(response);
      }
      if (open_ == 0 || net::Now() >= relay_at_) AskRelay();
    }
    return true;
  }

  // Moves the survey to a restored or recreated cluster, if only that cluster
  // has responded.
  bool FollowSuccessor() {
    if (!successor_.has_value() || !relay_.empty()) return false;
    survey_.ids_ = successor_->first;
    survey_.members_ = successor_->second;
    return true;
  }

  registry::TopSummary Summarize() {
    using registry::RelayOutcome;
    const auto denies = [this](const registry::MemberStatus& member) {
      return denied_.contains(member.client_address);
    };
    // Behind a tunnel, one node's denial is all that the viewer learns.
    const bool all_deny = relay_.empty() && !denied_.empty() &&
                          std::ranges::none_of(survey_.members_, denies);
    std::vector<registry::MemberReport> reports;
    for (const registry::MemberStatus& member : survey_.members_) {
      registry::MemberReport& report =
          reports.emplace_back(std::move(reports_[member.node]));
      report.member = member;
      report.certificate_expired = !direct_.contains(member.node) &&
                                   HasExpiredCertificate(member.client_address);
      report.denied =
          !report.status && (report.denied || denies(member) || all_deny);
      if (report.relay == RelayOutcome::kNone || !IsInside()) continue;
      report.relay =
          report.status ? RelayOutcome::kBlocked : RelayOutcome::kNone;
    }
    return registry::SummarizeTop(reports, heard_, successor_.has_value());
  }

 private:
  struct Response {
    std::string endpoint;
    raft::NodeId about;  // The member whose status was to be relayed, if any.
    registry::CallResult result;

    const registry::StatusReply* status() const {
      return std::get_if<registry::StatusReply>(&result);
    }
    bool denied() const {
      return registry::ErrorOf(result) == registry::Error::kPermissionDenied;
    }
  };

  void Dial(const std::string& endpoint) {
    if (clients_.contains(endpoint)) return;
    const raft::Duration timeout = survey_.timeout_;
    registry::ClientOptions options = net::OneMember(endpoint);
    options.name = DisplayName(net::OwnIdentity());
    // Starting over would only lose time on the way to a distant member.
    options.attempt_timeout = std::max(options.attempt_timeout, timeout);
    options.dial_timeout = std::max(options.dial_timeout, timeout);
    clients_.try_emplace(endpoint, &loop_, std::move(options));
    Send(endpoint, raft::kNobody, timeout);
  }

  void Send(const std::string& endpoint, raft::NodeId about,
            raft::Duration timeout) {
    ++open_;
    clients_.at(endpoint).Start(
        registry::StatusRequest{.top = true, .member = about},
        [this, endpoint, about](const registry::CallResult& result) {
          arrived_.push_back({endpoint, about, result});
        },
        timeout);
  }

  registry::ClusterIds IdsOf(const Response& response) const {
    return {response.status() ? response.status()->cluster : raft::ClusterId(),
            clients_.at(response.endpoint).client().founding()};
  }

  // From this machine, a member's address may lead to another cluster.
  bool IsOurs(const Response& response) const {
    if (!survey_.ids_.Matches(IdsOf(response))) return false;
    // A cluster that release 1.0 created has no founding ID.
    return survey_.ids_.founding != raft::FoundingId() || heard_.empty() ||
           response.status() == nullptr ||
           !InDifferentClusters(heard_.front(), *response.status());
  }

  void OnDirect(const Response& response) {
    const bool given = awaited_.erase(response.endpoint) > 0;
    const bool ours = IsOurs(response);
    if (response.denied() && ours) {
      denied_.insert(response.endpoint);
      survey_.failure_ = std::get<registry::Failure>(response.result);
    }
    if (given && IsOfAnotherCluster(response.result)) {
      survey_.failure_ = std::get<registry::Failure>(response.result);
    }
    const registry::StatusReply* status = response.status();
    if (status == nullptr) return;
    if (given) heard_.push_back(*status);
    if (!ours) {
      if (given && status->cluster == survey_.ids_.cluster &&
          !status->members.empty()) {
        successor_.emplace(IdsOf(response), status->members);
      }
      return;
    }
    if (given) survey_.ids_.Adopt(IdsOf(response));
    if (status->members.empty()) {
      return Keep(*status, registry::RelayOutcome::kNone);
    }
    // A follower may lack a link to another follower without any harm.
    if (relay_.empty() || status->role == raft::Role::kLeader) {
      relay_ = response.endpoint;
    }
    relay_at_ = std::min(relay_at_, net::Now() + head_start_);
    direct_.insert(status->node);
    for (const registry::MemberStatus& member : status->members) {
      if (member.node == status->node &&
          member.client_address == response.endpoint) {
        own_address_ = response.endpoint;
      }
    }
    Keep(*status, registry::RelayOutcome::kNone);
  }

  void OnRelayed(const Response& response) {
    registry::MemberReport& report = reports_[response.about];
    if (report.status || !IsOurs(response)) return;
    report.denied = response.denied();
    const registry::StatusReply* status = response.status();
    if (status == nullptr) return;
    if (status->node == response.about) {
      return Keep(*status, registry::RelayOutcome::kRelayed);
    }
    report.relay = registry::RelayOutcome::kDeclined;
    reports_[status->node].UpdateCounters(*status);
  }

  // A status counts for the node that it names, whoever was asked.
  void Keep(const registry::StatusReply& status, registry::RelayOutcome relay) {
    reports_[status.node].status = status;
    reports_[status.node].relay = relay;
    if (status.commit < newest_ || status.members.empty()) return;
    newest_ = status.commit;
    survey_.members_ = status.members;
    for (const registry::MemberStatus& member : status.members) {
      if (!HasStatus(member)) Dial(member.client_address);
    }
  }

  void AskRelay() {
    if (relay_.empty()) return;
    for (const registry::MemberStatus& member : survey_.members_) {
      if (HasStatus(member) || !relayed_.insert(member.node).second) continue;
      Send(relay_, member.node,
           raft::Duration(survey_.timeout_.value() - head_start_.value()));
    }
  }

  bool HasStatus(const registry::MemberStatus& member) const {
    const auto report = reports_.find(member.node);
    return report != reports_.end() && report->second.status.has_value();
  }
  // Whether this machine is on the cluster's network. A member that it cannot
  // reach is then lost to the clients too, and a relay must not hide that.
  bool IsInside() {
    if (own_address_.empty()) return false;
    if (2 * direct_.size() > survey_.members_.size()) return true;
    if (!local_.has_value()) local_ = LeadsToThisMachine(own_address_);
    return !*local_;
  }

  // Inside, even a member whose report was relayed gets its whole timeout.
  bool IsComplete() {
    return awaited_.empty() &&
           std::ranges::all_of(survey_.members_, [this](const auto& member) {
             return HasStatus(member) &&
                    (direct_.contains(member.node) || !IsInside());
           });
  }

  TopSurvey& survey_;
  const raft::Duration head_start_;  // of the direct requests
  net::EventLoop loop_;
  std::map<std::string, net::AsyncClient> clients_;  // by endpoint
  std::vector<Response> arrived_;
  size_t open_ = 0;
  std::set<std::string> awaited_;  // the given endpoints without a result
  std::set<std::string> denied_;   // endpoints
  std::vector<registry::StatusReply> heard_;  // at the given endpoints
  std::map<raft::NodeId, registry::MemberReport> reports_;
  raft::Index newest_;
  std::set<raft::NodeId> direct_;
  std::string own_address_;    // at which a member has responded, if any
  std::optional<bool> local_;  // whether that address leads to this machine
  std::string relay_;          // the endpoint of a member that has responded
  raft::Time relay_at_ = raft::Time::Never();
  std::set<raft::NodeId> relayed_;
  // Another cluster with the same token, at a given endpoint.
  std::optional<
      std::pair<registry::ClusterIds, std::vector<registry::MemberStatus>>>
      successor_;
};

TopSurvey::TopSurvey(std::vector<std::string> endpoints, raft::Duration timeout)
    : endpoints_(std::move(endpoints)),
      timeout_(timeout),
      failure_{.error = registry::Error::kUnavailable,
               .detail = "no member responded at " +
                         absl::StrJoin(endpoints_, ", ")} {}

std::optional<registry::TopSummary> TopSurvey::Ask(
    const std::function<bool()>& cancel) {
  while (true) {
    Round round(this);
    if (!round.Run(cancel) || members_.empty()) return std::nullopt;
    if (!round.FollowSuccessor()) return round.Summarize();
  }
}

}  // namespace raregistry::tools::registryctl
