// One entry of a JSON file. The JSON is strict (RFC 8259): a parser that
// repairs what it reads would store {'value': 'CORP\dora'} as CORPdora.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_JSON_ENTRY_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_JSON_ENTRY_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "registry/protocol/command.h"

namespace raregistry::tools::registryctl {

// A name or a record with its value, a message or, if `kind` is set, a
// registry.
struct ImportLine {
  std::string registry;
  std::string key;
  registry::Value value;
  std::optional<registry::RegistryKind> kind = {};
  bool record = false;  // the value is then a string that is not empty
  std::optional<registry::ImportedMessage> message = {};  // it repeats `key`
  uint64_t discard_revision = 0;  // of a message; see MessageLine
  // With `kind`: ImportedMessageCount of the type when its past was exported.
  std::optional<uint64_t> imported_before = {};
  bool operator==(const ImportLine&) const = default;
};

// Parses an object with exactly the fields registry, key and value, or registry
// and kind and optionally imported_before. A record has the field record
// instead of value, and a message has the fields of MessageLine. A value is a
// string, an integer, or JsonWriter's form of other bytes and numbers. `line`
// is the object's first line, and an error begins with a line number.
absl::StatusOr<ImportLine> ParseImportLine(const std::string& object,
                                           size_t line = 1);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_JSON_ENTRY_H_
