// Reads the usual form of a JSON entry without building a JSON document, which
// would cost more than registering the name.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_PLAIN_ENTRY_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_PLAIN_ENTRY_H_

#include <cstddef>
#include <string_view>

#include "tools/ctl/import/json_entry.h"

namespace raregistry::tools::registryctl {

// If `text` starts with an object on one line whose registry, key and value are
// strings without \u escapes (the value may be a short integer), stores what
// ParseImportLine would return, and returns the object's size. Otherwise
// returns 0, and the JSON library decides.
size_t ParsePlainEntry(std::string_view text, ImportLine* entry);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_PLAIN_ENTRY_H_
