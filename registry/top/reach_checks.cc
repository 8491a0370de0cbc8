// The members that a viewer could not reach itself, as behind a tunnel.
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "registry/protocol/counters.h"
#include "registry/top/checks.h"

namespace raregistry::registry {

bool IsOutOfReach(const ClusterView& view, const NodeView& node) {
  const MemberReport& absent = *node.member;
  if (absent.relay != RelayOutcome::kDeclined || absent.status ||
      absent.denied || absent.certificate_expired) {
    return false;
  }
  bool connected = false;
  for (const NodeView& other : view.nodes) {
    const auto& status = other.member->status;
    // Followers learn from heartbeats which members the leader misses.
    if (!status || !view.leader.valid() || status->leader != view.leader) {
      continue;
    }
    if (CounterValue(*status, counters::kStalled, node.name) > 0) return false;
    connected |= CounterValue(*status, counters::kPeerReached, node.name) > 0;
  }
  return connected;
}

void CheckReach(const ClusterView& view, Findings* found) {
  std::vector<std::string> relayed;
  std::vector<std::string> unseen;
  for (const NodeView& node : view.nodes) {
    if (node.member->relay == RelayOutcome::kRelayed) {
      relayed.push_back(node.name);
    }
    if (IsOutOfReach(view, node)) unseen.push_back(node.name);
    if (node.member->relay != RelayOutcome::kBlocked) continue;
    if (node.member->certificate_expired) {
      found->Add(Condition::kCertificateExpiry, node.name,
                 " responds only through another member, because its "
                 "certificate or authority has expired");
      continue;
    }
    found->Add(Condition::kUnreachable, node.name, " does not respond",
               view.Named(" at ", node.member->member.client_address),
               ", although it responds through another member");
  }
  if (!relayed.empty()) {
    found->Add(Condition::kRelayed, "This machine got no direct response from ",
               absl::StrJoin(relayed, ", "),
               ", so another member relayed the reports");
  }
  if (!unseen.empty()) {
    found->Add(Condition::kOutOfReach, "This machine cannot reach ",
               absl::StrJoin(unseen, ", "),
               ", although another member is still connected. No report was "
               "relayed, so trouble there may go unnoticed");
  }
}

}  // namespace raregistry::registry
