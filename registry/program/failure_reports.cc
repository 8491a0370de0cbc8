#include "registry/program/failure_reports.h"

#include <vector>

#include "raft/base/digest.h"
#include "raregistry/registry/meters/top.pb.h"
#include "registry/meters/ranking.h"

namespace raregistry::registry {
namespace {

constexpr raft::Duration kFailureReportInterval = raft::Millis(5'000);
// Before a report of the beginning or the end of the trouble.
constexpr raft::Duration kFailureReportPause = raft::Millis(1'000);
constexpr size_t kFailureReportBytesMax = 2 << 10;  // that a node accepts
constexpr size_t kReportedTargetsMax = 3;
constexpr int kReportedHangsMax = 2;
constexpr size_t kExplainedBytesMax = 240;
constexpr raft::Duration kExplanationLifetime = raft::Millis(12'000);

bool AnyFails(FailureReports::Meters meters, raft::Time now) {
  return meters.servers->IsFailing(now) ||
         !meters.own_servers->hung().empty() ||
         (meters.actors != nullptr && meters.actors->IsFailing(now));
}

}  // namespace

raft::Time FailureReports::Due(Meters meters, raft::Time now) const {
  const bool failing = AnyFails(meters, now);
  if (failing != failing_) return sent_ + kFailureReportPause;
  return failing ? sent_ + kFailureReportInterval : raft::Time::Never();
}

std::string FailureReports::Take(Meters meters, const Client& client,
                                 raft::Time now) {
  std::vector<top::FailingCalls> targets;
  meters.servers->AddTo(now, &targets);
  if (meters.actors != nullptr) meters.actors->AddTo(now, &targets);
  CallMeter::KeepWorst(kReportedTargetsMax, &targets);
  sent_ = now;
  failing_ = !targets.empty() || !meters.own_servers->hung().empty();
  if (now - explained_at_ > kExplanationLifetime) explained_.clear();

  top::CallerReport report;
  raft::Digest id;
  id.AddText("reports of " + client.options().nonce);
  report.set_id(id.value());
  for (top::FailingCalls& calls : targets) {
    const auto error = static_cast<Error>(calls.error());
    if (calls.error_text().empty() &&
        (error == Error::kUnavailable || error == Error::kOutcomeUnknown)) {
      const std::string trouble = client.trouble();
      const std::string text = "the cluster did not respond in time" +
                               (trouble.empty() ? "" : "; " + trouble);
      calls.set_error_text(text.substr(0, kExplainedBytesMax));
    } else if (explained_.starts_with(calls.error_text() + " ")) {
      calls.set_error_text(explained_.substr(0, kExplainedBytesMax));
    }
    *report.add_failing() = std::move(calls);
  }
  for (const auto& [held, hang] : meters.own_servers->hung()) {
    if (report.hung_size() == kReportedHangsMax) break;
    top::HungServer* hung = report.add_hung();
    hung->set_registry(Ranking::Shortened(hang.registry));
    hung->set_key(Ranking::Shortened(hang.key));
    hung->set_micros((now - hang.since).value());
  }
  if (report.ByteSizeLong() > kFailureReportBytesMax) {
    report.mutable_failing()->RemoveLast();
  }
  return report.SerializeAsString();
}

}  // namespace raregistry::registry
