// Any line of a history is read or refused with a reason. The line that is
// written for an accepted entry must read back as the same entry.
#include <cstddef>
#include <cstdint>
#include <sstream>
#include <string>

#include "absl/status/status.h"
#include "raft/base/check.h"
#include "registry/checker/history/history.h"

namespace raregistry::registry::checker {
namespace {

absl::Status CheckRoundTrip(size_t /*number*/, HistoryEntry&& entry) {
  std::string line;
  AppendHistoryLine(entry, &line);
  line.pop_back();
  HistoryEntry again;
  CHECK_EQ(ParseHistoryLine(line, &again), absl::OkStatus());
  CHECK(again == entry);
  return absl::OkStatus();
}

}  // namespace
}  // namespace raregistry::registry::checker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace checker = raregistry::registry::checker;
  std::istringstream input({reinterpret_cast<const char*>(data), size});
  const absl::Status status =
      checker::ReadHistory(&input, checker::CheckRoundTrip);
  CHECK(status.ok() || !status.message().empty());
  return 0;
}
