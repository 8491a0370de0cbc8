// Checks what clients suffer, whatever the cause.
#include <algorithm>
#include <string>

#include "registry/top/checks.h"
#include "registry/top/figures_text.h"

namespace raregistry::registry {
namespace {

void CheckLoad(const ClusterView& view, const NodeView& node, Findings* found) {
  const uint64_t total = std::max(Rate(node.report.requests_per_second()),
                                  Rate(node.report.http_requests_per_second()));
  const uint64_t commit = node.report.commit().mean_micros();
  const bool refuses = node.report.refused_per_second() >= 1;
  const bool lags = commit >= kSlowMicros && total >= kFloodRequestsPerSecond &&
                    !found->Has(Condition::kSlowDisk) &&
                    !found->Has(Condition::kSlowLink);
  if (!refuses && !lags) return;
  const std::string harm =
      refuses
          ? absl::StrCat(node.name, " refuses ",
                         Rate(node.report.refused_per_second()), " requests/s")
          : absl::StrCat(node.name, " takes ", TopTimeText(commit),
                         " per commit");
  // Another node may pass its client's flood on to this one.
  const bool relayed =
      std::ranges::any_of(node.report.clients(), [total](const auto& one) {
        return one.indirect() && 2 * Rate(one.requests_per_second()) >= total;
      });
  for (const auto& [via, client] : view.clients) {
    const uint64_t rate = Rate(client->requests_per_second());
    if (client->indirect() || (via != &node && !relayed) || 2 * rate < total ||
        WorksForCallers(view, *client)) {
      continue;
    }
    return found->Add(Condition::kFlood, view.Sends(*client, rate), ", and ",
                      harm);
  }
  found->Add(Condition::kOverloaded, harm, " because of its load",
             refuses ? " or an account's quota" : "");
}

}  // namespace

void CheckSymptoms(const ClusterView& view, Findings* found) {
  // These explain the nodes' refusals, so no client is to blame.
  for (const Condition cause :
       {Condition::kNoLeader, Condition::kMemory, Condition::kDiskFull}) {
    if (found->Has(cause)) return;
  }
  for (const NodeView& node : view.nodes) CheckLoad(view, node, found);
}

}  // namespace raregistry::registry
