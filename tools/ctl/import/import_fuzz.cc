// Reads the input as `registryctl import` reads a file. The quick parser of
// plain entries must agree with the JSON library.
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <string>

#include "absl/status/statusor.h"
#include "raft/base/check.h"
#include "tools/ctl/import/import_file.h"
#include "tools/ctl/import/json_entry.h"
#include "tools/ctl/import/plain_entry.h"

namespace raregistry::tools::registryctl {
namespace {

void FuzzFile(std::string bytes, bool integers) {
  std::FILE* file = fmemopen(bytes.data(), bytes.size(), "r");
  CHECK(file != nullptr);
  ImportReader reader(file, integers);
  NumberedLine line;
  for (size_t entries = 0; reader.Read(&line).value_or(false); ++entries) {
    CHECK_LT(entries, bytes.size());
    CHECK_LE(line.number, bytes.size());
  }
  std::fclose(file);
}

void FuzzPlainEntry(const std::string& bytes) {
  ImportLine plain;
  const size_t size = ParsePlainEntry(bytes, &plain);
  if (size == 0) return;
  const absl::StatusOr<ImportLine> full =
      ParseImportLine(bytes.substr(0, size));
  CHECK(full.ok() && *full == plain);
}

}  // namespace
}  // namespace raregistry::tools::registryctl

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  raregistry::tools::registryctl::FuzzFile(bytes, size % 2 == 0);
  raregistry::tools::registryctl::FuzzPlainEntry(bytes);
  return 0;
}
