// Whatever a host reports, the node's response stays small and readable.
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string>

#include "raft/base/check.h"
#include "registry/top/host_reports.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using raregistry::raft::Time;
  using raregistry::registry::HostReports;
  const auto report = HostReports::Parse(std::string(data, data + size));
  if (!report.has_value()) return 0;
  const raregistry::registry::StateMachine state;
  HostReports reports;
  reports.Add(*report, Time());
  raregistry::top::NodeReport out;
  reports.AddTo(state, Time(), &out);
  CHECK(out.ByteSizeLong() < 8192);
  CHECK(out.ParseFromString(out.SerializeAsString()));
  CHECK(std::isfinite(out.hosts(0).report().calls_per_second()));
  reports.Expire(state, Time());
  CHECK(reports.size() == 0);
  return 0;
}
