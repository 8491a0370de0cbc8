// The sources of a configuration, weakest first: the environment, the file, and
// the flags of registryd or the options of a raregistry::Member.
#ifndef RAREGISTRY_NET_CONFIG_SOURCES_H_
#define RAREGISTRY_NET_CONFIG_SOURCES_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "net/config/registryd_config.h"
#include "net/config/variables.h"

namespace raregistry::net {

// The variables that a node reads.
std::vector<std::string> NodeVariables();

// `given`, or else RAREGISTRY_CONFIG.
std::optional<std::string> ConfigFileOf(const std::optional<std::string>& given,
                                        const Environment& environment);

// Reads all sources into `config`, whose values are the defaults. Variables
// that belong to no key are ignored. `file` is as for ConfigFileOf, and
// `overrule` applies the strongest source to `config`. An error names the
// variable, or the line of the file, that caused it.
absl::Status ReadSources(const Environment& environment,
                         const std::optional<std::string>& file,
                         const std::function<absl::Status()>& overrule,
                         RegistrydConfig* config);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_CONFIG_SOURCES_H_
