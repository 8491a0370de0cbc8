#include "net/config/sources.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "net/config/config_file.h"
#include "net/config/flags.h"
#include "net/config/settings.h"
#include "registry/text/secret_text.h"

namespace raregistry::net {
namespace {

constexpr char kFileVariable[] = "RAREGISTRY_CONFIG";

absl::Status ApplyEnvironment(const Environment& environment, const Flags& keys,
                              RegistrydConfig* config) {
  for (const std::string& key : keys.Names()) {
    const auto found = environment.find(VariableOf(key));
    if (found == environment.end()) continue;
    const absl::Status set = keys.Set(key, found->second);
    if (!set.ok()) {
      // The message begins with "--KEY".
      return absl::InvalidArgumentError(
          absl::StrCat(found->first, set.message().substr(key.size() + 2)));
    }
    config->from_environment.push_back(key);
  }
  return absl::OkStatus();
}

// Such a value would reach other nodes, a name server or the file system. The
// token is any text, and only its hash is used.
absl::Status RefuseSecrets(const RegistrydConfig& config) {
  for (const auto& [key, value] : SettingValues(config)) {
    if (key != "cluster_token" && registry::ContainsSecret(value)) {
      return WrongConfig(config, key +
                                     " contains the secret of an account; "
                                     "remove the secret from this setting");
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::vector<std::string> NodeVariables() {
  RegistrydConfig config;
  Flags keys;
  DeclareKeys(&config, &keys);
  std::vector<std::string> variables = {kFileVariable};
  for (const std::string& key : keys.Names()) {
    variables.push_back(VariableOf(key));
  }
  return variables;
}

std::optional<std::string> ConfigFileOf(const std::optional<std::string>& given,
                                        const Environment& environment) {
  const auto found = environment.find(kFileVariable);
  if (given.has_value() || found == environment.end()) return given;
  return found->second;
}

absl::Status ReadSources(const Environment& environment,
                         const std::optional<std::string>& file,
                         const std::function<absl::Status()>& overrule,
                         RegistrydConfig* config) {
  Flags keys;
  DeclareKeys(config, &keys);
  absl::Status status = ApplyEnvironment(environment, keys, config);
  if (!status.ok()) return status;
  const RegistrydConfig weakest = *config;
  TakenValues from_file;
  if (const auto path = ConfigFileOf(file, environment)) {
    absl::StatusOr<TakenValues> read = ReadConfigFile(*path, keys);
    if (!read.ok() && !file.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat(kFileVariable, ": ", read.status().message()));
    }
    if (!read.ok()) return read.status();
    from_file = *std::move(read);
  }
  status = overrule();
  if (!status.ok()) return status;
  for (const std::string& key : ChangedKeys(weakest, *config)) {
    std::erase(config->from_environment, key);
  }
  status = RefuseSecrets(*config);
  if (status.ok()) KeepWhatWasFormatted(from_file, config);
  return status;
}

}  // namespace raregistry::net
