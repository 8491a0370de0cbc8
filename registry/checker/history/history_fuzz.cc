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

void CheckLine(const std::string& line) {
  HistoryEntry entry;
  const absl::Status status = ParseHistoryLine(line, &entry);
  CHECK(status.ok() || !status.message().empty());
  if (!status.ok()) return;
  std::string written;
  AppendHistoryLine(entry, &written);
  written.pop_back();
  HistoryEntry again;
  CHECK_EQ(ParseHistoryLine(written, &again), absl::OkStatus());
  CHECK(again == entry);
}

}  // namespace
}  // namespace raregistry::registry::checker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::istringstream input({reinterpret_cast<const char*>(data), size});
  for (std::string line; std::getline(input, line);) {
    raregistry::registry::checker::CheckLine(line);
  }
  return 0;
}
