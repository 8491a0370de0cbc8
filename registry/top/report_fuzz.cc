// Whatever a host or a caller reports, the node's response stays small and
// readable. Whatever a node reports, a viewer shows only printable text.
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "raft/base/check.h"
#include "registry/meters/caller_reports.h"
#include "registry/meters/host_reports.h"
#include "registry/text/utf8.h"
#include "registry/top/failure_view.h"
#include "registry/top/summary.h"

namespace raregistry::registry {
namespace {

void CheckCallerReport(const std::string& bytes) {
  const auto report = CallerReports::Parse(bytes);
  if (!report.has_value()) return;
  CallerReports reports;
  reports.Add(ConnectionId(1), *report, raft::Time());
  top::NodeReport out;
  reports.AddTo(raft::Time(), &out);
  CHECK(out.ByteSizeLong() < 4096);
  for (const FailureView& one :
       MergeFailures(NewestCallerReports({&out}), {})) {
    CHECK(one.rate > 0 && !ErrorNameOf(*one.calls).empty());
  }
  // Only numbers remain, which take fewer than 40 bytes in each message.
  HostReports::Redact(StateMachine(), &out);
  CHECK(out.ByteSizeLong() <
        40 * (1 + static_cast<size_t>(report->failing_size())));
}

void CheckPrintable(const std::string& text) {
  CHECK_EQ(EscapedForDisplay(text), text);
}

void CheckNodeReport(const std::string& bytes) {
  MemberReport leader{.member = {.node = {1, 1}}, .status = StatusReply()};
  leader.status->leader = leader.member.node;
  leader.status->top = bytes;
  const TopSummary summary =
      SummarizeTop({leader, {.member = {.node = {2, 1}}}});
  for (const auto* findings : {&summary.warnings, &summary.notices}) {
    for (const TopWarning& finding : *findings) CheckPrintable(finding.text);
  }
  for (const TopTable& table : summary.tables) {
    for (const std::vector<TopCell>& row : table.rows) {
      for (const TopCell& cell : row) {
        const auto* text = std::get_if<std::string>(&cell);
        if (text != nullptr) CheckPrintable(*text);
      }
    }
  }
}

}  // namespace
}  // namespace raregistry::registry

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using raregistry::raft::Time;
  using raregistry::registry::HostReports;
  raregistry::registry::CheckCallerReport(std::string(data, data + size));
  raregistry::registry::CheckNodeReport(std::string(data, data + size));
  const auto report = HostReports::Parse(std::string(data, data + size));
  if (!report.has_value()) return 0;
  const raregistry::registry::StateMachine state;
  HostReports reports;
  reports.Add(*report, Time());
  raregistry::top::NodeReport out;
  reports.AddTo(state, Time(), &out);
  CHECK(out.ByteSizeLong() < 8192);
  CHECK(out.ParseFromString(out.SerializeAsString()));
  raregistry::registry::CheckNodeReport(out.SerializeAsString());
  CHECK(std::isfinite(out.hosts(0).report().calls_per_second()));
  reports.Expire(state, Time());
  CHECK(reports.size() == 0);
  return 0;
}
