#include "registry/client/node_survey.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "registry/client/cluster_ids.h"
#include "registry/protocol/counters.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kSurveyPauseMin = raft::Millis(1'000);
constexpr raft::Duration kSurveyPauseMax = raft::Millis(300'000);
// A return that lasts less than this does not shorten the pauses.
constexpr raft::Duration kReturnLasts = raft::Millis(60'000);

// An account that may not read the status can only try the node.
bool ShowsService(const ResponseBody& body) {
  const auto* status = std::get_if<StatusReply>(&body);
  if (status == nullptr) {
    return ErrorOf(body) == Error::kPermissionDenied;
  }
  return status->leader.valid() &&
         CounterValue(*status, counters::kBehind) == 0 &&
         CounterValue(*status, counters::kDiskStalled) == 0 &&
         std::ranges::count(status->members, status->node,
                            &MemberStatus::node) > 0;
}

}  // namespace

void NodeSurvey::Measure(raft::Time now,
                         const std::vector<std::string>& addresses,
                         LinkId* last_link, ClientEffects* effects) {
  previous_ = std::exchange(results_, {});
  for (const std::string& address : addresses) {
    if (results_.try_emplace(address).second) {
      probes_[++*last_link] = {address};
      effects->push_back(OpenLink{*last_link, address, /*probe=*/true});
    }
  }
  in_round_ = true;
  due_ = now + kRound;
}

void NodeSurvey::EndRound(ClientEffects* effects) {
  for (const auto& [link, probe] : std::exchange(probes_, {})) {
    effects->push_back(CloseLink{link});
  }
  in_round_ = false;
  due_ = raft::Time::Never();
}

void NodeSurvey::OnOpened(raft::Time now, const LinkOpened& event,
                          raft::FoundingId own, uint64_t* last_request,
                          ClientEffects* effects) {
  const auto probe = probes_.find(event.link);
  if (probe == probes_.end()) {
    return;
  }
  if (event.founding == own) {
    probe->second.asked_at = now;
    effects->push_back(
        SendRequest{event.link, {++*last_request, StatusRequest{}}});
    return;
  }
  effects->push_back(CloseLink{event.link});
  if (!ClusterIds{.founding = own}.Matches({.founding = event.founding})) {
    results_[probe->second.address].responded = true;
  }
  probes_.erase(probe);
}

void NodeSurvey::OnClosed(const LinkClosed& event) {
  const auto probe = probes_.extract(event.link);
  if (!probe.empty() && event.wrong == WrongAddress::kOtherCluster) {
    results_[probe.mapped().address].responded = true;
  }
}

void NodeSurvey::OnResponse(raft::Time now, const ResponseReceived& event,
                            ClientEffects* effects) {
  const auto probe = probes_.extract(event.link);
  if (probe.empty()) {
    return;
  }
  effects->push_back(CloseLink{event.link});
  results_[probe.mapped().address] = {
      .round_trip = now - probe.mapped().asked_at,
      .responded = true,
      .serves = ShowsService(event.response.body)};
}

void NodeSurvey::OnMoved(raft::Time now) {
  if (returned_at_ == raft::Time::Never() ||
      now >= returned_at_ + kReturnLasts) {
    moved_at_ = now;
  }
  for (auto& [address, result] : results_) {
    result = {};
  }
  previous_.clear();
  if (!in_round_) {
    ScheduleRound(now);
  }
}

// The pauses grow, so a dead address costs little, and a node that keeps
// failing is tried ever more rarely.
void NodeSurvey::ScheduleRound(raft::Time now) {
  due_ = now + std::clamp(raft::Duration((now - moved_at_).value() / 4),
                          kSurveyPauseMin, kSurveyPauseMax);
}

// The lower of two samples counts, so one slow response changes nothing.
raft::Duration NodeSurvey::RoundTripTo(const std::string& address) const {
  raft::Duration lowest = kRound;
  for (const Results* round : {&results_, &previous_}) {
    if (const auto found = round->find(address); found != round->end()) {
      lowest = std::min(lowest, found->second.round_trip);
    }
  }
  return lowest;
}

NodeSurvey::Advice NodeSurvey::Advise(const std::string& address) const {
  const raft::Duration own = RoundTripTo(address);
  // A node that serves this client may be too full to accept its probe.
  if (own <= kNear || own == kRound) {
    return {.keep_looking = own == kRound};
  }
  Advice advice{.keep_looking = previous_.empty()};
  for (const auto& [other, before] : previous_) {
    const auto found = results_.find(other);
    const Result last = found == results_.end() ? Result() : found->second;
    const raft::Duration trip = RoundTripTo(other);
    const bool nearer = 3 * trip.value() + kNear.value() <= own.value();
    advice.keep_looking |= nearer || !before.responded || !last.responded;
    if (nearer && before.serves && last.serves &&
        (advice.nearer.empty() || trip < RoundTripTo(advice.nearer))) {
      advice.nearer = other;
    }
  }
  return advice;
}

}  // namespace raregistry::registry
