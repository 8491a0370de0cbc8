// JsonFile reads import entries from JSON: one object on each line, objects
// that span lines, or arrays of objects.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_JSON_FILE_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_JSON_FILE_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tools/ctl/import/characters.h"
#include "tools/ctl/import/json_entry.h"

namespace raregistry::tools::registryctl {

struct NumberedLine {
  size_t number = 0;  // where it begins in the file, from 1
  ImportLine entry;
};

class JsonFile {
 public:
  explicit JsonFile(Characters* characters) : characters_(characters) {}

  // Returns false after the last entry. An error begins with the line number.
  absl::StatusOr<bool> Read(NumberedLine* out);

 private:
  // Tracks arrays, because an unclosed array means that the file is truncated.
  enum class Place { kOutside, kArrayBegins, kBehindObject, kBehindComma };

  absl::Status StepTo(int c);
  absl::StatusOr<std::string> ReadObject();
  absl::Status ReadText(std::string* object);

  Characters* const characters_;
  Place place_ = Place::kOutside;
};

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_JSON_FILE_H_
