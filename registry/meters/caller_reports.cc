#include "registry/meters/caller_reports.h"

#include <algorithm>
#include <utility>

#include "registry/meters/ranking.h"

namespace raregistry::registry {
namespace {

// Callers repeat their reports every 5 s.
constexpr raft::Duration kCallerReportLifetime = raft::Millis(12'000);
constexpr size_t kCallerReportBytesMax = 2 << 10;
constexpr int kCallerTargetsMax = 8;

// A denied caller must be heard, but it may be anybody, so its texts are
// dropped. A shortened name may miss a permission that the caller does have.
top::FailingCalls DenialOf(const top::FailingCalls& calls,
                           const StateMachine& state) {
  top::FailingCalls denial;
  if (state.FindRegistry(calls.registry()) != nullptr) {
    denial.set_registry(calls.registry());
  }
  denial.set_several(true);
  denial.set_calls(calls.calls());
  denial.set_failed(calls.failed());
  denial.set_millis(calls.millis());
  const bool shortened = std::max(calls.registry().size(), calls.key().size()) >
                         Ranking::kTextBytesMax;
  denial.set_error(shortened ? calls.error()
                             : static_cast<uint32_t>(Error::kPermissionDenied));
  return denial;
}

}  // namespace

std::optional<top::CallerReport> CallerReports::Parse(
    const std::string& bytes) {
  top::CallerReport report;
  if (bytes.size() > kCallerReportBytesMax || !report.ParseFromString(bytes) ||
      std::max(report.failing_size(), report.hung_size()) > kCallerTargetsMax) {
    return std::nullopt;
  }
  return report;
}

void CallerReports::Attribute(const Node& node, ConnectionId client,
                              std::string_view name,
                              top::CallerReport* report) {
  for (top::FailingCalls& calls : *report->mutable_failing()) {
    if (!node.Allows(client, {Right::kCall, calls.registry(),
                              KeyRange::OfKey(calls.key())})) {
      calls = DenialOf(calls, node.state());
    }
  }
  for (top::HungServer& hung : *report->mutable_hung()) {
    if (!node.Allows(client, {Right::kWrite, hung.registry(),
                              KeyRange::OfKey(hung.key())})) {
      hung.clear_registry();
      hung.clear_key();
    }
  }
  report->set_name(
      std::string(name == kHttpFrontEndName ? "HTTP clients" : name));
  report->set_account(node.AccountOf(client));
}

void CallerReports::Add(ConnectionId client, top::CallerReport report,
                        raft::Time now) {
  OfAccount& own = reports_[report.account()];
  own[client] = {std::move(report), now};
  size_t size = 0;
  for (const auto& [account, reports] : reports_) size += reports.size();
  if (size <= kReportsMax) return;
  const auto largest = std::ranges::max_element(
      reports_, {}, [](const auto& one) { return one.second.size(); });
  largest->second.erase(largest->second.begin());
  if (largest->second.empty()) reports_.erase(largest);
}

void CallerReports::Expire(raft::Time now) {
  for (auto& [account, reports] : reports_) {
    std::erase_if(reports, [now](const auto& entry) {
      return now - entry.second.received > kCallerReportLifetime;
    });
  }
  std::erase_if(reports_, [](const auto& one) { return one.second.empty(); });
}

// An empty report revokes those that the program has sent on other connections.
void CallerReports::AddTo(raft::Time now, top::NodeReport* out) const {
  for (const auto& [account, reports] : reports_) {
    for (const auto& [client, entry] : reports) {
      top::CallerReport* added = out->add_callers();
      *added = entry.report;
      added->set_age_micros((now - entry.received).value());
    }
  }
}

}  // namespace raregistry::registry
