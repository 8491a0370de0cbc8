// The table of a node's settings. Each field of RegistrydConfig has one row in
// settings.cc, from which all functions here derive their results.
#ifndef RAREGISTRY_NET_CONFIG_SETTINGS_H_
#define RAREGISTRY_NET_CONFIG_SETTINGS_H_

#include <string>
#include <utility>
#include <vector>

#include "net/config/flags.h"
#include "net/config/registryd_config.h"

namespace raregistry::net {

// Declares every key, for command lines and configuration files alike. `config`
// must outlive `flags`.
void DeclareKeys(RegistrydConfig* config, Flags* flags);

// The help for all keys, in groups with titles.
std::string SettingsHelp();

// Every key with its value as text.
std::vector<std::pair<std::string, std::string>> SettingValues(
    const RegistrydConfig& config);

// The keys whose values differ.
std::vector<std::string> ChangedKeys(const RegistrydConfig& before,
                                     const RegistrydConfig& now);

// Copies the settings that take effect without a restart.
void CopyReloadable(const RegistrydConfig& from, RegistrydConfig* to);

}  // namespace raregistry::net

#endif  // RAREGISTRY_NET_CONFIG_SETTINGS_H_
