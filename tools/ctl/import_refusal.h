// The lines that `registryctl import` could not register, as text and as JSON.
#ifndef RAREGISTRY_TOOLS_CTL_IMPORT_REFUSAL_H_
#define RAREGISTRY_TOOLS_CTL_IMPORT_REFUSAL_H_

#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/import/json_file.h"
#include "tools/ctl/registryctl_command.h"

namespace raregistry::tools::registryctl {

struct Refusal {
  NumberedLine line;
  registry::Error error = registry::Error::kOk;
  std::string detail;
  std::optional<registry::Registration> holder;  // a conflict
};

std::string RefusalText(const Refusal& refusal);
// Writes an array of either the conflicts or all other refusals.
void WriteRefusals(const std::vector<Refusal>& refusals, bool conflicts,
                   JsonWriter* json);

}  // namespace raregistry::tools::registryctl

#endif  // RAREGISTRY_TOOLS_CTL_IMPORT_REFUSAL_H_
