// Reads the input of `registryctl import`: JSON (json_file.h) or CSV
// (table_file.h), in UTF-8 or UTF-16, with any line endings.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_FILE_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_FILE_H_

#include <cstdio>
#include <optional>

#include "absl/status/statusor.h"
#include "tools/ctl/import/characters.h"
#include "tools/ctl/import/json_file.h"
#include "tools/ctl/import/table_file.h"

namespace raregistry::tools::registryctl {

// Reads one entry at a time, so its memory use does not depend on the size of
// the file.
class ImportReader {
 public:
  // Reads from the current position of `file`. With `integers`, the values of a
  // CSV file are numbers.
  ImportReader(std::FILE* file, bool integers)
      : characters_(file),
        json_(&characters_),
        table_(&characters_, integers) {}
  ImportReader(const ImportReader&) = delete;
  ImportReader& operator=(const ImportReader&) = delete;

  // Returns nullopt after the last entry. An error begins with the line number.
  absl::StatusOr<std::optional<NumberedLine>> Next();
  // Like Next, but reuses the memory of *out. Returns false after the last
  // entry.
  absl::StatusOr<bool> Read(NumberedLine* out);

 private:
  enum class Format { kUnknown, kJson, kTable };

  Characters characters_;
  Format format_ = Format::kUnknown;
  JsonFile json_;
  TableFile table_;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_IMPORT_FILE_H_
