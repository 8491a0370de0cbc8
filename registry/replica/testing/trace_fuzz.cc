// Fuzzes trace files, both unchanged and with repaired checksums, which would
// otherwise stop the fuzzer. Any input must either be refused, or have its
// readable part replayed.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "registry/ports/trace.h"
#include "registry/replica/replay.h"

namespace {

using raregistry::registry::AppendTraceRecord;
using raregistry::registry::TraceReader;

void Replay(std::string_view file) {
  (void)raregistry::registry::ReplayTrace(file);
}

// The input as records of up to 255 bytes, each behind its length.
std::string Framed(std::string_view bytes) {
  std::string file;
  while (!bytes.empty()) {
    const size_t size = static_cast<uint8_t>(bytes.front());
    bytes.remove_prefix(1);
    AppendTraceRecord(bytes.substr(0, size), &file);
    bytes.remove_prefix(size < bytes.size() ? size : bytes.size());
  }
  return file;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  Replay(bytes);
  const std::string framed = Framed(bytes);
  TraceReader reader(framed);
  raregistry::registry::wire::TraceRecord record;
  for (absl::StatusOr<bool> read = true; read.ok() && *read;) {
    read = reader.Next(&record);
  }
  return 0;
}
