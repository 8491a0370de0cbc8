// The environment variables of RaRegistry, and warnings of misspelled names.
#ifndef RAREGISTRY_NET_CONFIG_VARIABLES_H_
#define RAREGISTRY_NET_CONFIG_VARIABLES_H_

#include <map>
#include <string>
#include <vector>

namespace raregistry::net {

using Environment = std::map<std::string, std::string>;

// The variables of this process that begin with RAREGISTRY_ and are not empty.
Environment ReadEnvironment();

// The variables that the library's clients and registryctl read.
std::vector<std::string> ClientVariables();

// Returns a warning for each variable whose name is not in `read`, but nearly
// matches a name in it. Other unknown variables may belong to other programs.
// A warning never contains a value, which may be a secret.
std::vector<std::string> WarningsOfVariables(
    const Environment& environment, const std::vector<std::string>& read);
// Prints the warnings for this process to standard error, each after `prefix`,
// unless the previous call has printed the same warnings.
void WarnOfVariables(const char* prefix, const std::vector<std::string>& read);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_CONFIG_VARIABLES_H_
