// Fuzzes the reader of a checkpoint's fields, which checksums hide from
// trace_fuzz. The input is the layout's number as one byte, and the fields.
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>

#include "registry/replica/field_bytes.h"
#include "registry/replica/replay.h"

namespace registry = raregistry::registry;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0 || data[0] == 0 || data[0] > registry::kCheckpointLayout) {
    return 0;
  }
  // Any replica will do. This trace has no checkpoint, so it always starts.
  static std::ifstream file("testdata/traces/v1/n1.trace", std::ios::binary);
  static const std::string trace{std::istreambuf_iterator<char>(file), {}};
  const auto run = registry::TraceRun::Begin(trace).value();
  registry::FieldReader reader(
      {reinterpret_cast<const char*>(data + 1), size - 1}, data[0]);
  reader(const_cast<registry::Replica&>(run->replica()));
  return 0;
}
