#include "registry/actors/majority_guard.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "registry/protocol/counters.h"
#include "registry/protocol/members.h"

namespace raregistry::registry {
namespace {

// Thousands of waiting subscriptions must not flood a weakened cluster.
constexpr raft::Duration kPauseAfterRefusal = raft::Millis(250);

// Volatile actors have another session than their host's entry, so only the
// address connects the two. A dead host's entry may still have that address.
bool MayEmbedNode(const HostList& hosts, const std::string& address) {
  bool listed = false;
  for (const ListedHost& host : hosts) {
    if (host.address != address) continue;
    if (!host.without_node) return true;
    listed = true;
  }
  return !listed;
}

std::optional<std::string> WhyMajorityIsAtRisk(const CallResult& result) {
  const std::string risk(kSparesMajority);
  const auto* status = std::get_if<StatusReply>(&result);
  if (status == nullptr) {
    return risk +
           "; the cluster's status is unknown: " + CauseOf(result).detail;
  }
  size_t voters = 0;
  std::vector<std::string> missing;
  for (const MemberStatus& member : status->members) {
    if (member.after != raft::Standing::kVoter) continue;
    ++voters;
    const std::string name = ToString(member.node);
    const bool reached =
        member.node == status->node ||
        CounterValue(*status, counters::kPeerReached, name) > 0;
    if (!reached || CounterValue(*status, counters::kStalled, name) > 0) {
      missing.push_back(name);
    }
  }
  if (voters == 0) return risk + "; the node does not know the members yet";
  if (!MajorityNeedsAll(voters, missing.size())) return std::nullopt;
  return absl::StrCat(risk, "; waiting for the voter ",
                      absl::StrJoin(missing, " or "));
}

}  // namespace

void MajorityGuard::Ask(uint64_t topic, const std::string& type,
                        ProcessAt actor) {
  checks_[type].queued.push_back({.topic = topic, .actor = std::move(actor)});
}

// The list comes first, because a linearizable read moves the link away from a
// removed node, whose status would never change.
void MajorityGuard::Settle(Env* env) {
  for (auto next = checks_.begin(); next != checks_.end();) {
    const auto entry = next++;
    auto& [type, check] = *entry;
    if (!check.running.empty() || env->now < check.not_before) continue;
    if (check.queued.empty()) {
      checks_.erase(entry);
      continue;
    }
    check = {.running = std::move(check.queued), .number = ++last_number_};
    env->Read({Env::Purpose::kGuardMajority, check.number},
              check.list.Next(type, raft::Duration(0)));
  }
}

std::vector<MajorityGuard::Verdict> MajorityGuard::OnResponse(
    const ClusterResponse& response, Env* env) {
  auto& [type, check] = *std::ranges::find_if(checks_, [&](const auto& one) {
    return one.second.number == response.tag.id;
  });
  const auto is_exposed = [&list = check.list](const Verdict& verdict) {
    return MayEmbedNode(list.hosts(), verdict.actor.address);
  };
  if (check.reads_status) {
    const auto why = WhyMajorityIsAtRisk(response.result);
    if (why.has_value()) check.not_before = env->now + kPauseAfterRefusal;
    for (Verdict& verdict : check.running) {
      verdict.exposed = is_exposed(verdict);
      if (verdict.exposed) verdict.why_wait = why;
    }
  } else if (check.list.Take(response.result) ==
             HostListReader::Outcome::kPartial) {
    env->Read(response.tag, check.list.Next(type, raft::Duration(0)));
    return {};
  } else if (std::ranges::any_of(check.running, is_exposed)) {
    // A list that could not be read is empty, so every host is exposed.
    check.reads_status = true;
    env->Emit(ClusterRequest{response.tag, StatusRequest{},
                             env->now + Env::kRequestTimeout});
    return {};
  }
  return std::exchange(check.running, {});
}

raft::Time MajorityGuard::NextDeadline() const {
  raft::Time next = raft::Time::Never();
  for (const auto& [type, check] : checks_) {
    if (check.running.empty()) next = std::min(next, check.not_before);
  }
  return next;
}

}  // namespace raregistry::registry
